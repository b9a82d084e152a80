import { expect, test } from "vitest";
import type { ClusterNode, NodeEffect, NodeEvent } from "../../../src/core/consensus/node/mod.ts";
import { PromiseKeeping } from "./promise-keeping.ts";

/** Entry 5 is committed in `commitTerm`. The leader of term 8 then gives the read index 4 to a follower in `requesterTerm`. */
function answerOldIndex(commitTerm: number, requesterTerm: number): void {
  const checker = new PromiseKeeping((violation) => {
    throw violation;
  });
  const step = (name: string, term: number, event: object, effect: object) => {
    const node = { raftStatus: { hardState: { term } } } as ClusterNode;
    checker.stepped(name, node, event as NodeEvent, [effect as NodeEffect], {
      committedIndex: 5,
      durableIndexOf: () => 5,
    });
  };
  step("n1", commitTerm, { type: "tick" }, { type: "commit", through: 5 });
  const requester = { id: "n2", term: requesterTerm };
  step("n3", 8, { type: "read-index", request: 1, requester }, { type: "tell-index", request: 1, index: 4 });
}

test("the read-index check lets a follower's delayed read miss a commit of a later term", () => {
  expect(() => answerOldIndex(9, 8)).not.toThrow();
});

test.each([
  [7, 8],
  [8, 8],
  [9, 9],
])(
  "the read-index check requires a commit of term %i to be visible to a follower's read in term %i",
  (commitTerm, requesterTerm) => {
    expect(() => answerOldIndex(commitTerm, requesterTerm)).toThrow("5 was committed");
  },
);
