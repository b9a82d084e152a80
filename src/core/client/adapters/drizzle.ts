/** `quolite/drizzle`: Drizzle's libSQL driver, with a `Database` in place of the libSQL client. */

import { construct } from "drizzle-orm/libsql/driver-core";
import { isBytes, protocolTexts } from "../../base/mod.ts";
import {
  checkedMode,
  type Database,
  type DrizzleInput,
  decodeValue,
  drizzleInputOf,
  encodeExecution,
  executionOf,
  type HranaResult,
  type HranaValue,
  retryConflicts,
  type TransactionAttempt,
  type TransactionMode,
} from "../mod.ts";
import { type AdapterOptions, type Connection, Pool } from "./connections.ts";

type Behavior = TransactionMode | "exclusive";

interface Statement {
  readonly sql: string;
  readonly args: readonly DrizzleInput[];
}

/** Returns a Drizzle database. `config` holds Drizzle's options, such as `schema`. */
export function drizzle(database: Database, { transactionMode, ...config }: AdapterOptions = {}): object {
  const pool = new Pool(database, transactionMode);
  let next: TransactionAttempt = { mode: pool.mode };
  const client = {
    execute: (statement: Statement) => pool.use((connection) => execute(connection, statement)),
    batch: (statements: readonly Statement[]) => pool.use((connection) => batch(connection, statements)),
    migrate: (statements: readonly Statement[]) => pool.use((connection) => migrate(connection, statements)),
    async transaction(): Promise<object> {
      const connection = await pool.begin(next);
      return {
        execute: (statement: Statement) => execute(connection, statement),
        commit: () => connection.finish("commit"),
        rollback: () => connection.finish("rollback"),
      };
    },
  };
  const orm = construct(client, config);
  const runOnce = orm.transaction.bind(orm);
  // Programs expect of SQLite's default both that a write doesn't conflict and that a long read doesn't block other writes.
  const deferred = pool.mode === "immediate" ? "yielding" : pool.mode === "parallel" ? pool.mode : "deferred";
  const modeOf = (behavior: Behavior = pool.mode): TransactionAttempt["mode"] =>
    behavior === "deferred" ? deferred : behavior === "exclusive" ? "immediate" : checkedMode(behavior);
  const transaction = async (work: unknown, options?: { readonly behavior?: Behavior } | null) =>
    retryConflicts(modeOf(options?.behavior), (attempt) => {
      // Drizzle passes no options to `client.transaction`, but calls it synchronously.
      next = attempt;
      return runOnce(work);
    });
  return Object.assign(orm, { $client: database, transaction });
}

const execute = async (connection: Connection, { sql, args }: Statement): Promise<object> =>
  resultSetOf(await connection.run(encodeExecution(sql, args.map(drizzleInputOf), true)));

const batch = async (connection: Connection, statements: readonly Statement[]): Promise<object[]> =>
  (await connection.batch(statements.map(({ sql, args }) => [sql, ...args.map(drizzleInputOf)]))).map(resultSetOf);

/** Runs a batch with foreign keys off, and then restores the connection's setting. */
async function migrate(connection: Connection, statements: readonly Statement[]): Promise<object[]> {
  const pragma = (rest: string) => connection.run(encodeExecution(`PRAGMA foreign_keys${rest}`, [], true));
  const [[before] = []] = (await pragma("")).rows;
  await pragma(" = 0");
  const marked = statements.map(({ sql, args }) => ({ sql: protocolTexts.migrationMark + sql, args }));
  return batch(connection, marked).finally(() => pragma(` = ${before === undefined ? 1 : decodeValue(before)}`));
}

function resultSetOf(result: HranaResult): object {
  const { rowsAffected, lastInsertId } = executionOf(result);
  const columns = result.cols.map(({ name }) => name);
  const set = {
    columns,
    columnTypes: result.cols.map(({ decltype }) => decltype ?? ""),
    rows: result.rows.map((values) => rowOf(columns, values)),
    rowsAffected,
    lastInsertRowid: lastInsertId === null ? undefined : BigInt(lastInsertId),
  };
  const toJSON = (): object => ({
    ...set,
    rows: set.rows.map((row) => Array.from(row, jsonOf)),
    lastInsertRowid: lastInsertId?.toString() ?? null,
  });
  return Object.defineProperty(set, "toJSON", { value: toJSON });
}

function jsonOf(value: unknown): unknown {
  if (isBytes(value)) return value.toBase64();
  return typeof value === "bigint" ? String(value) : value;
}

/** Drizzle's column types expect a BLOB as a `Buffer`, as libSQL's driver gives it. Browsers have no `Buffer`. */
function columnValueOf(value: unknown): unknown {
  if (!isBytes(value)) return value;
  return Object(globalThis).Buffer?.from(value.buffer, value.byteOffset, value.length) ?? value;
}

/** Returns an array-like row whose enumerable keys are the column names, because Drizzle reads it both ways. */
function rowOf(columns: readonly string[], encoded: readonly HranaValue[]): ArrayLike<unknown> {
  const values = encoded.map(decodeValue);
  const row = Object.defineProperty({}, "length", { value: values.length }) as ArrayLike<unknown>;
  for (const [position, value] of values.entries())
    Object.defineProperty(row, position, { value: columnValueOf(value) });
  for (const [position, name] of columns.entries())
    if (!Object.hasOwn(row, name))
      Object.defineProperty(row, name, {
        value: values[position],
        enumerable: true,
        writable: true,
        configurable: true,
      });
  return row;
}
