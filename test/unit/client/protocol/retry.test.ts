import { expect, test } from "vitest";
import { protocolTexts } from "../../../../src/core/base/mod.ts";
import { failure } from "../../../../src/core/client/mod.ts";
import {
  beginCall,
  decideRetry,
  type FailedAttempt,
  type RetryFacts,
} from "../../../../src/core/client/protocol/retry.ts";

const write: RetryFacts = {
  ...beginCall("write", ["auto", 7], undefined),
  reason: "a: down",
  endMs: 100,
  monotonicMs: 99,
  hasKey: true,
  hasTriedAll: true,
  isClosed: false,
  expectsOutages: false,
};
const unsent = (reason = "down"): FailedAttempt => ({ type: "unsent", reason });
const refused = (code: string, isOfTransaction = false): FailedAttempt => ({
  type: "refused",
  error: failure(code, "refused"),
  isOfTransaction,
});
const reset: FailedAttempt = { type: "lost", reason: "reset" };
const lost = "a: reset";
const late = { monotonicMs: 100 };
const explicit = beginCall("write", ["own"], "own");

/** The last column has the decision, and the code and key of its error. */
test.each<[string, FailedAttempt, Partial<RetryFacts>, string]>([
  ["a dead node", unsent(), {}, "retry"],
  ["the deadline", unsent(), late, "fail UNAVAILABLE"],
  ["the deadline, with a node left to try", unsent(), { ...late, hasTriedAll: false }, "retry"],
  ["closing", unsent(), { isClosed: true, hasTriedAll: false }, "fail UNAVAILABLE"],
  ["an election", unsent(protocolTexts.noLeader), {}, "retry"],
  ["an expected outage", unsent(protocolTexts.noLeader), { expectsOutages: true }, "fail UNAVAILABLE"],
  ["one stale node", unsent(protocolTexts.staleRead), { hasTriedAll: false }, "retry"],
  ["the last stale node", unsent(protocolTexts.staleRead), {}, "fail STALE_READ"],
  ["a lost write with a key", reset, { lost }, "retry"],
  ["a lost write without a key", reset, { lost, hasKey: false }, "fail OUTCOME_UNKNOWN"],
  ["a lost continuation", reset, { lost, hasKey: false, kind: "continuation" }, "retry"],
  ["a lost write's deadline", unsent(), { ...late, lost }, "fail OUTCOME_UNKNOWN auto#7"],
  [
    "a resumed call's deadline",
    unsent(),
    { ...late, ...beginCall("write", ["old", 3], "old#3") },
    "fail OUTCOME_UNKNOWN old#3",
  ],
  ["an explicit key's deadline", unsent(), { ...late, ...explicit }, "fail UNAVAILABLE"],
  ["a refusal", refused("UNAUTHORIZED"), {}, "fail UNAUTHORIZED"],
  ["a lost write's refusal", refused("UNAUTHORIZED"), { lost }, "fail OUTCOME_UNKNOWN"],
  ["a lost write's own error", refused("SQLITE_CONSTRAINT", true), { lost }, "fail SQLITE_CONSTRAINT"],
  ["an old ticket", refused("IDEMPOTENCY_SEQ_STALE"), {}, "renew OUTCOME_UNKNOWN auto#7"],
  ["a reused automatic key", refused("IDEMPOTENCY_KEY_REUSED"), {}, "renew OUTCOME_UNKNOWN auto#7"],
  ["a reused explicit key", refused("IDEMPOTENCY_KEY_REUSED"), explicit, "fail IDEMPOTENCY_KEY_REUSED"],
])("decides after %s", (_, attempt, facts, expected) => {
  const decision = decideRetry(attempt, { ...write, ...facts });
  const error = decision.type === "retry" ? null : decision.error;
  expect([decision.type, error?.code, error?.key].join(" ").trim()).toBe(expected);
});

test("a call that runs out of time names a busy writer rather than the last node", () => {
  const decision = decideRetry(unsent(), { ...write, ...late, busy: "b: busy" });
  expect(decision).toHaveProperty("error.message", expect.stringMatching(/was not applied: b: busy$/));
});
