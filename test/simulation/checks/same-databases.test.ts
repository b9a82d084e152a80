import { expect, test } from "vitest";
import { compareDatabases } from "./same-databases.ts";

const at = (index: number, byte: number) => ({
  name: "n",
  stored: { index, bytes: Uint8Array.of(byte) },
});

test.each([
  ["accepts equal bytes at different log indexes", [at(5, 1), at(6, 1)], undefined],
  ["treats a later write on one node as possible lag", [at(5, 1), at(6, 2)], true],
  ["rejects different bytes at one log index, even if another node lags", [at(5, 1), at(6, 2), at(6, 3)], false],
  ["rejects a node that has lost a settled entry", [at(4, 1), at(5, 2)], false],
  ["rejects a single node without a database", [{ name: "n", stored: null }], false],
])("the simulator's check that all nodes have identical databases %s", (_, nodes, mayBeLag) => {
  expect(compareDatabases(nodes, 5)?.mayBeLag).toBe(mayBeLag);
});
