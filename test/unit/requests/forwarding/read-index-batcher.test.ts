import { describe, expect, test } from "vitest";
import { StopSwitch } from "../../../../src/core/base/streams/stop-switch.ts";
import type { Attempt } from "../../../../src/core/requests/forwarding/leader-retry.ts";
import { ReadIndexBatcher } from "../../../../src/core/requests/forwarding/read-index-batcher.ts";
import { Loopback } from "../../peers/transport/loopback.ts";

/** A leader that responds when the test calls `answer`. */
class Leader {
  readonly harness = new Loopback();
  readonly batcher = new ReadIndexBatcher<number>(this.harness.timers);
  readonly calls: { readonly limitMs: number; answer(attempt: Attempt<number>): void }[] = [];

  index(limitMs = 1000, signal = new StopSwitch(), key = "n1"): Promise<Attempt<number>> {
    return this.batcher.index(
      key,
      limitMs,
      signal,
      (longestMs) => new Promise((answer) => this.calls.push({ limitMs: longestMs, answer })),
    );
  }

  /** Answers the oldest call. */
  async answer(attempt: Attempt<number>): Promise<void> {
    this.calls.shift()?.answer(attempt);
    await new Promise((resolve) => setImmediate(resolve));
  }
}

const done = (value: number): Attempt<number> => ({ type: "done", value });
const refused: Attempt<number> = { type: "refused", reason: "not leader", leader: null };

describe("calls for a read index", () => {
  test("reads that arrive during a ReadIndex call share the next call, never the one in flight", async () => {
    const leader = new Leader();
    const first = leader.index();
    const others = [leader.index(500), leader.index(2000)];
    expect(leader.calls).toHaveLength(1);
    await leader.answer(done(7));
    expect(await first).toEqual(done(7));
    expect(leader.calls.map(({ limitMs }) => limitMs)).toEqual([2000]);
    await leader.answer(done(9));
    expect(await Promise.all(others)).toEqual([done(9), done(9)]);
    const last = leader.index();
    await leader.answer(done(11));
    expect(await last).toEqual(done(11));
  });

  test("ReadIndex calls are not shared between users", () => {
    const leader = new Leader();
    void leader.index(1000, new StopSwitch(), "n1 alice");
    void leader.index(1000, new StopSwitch(), "n1 bob");
    expect(leader.calls).toHaveLength(2);
  });

  test("a rejected ReadIndex call also fails the reads that are queued behind it", async () => {
    const leader = new Leader();
    const reads = [leader.index(), leader.index(), leader.index()];
    await leader.answer(refused);
    expect(await Promise.all(reads)).toEqual([refused, refused, refused]);
    expect(leader.calls).toEqual([]);
  });

  test("a read stops waiting for a shared ReadIndex call when it times out or its client disconnects", async () => {
    const leader = new Leader();
    const signal = new StopSwitch();
    const [long, short, stopped] = [leader.index(1000), leader.index(100), leader.index(1000, signal)];
    signal.stop();
    expect((await stopped).type).toBe("refused");
    await leader.harness.run(100);
    expect((await short).type).toBe("refused");
    await leader.answer(done(3));
    expect(await long).toEqual(done(3));
  });
});
