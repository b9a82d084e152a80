import { expect, test } from "vitest";
import { freeBytes } from "../../../src/core/base/mod.ts";

test("only a whole buffer is freed, and no empty one: Node's server gives that to every request without a body", () => {
  const arrays = [new Uint8Array(2), new Uint8Array(2).subarray(1), new Uint8Array(0)];
  for (const bytes of arrays) freeBytes(bytes);
  expect(arrays.map(({ buffer }) => buffer.detached)).toEqual([true, false, false]);
});
