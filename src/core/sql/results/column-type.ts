import { jsonString } from "./json-string.ts";

/** Encoding of a column's values in JSON, by the column's type. It applies in addition to the value's storage class. */
export const Encoding = {
  /** By the storage class alone. A BLOB is base64 or an array of numbers. */
  plain: 0,
  /** INTEGER is `true` or `false`. */
  boolean: 1,
  /** INTEGER and TEXT are written as times. */
  time: 2,
  /** A BLOB is written as a string. */
  textLike: 3,
  /** A BLOB is written as a string if it is UTF-8, unless the column has only binary data (`UntypedBlobs`). */
  untyped: 4,
} as const;

/** A column's type: as declared, or inferred from the first row. */
export interface ColumnType {
  /** The type's name in lower case, as a JSON string. It may be empty. */
  readonly json: Uint8Array;
  /** One of `Encoding`. */
  readonly encoding: number;
}

const encoder = new TextEncoder();
const textLike = /^(?:text$|json$|varchar|varying character|nchar|native character|nvarchar|clob)/;
/** Types by declared name. Schemas use few; beyond the limit the cache starts again. */
const known = new Map<string, ColumnType>();
const knownMax = 256;

/** Returns the type for a declared type name, which is empty if there is none. */
export function columnType(declared: string): ColumnType {
  const seen = known.get(declared);
  if (seen !== undefined) return seen;
  const name = declared.toLowerCase();
  const type = { json: jsonString(encoder.encode(name)), encoding: encodingOf(name) };
  if (known.size >= knownMax) known.clear();
  known.set(declared, type);
  return type;
}

function encodingOf(name: string): number {
  if (name === "") return Encoding.untyped;
  if (name === "boolean") return Encoding.boolean;
  if (name === "date" || name === "datetime" || name === "timestamp") return Encoding.time;
  return textLike.test(name) ? Encoding.textLike : Encoding.plain;
}
