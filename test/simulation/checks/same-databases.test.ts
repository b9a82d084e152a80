import { expect, test } from "vitest";
import { compareDatabases } from "./same-databases.ts";

const at = (index: number, byte: number) => ({
  name: "n",
  stored: { index, bytes: Uint8Array.of(byte) },
});

test.each([
  ["equal bytes at any entries", [at(5, 1), at(6, 1)], undefined],
  ["a late write on one node", [at(5, 1), at(6, 2)], true],
  ["different bytes at one entry, beside a node that lags", [at(5, 1), at(6, 2), at(6, 3)], false],
  ["a node that has lost a settled entry", [at(4, 1), at(5, 2)], false],
  ["a single node without a database", [{ name: "n", stored: null }], false],
])("the comparison judges %s", (_, nodes, mayBeLag) => {
  expect(compareDatabases(nodes, 5)?.mayBeLag).toBe(mayBeLag);
});
