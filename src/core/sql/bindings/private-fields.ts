/**
 * Reads fields of SQLite's private structures. A call into WASM costs many times as much as reading its memory, and a point read would
 * make twenty such calls for fields that SQLite only returns. The build pins SQLite's version, and the tests fail if a new one moves a field.
 */
import type { Heap } from "./heap.ts";

/** Offsets in `sqlite3`. */
export const ConnectionField = { lastRowId: 40, autocommit: 81, changes: 104, totalChanges: 112 } as const;

/** Offsets in `Vdbe`, which is behind a `sqlite3_stmt`. */
const resultRowAt = 120;
const columnCountAt = 144;
const countersAt = 164;

/** The size of `Mem`, which is behind a `sqlite3_value`, and the places of its words. A number is at its start. */
const valueBytes = 40;
const startWord = 2;
const lengthWord = 3;
const flagsWord = 4;

/** The flags of a value that has one representation. A conversion adds another, and a zeroblob is not in memory yet. */
export const nullFlag = 0x01;
export const textFlag = 0x02;
export const integerFlag = 0x04;
export const realFlag = 0x08;
export const blobFlag = 0x10;
const representationFlags = 0x43f;

/** Like `sqlite3_get_autocommit`. */
export const isAutocommit = (heap: Heap, database: number): boolean =>
  heap.bytes[database + ConnectionField.autocommit] !== 0;

/** Returns the address of a counter of `sqlite3_stmt_status`. */
export const counterAt = (statement: number, counter: number): number => statement + countersAt + 4 * counter;

/** Returns the place of a value of the current row in `words`, which is `Heap.words`, or 0 if there is none. */
export function valueAt(words: Int32Array, statement: number, column: number): number {
  const row = words[(statement + resultRowAt) >>> 2] ?? 0;
  const count = (words[(statement + columnCountAt) >>> 2] ?? 0) & 0xffff;
  return row !== 0 && column >= 0 && column < count ? (row + column * valueBytes) >>> 2 : 0;
}

export const flagsOf = (words: Int32Array, value: number): number =>
  value === 0 ? nullFlag : (words[value + flagsWord] ?? 0) & representationFlags;

/** Returns an integer, which is rounded unless it is safe. */
export function integerOf(words: Int32Array, value: number): number {
  const low = words[value] ?? 0;
  const high = words[value + 1] ?? 0;
  // Most integers need no double, which the executable would have to box.
  return high === low >> 31 ? low : (low >>> 0) + high * 2 ** 32;
}

/** The address and the length of a text or a BLOB. */
export const startOf = (words: Int32Array, value: number): number => words[value + startWord] ?? 0;
export const lengthOf = (words: Int32Array, value: number): number => words[value + lengthWord] ?? 0;
