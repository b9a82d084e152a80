/** Values of SQLite, as a node sends them with `exact` and `value_max`. */
import { realText } from "../../base/text/mod.ts";

export type Value =
  | null
  | string
  | number
  /** An INTEGER beyond 2^53. */
  | { readonly integer: string }
  /** A REAL without a fraction, which a plain number would turn into an INTEGER, or an infinite one. */
  | { readonly real: number | "Infinity" | "-Infinity" }
  | BlobValue
  /** The start of a long text. */
  | { readonly text: string; readonly bytes: number };

/** A BLOB in base64. With `bytes` it is only the start of a BLOB of that length. */
export interface BlobValue {
  readonly blob: string;
  readonly bytes?: number;
}

export type Row = readonly Value[];

const has = <Key extends string>(value: Value, key: Key): value is Extract<Value, Record<Key, unknown>> =>
  typeof value === "object" && value !== null && key in value;

export const isBlob = (value: Value): value is BlobValue => has(value, "blob");

export const isNumber = (value: Value): boolean =>
  typeof value === "number" || has(value, "integer") || has(value, "real");

/** Returns the whole length in bytes if the node has sent only the start of the value, or else null. */
export const cutBytes = (value: Value): number | null =>
  isBlob(value) || has(value, "text") ? (value.bytes ?? null) : null;

/** Parses JSON of a node, and keeps `1.0` apart from `1`. */
export function parseExact<T>(json: string): T {
  if (!/\d(?:\.0|e[+-]?\d+)[,\]}]/i.test(json)) return JSON.parse(json);
  return JSON.parse(json, (_key: string, value: unknown, context?: { readonly source?: string }) =>
    Number.isInteger(value) && /[.e]/i.test(context?.source ?? "") ? { real: value } : value,
  );
}

export const bytesOf = ({ blob }: BlobValue): Uint8Array<ArrayBuffer> => Uint8Array.fromBase64(blob);

/** Returns a value as plain text: NULL is empty, and a BLOB is `x'00ff'`. */
export function textOf(value: Value): string {
  if (value === null) return "";
  if (typeof value !== "object") return String(value);
  if ("integer" in value) return value.integer;
  if ("real" in value) return realText(value.real);
  return "text" in value ? value.text : `x'${bytesOf(value).toHex()}'`;
}

type Affinity = "INTEGER" | "TEXT" | "BLOB" | "REAL" | "NUMERIC";

/** Returns SQLite's affinity for a declared type. */
export function affinityOf(type: string): Affinity {
  if (/INT/i.test(type)) return "INTEGER";
  if (/CHAR|CLOB|TEXT/i.test(type)) return "TEXT";
  if (/BLOB|^(?:ANY)?$/i.test(type)) return "BLOB";
  return /REAL|FLOA|DOUB/i.test(type) ? "REAL" : "NUMERIC";
}
