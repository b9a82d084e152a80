import { expect, test } from "vitest";
import { term } from "../../../../src/core/base/mod.ts";
import { type EngineJob, EngineJobs } from "../../../../src/core/consensus/node/engine-jobs.ts";
import type { Epoch } from "../../../../src/core/consensus/raft/mod.ts";

const epoch = 0 as Epoch;
const own = (jobId: number | null, flight: number): EngineJob => ({
  type: "own",
  jobId,
  writeJobId: flight,
  epoch,
  term: term(1),
  configuration: null,
});

test("the engine thread's jobs complete in the order in which they were submitted", () => {
  const jobs = new EngineJobs();
  expect([jobs.newJobId(), jobs.newJobId()]).toEqual([1, 2]);
  jobs.add(own(1, 1));
  jobs.add(own(null, 2));
  jobs.add({ type: "truncate", jobId: 3, epoch });
  expect(jobs.oldest("own", 1)).toBe(jobs.take("own", 1));
  expect(jobs.take("own", null).writeJobId).toBe(2);
  expect(jobs.take("truncate", 3)).toEqual({ type: "truncate", jobId: 3, epoch });
  expect(jobs.length).toBe(0);
});

test("an out-of-order or unexpected job report from the engine thread throws", () => {
  const jobs = new EngineJobs();
  jobs.add(own(1, 1));
  jobs.add(own(2, 2));
  expect(() => jobs.take("own", 2)).toThrow("the engine reports own 2, but is at own 1");
  expect(() => jobs.take("truncate", 1)).toThrow("the engine reports truncate 1, but is at own 1");
  jobs.take("own", 1);
  jobs.take("own", 2);
  expect(() => jobs.take("own", 3)).toThrow("only what it was given");
});
