import { isArrayBuffer, isBytes, isDate } from "../../base/mod.ts";
import type { SqlInput, SqlValue } from "../../sql/extensions/mod.ts";
import type { Execution, Row, SqlParameters } from "./database.ts";
import { type HranaFailure, ownError, statementFailure } from "./failure.ts";

/** A typed value in Hrana, the JSON protocol of libSQL's clients. */
export type HranaValue =
  | { readonly type: "null" }
  | { readonly type: "integer" | "text"; readonly value: string }
  /** A null value stands for infinity. */
  | { readonly type: "float"; readonly value: number | null }
  | { readonly type: "blob"; readonly base64: string };

/** A column of a Hrana result. */
export interface HranaColumn {
  readonly name: string;
  /** The declared type, or null if the column is an expression. */
  readonly decltype?: string | null;
}

/** The result of a statement in Hrana. */
export interface HranaResult {
  readonly cols: readonly HranaColumn[];
  readonly rows: readonly (readonly HranaValue[])[];
  readonly affected_row_count: number;
  readonly last_insert_rowid: string | null;
}

/** A statement in Hrana. */
export interface EncodedStatement {
  readonly sql: string;
  readonly want_rows: boolean;
  readonly args?: readonly HranaValue[];
  readonly named_args?: readonly { readonly name: string; readonly value: HranaValue }[];
}

/** A request on a Hrana stream. */
export type StreamRequest =
  { readonly type: "execute"; readonly stmt: EncodedStatement } | { readonly type: "sequence"; readonly sql: string };

/** Statements that run one after another, each if its condition holds. */
interface HranaBatch {
  readonly steps: readonly { readonly stmt: EncodedStatement; readonly condition?: object }[];
}

/** The body of a Hrana request: one statement, a cursor, or a pipeline of requests on a stream. */
export type HranaRequest =
  | { readonly baton?: string; readonly stmt: EncodedStatement }
  | { readonly baton: string | null; readonly batch: HranaBatch }
  | { readonly baton?: string | null; readonly requests: PipelineRequests };

/** Requests that run on a stream in one round trip. */
export type PipelineRequests = readonly (
  | StreamRequest
  | { readonly type: "batch"; readonly batch: HranaBatch }
  | { readonly type: "close" | "get_autocommit" }
)[];

/** The response to one request on a stream. */
export interface PipelineResponse {
  readonly baton: string | null;
  readonly results: readonly [
    | { readonly type: "ok"; readonly response: { readonly result: HranaResult } }
    | { readonly type: "error"; readonly error: HranaFailure },
  ];
}

/** Returns the result of the request, or throws its error. */
export function resultOf({ results: [result] }: PipelineResponse): HranaResult {
  if (result.type === "ok") return result.response.result;
  throw statementFailure(result.error);
}

/** Returns a request that runs one statement. Throws like `encodeStatement`. */
export const encodeExecution = (sql: string, parameters: SqlParameters, wantsRows: boolean): StreamRequest => ({
  type: "execute",
  stmt: encodeStatement(sql, parameters, wantsRows),
});

/** Returns a request that runs a script. */
export function encodeScript(sql: string): StreamRequest {
  if (typeof sql !== "string") throw invalidArgument("the SQL must be a string");
  return { type: "sequence", sql };
}

export const invalidArgument = (message: string): TypeError =>
  ownError(Object.assign(new TypeError(message), { code: "ARGS_INVALID" }));

/** Encodes a statement for Hrana. Throws a TypeError for a value that SQLite can't store. */
export function encodeStatement(sql: string, parameters: SqlParameters, wantsRows: boolean): EncodedStatement {
  const [first] = parameters;
  if (typeof sql !== "string") throw invalidArgument("the SQL must be a string");
  const statement = { sql, want_rows: wantsRows };
  if (Array.isArray(first)) throw invalidArgument("values follow the SQL one by one, not in an array: write ...values");
  if (!hasNames(first)) return { ...statement, args: (parameters as readonly SqlInput[]).map(encodeValue) };
  if (parameters.length > 1) throw invalidArgument("named parameters must be the only object after the SQL");
  return {
    ...statement,
    named_args: Object.entries(first).map(([name, value]) => ({ name, value: encodeValue(value, name) })),
  };
}

/** Returns whether the first value holds named parameters, as opposed to a BLOB or an object passed by mistake. */
export const hasNames = (first: SqlParameters[0]): first is Readonly<Record<string, SqlInput>> =>
  typeof first === "object" && first !== null && !(ArrayBuffer.isView(first) || isArrayBuffer(first) || isDate(first));

/** Copies a BLOB so that the application can't change it. `slice` wouldn't copy a Node `Buffer`. */
const ownValue = (value: SqlInput): SqlInput => (isBytes(value) ? new Uint8Array(value) : value);

/** Copies the parameters for later use, because the application may mutate its BLOBs or named parameters at any time. */
export function ownParameters(parameters: SqlParameters): SqlParameters {
  const [first] = parameters;
  // `encodeStatement` refuses arrays, and values after an object.
  if (Array.isArray(first) || (hasNames(first) && parameters.length > 1)) return parameters;
  if (!hasNames(first)) return (parameters as readonly SqlInput[]).map(ownValue);
  return [Object.fromEntries(Object.entries(first).map(([name, value]) => [name, ownValue(value)]))];
}

/** `position` is the value's zero-based index or its name, for error messages. */
export function encodeValue(value: SqlInput, position: number | string): HranaValue {
  if (value === null) return { type: "null" };
  if (isBytes(value)) return { type: "blob", base64: value.toBase64() };
  switch (typeof value) {
    case "string":
      return { type: "text", value };
    case "bigint":
      if (BigInt.asIntN(64, value) !== value)
        throw invalidArgument(`${positionText(position)} has more than 64 bits: ${value}`);
      return { type: "integer", value: String(value) };
    case "boolean":
      return { type: "integer", value: value ? "1" : "0" };
    case "number":
      if (Number.isSafeInteger(value)) return { type: "integer", value: String(value) };
      if (Number.isFinite(value)) return { type: "float", value };
      throw invalidArgument(`${positionText(position)} can't be stored: ${value}`);
    default:
      throw invalidArgument(
        `${positionText(position)} is of type ${typeName(value)}: use null, a number, a string or a Uint8Array instead`,
      );
  }
}

const positionText = (position: number | string): string =>
  typeof position === "number" ? `value ${position + 1}` : `the value for ${position}`;

const typeName = (value: unknown): string =>
  typeof value === "object" ? (value?.constructor?.name ?? "object") : typeof value;

/** Returns the rows of a result as objects. */
export const rowsOf = ({ cols, rows }: HranaResult): Row[] => rows.map(rowReader(cols));

/** Returns a function that converts a row's values to an object. */
export function rowReader(cols: readonly HranaColumn[]): (values: readonly HranaValue[]) => Row {
  const names = cols.map(({ name }) => name);
  // Assigning to this name would set the row's prototype.
  if (names.includes("__proto__"))
    return (values) => Object.fromEntries(values.map((value, column) => [names[column], decodeValue(value)]));
  return (values) => {
    const row: Row = {};
    let column = 0;
    for (const name of names) row[name] = decodeValue(values[column++] ?? missing);
    return row;
  };
}

export const executionOf = ({ affected_row_count, last_insert_rowid }: HranaResult): Execution =>
  executionWith(affected_row_count, last_insert_rowid);

/** `id` is SQLite's last row ID, which is stale or 0 if an INSERT changed nothing. */
export const executionWith = (changes: number, id: string | bigint | null): Execution => ({
  rowsAffected: changes,
  lastInsertId: changes === 0 || id === null || BigInt(id) === 0n ? null : integerOf(id),
});

const missing: HranaValue = { type: "null" };

/** Converts a Hrana value to the JavaScript value that applications receive. */
export function decodeValue(value: HranaValue): SqlValue {
  switch (value.type) {
    case "null":
      return null;
    case "integer":
      return integerOf(value.value);
    case "float":
    case "text":
      return value.value;
    case "blob":
      return Uint8Array.fromBase64(value.base64);
  }
}

/** Returns a bigint only for integers beyond 2^53. */
function integerOf(digits: string | bigint): number | bigint {
  const value = Number(digits);
  return Number.isSafeInteger(value) ? value : BigInt(digits);
}

export type DrizzleInput = SqlInput | Date | ArrayBuffer;

/** A date in Drizzle's `sql` tag has no column type to convert it, so store its milliseconds, as libSQL's client does. */
export function drizzleInputOf(value: DrizzleInput): SqlInput {
  if (isArrayBuffer(value)) return new Uint8Array(value);
  return isDate(value) ? value.getTime() : value;
}
