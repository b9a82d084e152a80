/**
 * A *baton* is the text that a client gets with each response and sends with its next request, to continue its stream. It has three forms:
 *
 * - `0.ROWID.CHANGES.TOTAL[.LIST]`: the stream has no session. The baton carries its whole state, so any node can continue it.
 * - `1.ID.NUMBER.SINCE`: a transaction is open in a session on the leader.
 * - `2.ID.NUMBER.SINCE`: the stream *rests*. No transaction is open, but its session keeps temporary objects.
 *
 * ID is the transaction's random ID, NUMBER counts its requests so that a baton works only once, and SINCE is a log index before which
 * the transaction can't have committed. The clients of `/db/transaction` hold a *token* `ID.SINCE` instead, and count for themselves.
 *
 * A stream's settings are lost with its session, so form 1 also carries them, for the stream on which the client continues after that loss.
 * Nodes of 0.8.0 forward a baton only if it has exactly the form above, but only the node that issued it reads NUMBER, which may have
 * 15 digits. The settings therefore go into that field: five digits for the switches, five for `busy_timeout`, and five for the request's
 * number. A shorter field has only the request's number, and means that the settings are unknown.
 */
import { databaseIdentity, done, failed, type Outcome, protocolTexts } from "../../base/mod.ts";
import type { ChangeCounters, ConnectionSettings } from "../sqlite/mod.ts";
import { isOn } from "../words/mod.ts";
import { type HranaStream, storeText, textsLengthMax } from "./hrana-stream.ts";

// Streams with a session

/** The parts of a baton of form 1 or 2. */
export interface SessionBaton {
  readonly state: "open" | "resting";
  readonly id: string;
  /** The number of the request whose response has brought this baton, or 0 if that request has ended the previous transaction. */
  readonly number: number;
  readonly since: number;
}

/** A transaction's ID has twice as many hexadecimal digits. */
export const transactionIdBytes = 16;

const idSource = `[0-9a-f]{${2 * transactionIdBytes}}`;
const numberSource = String.raw`\d{1,15}`;
/** The source of a pattern for forms 1 and 2. */
export const sessionBatonSource = String.raw`([12])\.(${idSource})\.(${numberSource})\.(${numberSource})`;
const sessionPattern = new RegExp(`^${sessionBatonSource}$`);
const tokenPattern = new RegExp(String.raw`^(${idSource})\.(${numberSource})$`);
const partDigits = 5;
const packedPattern = /^1\.\w+\.(\d{5})(\d{5})(\d{5})\./;

/** Returns whether the stream of a baton has an open transaction. Only the node with the transaction knows its state. */
export const hasOpenTransaction = (baton: string): boolean => baton.startsWith("1.");

/** Returns whether the stream has temporary objects and no open transaction. Only one node has the objects. */
export const isResting = (baton: string): boolean => baton.startsWith("2.");

export const isSessionBaton = (baton: string): boolean => sessionPattern.test(baton);

export const sessionBaton = ({ state, id, number, since }: SessionBaton): string =>
  `${state === "open" ? 1 : 2}.${id}.${number}.${since}`;

/** Returns null unless the baton has form 1 or 2. */
export function parseSessionBaton(baton: string): SessionBaton | null {
  const [, form, id, field, since] = sessionPattern.exec(baton) ?? [];
  if (id === undefined || field === undefined) return null;
  const isPacked = form === "1" && field.length === 3 * partDigits;
  const number = Number(isPacked ? field.slice(-partDigits) : field);
  return { state: form === "1" ? "open" : "resting", id, number, since: Number(since) };
}

/** Returns the ID in a baton that this process has issued, without checking its form. */
export const transactionIdIn = (baton: string): string => baton.slice(2, 2 + 2 * transactionIdBytes);

/** Returns the token that identifies a transaction across its requests, or null if the baton belongs to none. */
export function tokenOf(baton: string): string | null {
  const parts = parseSessionBaton(baton);
  return parts?.state === "open" ? `${parts.id}.${parts.since}` : null;
}

/** Returns the baton for a transaction's request with this number, or null if the token is malformed. */
export function batonOf(token: string, number: number): string | null {
  const [, id, since] = tokenPattern.exec(token) ?? [];
  return id === undefined ? null : sessionBaton({ state: "open", id, number, since: Number(since) });
}

/** The errors for a stream whose node is no longer the leader. */
export const lostStreamTexts: Readonly<Record<SessionBaton["state"], string>> = {
  open: protocolTexts.rolledBack + protocolTexts.leaderChanged,
  resting: "the stream's temporary tables are lost: the leader has changed",
};

// The settings in form 1

/** Settings with the value that a new stream doesn't have. Each position is a bit that other releases read, and 16 bits fill five digits. */
const switches = [
  ["automatic_index", "0"],
  ["case_sensitive_like", "1"],
  ["cell_size_check", "1"],
  ["checkpoint_fullfsync", "1"],
  ["count_changes", "1"],
  ["foreign_keys", "0"],
  ["full_column_names", "1"],
  ["fullfsync", "1"],
  ["ignore_check_constraints", "1"],
  ["legacy_alter_table", "1"],
  ["read_uncommitted", "1"],
  ["recursive_triggers", "1"],
  ["reverse_unordered_selects", "1"],
  ["secure_delete", "1"],
  ["short_column_names", "0"],
  ["trusted_schema", "0"],
] as const;

/** Adds settings to a transaction's baton. Returns it unchanged unless all of them fit. */
export function withSettings(baton: string, settings: ConnectionSettings): string {
  // `defer_foreign_keys` ends with the transaction, and `case_sensitive_like` is spelled as the client has sent it.
  const { busy_timeout: timeoutMs = "0", defer_foreign_keys: _, case_sensitive_like: like = "0", ...others } = settings;
  let bits = 0;
  for (const [name, value] of Object.entries(isOn(like) ? { ...others, case_sensitive_like: "1" } : others)) {
    const bit = switches.findIndex((known) => known[0] === name && known[1] === value);
    if (bit < 0) return baton;
    bits |= 1 << bit;
  }
  const [form, id, number, since] = baton.split(".");
  const field = [bits, timeoutMs, number].map((part) => `${part}`.padStart(partDigits, "0")).join("");
  const packed = `${form}.${id}.${field}.${since}`;
  return packedPattern.test(packed) ? packed : baton;
}

/** Returns the settings in a transaction's baton, or null if they are unknown. */
export function settingsIn(baton: string): ConnectionSettings | null {
  const [, bits, timeoutMs] = packedPattern.exec(baton)?.map(Number) ?? [];
  if (bits === undefined) return null;
  const switched = Object.fromEntries(switches.filter((_, bit) => (bits & (1 << bit)) !== 0));
  return timeoutMs === 0 ? switched : { busy_timeout: `${timeoutMs}`, ...switched };
}

// Streams without a session

/** Clients can forge batons. In a genuine one, JSON escapes make the stored SQL at most six times as long. */
const batonLengthMax = 7 * textsLengthMax;
const statelessPattern = /^0\.(-?\d{1,19})\.(\d{1,15})\.(\d{1,15})(?:\.(\[.+))?$/s;

/** Returns a baton of form 0, with the counters, and a list of its settings and stored SQL if there are any. */
export function encodeBaton({ counters, settings, identity, texts }: HranaStream): string {
  const rowId = counters.rowIdFailsIn === "statements" ? "-0" : counters.lastInsertRowid;
  const baton = `0.${rowId}.${counters.changes}.${counters.totalChanges}`;
  const kept = [
    ...Object.entries(identity === undefined ? settings : { ...settings, identity: `${identity}` }),
    ...texts,
  ];
  return kept.length === 0 ? baton : `${baton}.${JSON.stringify(kept)}`;
}

/** Decodes a stream's state from its baton, or returns an error for an invalid baton. */
export function decodeBaton(baton: string): Outcome<HranaStream> {
  if (hasOpenTransaction(baton)) return failed(lostStreamTexts.open);
  if (isResting(baton)) return failed(lostStreamTexts.resting);
  const [, lastInsertRowid, changes, totalChanges, kept] = statelessPattern.exec(baton) ?? [];
  if (lastInsertRowid === undefined || baton.length > batonLengthMax) return failed("unknown baton");
  const texts = new Map<number, string>();
  const settings: Record<string, string> = {};
  for (const entry of listOf(kept)) {
    const [name, value]: readonly unknown[] = Array.isArray(entry) ? entry : [];
    if (typeof value !== "string") return failed("unknown baton");
    if (typeof name === "string") settings[name] = value;
    else if (typeof name !== "number" || storeText(texts, name, value) !== null) return failed("unknown baton");
  }
  const rowid = BigInt.asIntN(64, BigInt(lastInsertRowid));
  const counters: ChangeCounters = {
    lastInsertRowid: rowid,
    ...(lastInsertRowid === "-0" && { rowIdFailsIn: "statements" }),
    changes: Number(changes),
    totalChanges: Number(totalChanges),
  };
  const { identity, ...pragmas } = settings;
  const stream = { counters, settings: pragmas, texts };
  return done(identity === undefined ? stream : { ...stream, identity: databaseIdentity(Number(identity)) });
}

function listOf(json: string | undefined): readonly unknown[] {
  if (json === undefined) return [];
  try {
    const value: unknown = JSON.parse(json);
    return Array.isArray(value) ? value : [null];
  } catch {
    return [null];
  }
}

/** Returns whether a baton of form 0 may carry a `busy_timeout`. It lists the settings first, so its beginning is enough. */
export const mayCarryTimeout = (batonStart: string): boolean => batonStart.includes("busy_timeout");
