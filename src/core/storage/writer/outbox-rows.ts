/** Reads and writes the rows in which a hub stores what it knows about outboxes. `outbox-keys.ts` lists them. */
import { lastingTime } from "../../sql/request/mod.ts";
import { ownTables, type SqlConnection, type SqlError, type SqlStatement } from "../../sql/sqlite/mod.ts";

/** Until a row with a birth has been unused for this long, it doesn't expire. */
const keepMs = 400 * 86_400_000;

const columns = "key, seq, digest, failed, size, answer";
const findSql = `SELECT ${columns} FROM main.sqlite_requests WHERE key BETWEEN ?1 AND ?2 ORDER BY key LIMIT 1`;
const storeSql = "REPLACE INTO main.sqlite_requests VALUES(?1, ?2, ?3, ?4, ?5, ?6, ?7)";
const removeSql = "DELETE FROM main.sqlite_requests WHERE key BETWEEN ?1 AND ?2";
const expiredSql = `SELECT ${columns} FROM (SELECT * FROM main.sqlite_requests WHERE key > ?1 ORDER BY key LIMIT 32)
  WHERE time > ${lastingTime} AND time < ?2 AND typeof(size) = 'blob' LIMIT 1`;

/** What a mark or a fate has in the column `size`. A leader of 0.8.0 drops it, and the row then stays for ever. */
export interface Tenure {
  /** The account that has paid for the row. */
  readonly account: string;
  /** Null if the row must not expire. */
  readonly birthMs: number | null;
  /** How often the file's first pending write has met a suspect obstacle. */
  readonly tries: number;
  /** True if the row stands for one that may have expired. */
  readonly isDoubtful: boolean;
}

/** The meaning of the columns depends on the kind of row. */
export interface OutboxRow {
  readonly key: string;
  readonly seq: number;
  readonly digest: number;
  readonly failed: number;
  readonly tenure: Tenure | null;
  readonly answer: Uint8Array;
}

export const emptyRow = (key: string): OutboxRow => ({
  key,
  seq: 0,
  digest: 0,
  failed: 0,
  tenure: null,
  answer: new Uint8Array(0),
});

/** What a row costs its account. */
export const bytesOf = (row: OutboxRow | null): number => (row === null ? 0 : 64 + row.answer.length);

const tenureField = { birthMs: 16, tries: 24, isDoubtful: 25, end: 26 } as const;

function encodeTenure({ account, birthMs, tries, isDoubtful }: Tenure): Uint8Array {
  const bytes = new Uint8Array(tenureField.end);
  const view = new DataView(bytes.buffer);
  bytes.set(Uint8Array.fromHex(account));
  view.setFloat64(tenureField.birthMs, birthMs ?? -1);
  view.setUint8(tenureField.tries, tries);
  view.setUint8(tenureField.isDoubtful, Number(isDoubtful));
  return bytes;
}

function decodeTenure(bytes: Uint8Array): Tenure | null {
  if (bytes.length !== tenureField.end) return null;
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const birthMs = view.getFloat64(tenureField.birthMs);
  return {
    account: bytes.subarray(0, tenureField.birthMs).toHex(),
    birthMs: Number.isSafeInteger(birthMs) && birthMs >= 0 ? birthMs : null,
    tries: view.getUint8(tenureField.tries),
    isDoubtful: view.getUint8(tenureField.isDoubtful) === 1,
  };
}

const readRow = (row: SqlStatement): OutboxRow => ({
  key: row.columnBytes(0).toHex(),
  seq: row.columnNumber(1),
  digest: row.columnNumber(2),
  failed: row.columnNumber(3),
  tenure: decodeTenure(row.columnBytes(4)),
  answer: row.columnBytes(5).slice(),
});

const timeAt = (ms: number): number => lastingTime + Math.floor(ms / 1000);

const bindRange = (first: string, last: string) => (statement: SqlStatement) => {
  statement.bindBlob(1, Uint8Array.fromHex(first));
  statement.bindBlob(2, Uint8Array.fromHex(last));
};

/** After an error, reads find nothing and writes do nothing, so check `error` before acting on what was read. */
export class OutboxRows {
  error: SqlError | null = null;
  readonly #nowMs: number;
  readonly #connection: SqlConnection;

  constructor(connection: SqlConnection, nowMs: number) {
    this.#connection = connection;
    this.#nowMs = nowMs;
  }

  /** Returns the first row in a range of keys. */
  find(first: string, last = first): OutboxRow | null {
    return this.#run(findSql, bindRange(first, last));
  }

  /** Returns an expired row among the successors of a key. */
  findExpired(after: string): OutboxRow | null {
    return this.#run(expiredSql, (statement) => {
      statement.bindBlob(1, Uint8Array.fromHex(after));
      statement.bindInteger(2, timeAt(this.#nowMs - keepMs));
    });
  }

  /** Runs `change` in one transaction, and leaves `changes()` and `last_insert_rowid()` as they were. Creates the table if necessary. */
  change(change: () => void): void {
    const connection = this.#connection;
    const counters = connection.counters();
    const isOwn = !connection.inTransaction;
    if (isOwn) connection.mustRun("BEGIN");
    const created = connection.hasTable("sqlite_requests") ? null : connection.runOnSchema(ownTables.sqlite_requests);
    if (created?.ok === false) this.error ??= created.error;
    change();
    const committed = isOwn && this.error === null ? connection.run("COMMIT") : null;
    if (committed?.ok === false) this.error = committed.error;
    if (isOwn && connection.inTransaction) connection.mustRun("ROLLBACK");
    connection.restoreCounters(counters);
  }

  store({ key, seq, digest, failed, tenure, answer }: OutboxRow): void {
    const birthMs = tenure?.birthMs ?? null;
    this.#run(storeSql, (statement) => {
      statement.bindBlob(1, Uint8Array.fromHex(key));
      statement.bindInteger(2, seq);
      statement.bindInteger(3, digest);
      // A birth in the future delays the expiry, so that no device can move the horizon past the files of others.
      statement.bindInteger(4, birthMs === null ? lastingTime : timeAt(Math.max(this.#nowMs, birthMs)));
      statement.bindInteger(5, failed);
      if (tenure === null) statement.bindInteger(6, 0);
      else statement.bindBlob(6, encodeTenure(tenure));
      statement.bindBlob(7, answer);
    });
  }

  remove(first: string, last = first): void {
    this.#run(removeSql, bindRange(first, last));
  }

  #run(sql: string, bind: (statement: SqlStatement) => void): OutboxRow | null {
    if (this.error !== null || !this.#connection.hasTable("sqlite_requests")) return null;
    const ran = this.#connection.runNested(sql, bind, readRow);
    if (ran.ok) return ran.value;
    this.error = ran.error;
    return null;
  }
}
