import { describe, expect, test } from "vitest";
import { StopSwitch } from "../../../../src/core/base/streams/stop-switch.ts";
import type { Attempt } from "../../../../src/core/requests/forwarding/leader-retry.ts";
import { ReadIndexBatcher } from "../../../../src/core/requests/forwarding/read-index-batcher.ts";
import { Loopback } from "../../peers/transport/loopback.ts";

/** A leader that answers when the test says so. */
class Leader {
  readonly world = new Loopback();
  readonly batcher = new ReadIndexBatcher<number>(this.world.timers);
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
  test("are shared by reads that come during the previous call, never by later ones", async () => {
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

  test("are not shared by users", () => {
    const leader = new Leader();
    void leader.index(1000, new StopSwitch(), "n1 alice");
    void leader.index(1000, new StopSwitch(), "n1 bob");
    expect(leader.calls).toHaveLength(2);
  });

  test("that are refused end all waiting reads, which look for the next leader", async () => {
    const leader = new Leader();
    const reads = [leader.index(), leader.index(), leader.index()];
    await leader.answer(refused);
    expect(await Promise.all(reads)).toEqual([refused, refused, refused]);
    expect(leader.calls).toEqual([]);
  });

  test("do not hold a read beyond its own limit, or after its client has disconnected", async () => {
    const leader = new Leader();
    const signal = new StopSwitch();
    const [long, short, stopped] = [leader.index(1000), leader.index(100), leader.index(1000, signal)];
    signal.stop();
    expect((await stopped).type).toBe("refused");
    await leader.world.run(100);
    expect((await short).type).toBe("refused");
    await leader.answer(done(3));
    expect(await long).toEqual(done(3));
  });
});
