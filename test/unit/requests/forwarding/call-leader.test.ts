import { expect, test } from "vitest";
import { nodeId } from "../../../../src/core/base/mod.ts";
import type { CallResult } from "../../../../src/core/peers/transport/mod.ts";
import { callLeader } from "../../../../src/core/requests/forwarding/leader-retry.ts";

const at = (address: string) => ({ id: nodeId(address), address });
const done: CallResult<"remove"> = { type: "answered", value: {}, body: null };
const refusal = (leader: string | null): CallResult<"remove"> => ({
  type: "failed",
  error: { type: "not-leader", leader: leader === null ? null : at(leader) },
});

/** Calls "a". `leaders`: which leader each node names; the others carry out the call. */
async function call(leaders: Readonly<Record<string, string | null>>) {
  const called: string[] = [];
  const result = await callLeader({ address: "a" }, async ({ address }) => {
    called.push(address);
    const leader = leaders[address];
    return leader === undefined ? done : refusal(leader);
  });
  return { result, called };
}

test("a call to the leader follows not-leader redirects", async () => {
  expect(await call({})).toEqual({ result: done, called: ["a"] });
  expect(await call({ a: "b", b: "c" })).toEqual({ result: done, called: ["a", "b", "c"] });
});

test("a call to the leader stops when a redirect names no leader, or a node that it has already tried", async () => {
  expect(await call({ a: "b", b: null })).toEqual({ result: refusal(null), called: ["a", "b"] });
  expect(await call({ a: "a" })).toEqual({ result: refusal("a"), called: ["a"] });
  expect(await call({ a: "b", b: "a" })).toEqual({ result: refusal("a"), called: ["a", "b"] });
});

test("a call to the leader tries at most ten nodes", async () => {
  const letters = [..."abcdefghijklmnop"];
  const { called } = await call(Object.fromEntries(letters.map((letter, nth) => [letter, letters[nth + 1] ?? null])));
  expect(called).toHaveLength(10);
});
