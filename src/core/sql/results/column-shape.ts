import { joinBytes } from "../../base/mod.ts";
import { type SqlStatement, StorageClass } from "../sqlite/mod.ts";
import { jsonString } from "./json-string.ts";

/** Encoding of a column's values in JSON, by the column's type. It applies in addition to the value's storage class. */
export const Encoding = {
  /** By the storage class alone. A BLOB is base64 or an array of numbers. */
  plain: 0,
  /** INTEGER is `true` or `false`. */
  boolean: 1,
  /** INTEGER and TEXT are written as times. */
  time: 2,
  /** A BLOB is written as a string if it is UTF-8, unless the column has only binary data (`UntypedBlobs`). */
  textLike: 3,
} as const;

/** A column's type: as declared, or inferred from the first row. */
export interface ColumnType {
  /** The type's name in lower case, as a JSON string. It may be empty. */
  readonly json: Uint8Array;
  /** One of `Encoding`. */
  readonly encoding: number;
}

const encoder = new TextEncoder();
const textLike = /^(?:$|text$|json$|varchar|varying character|nchar|native character|nvarchar|clob)/;
/** Cache of types by declared name. Schemas use few; the cache is cleared when it reaches its limit. */
const known = new Map<string, ColumnType>();
const knownMax = 256;

/** Returns the type for a declared type name, which is empty if there is none. */
function columnType(declared: string): ColumnType {
  const seen = known.get(declared);
  if (seen !== undefined) return seen;
  const name = declared.toLowerCase();
  const type = { json: jsonString(encoder.encode(name)), encoding: encodingOf(name) };
  if (known.size >= knownMax) known.clear();
  known.set(declared, type);
  return type;
}

function encodingOf(name: string): number {
  if (name === "boolean") return Encoding.boolean;
  if (name === "date" || name === "datetime" || name === "timestamp") return Encoding.time;
  return textLike.test(name) ? Encoding.textLike : Encoding.plain;
}

const untyped = columnType("");
const inferredType = (name: string): ColumnType => ({ ...columnType(name), encoding: Encoding.textLike });
/** The inferred type of a column whose first value is a BLOB. As in rqlite it is text, unless `RowsWriter` finds only binary data. */
export const textOrBlob = inferredType("text");
export const blobType = inferredType("blob");
/** Types that are inferred from a value, by its storage class. They never change how the values are encoded. */
const inferred: Readonly<Record<number, ColumnType>> = {
  [StorageClass.integer]: inferredType("integer"),
  [StorageClass.real]: inferredType("real"),
  [StorageClass.text]: inferredType("text"),
  [StorageClass.blob]: textOrBlob,
};

/** Limit for the total length of the names in a shape that is cached. */
const cacheableBytesMax = 4096;

/**
 * Names and types of a result's columns. Create it after the first step, because a step may prepare the statement
 * again.
 */
export class ColumnShape {
  readonly count: number;
  /** Names in UTF-8, prefixed with the table's name if `qualify` is set. */
  readonly names: Uint8Array[] = [];
  readonly types: ColumnType[] = [];
  /** JSON with names and types, which starts each result; null until first written. */
  head: Uint8Array | null = null;
  readonly #areAllTyped: boolean;

  constructor(statement: SqlStatement, qualify: boolean) {
    this.count = statement.columnCount();
    for (let column = 0; column < this.count; column++) {
      this.names.push(qualify ? qualifiedName(statement, column) : statement.columnName(column));
      const declared = statement.columnDeclaredType(column) ?? "";
      this.types.push(declared === "" ? untyped : columnType(declared));
    }
    this.#areAllTyped = !this.types.includes(untyped);
  }

  /** True if the shape is the same for each run of the statement, whatever rows it returns. */
  get isCacheable(): boolean {
    return this.#areAllTyped && this.names.reduce((sum, { length }) => sum + length, 0) <= cacheableBytesMax;
  }

  /** Sets the missing types by the values of the first row. */
  inferTypes(statement: SqlStatement, exact: boolean): void {
    for (let column = 0; column < this.count; column++) {
      if (this.types[column] !== untyped) continue;
      const storage = statement.columnType(column);
      this.types[column] = exact && storage === StorageClass.blob ? blobType : (inferred[storage] ?? untyped);
    }
  }

  /**
   * Returns the columns in the order of an associative row: sorted by the names' bytes, and only the last column of
   * each name.
   */
  byName(): readonly number[] {
    const { names } = this;
    const columns = names.map((_, column) => column);
    columns.sort((left, right) => compareBytes(names[left], names[right]) || left - right);
    return columns.filter((column, i) => compareBytes(names[column], names[columns[i + 1] ?? -1]) !== 0);
  }
}

function qualifiedName(statement: SqlStatement, column: number): Uint8Array {
  const name = statement.columnName(column);
  const table = statement.columnTableName(column);
  return table === null ? name : joinBytes([encoder.encode(`${table}.`), name]);
}

/** Compares bytes. A missing name differs from every other. */
function compareBytes(left: Uint8Array | undefined, right: Uint8Array | undefined): number {
  if (left === undefined || right === undefined) return -1;
  const length = Math.min(left.length, right.length);
  for (let i = 0; i < length; i++) {
    const difference = (left[i] ?? 0) - (right[i] ?? 0);
    if (difference !== 0) return difference;
  }
  return left.length - right.length;
}

/**
 * Memoizes `make` per statement, for values that `isKept` accepts. Reading column names and types takes as long as finding a row,
 * and they only change when SQLite re-prepares the statement. A first run is not cached, because it is often the only one.
 */
export function cachedByColumns<T>(make: (statement: SqlStatement) => T, isKept?: (value: T) => boolean): typeof make {
  const known = new WeakMap<SqlStatement, { readonly preparations: number; readonly value: T }>();
  return (statement) => {
    const { preparations } = statement;
    const kept = known.get(statement);
    if (kept?.preparations === preparations) return kept.value;
    const value = make(statement);
    if (statement.isRepeated && (isKept?.(value) ?? true)) known.set(statement, { preparations, value });
    return value;
  };
}
