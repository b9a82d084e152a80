import { expect, test } from "vitest";
import { planStop } from "../../../src/core/server/shutdown.ts";

const formed = { type: "formed" } as const;
const unformed = { type: "failed", reason: "no leader" } as const;

test.each([
  { formation: formed, hasLostCopy: false, requestsMs: 8_000, queueMs: 5_000, clusterFault: null },
  { formation: formed, hasLostCopy: true, requestsMs: 8_000, queueMs: 5_000, clusterFault: null },
  { formation: unformed, hasLostCopy: true, requestsMs: 200, queueMs: 5_000, clusterFault: null },
  {
    formation: unformed,
    hasLostCopy: false,
    requestsMs: 200,
    queueMs: 0,
    clusterFault: "clustering failure: no leader",
  },
])(
  "a stop gives requests $requestsMs ms if the formation has $formation.type (lost copy: $hasLostCopy)",
  ({ formation, hasLostCopy, requestsMs, queueMs, clusterFault }) => {
    expect(planStop(formation, hasLostCopy)).toMatchObject({ grace: { requestsMs, queueMs }, clusterFault });
  },
);
