import { expect, test } from "vitest";
import { nodeId } from "../../../../src/core/base/mod.ts";
import { demotionError } from "../../../../src/core/cluster/membership/role-changes.ts";

const ids = (letters: string) => [...letters].map(nodeId);

test.for([
  ["a", "a", "a", "need at least one voter"],
  ["ab", "b", "a", null],
  ["ab", "a", "a", "no answer from b"],
  ["abc", "c", "ab", null],
  ["abc", "b", "a", "no answer from c"],
  ["abc", "a", "abc", null],
  ["abcd", "d", "ab", null],
  ["abcde", "c", "ab", "no answer from d, e"],
] as const)("of the voters %s, demoting %s while %s answer gives the error %s", ([voters, id, responsive, error]) => {
  const members = ids(`${voters}z`).map((id) => ({ id, address: `${id}:1`, voter: id !== "z" }));
  expect(demotionError({ members }, nodeId(id), ids(responsive))).toEqual(error && expect.stringContaining(error));
});
