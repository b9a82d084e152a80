/** `quolite/drizzle`: Drizzle's driver for libSQL, with a database in the place of its client. */
import { construct } from "drizzle-orm/libsql/driver-core";
import type { SqlInput } from "../../sql/extensions/mod.ts";
import { base64Of } from "../../sql/results/mod.ts";
import { type Database, decodeValue, encodeExecution, executionOf, type HranaResult, type HranaValue } from "../mod.ts";
import { type Connection, Pool } from "./connections.ts";

type Input = SqlInput | Date | ArrayBuffer;

interface Statement {
  readonly sql: string;
  readonly args: readonly Input[];
}

/** Returns Drizzle's database. `config` has its options, such as `schema`. */
export function drizzle(database: Database, config: object = {}): object {
  const pool = new Pool(database);
  const client = {
    execute: (statement: Statement) => pool.use((connection) => execute(connection, statement)),
    batch: (statements: readonly Statement[]) => pool.use((connection) => batch(connection, statements)),
    migrate: (statements: readonly Statement[]) => pool.use((connection) => migrate(connection, statements)),
    async transaction(): Promise<object> {
      const connection = await pool.begin();
      return {
        execute: (statement: Statement) => execute(connection, statement),
        commit: () => connection.finish("commit"),
        rollback: () => connection.finish("rollback"),
      };
    },
  };
  return Object.assign(construct(client, config), { $client: database });
}

const execute = async (connection: Connection, { sql, args }: Statement): Promise<object> =>
  resultSetOf(await connection.run(encodeExecution(sql, args.map(inputOf), true)));

const batch = async (connection: Connection, statements: readonly Statement[]): Promise<object[]> =>
  (await connection.batch(statements.map(({ sql, args }) => [sql, ...args.map(inputOf)]))).map(resultSetOf);

/** Runs a batch without foreign keys, and then gives the connection its own setting back. */
async function migrate(connection: Connection, statements: readonly Statement[]): Promise<object[]> {
  const pragma = (rest: string) => connection.run(encodeExecution(`PRAGMA foreign_keys${rest}`, [], true));
  const [[before] = []] = (await pragma("")).rows;
  await pragma(" = 0");
  return batch(connection, statements).finally(() => pragma(` = ${before === undefined ? 1 : decodeValue(before)}`));
}

/** A date in Drizzle's `sql` has no column that would convert it. libSQL's client stores its milliseconds. */
function inputOf(value: Input): SqlInput {
  if (value instanceof ArrayBuffer) return new Uint8Array(value);
  return value instanceof Date ? value.getTime() : value;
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
  if (value instanceof Uint8Array) return base64Of(value);
  return typeof value === "bigint" ? String(value) : value;
}

/** With libSQL's driver, the types of columns get a BLOB as a `Buffer`. Browsers have none. */
function columnValueOf(value: unknown): unknown {
  if (!(value instanceof Uint8Array)) return value;
  return Object(globalThis).Buffer?.from(value.buffer, value.byteOffset, value.length) ?? value;
}

/** Returns a row that is a list, but whose keys are the names of its columns. Drizzle reads it in both ways. */
function rowOf(columns: readonly string[], encoded: readonly HranaValue[]): ArrayLike<unknown> {
  const values = encoded.map(decodeValue);
  const row = Object.defineProperty({}, "length", { value: values.length }) as ArrayLike<unknown>;
  for (const [place, value] of values.entries()) Object.defineProperty(row, place, { value: columnValueOf(value) });
  for (const [place, name] of columns.entries())
    if (!Object.hasOwn(row, name))
      Object.defineProperty(row, name, { value: values[place], enumerable: true, writable: true, configurable: true });
  return row;
}
