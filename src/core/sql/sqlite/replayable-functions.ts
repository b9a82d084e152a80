import { type Heap, ResultCode } from "../bindings/mod.ts";
import { failFunction } from "../words/mod.ts";
import { StorageClass } from "./api.ts";
import type { Definition } from "./sql-functions.ts";

export type ReplayableFunctions = Readonly<Record<"random" | "randomblob" | "rowId" | "fail", Definition>>;

/** Longest random value that a tape keeps. */
const tapedBytesMax = 1024 * 1024;

/**
 * Fills WASM memory with random bytes, which are the same if the statement is replayed. Seeding SQLite's generator would not do,
 * because its journal draws from it too.
 */
function fillRandom(heap: Heap, into: number, length: number): void {
  heap.exports.sqlite3_randomness(length, into);
  const tape = heap.running?.tape;
  if (length > tapedBytesMax) tape?.spoil();
  else if (tape) heap.bytes.set(tape.draw(`${length} bytes`, heap.view(into, length).slice()), into);
}

/** Returns `random()` and `randomblob()` on top of `fillRandom`, and the functions that a rewritten INSERT calls to get its row IDs or to fail. */
export function replayableFunctions(
  heap: Heap,
  blobBytesMax: number,
  rowIds: { readonly name: string; idOf(connection: number, given: bigint | null): bigint | null },
): ReplayableFunctions {
  const { exports } = heap;
  const scratch = heap.permanentWords(2, {});
  const free = heap.install("v(p)", exports.sqlite3_free);
  const defined = (name: string, parameters: number, call: (context: number, value: number) => void): Definition => {
    const calls = heap.install("v(pip)", (context: number, _count: number, values: number) =>
      call(context, heap.word(values)),
    );
    return { name: heap.permanentString(name), parameters, isDeterministic: false, calls };
  };
  return {
    random: defined("random", 0, (context) => {
      fillRandom(heap, scratch, 8);
      const value = (BigInt(heap.word(scratch)) << 32n) | BigInt(heap.word(scratch + 4) >>> 0);
      // As in SQLite, the result is never the one integer for which abs() overflows.
      exports.sqlite3_result_int64(context, value < 0n ? value + 1n : value);
    }),
    randomblob: defined("randomblob", 1, (context, value) => {
      const length = Math.max(1, Number(exports.sqlite3_value_int64(value)));
      if (length > blobBytesMax) return exports.sqlite3_result_error_toobig(context);
      const bytes = heap.allocate(length);
      if (bytes === 0) return exports.sqlite3_result_error_code(context, ResultCode.noMemory);
      fillRandom(heap, bytes, length);
      exports.sqlite3_result_blob(context, bytes, length, free);
    }),
    fail: defined(failFunction, 1, (context, value) =>
      exports.sqlite3_result_error(context, exports.sqlite3_value_text(value), -1),
    ),
    rowId: defined(rowIds.name, 1, (context, value) => {
      const type = exports.sqlite3_value_numeric_type(value);
      // SQLite rejects a fraction as it would reject this value: when it stores the row, after the earlier rows and their errors.
      if (type === StorageClass.text || type === StorageClass.blob) return exports.sqlite3_result_double(context, 0.5);
      const given = type === StorageClass.null ? null : exports.sqlite3_value_int64(value);
      const id = rowIds.idOf(exports.sqlite3_user_data(context), given);
      if (type === StorageClass.real) exports.sqlite3_result_double(context, exports.sqlite3_value_double(value));
      else if (id !== null) exports.sqlite3_result_int64(context, id);
    }),
  };
}
