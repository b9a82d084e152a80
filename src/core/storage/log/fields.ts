/** How fields are aligned and how integers are stored in the log's records. */
import { present } from "../../base/mod.ts";

/** Alignment of everything in a segment, in bytes. It makes it possible to find the entries after a corrupt region. */
export const alignment = 64;

/** Rounds up to the next multiple of 64. */
export const aligned = (bytes: number): number => Math.ceil(bytes / alignment) * alignment;

/** Writes a natural number up to 2^53 - 1 as 8 bytes, little-endian. */
export function setNatural(view: DataView, at: number, value: number): void {
  view.setUint32(at, value >>> 0, true);
  view.setUint32(at + 4, Math.floor(value / 2 ** 32), true);
}

/** Reads a natural number. Returns NaN if the 8 bytes are not a safe integer. */
export function getNatural(view: DataView, at: number): number {
  const value = view.getUint32(at, true) + view.getUint32(at + 4, true) * 2 ** 32;
  return Number.isSafeInteger(value) ? value : Number.NaN;
}

/** Reads 4 bytes, little-endian, without creating a `DataView`. */
export function getWord(bytes: Uint8Array, at: number): number {
  const last = present(bytes[at + 3], "the field is within its record");
  return ((bytes[at] ?? 0) | ((bytes[at + 1] ?? 0) << 8) | ((bytes[at + 2] ?? 0) << 16) | (last << 24)) >>> 0;
}
