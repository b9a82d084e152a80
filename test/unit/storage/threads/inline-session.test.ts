import { expect, test, vi } from "vitest";
import { InlineSession } from "../../../../src/core/storage/threads/inline-session.ts";
import { createCancelTokens, rerunCounts } from "../../../../src/core/storage/work/mod.ts";

test("a transaction that ends while it moves to a reader thread leaves no session on that thread", () => {
  const [command, left] = [vi.fn(), vi.fn()];
  const cells = createCancelTokens();
  const now = (work: () => unknown) => work();
  const session: InlineSession = new InlineSession({
    clock: { monotonicMs: () => 0 },
    reads: { scheduler: { schedule: now, attempt: now } },
    worker: { receive: () => null, takeOut: () => ({}) },
    budget: { add() {} },
    cells,
    openInThread() {
      session.command({ type: "end" }, false);
      return { command };
    },
    left,
  } as never);
  session.command({ type: "run", request: { body: new Uint8Array(100_000) } } as never, false);
  expect(command.mock.calls).toEqual([[{ type: "end" }, false]]);
  expect(left).toHaveBeenCalledOnce();
  expect(rerunCounts(cells).inline_session).toBe(1);
});
