import { expect, test } from "vitest";
import { kinds } from "../../../../src/core/sql/kinds/mod.ts";
import { liftedTimeoutMs, optionsOf } from "../../../../src/core/sql/results/mod.ts";
import { timeoutMsOf, withDefaultTimeout } from "../../../../src/core/storage/work/mod.ts";

test.each([
  { limits: {}, expectedMs: [0, 0, 0] },
  { nodeMs: 30, limits: {}, expectedMs: [30, 30, 30] },
  { ownMs: 60, limits: {}, expectedMs: [60, 60, 0] },
  { ownMs: 60, nodeMs: 30, limits: {}, expectedMs: [60, 60, 30] },
  { ownMs: 10, limits: { timeoutMs: 20 }, expectedMs: [10, 10, 20] },
  { nodeMs: 30, limits: { timeoutMs: 20 }, expectedMs: [20, 20, 20] },
  { isConfined: true, limits: {}, expectedMs: [0, 5000, 5000] },
  { ownMs: liftedTimeoutMs, nodeMs: 10, limits: { timeoutMs: 20 }, expectedMs: [0, 0, 20] },
  { ownMs: liftedTimeoutMs, isConfined: true, limits: { timeoutMs: 20 }, expectedMs: [20, 20, 20] },
])("the time limits of a reader, the writer and a session: %j", (row) => {
  const { ownMs = 0, nodeMs = 0, isConfined = false, limits, expectedMs } = row;
  const request = {
    kind: kinds.request.json,
    options: optionsOf({ dbTimeoutMs: ownMs, database: "acme", isConfined }),
  };
  const foundMs = (["reader", "writer", "session"] as const).map((place) => {
    const { options } = withDefaultTimeout(request, { defaultTimeoutMs: nodeMs }, place);
    return timeoutMsOf(options, limits, place);
  });
  expect(foundMs).toEqual(expectedMs);
});
