import type { Decode } from "../../../../src/core/sql/sqlite/mod.ts";

/** Returns the bytes that SQLite gets for a TEXT or BLOB parameter. */
export function boundBytes({ value, decode }: { value: Uint8Array; decode?: Decode | undefined }): Uint8Array {
  const copy = value.slice();
  return copy.subarray(0, decode?.(copy));
}
