import type { Clock, Timers } from "../../ports/mod.ts";
import { type TickReceiver, TickTimer, type TickTiming } from "./tick-timer.ts";

/** A node event that is driven by a timer. */
export type NodeTimerEvent = "turn-ended" | "group-delay-passed" | "checkpoint-due";

interface NodeTimersEvents extends TickReceiver {
  passed(type: NodeTimerEvent): void;
  /** Looks for timeouts. Returns whether anything is left to check. */
  check(): boolean;
}

/** The shortest delay that a timer can provide. */
const groupDelayMs = 1;
/** Interval between checks for disconnected clients and writes that have waited too long. */
const checkIntervalMs = 100;

/** A node's timers. An idle single node runs only the checkpoint timer. */
export class NodeTimers {
  readonly ticks: TickTimer;
  readonly #timers: Timers;
  readonly #events: NodeTimersEvents;
  readonly #checkpointMs: number;
  #turnDue = false;
  #cancelGroupDelay: (() => void) | null = null;
  #checkDue = false;
  #stopped = false;

  constructor(
    ports: { readonly timers: Timers; readonly clock: Clock },
    timing: TickTiming,
    checkpointMs: number,
    events: NodeTimersEvents,
  ) {
    this.ticks = new TickTimer(ports, timing, events);
    this.#timers = ports.timers;
    this.#checkpointMs = checkpointMs;
    this.#events = events;
  }

  /** Schedules "turn-ended" for the end of this event loop iteration. */
  awaitTurnEnd(): void {
    if (this.#turnDue) return;
    this.#turnDue = true;
    this.#timers.soon(this.#turnEnded);
  }

  readonly #turnEnded = (): void => {
    this.#turnDue = false;
    if (!this.#stopped) this.#events.passed("turn-ended");
  };

  /** Starts the timer for "group-delay-passed", or cancels it. */
  delayGroup(isDelaying: boolean): void {
    if (isDelaying === (this.#cancelGroupDelay !== null)) return;
    this.#cancelGroupDelay?.();
    this.#cancelGroupDelay = isDelaying ? this.#timers.after(groupDelayMs, this.#groupDelayPassed) : null;
  }

  readonly #groupDelayPassed = (): void => {
    this.#cancelGroupDelay = null;
    if (!this.#stopped) this.#events.passed("group-delay-passed");
  };

  /** Calls `check` at intervals until it returns false. */
  startChecks(): void {
    if (this.#checkDue) return;
    this.#checkDue = true;
    this.#timers.after(checkIntervalMs, this.#check);
  }

  readonly #check = (): void => {
    this.#checkDue = false;
    if (!this.#stopped && this.#events.check()) this.startChecks();
  };

  startCheckpoints(): void {
    this.#timers.after(this.#checkpointMs, () => {
      if (this.#stopped) return;
      this.startCheckpoints();
      this.#events.passed("checkpoint-due");
    });
  }

  /** No event fires after this. */
  stop(): void {
    this.#stopped = true;
    this.ticks.stop();
  }
}
