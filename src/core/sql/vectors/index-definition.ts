/** Reads `CREATE INDEX name ON table(libsql_vector_idx(column, 'option', …)) WHERE condition`. */
import { done, failed, type Outcome } from "../../base/mod.ts";
import { WordReader } from "../words/mod.ts";
import type { Metric } from "./distances.ts";
import { dimensionsMax, finite, type Vector, type VectorType, vectorTypes } from "./formats.ts";

export const indexFunction = "libsql_vector_idx";
export const notAnIndex = `this function only defines an index, as in CREATE INDEX near ON t(${indexFunction}(column)). If an index has this error, drop it and create it again`;

export interface VectorColumn {
  readonly type: VectorType;
  readonly dimensions: number;
}

export interface IndexDefinition {
  /** Names are in lower case. */
  readonly schema: string | null;
  readonly name: string;
  readonly table: string;
  readonly column: string;
  readonly metric: Metric;
  /** A function can't see the type of its argument's column, so quolite adds it as the last option. Null before that. */
  readonly declared: VectorColumn | null;
  /** The statement's text before the function's name, up to the function's closing bracket, and from there. */
  readonly parts: readonly [head: string, call: string, tail: string];
  /** Null unless it is a partial index. */
  readonly condition: string | null;
}

export const statementBytesMax = 64 * 1024;
/** Besides `metric`, they tune libSQL's graph and have no effect. */
const knownOption =
  /^(?:metric=(?:cos|cosine|l2)|type=diskann|compress_neighbors=float(?:1bit|8|16|b16|32)|alpha=[\d.]+|(?:search_l|insert_l|max_neighbors)=0*[1-9]\d*)$/;
const columnType = /^\s*(?:FLOAT(\w+)|F(\w+)_BLOB)\s*\(\s*(\d+)\s*\)\s*$/;
const malformed = `a vector index is not UNIQUE, and has the one key ${indexFunction}(column) with any options as strings`;
const decoder = new TextDecoder();

/** Reads a declared type such as `F32_BLOB(384)`. */
export function columnTypeOf(declared: string): VectorColumn | null {
  const [, long, short, count] = columnType.exec(declared.toUpperCase()) ?? [];
  const type = vectorTypes.find((name) => name === `F${long ?? short}`);
  return type && Number(count) > 0 && Number(count) <= dimensionsMax ? { type, dimensions: Number(count) } : null;
}

export const columnOption = ({ type, dimensions }: VectorColumn): string => `, 'column=${type}_BLOB(${dimensions})'`;

export const columnOf = (option: string): VectorColumn | null =>
  option.startsWith("column=") ? columnTypeOf(option.slice("column=".length)) : null;

/** Returns a statement of the schema as its author wrote it, so that libSQL accepts it too. */
export function withoutColumnOption(sql: string): string {
  const index = sql.includes("'column=") ? readIndex(new TextEncoder().encode(sql)) : null;
  if (index?.ok !== true || index.value.declared === null) return sql;
  const [head, call, tail] = index.value.parts;
  return head + call.replace(columnOption(index.value.declared), "") + tail;
}

/** Returns the numbers of a vector, or throws if it does not fit the column. */
export function ofColumn({ type, dimensions }: VectorColumn, vector: Vector, isStored: boolean): Float64Array {
  const { numbers } = finite(vector);
  if (numbers.length === dimensions && (vector.type === type || !isStored)) return numbers;
  // These are libSQL's words, which Mastra looks for.
  const lengths = numbers.length === dimensions ? "" : `: dimensions are different: ${numbers.length} != ${dimensions}`;
  throw new Error(
    `expected a vector for ${type}_BLOB(${dimensions}), found one for ${vector.type}_BLOB(${numbers.length})${lengths}`,
  );
}

const spellings = [indexFunction, `"${indexFunction}"`, `[${indexFunction}]`, `\`${indexFunction}\``];
const takeCall = (words: WordReader): boolean => words.takeOneOf(spellings) !== null && words.takeSign("(");

/** Returns null unless the one statement in `sql` is a CREATE INDEX that calls the function. */
export function readIndex(sql: Uint8Array): Outcome<IndexDefinition> | null {
  const words = new WordReader(sql);
  const isUnique = words.take("create") && words.take("unique");
  if (!words.take("index")) return null;
  const start = words.at;
  while (!takeCall(words))
    if (words.isAtEnd) return null;
    else words.skip();
  if (isUnique || sql.length > statementBytesMax) return failed(malformed);
  words.at = start;
  if (words.take("if") && words.take("not")) words.take("exists");
  const first = words.name() ?? "";
  const [schema, name] = words.takeSign(".") ? [first, words.name() ?? ""] : [null, first];
  const table = words.take("on") ? words.name() : null;
  const callStart = words.takeSign("(") ? words.at : 0;
  const column = takeCall(words) ? words.name() : null;
  const options: string[] = [];
  while (words.takeSign(",")) options.push(words.name() ?? "");
  const callEnd = words.at;
  if (table === null || column === null || !words.takeSign(")")) return failed(malformed);
  words.takeOneOf(["asc", "desc"]);
  if (!words.takeSign(")")) return failed(malformed);
  const declared = columnOf(options.at(-1) ?? "");
  const unknown = options.slice(0, declared === null ? undefined : -1).find((option) => !knownOption.test(option));
  if (unknown !== undefined)
    return failed(`a vector index has no option '${unknown}': try 'metric=cosine' or 'metric=l2'`);
  const metric = options.findLast((option) => option.startsWith("metric=")) === "metric=l2" ? "l2" : "cosine";
  const text = (from: number, to?: number): string => decoder.decode(sql.subarray(from, to));
  const parts = [text(0, callStart), text(callStart, callEnd), text(callEnd)] as const;
  const conditionStart = words.take("where") ? words.at : null;
  let end = words.at;
  while (!words.isAtEnd) end = words.skip();
  const condition = conditionStart === null ? null : text(conditionStart, end);
  return done({ schema, name, table, column, metric, declared, parts, condition });
}
