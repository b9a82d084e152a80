import { expect, test } from "vitest";
import { freeBytes } from "../../../src/core/base/mod.ts";

test("freeing a byte array detaches only a whole buffer, and never an empty one, which Node shares between requests", () => {
  const arrays = [new Uint8Array(2), new Uint8Array(2).subarray(1), new Uint8Array(0)];
  for (const bytes of arrays) freeBytes(bytes);
  expect(arrays.map(({ buffer }) => buffer.detached)).toEqual([true, false, false]);
});
