import type { SqlInput, SqlValue } from "../sql/extensions/mod.ts";
import { base64Of, bytesOfBase64 } from "../sql/results/mod.ts";
import type { Execution, Row, SqlParameters } from "./database.ts";
import { type HranaFailure, ownError, statementFailure } from "./failure.ts";

/** A value in the JSON of libSQL's clients, which keeps its type. */
export type HranaValue =
  | { readonly type: "null" }
  | { readonly type: "integer" | "text"; readonly value: string }
  /** Null: infinity. */
  | { readonly type: "float"; readonly value: number | null }
  | { readonly type: "blob"; readonly base64: string };

/** A column of a result in the JSON of libSQL's clients. */
export interface HranaColumn {
  readonly name: string;
  /** Declared type. Null: the column is an expression. */
  readonly decltype?: string | null;
}

/** The result of a statement in the JSON of libSQL's clients. */
export interface HranaResult {
  readonly cols: readonly HranaColumn[];
  readonly rows: readonly (readonly HranaValue[])[];
  readonly affected_row_count: number;
  readonly last_insert_rowid: string | null;
}

/** A statement in the JSON of libSQL's clients. */
export interface EncodedStatement {
  readonly sql: string;
  readonly want_rows: boolean;
  readonly args?: readonly HranaValue[];
  readonly named_args?: readonly { readonly name: string; readonly value: HranaValue }[];
}

/** A request on a stream of libSQL's clients. */
export type StreamRequest =
  | { readonly type: "execute"; readonly stmt: EncodedStatement }
  | { readonly type: "sequence"; readonly sql: string };

/** Statements that run one after another, each if its condition holds. */
export interface HranaBatch {
  readonly steps: readonly { readonly stmt: EncodedStatement; readonly condition?: object }[];
}

/** The body of a request of libSQL's clients: one statement, a cursor, or requests on a stream. */
export type HranaRequest =
  | { readonly stmt: EncodedStatement }
  | { readonly baton: null; readonly batch: HranaBatch }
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

/** Returns a request that runs one statement. Throws as `encodeStatement`. */
export const encodeExecution = (sql: string, parameters: SqlParameters, wantsRows: boolean): StreamRequest => ({
  type: "execute",
  stmt: encodeStatement(sql, parameters, wantsRows),
});

/** Returns a request that runs all statements of a text. */
export function encodeScript(sql: string): StreamRequest {
  if (typeof sql !== "string") throw unfit("the SQL must be a string");
  return { type: "sequence", sql };
}

/** Error for values that SQLite can't take. */
export const unfit = (message: string): TypeError =>
  ownError(Object.assign(new TypeError(message), { code: "ARGS_INVALID" }));

/** Returns a statement in the JSON of libSQL's clients. Throws a TypeError if SQLite has no such value. */
export function encodeStatement(sql: string, parameters: SqlParameters, wantsRows: boolean): EncodedStatement {
  const [first] = parameters;
  if (typeof sql !== "string") throw unfit("the SQL must be a string");
  const statement = { sql, want_rows: wantsRows };
  if (Array.isArray(first)) throw unfit("values follow the SQL one by one, not in an array: write ...values");
  if (!hasNames(first)) return { ...statement, args: (parameters as readonly SqlInput[]).map(encodeValue) };
  if (parameters.length > 1) throw unfit("named parameters must be the only object after the SQL");
  return {
    ...statement,
    named_args: Object.entries(first).map(([name, value]) => ({ name, value: encodeValue(value, name) })),
  };
}

/** Returns whether the first value is an object of values for names, not one of those that programs pass by mistake. */
export const hasNames = (first: SqlParameters[0]): first is Readonly<Record<string, SqlInput>> =>
  typeof first === "object" &&
  first !== null &&
  !(ArrayBuffer.isView(first) || first instanceof ArrayBuffer || first instanceof Date);

/** Returns a copy that the program can't change. `slice` of Node's buffers copies nothing. */
const ownValue = (value: SqlInput): SqlInput => (value instanceof Uint8Array ? new Uint8Array(value) : value);

/** Returns the parameters for later use. The program may change its BLOBs, or the object of values for names, at any time. */
export function ownParameters(parameters: SqlParameters): SqlParameters {
  const [first] = parameters;
  // `encodeStatement` refuses arrays, and values after an object.
  if (Array.isArray(first) || (hasNames(first) && parameters.length > 1)) return parameters;
  if (!hasNames(first)) return (parameters as readonly SqlInput[]).map(ownValue);
  return [Object.fromEntries(Object.entries(first).map(([name, value]) => [name, ownValue(value)]))];
}

/** `place`: the value's place, counted from 0, or its name. */
export function encodeValue(value: SqlInput, place: number | string): HranaValue {
  if (value === null) return { type: "null" };
  if (value instanceof Uint8Array) return { type: "blob", base64: base64Of(value) };
  switch (typeof value) {
    case "string":
      return { type: "text", value };
    case "bigint":
      if (BigInt.asIntN(64, value) !== value) throw unfit(`${placeText(place)} has more than 64 bits: ${value}`);
      return { type: "integer", value: String(value) };
    case "boolean":
      return { type: "integer", value: value ? "1" : "0" };
    case "number":
      if (Number.isSafeInteger(value)) return { type: "integer", value: String(value) };
      if (Number.isFinite(value)) return { type: "float", value };
      throw unfit(`${placeText(place)} can't be stored: ${value}`);
    default:
      throw unfit(
        `${placeText(place)} is of type ${typeName(value)}: use null, a number, a string or a Uint8Array instead`,
      );
  }
}

const placeText = (place: number | string): string =>
  typeof place === "number" ? `value ${place + 1}` : `the value for ${place}`;

const typeName = (value: unknown): string =>
  typeof value === "object" ? (value?.constructor?.name ?? "object") : typeof value;

/** Returns the rows of a result as objects. */
export const rowsOf = ({ cols, rows }: HranaResult): Row[] => rows.map(rowReader(cols));

/** Returns a function that makes an object of a row's values. */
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

/** `id`: SQLite's last row ID. It is from an earlier statement, or 0, if an INSERT has done nothing. */
export const executionWith = (changes: number, id: string | bigint | null): Execution => ({
  rowsAffected: changes,
  lastInsertId: changes === 0 || id === null || BigInt(id) === 0n ? null : integerOf(id),
});

const missing: HranaValue = { type: "null" };

/** Returns a value as programs get it. */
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
      return bytesOfBase64(value.base64);
  }
}

/** Returns a bigint only for integers beyond 2^53. */
function integerOf(digits: string | bigint): number | bigint {
  const value = Number(digits);
  return Number.isSafeInteger(value) ? value : BigInt(digits);
}
