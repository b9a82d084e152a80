/** `quolite/prisma`: a driver adapter for Prisma. */
import { isDate, protocolTexts } from "../../base/mod.ts";
import type { SqlInput } from "../../sql/extensions/mod.ts";
import {
  type Database,
  type DatabaseError,
  decodeValue,
  encodeExecution,
  encodeScript,
  encodeValue,
  failure,
  type HranaResult,
  type HranaValue,
  retryConflicts,
  type StreamRequest,
  sql,
  type TransactionAttempt,
} from "../mod.ts";
import { type AdapterOptions, Pool } from "./connections.ts";

/** Prisma's codes for column types. */
const types = {
  int32: 0,
  int64: 1,
  float: 2,
  double: 3,
  numeric: 4,
  boolean: 5,
  text: 7,
  date: 8,
  time: 9,
  dateTime: 10,
  json: 11,
  bytes: 13,
  number: 128,
} as const;

const declaredTypes: readonly (readonly [RegExp, number])[] = [
  [/^(?:BIGINT|UNSIGNED BIG INT|INT8)$/i, types.int64],
  [/^(?:(?:TINY|SMALL|MEDIUM)?INT|INTEGER|INT2|SERIAL)$/i, types.int32],
  [/^FLOAT$/i, types.float],
  [/^(?:REAL|DOUBLE|NUMERIC)\b/i, types.double],
  [/^DECIMAL\b/i, types.numeric],
  [/^BOOLEAN$/i, types.boolean],
  [/^(?:DATETIME|TIMESTAMP)$/i, types.dateTime],
  [/^DATE$/i, types.date],
  [/^TIME$/i, types.time],
  [/^JSONB$/i, types.json],
  [/^BLOB$/i, types.bytes],
  [/CHAR|CLOB|TEXT/i, types.text],
];

const storedTypes = {
  null: types.int32,
  integer: types.int64,
  float: types.number,
  text: types.text,
  blob: types.bytes,
};

/** Converts a result to Prisma's format. */
function resultSetOf({ cols, rows }: HranaResult): object {
  const columns = cols.map(({ decltype = null }, position) => {
    const [, declared] = declaredTypes.find(([pattern]) => pattern.test(decltype ?? "")) ?? [];
    const type = declared ?? typeOfValues(rows.map((row) => row[position]?.type ?? "null"));
    // SQLite stores a string of digits as an integer if it doesn't know the column's type, such as JSONB or UUID.
    const isText = type === types.text || type === types.json || (type === types.int64 && Boolean(decltype));
    return { type, isText };
  });
  return {
    columnNames: cols.map(({ name }) => name),
    columnTypes: columns.map(({ type }) => type),
    rows: rows.map((row) => row.map((value, position) => outputOf(value, columns[position]))),
  };
}

/** Infers a column's type from its values. Prisma would truncate fractions in a column that it takes for integers. */
function typeOfValues(stored: readonly HranaValue["type"][]): number {
  const first = stored.find((type) => type !== "null") ?? "null";
  return storedTypes[first === "integer" && stored.includes("float") ? "float" : first];
}

function outputOf(value: HranaValue, column?: { readonly type: number; readonly isText: boolean }): unknown {
  const decoded = decodeValue(value);
  if (typeof decoded !== "number" && typeof decoded !== "bigint") return decoded;
  if (column?.type === types.dateTime) return new Date(Number(decoded)).toISOString();
  if (typeof decoded === "bigint" || column?.isText === true) return String(decoded);
  return column?.type === types.int32 || column?.type === types.int64 ? Math.trunc(decoded) : decoded;
}

/** The storage format of dates. Prisma's adapters use `iso8601`; its engine up to version 6 used `unixepoch-ms`. */
type TimestampFormat = "iso8601" | "unixepoch-ms";

/** Converts a Prisma value for SQLite. `position` is its index among the statement's values. */
function inputOf(
  value: SqlInput | Date,
  position: number,
  scalarType: string | undefined,
  format: TimestampFormat,
): HranaValue {
  const encoded = encodeValue(convert(value, scalarType, format), position);
  // A decimal such as 10.00 would be bound as an integer, and so be subject to integer division.
  const isReal = encoded.type === "integer" && typeof value === "string" && scalarType === "decimal";
  return isReal ? { type: "float", value: Number(value) } : encoded;
}

function convert(value: SqlInput | Date, scalarType: string | undefined, format: TimestampFormat): SqlInput {
  if (isDate(value)) return format === "iso8601" ? value.toISOString().replace("Z", "+00:00") : value.getTime();
  if (typeof value !== "string") return value;
  switch (scalarType) {
    case "datetime":
      return convert(new Date(value), scalarType, format);
    case "int":
    case "bigint":
      return BigInt(value);
    case "float":
    case "decimal":
      return Number(value);
    case "bytes":
      return Uint8Array.fromBase64(value);
    default:
      return value;
  }
}

interface Query {
  readonly sql: string;
  readonly args: readonly (SqlInput | Date)[];
  readonly argTypes: readonly { readonly scalarType: string }[];
}

const about = { provider: "sqlite", adapterName: "quolite" } as const;

/** Limits on the bound values of one statement: Prisma's default and SQLite's maximum. */
const [bindValuesMin, bindValuesMax] = [999, 32_766];
/** The bytes of request body budgeted for each value when there are more than `bindValuesMin`. */
const valueBytes = 8_192;
/** Prisma doesn't map errors of a COMMIT to its codes, so we set the code ourselves. */
const commitCodes: Readonly<Record<string, string>> = {
  TransactionWriteConflict: "P2034",
  ForeignKeyConstraintViolation: "P2003",
};

/** Returns the `adapter` option for `PrismaClient`. `$disconnect` leaves the database open. */
export function adapter(
  database: Database,
  {
    timestampFormat = "iso8601",
    transactionMode,
  }: AdapterOptions & { readonly timestampFormat?: TimestampFormat } = {},
): object {
  if (timestampFormat !== "iso8601" && timestampFormat !== "unixepoch-ms")
    throw failure("ARGS_INVALID", `timestampFormat must be "iso8601" or "unixepoch-ms", not ${timestampFormat}`);
  const pool = new Pool(database, transactionMode);
  const run = (request: StreamRequest): Promise<HranaResult> => pool.use((connection) => connection.run(request));
  const connection = {
    ...queryable(run, timestampFormat),
    executeScript: async (script: string) =>
      void (await run(encodeScript(protocolTexts.migrationMark + script)).catch(rethrow)),
    startTransaction: (level = "") =>
      startTransaction(pool, { mode: (hasExtension && modesByLevel[level]) || pool.mode }, timestampFormat),
    dispose: () => pool.close(),
  };
  const connect = async (): Promise<object> => {
    const info = { maxBindValues: await bindValuesOf(database), supportsRelationJoins: false };
    return { ...connection, getConnectionInfo: () => info };
  };
  return { ...about, connect };
}

/**
 * The isolation level is the only option of a transaction that Prisma passes to an adapter. Applications can't choose these
 * levels for SQLite, so `transactions` uses them to name a mode. All modes are serializable.
 */
const levels = { immediate: "RepeatableRead", parallel: "ReadCommitted", deferred: "ReadUncommitted" } as const;
const modesByLevel: Readonly<Record<string, keyof typeof levels>> = {
  "REPEATABLE READ": "immediate",
  "READ COMMITTED": "parallel",
  "READ UNCOMMITTED": "deferred",
};
const parallelConflict =
  "the transaction conflicts with another: to retry it, use $extends(transactions()) of quolite/prisma";
/** Replaces Prisma's `maxWait` of 2 s, which a burst of transactions exceeds while they queue for the write lock. */
const maxWait = 60_000;
/** Ends the error of a transaction with the write lock that a failover has rolled back. */
const lostToFailover = " (it can safely run again)";
/** Without the extension a level is the application's own, for example from its time on PostgreSQL, and names no mode. */
let hasExtension = false;

interface PrismaClient {
  /** Missing inside a transaction. */
  readonly $connect?: unknown;
  readonly _engineConfig?: { readonly transactionOptions?: Readonly<Partial<Record<"timeout", number>>> };
  $extends(extension: object): object;
  $transaction(work: unknown, options?: { isolationLevel?: string | undefined; maxWait?: number }): Promise<unknown>;
}

const onlyReads = (work: unknown): boolean =>
  Array.isArray(work) && work.every((query) => /^(?:find|count|aggregate|groupBy)/.test(query?.spec?.action));

/** Returns a client extension for `$transaction`, because an adapter can neither see its queries in advance nor run it again. */
export function transactions(mode?: keyof typeof levels): (client: PrismaClient) => object {
  if (mode !== undefined && !Object.hasOwn(levels, mode))
    throw failure("ARGS_INVALID", `the mode must be "immediate", "parallel" or "deferred", not ${mode}`);
  hasExtension = true;
  return (client) => {
    // Prisma's default of 5 s is too short for a failover. The application's own limit stays.
    const limits = {
      maxWait,
      ...(client._engineConfig?.transactionOptions?.timeout === 5_000 && { timeout: maxWait }),
    };
    const $transaction: PrismaClient["$transaction"] = function (this: PrismaClient, work, options) {
      // A later use of this extension may have chosen the mode already.
      if (this.$connect === undefined || (options?.isolationLevel ?? "Serializable") !== "Serializable")
        return client.$transaction.call(this, work, options);
      const first = onlyReads(work) ? "deferred" : mode;
      // Only the adapter knows its default mode, and only a parallel transaction fails with `parallelConflict`.
      return retryConflicts("parallel", (attempt) => {
        const isolationLevel = attempt.mode === "immediate" ? levels.immediate : first && levels[first];
        return client.$transaction.call(this, work, { ...limits, ...options, isolationLevel }).catch((error) => {
          // Prisma keeps our message in `meta` for a statement, and only in its own message for a COMMIT.
          const message = error?.meta?.driverAdapterError?.cause?.originalMessage ?? error?.message;
          if (String(message).endsWith(attempt.mode === "parallel" ? parallelConflict : lostToFailover))
            attempt.hasConflict = true;
          throw error;
        });
      });
    };
    return client.$extends({ name: "quolite", client: { $transaction } });
  };
}

/** Returns the number of values at which Prisma splits a statement, so that it fits into the node's `-http-body-max`. */
async function bindValuesOf(database: Database): Promise<number> {
  // The user may lack the `status` permission.
  const response = database.fetch("/status?key=http.body_max").then((response) => response.text());
  const bodyBytesMax = Number(await response.catch(() => 0)) || 0;
  return Math.min(Math.max(Math.floor(bodyBytesMax / valueBytes), bindValuesMin), bindValuesMax);
}

function queryable(run: (request: StreamRequest) => Promise<HranaResult>, format: TimestampFormat): object {
  const runQuery = ({ sql: text, args, argTypes }: Query): Promise<HranaResult> => {
    const values = args.map((value, position) => inputOf(value, position, argTypes[position]?.scalarType, format));
    return run({ type: "execute", stmt: { sql: text, want_rows: true, args: values } }).catch(rethrow);
  };
  return {
    ...about,
    queryRaw: async (query: Query) => resultSetOf(await runQuery(query)),
    executeRaw: async (query: Query) => (await runQuery(query)).affected_row_count,
  };
}

async function startTransaction(pool: Pool, attempt: TransactionAttempt, format: TimestampFormat): Promise<object> {
  // After a conflict, later statements fail because the transaction has ended.
  const marked = (error: DatabaseError): never => {
    if (!attempt.hasConflict) throw error;
    if (attempt.mode === "parallel") throw failure("SQLITE_BUSY", parallelConflict);
    throw attempt.mode === "immediate" ? failure("STREAM_EXPIRED", error.message + lostToFailover) : error;
  };
  const connection = await pool.begin(attempt).catch(marked).catch(rethrow);
  const run = (request: StreamRequest): Promise<HranaResult> => connection.run(request).catch(marked);
  const savepointCall = (verb: string) => async (name: string) =>
    void (await run(encodeExecution(`${verb} ${sql.identifier(name).text}`, [], false)).catch(rethrow));
  return {
    ...queryable(run, format),
    // With this option Prisma sends no COMMIT or ROLLBACK of its own.
    options: { usePhantomQuery: true },
    commit: () =>
      connection
        .finish("commit")
        .catch(marked)
        .catch((error) => rethrow(error, true)),
    rollback: () => connection.finish("rollback"),
    createSavepoint: savepointCall("SAVEPOINT"),
    rollbackToSavepoint: savepointCall("ROLLBACK TO"),
    releaseSavepoint: savepointCall("RELEASE"),
  };
}

/** Rethrows an error in the form that Prisma maps to codes such as P2002. Others, like `OUTCOME_UNKNOWN`, pass unchanged. */
function rethrow(error: DatabaseError, isOfCommit = false): never {
  const known = kindOf(error);
  if (known === null) throw error;
  const cause = { originalCode: error.extendedCode ?? error.code, originalMessage: error.message, ...known };
  const code = isOfCommit ? { code: commitCodes[known.kind] ?? "P2039" } : {};
  throw Object.assign(new Error(error.message, { cause }), { name: "DriverAdapterError", ...code });
}

function kindOf({
  code,
  extendedCode,
  message,
}: DatabaseError): { readonly kind: string; readonly [detail: string]: unknown } | null {
  // SQLite's messages end with the names: `UNIQUE constraint failed: user.first, user.last`.
  const names = message.slice(message.indexOf(": ") + 2);
  const constraint = { fields: names.split(", ").map((name) => name.slice(name.indexOf(".") + 1)) };
  switch (extendedCode ?? code) {
    case "SQLITE_CONSTRAINT_UNIQUE":
    case "SQLITE_CONSTRAINT_PRIMARYKEY":
      return { kind: "UniqueConstraintViolation", constraint, table: names.split(".", 1)[0] };
    case "SQLITE_CONSTRAINT_NOTNULL":
      return { kind: "NullConstraintViolation", constraint };
    case "SQLITE_BUSY":
    case "SQLITE_BUSY_SNAPSHOT":
    case "STREAM_EXPIRED":
    case "TRANSACTION_TIMEOUT":
      return { kind: "TransactionWriteConflict" };
    default:
      return /^SQL/.test(code) ? kindOfSqlError(message) : null;
  }
}

function kindOfSqlError(message: string): NonNullable<ReturnType<typeof kindOf>> {
  // Match the message, because `ON DELETE RESTRICT` fails with the code of a trigger.
  if (message === "FOREIGN KEY constraint failed")
    return { kind: "ForeignKeyConstraintViolation", constraint: { foreignKey: {} } };
  const [, table] = /^no such table: (.+)/.exec(message) ?? [];
  if (table !== undefined) return { kind: "TableDoesNotExist", table };
  const [, column] =
    /^no such column: "(.*)" - /.exec(message) ?? /(?:^no such column:| has no column named) (.+)/.exec(message) ?? [];
  return column === undefined ? { kind: "sqlite", extendedCode: 1, message } : { kind: "ColumnNotFound", column };
}
