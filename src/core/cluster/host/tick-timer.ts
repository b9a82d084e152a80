import type { Clock, Timers } from "../../ports/mod.ts";

/** Timing of Raft's ticks. */
export interface TickTiming {
  readonly tickMs: number;
  /** After a stall of this many ticks, another leader may have been elected. */
  readonly stallTicks: number;
}

export interface TickReceiver {
  ticks(count: number): void;
  /** How many of the next ticks may be delivered late, as one batch, if no event arrives first. */
  ticksAtOnce(): number;
}

/** Delivers Raft's ticks. Ticks without effect are batched, so that an idle node wakes up less often. */
export class TickTimer {
  readonly #timers: Timers;
  readonly #clock: Clock;
  readonly #timing: TickTiming;
  readonly #node: TickReceiver;
  #isOn = false;
  #isStopped = false;
  /** Null while no timer is running. */
  #cancel: (() => void) | null = null;
  /** Time of the last tick. */
  #lastMs = 0;
  /** Number of ticks from `#lastMs` until the timer fires. */
  #awaited = 0;

  constructor(
    { timers, clock }: { readonly timers: Timers; readonly clock: Clock },
    timing: TickTiming,
    node: TickReceiver,
  ) {
    this.#timers = timers;
    this.#clock = clock;
    this.#timing = timing;
    this.#node = node;
  }

  turn(isOn: boolean): void {
    this.#isOn = isOn && !this.#isStopped;
    if (!this.#isOn) this.#stopWaiting();
    else if (this.#cancel === null) this.#restart();
  }

  /** No tick is delivered after this. */
  stop(): void {
    this.#isStopped = true;
    this.turn(false);
  }

  /** Delivers overdue ticks. Call it before each event, whose handling may depend on the time. */
  catchUp(): void {
    if (this.#cancel === null) return;
    const { tickMs, stallTicks } = this.#timing;
    const nowMs = this.#clock.monotonicMs();
    const passed = Math.floor((nowMs - this.#lastMs) / tickMs);
    // The process was suspended. Expire the timeouts first, so that a deposed leader doesn't serve the event.
    if (passed - this.#awaited >= stallTicks) {
      this.#stopWaiting();
      this.#lastMs = nowMs;
      this.#node.ticks(1 + stallTicks);
      if (this.#isOn && this.#cancel === null) this.#restart();
      return;
    }
    // Leave the last tick to the timer, so that a brief local stall isn't mistaken for silent peers.
    const count = Math.min(passed, this.#awaited - 1);
    if (count <= 0) return;
    this.#lastMs += count * tickMs;
    this.#awaited -= count;
    this.#node.ticks(count);
  }

  /** Reschedules the timer if the last event made an earlier tick necessary. */
  adjust(): void {
    if (this.#cancel === null || this.#awaited === 1) return;
    const awaited = this.#node.ticksAtOnce();
    if (awaited >= this.#awaited) return;
    this.#stopWaiting();
    this.#wait(awaited, this.#lastMs + awaited * this.#timing.tickMs - this.#clock.monotonicMs());
  }

  #restart(): void {
    this.#lastMs = this.#clock.monotonicMs();
    const awaited = this.#node.ticksAtOnce();
    this.#wait(awaited, awaited * this.#timing.tickMs);
  }

  #wait(awaited: number, delayMs: number): void {
    this.#awaited = awaited;
    this.#cancel = this.#timers.after(Math.max(0, delayMs), this.#passed);
  }

  #stopWaiting(): void {
    this.#cancel?.();
    this.#cancel = null;
  }

  readonly #passed = (): void => {
    this.#cancel = null;
    const { tickMs, stallTicks } = this.#timing;
    const lateTicks = Math.floor((this.#clock.monotonicMs() - this.#lastMs) / tickMs) - this.#awaited;
    this.#node.ticks(lateTicks < stallTicks ? this.#awaited : 1 + stallTicks);
    if (this.#isOn && this.#cancel === null) this.#restart();
  };
}
