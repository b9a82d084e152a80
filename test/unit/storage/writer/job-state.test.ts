import { expect, test } from "vitest";
import { failedReply, plainFailure, rerun } from "../../../../src/core/sql/results/mod.ts";
import { type JobState, type JobStep, nextStep } from "../../../../src/core/storage/writer/job-state.ts";

const reply = failedReply(plainFailure("too long"));

test.for<[state: JobState, noTransaction: JobStep, suitable: JobStep, unsuitable: JobStep]>([
  [{ type: "pending", isolation: "shared" }, "run", "run", "commit-first"],
  [{ type: "pending", isolation: "alone" }, "run-alone", "commit-first", "commit-first"],
  [{ type: "storing-failure", isolation: "shared", reply }, "run", "run", "commit-first"],
  [{ type: "storing-failure", isolation: "alone", reply }, "run-alone", "commit-first", "commit-first"],
  [{ type: "settled", isLogged: false }, "skip", "skip", "skip"],
  [rerun("steps_aside"), "skip", "skip", "skip"],
])("the next step of a job in the state %o", ([state, noTransaction, suitable, unsuitable]) => {
  expect(nextStep(null, state, true)).toBe(noTransaction);
  expect(nextStep({ foreignKeys: true, isSlow: false }, state, true)).toBe(suitable);
  expect(nextStep({ foreignKeys: true, isSlow: true }, state, true)).toBe(unsuitable);
  expect(nextStep({ foreignKeys: null, isSlow: false }, state, true)).toBe(unsuitable);
});
