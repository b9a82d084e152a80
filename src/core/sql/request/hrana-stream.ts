import type { DatabaseIdentity } from "../../base/mod.ts";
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

/** Whether a connection has temporary tables, views or triggers. */
export function hasTemporaryObjects(connection: SqlConnection): boolean {
  const { settings, inTransaction } = connection;
  const deferral = inTransaction ? undefined : settings.changed().defer_foreign_keys;
  const rows = connection.firstColumn("SELECT 1 FROM sqlite_temp_schema LIMIT 1");
  // SQLite turns this off after any transaction, even that of our query, but the client has set it for its own next one.
  if (deferral !== undefined) settings.change({ defer_foreign_keys: deferral });
  return rows.length > 0;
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
