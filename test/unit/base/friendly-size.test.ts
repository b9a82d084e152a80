import { expect, test } from "vitest";
import { friendlySize } from "../../../src/core/base/friendly-size.ts";

test.each([
  [0, "0 B"],
  [7, "7 B"],
  [83, "83 B"],
  [4096, "4.1 kB"],
  [9999, "10 kB"],
  [83_000_000, "83 MB"],
  [1_500_000_000, "1.5 GB"],
])("a size of %i bytes is formatted as %s", (sizeBytes, words) => {
  expect(friendlySize(sizeBytes)).toBe(words);
});
