import { type DatabaseIdentity, databaseIdentity, done, failed, type Outcome, protocolTexts } from "../../base/mod.ts";
import type { Failure } from "../results/mod.ts";
import type { ChangeCounters, ConnectionSettings, SqlConnection } from "../sqlite/mod.ts";

/** The connection state that a Hrana stream keeps between requests. */
interface ConnectionState {
  readonly counters: ChangeCounters;
  readonly settings: ConnectionSettings;
  /** The named database in which the stream has run. Absent if the stream is new, or its database has no identity. */
  readonly identity?: DatabaseIdentity;
}

/**
 * The state of a Hrana stream between requests. The baton carries all of it, so that any node can continue the stream,
 * and no node has to store it.
 */
export interface HranaStream extends ConnectionState {
  /** SQL that the client has stored with `store_sql`, by its ID. */
  readonly texts: ReadonlyMap<number, string>;
}

export const newStream: HranaStream = {
  counters: { lastInsertRowid: 0n, changes: 0, totalChanges: 0 },
  settings: {},
  texts: new Map(),
};

export const stateOf = (connection: SqlConnection): ConnectionState => ({
  counters: connection.counters(),
  settings: connection.settings.changed(),
  ...(connection.settings.identity !== 0 && { identity: connection.settings.identity }),
});

const textsMax = 150;
/** Limit on the total length of the stored SQL, which travels in the baton for streams over HTTP. */
export const textsLengthMax = 256 * 1024;
/** Clients can forge batons. In a genuine one, JSON escapes make the stored SQL at most six times as long. */
const batonLengthMax = 7 * textsLengthMax;
const pattern = /^0\.(-?\d{1,19})\.(\d{1,15})\.(\d{1,15})(?:\.(\[.+))?$/s;

/** Returns the baton for a stream: a version, the counters, and a list of its settings and stored SQL if there are any. */
export function encodeBaton({ counters, settings, identity, texts }: HranaStream): string {
  const rowId = counters.rowIdFailsIn === "statements" ? "-0" : counters.lastInsertRowid;
  const baton = `0.${rowId}.${counters.changes}.${counters.totalChanges}`;
  const kept = [
    ...Object.entries(identity === undefined ? settings : { ...settings, identity: `${identity}` }),
    ...texts,
  ];
  return kept.length === 0 ? baton : `${baton}.${JSON.stringify(kept)}`;
}

/** Returns whether the stream of a baton has an open transaction. Only the node with the transaction knows its state. */
export const hasOpenTransaction = (baton: string): boolean => baton.startsWith("1.");

/** Returns whether the stream has temporary objects and no open transaction. Only one node has the objects. */
export const isResting = (baton: string): boolean => baton.startsWith("2.");

/** Error for a stream whose node is no longer the leader. */
export const lostStream = (baton: string): string =>
  isResting(baton)
    ? "the stream's temporary tables are lost: the leader has changed"
    : protocolTexts.rolledBack + protocolTexts.leaderChanged;

/** Whether a connection has temporary tables, views or triggers. */
export function hasTemporaryObjects(connection: SqlConnection): boolean {
  const { settings, inTransaction } = connection;
  const deferral = inTransaction ? undefined : settings.changed().defer_foreign_keys;
  const rows = connection.firstColumn("SELECT 1 FROM sqlite_temp_schema LIMIT 1");
  // SQLite turns this off after any transaction, even that of our query, but the client has set it for its own next one.
  if (deferral !== undefined) settings.change({ defer_foreign_keys: deferral });
  return rows.length > 0;
}

/** Decodes a stream's state from its baton, or returns an error for an invalid baton. */
export function decodeBaton(baton: string): Outcome<HranaStream> {
  if (hasOpenTransaction(baton) || isResting(baton)) return failed(lostStream(baton));
  const [, lastInsertRowid, changes, totalChanges, kept] = pattern.exec(baton) ?? [];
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

/** Stores SQL under an ID chosen by the client, replacing any earlier SQL with that ID. Returns the error, or null. */
export function storeText<Id>(texts: Map<Id, string>, id: Id, sql: string): Failure | null {
  texts.delete(id);
  if (texts.size >= textsMax)
    return { code: "SQL_STORE_TOO_MANY", message: `more than ${textsMax} SQL texts are stored` };
  let { length } = sql;
  for (const text of texts.values()) length += text.length;
  if (length > textsLengthMax) return { code: "SQL_STORE_TOO_LARGE", message: "the stored SQL texts are too long" };
  texts.set(id, sql);
  return null;
}
