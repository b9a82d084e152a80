import { expect, test } from "vitest";
import { checkedMode } from "../../../../src/core/client/mod.ts";

test.each([
  ["write", '"write"'],
  [{ mode: "parallel" }, "a value of type object"],
  [["parallel"], "a value of type object"],
])("the transaction mode %j is rejected with a list of the valid ones", (mode, found) => {
  expect(() => checkedMode(mode as never)).toThrow(
    `immediate, deferred, concurrent, parallel, readonly, found ${found}`,
  );
});
