/**
 * The baton of an open transaction is `1.ID.NUMBER.SINCE`. The stream's settings are lost with the transaction's session, so the baton also
 * carries them, for the stream on which the client continues after that loss.
 *
 * Nodes of 0.8.0 forward a baton only if it has exactly this form, but only the node that issued it reads NUMBER, which may have
 * 15 digits. The settings therefore go into that field: five digits for the switches, five for `busy_timeout`, and five for the request's
 * number. A shorter field has only the request's number, and means that the settings are unknown.
 */
import type { ConnectionSettings } from "../sqlite/mod.ts";
import { isOn } from "../words/mod.ts";

const partDigits = 5;
const packedPattern = /^1\.\w+\.(\d{5})(\d{5})(\d{5})\./;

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
  const [kind, id, number, since] = baton.split(".");
  const field = [bits, timeoutMs, number].map((part) => `${part}`.padStart(partDigits, "0")).join("");
  const packed = `${kind}.${id}.${field}.${since}`;
  return packedPattern.test(packed) ? packed : baton;
}

/** Returns the settings in a transaction's baton, or null if they are unknown. */
export function settingsIn(baton: string): ConnectionSettings | null {
  const [, bits, timeoutMs] = packedPattern.exec(baton)?.map(Number) ?? [];
  if (bits === undefined) return null;
  const switched = Object.fromEntries(switches.filter((_, bit) => (bits & (1 << bit)) !== 0));
  return timeoutMs === 0 ? switched : { busy_timeout: `${timeoutMs}`, ...switched };
}

/** Returns the sequence number of the request for which a session has issued the baton. */
export const requestNumberIn = (baton: string): number => Number(packedPattern.exec(baton)?.[3] ?? baton.split(".")[2]);
