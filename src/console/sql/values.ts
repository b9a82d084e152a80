/** Values of SQLite as the console edits them. */
import { affinityOf, type BlobValue, isBlob, isNumber, textOf, type Value } from "../../core/tabular/writing/mod.ts";

export const blobOf = (bytes: Uint8Array): BlobValue => ({ blob: bytes.toBase64() });

export const isSame = (a: Value | undefined, b: Value | undefined): boolean =>
  a === b || (typeof a === "object" && JSON.stringify(a) === JSON.stringify(b));

/** A node sends U+FFFD for bytes that are not UTF-8, so the stored bytes of a text with it are unknown. */
export const mayBeGarbled = (value: Value): boolean => !isBlob(value) && textOf(value).includes("\ufffd");

/**
 * Returns the text of a field, which knows only LF, with the line ends of the `old` text. Lines before and after the edit keep
 * their own, and new lines get that of their neighbor.
 */
export function withLineEnds(entered: string, old: string): string {
  if (!old.includes("\r")) return entered;
  const ends = old.match(/\r\n?|\n/g) ?? [];
  const oldLines = old.split(/\r\n?|\n/);
  const lines = entered.split("\n");
  const edited = lines.findIndex((line, at) => line !== oldLines[at]);
  const added = lines.length - oldLines.length;
  const endOf = (at: number): string =>
    ends[edited < 0 || at < edited ? at : Math.max(edited, at - added)] ?? ends.at(-1) ?? "\n";
  return lines.map((line, at) => (at === lines.length - 1 ? line : line + endOf(at))).join("");
}

/** Returns a number with a decimal point and no grouping. `1,234` stays, because its comma may be either. */
function plainNumber(text: string): string {
  const number = text.replace(/^\+(?=[\d.,])/, "");
  if (/^-?[1-9]\d{0,2},\d{3}$/.test(number)) return number;
  if (/^-?(?:\d*|\d{1,3}(?:[.\s]\d{3})+),\d+$/.test(number)) return number.replace(/[.\s]/g, "").replace(",", ".");
  return /^-?\d{1,3}(?:,\d{3})+\.\d+$/.test(number) ? number.replaceAll(",", "") : number;
}

/** Returns whether a cell is meant for numbers. Types such as DATE and JSON have numeric affinity, but usually hold text. */
export const expectsNumber = (type: string, old: Value): boolean =>
  /INT|REAL|FLOA|DOUB|^NUM|DEC|MONEY|BOOL/i.test(type) || isNumber(old);

/** Returns the value that typed text means in a column. A column without a type keeps the kind of its `old` value. */
export function typedValue(text: string, type: string, old: Value): Value {
  const affinity = affinityOf(type);
  if (affinity === "TEXT" || (affinity === "BLOB" && typeof old === "string")) return text;
  const digits = expectsNumber(type, old) ? plainNumber(text.trim()) : text.trim();
  if (digits === "") return null;
  if (affinity === "BLOB" && /^-?0\d/.test(digits)) return text;
  const number = Number(digits);
  if (/^-?\d+$/.test(digits)) return Number.isSafeInteger(number) ? number : { integer: digits };
  if (!/^-?(?:\d+\.?\d*|\.\d+)(?:e[+-]?\d+)?$/i.test(digits)) return text;
  return Number.isInteger(number) ? { real: number } : number;
}
