import { strict as assert } from "node:assert";
import { type Clock, type Timers, yieldToEvents } from "../../../src/core/ports/mod.ts";
import { echoesDuring } from "./echoes.ts";
import type { Cases } from "./verdicts.ts";

const later = (delayMs: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, delayMs));

export const clockCases = ({ clock, timers }: { readonly clock: Clock; readonly timers: Timers }): Cases => ({
  "the wall clock returns Unix time in milliseconds": () => {
    const [before, nowMs, after] = [Date.now(), clock.nowMs(), Date.now()];
    assert.ok(nowMs > before - 2 && nowMs < after + 2, `${nowMs} is not between ${before} and ${after}`);
  },
  "the monotonic clock never goes backwards, and has sub-millisecond resolution": () => {
    const times = Array.from({ length: 10_000 }, () => clock.monotonicMs());
    for (let i = 1; i < times.length; i++) assert.ok((times[i] ?? 0) >= (times[i - 1] ?? 0));
    assert.ok(times.some((time) => time !== Math.trunc(time)));
    const took = (times.at(-1) ?? 0) - (times[0] ?? 0);
    assert.ok(took > 0 && took < 60_000);
  },
  "timers fire once, in order, and not before their delay": async () => {
    const fired: string[] = [];
    const startMs = clock.monotonicMs();
    let tookMs = 0;
    timers.after(30, () => {
      fired.push("second");
      tookMs = clock.monotonicMs() - startMs;
    });
    timers.after(1, () => fired.push("first"));
    await later(120);
    assert.deepEqual(fired, ["first", "second"]);
    assert.ok(tookMs >= 29, `${tookMs} ms`);
  },
  "a cancelled timer never fires, and cancelling twice or after it fired has no effect": async () => {
    let fired = 0;
    const cancel = timers.after(5, () => fired++);
    const cancelLate = timers.after(1, () => fired++);
    cancel();
    cancel();
    await later(30);
    cancelLate();
    assert.equal(fired, 1);
  },
  "a timer whose delay exceeds the runtime's maximum doesn't fire immediately": async () => {
    let fired = 0;
    const cancels = [1e12, Number.POSITIVE_INFINITY].map((delayMs) => timers.after(delayMs, () => fired++));
    await later(20);
    for (const cancel of cancels) cancel();
    assert.equal(fired, 0);
  },
  "sockets are served between the slices of long work": async () => {
    const echoes = await echoesDuring(async () => {
      for (let slice = 0; slice < 40; slice++) {
        for (const endMs = clock.monotonicMs() + 8; clock.monotonicMs() < endMs;);
        await yieldToEvents(timers);
      }
    });
    assert.ok(echoes > 4, `${echoes} echoes`);
  },
  "the runtime's timers.soon() runs its callback once, after microtasks and before a later timer": async () => {
    const order: string[] = [];
    const over = new Promise<void>((resolve) => {
      timers.after(1_000, () => {
        order.push("timer");
        resolve();
      });
    });
    timers.soon(() => order.push("soon"));
    timers.soon(() => order.push("soon too"));
    queueMicrotask(() => order.push("microtask"));
    order.push("now");
    await over;
    assert.deepEqual(order, ["now", "microtask", "soon", "soon too", "timer"]);
  },
});
