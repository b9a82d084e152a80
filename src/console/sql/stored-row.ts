/**
 * Rows exactly as they are stored. A page doesn't show all of a row: long values are cut, and bytes that are not UTF-8 all become
 * U+FFFD. SQL's own comparisons overlook differences too, because of collations and affinities. So the console reads the whole
 * values with the bytes of each text, and compares them itself.
 */
import { bytesOf, cutBytes, isBlob, quoted, type Row, type Value } from "../../core/tabular/writing/mod.ts";
import type { Table } from "./table.ts";
import { isSame, mayBeGarbled } from "./values.ts";

export interface StoredValue {
  readonly value: Value;
  /** The bytes of a text, as a BLOB. Null for other values, and if they have not been read. */
  readonly bytes: Value;
}

/** Values by the name of their column. */
export type StoredRow = ReadonlyMap<string, StoredValue>;

export interface Difference {
  readonly column: string;
  /** Undefined if the column has been added since. */
  readonly was: Value | undefined;
  readonly now: Value;
}

/** Returns the query whose result `storedRowOf` takes. */
export function storedRowQuery({ name, columns }: Table, key: string): string {
  const names = columns.map((column) => quoted(column.name));
  const bytes = names.map((column) => `iif(typeof(${column}) = 'text', CAST(${column} AS BLOB), NULL)`);
  const from = `FROM ${quoted(name)} WHERE ${key}`;
  return `SELECT ${names.join(", ")} ${from} UNION ALL SELECT ${bytes.join(", ")} ${from}`;
}

/** Returns null if the row is gone. */
export function storedRowOf({ columns }: Table, [values, bytes]: readonly Row[]): StoredRow | null {
  if (values === undefined) return null;
  return new Map(columns.map(({ name }, at) => [name, { value: values[at] ?? null, bytes: bytes?.[at] ?? null }]));
}

/** Returns whether a value on the page tells exactly what is stored. */
export const isExact = (value: Value): boolean => cutBytes(value) === null && !mayBeGarbled(value);

/** Returns the known bytes of a text or a BLOB in hex, and its whole length. */
function contentOf(value: Value): { readonly hex: string; readonly length: number } | null {
  const text = typeof value === "object" && value !== null && "text" in value ? value.text : value;
  const bytes = isBlob(value) ? bytesOf(value) : typeof text === "string" ? new TextEncoder().encode(text) : null;
  return bytes && { hex: bytes.toHex(), length: cutBytes(value) ?? bytes.length };
}

/** Returns whether two values agree in all that is known of them, although either may be cut. */
export function mayBeSame(a: Value, b: Value): boolean {
  if (cutBytes(a) === null && cutBytes(b) === null) return isSame(a, b);
  const first = contentOf(a);
  const second = contentOf(b);
  if (first === null || second === null || isBlob(a) !== isBlob(b)) return false;
  // U+FFFD may stand for another number of bytes than its own three.
  const lengthsAgree = first.length === second.length || mayBeGarbled(a) || mayBeGarbled(b);
  return lengthsAgree && (first.hex.startsWith(second.hex) || second.hex.startsWith(first.hex));
}

/** Returns the values of `now` that differ from those of `seen`. A column that has been added counts unless it is NULL. */
export const differencesOf = (seen: StoredRow, now: StoredRow): readonly Difference[] =>
  [...now].flatMap(([column, { value, bytes }]) => {
    const old = seen.get(column);
    const isUnchanged = isSame(old?.value ?? null, value) && (!mayBeGarbled(value) || isSame(old?.bytes, bytes));
    return isUnchanged ? [] : [{ column, was: old?.value, now: value }];
  });
