import { expect, test } from "vitest";
import { AssertionError, requestId } from "../../../../src/core/base/mod.ts";
import { EventLoop } from "../../../../src/core/cluster/host/event-loop.ts";
import type { NodeEffect, NodeEvent } from "../../../../src/core/consensus/node/mod.ts";

const gone = (request: number): NodeEvent => ({ type: "gone", request: requestId(request) });
const refusal = (event: NodeEvent): NodeEffect => ({
  type: "refuse",
  request: event.type === "gone" ? event.request : requestId(0),
  reason: "gone",
});

test("the node's event loop performs all effects of one event before it handles the next", () => {
  const done: number[] = [];
  const loop = new EventLoop(
    { handle: (event) => [refusal(event), refusal(event)] },
    (effect) => {
      if (effect.type !== "refuse") return;
      if (done.length === 0) loop.dispatch(gone(2));
      done.push(effect.request);
    },
    () => expect.unreachable(),
  );
  loop.dispatch(gone(1));
  expect(done).toEqual([1, 1, 2, 2]);
});

test("the node's event loop reports a failed assertion to its owner, not to the caller of dispatch", () => {
  const broken: unknown[] = [];
  const error = new AssertionError("it isn't so");
  const loop = new EventLoop(
    { handle: (event) => [refusal(event)] },
    () => {
      throw error;
    },
    (thrown) => broken.push(thrown),
  );
  loop.dispatch(gone(1));
  expect(broken).toEqual([error]);
});
