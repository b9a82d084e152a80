import { goDuration } from "../../base/mod.ts";
import type { Clock } from "../../ports/mod.ts";
import type { ChangeHistory } from "./change-history.ts";

/** Clocks that differ by no more than this agree. A store's dates are only accurate to a second. */
export const clockToleranceMs = 3_000;
/** How often the clocks are compared while this node's own runs steadily. */
const compareEveryMs = 5 * 60_000;
/** A jump that no other clock confirms or contradicts is accepted after this long. It exceeds the interval of level 2. */
const acceptJumpMs = 10 * 60_000;

/** Another machine's clock. */
export interface ClockReading {
  /** Its Unix time minus this node's monotonic time. */
  readonly offsetMs: number;
  /** Whether it may be this node's own clock, as a directory's is. It then counts only if it disagrees. */
  readonly mayBeOwn: boolean;
}

export const clocksAgree = (leftMs: number, rightMs: number): boolean => Math.abs(leftMs - rightMs) <= clockToleranceMs;

/** Tells whether a backup's time is impossible. The margin allows for the clock of the machine that restores it. */
export const liesInFuture = (timeMs: number, nowMs: number): boolean => timeMs > nowMs + 60_000;

/**
 * The time of day for dating backups, which survives the error of any one clock. It follows the majority of this node's clock and the
 * others, and advances with the monotonic clock in between. Without a majority, it keeps a second opinion.
 */
export class BackupClock {
  readonly #clock: Clock;
  readonly #readOthers: () => Promise<readonly ClockReading[]>;
  readonly #say: (text: string) => void;
  /** Like all offsets here, a Unix time minus the monotonic time. Null before the first comparison. */
  #offsetMs: number | null = null;
  /** The offset of a clock that disagrees and can't be outvoted, or null. */
  #rivalMs: number | null = null;
  #isConfirmed = false;
  /** The monotonic time of the last comparison, and the offset of this node's clock then. */
  #compared = { atMs: Number.NEGATIVE_INFINITY, ownMs: 0 };
  /** Monotonic time at which an unexplained jump was first seen, or null. */
  #jumpedMs: number | null = null;
  /** What is wrong with the clocks, or null. */
  warning: string | null = null;

  /** `readOthers` never rejects, and omits the clocks that don't answer promptly. */
  constructor(clock: Clock, readOthers: () => Promise<readonly ClockReading[]>, say: (text: string) => void) {
    this.#clock = clock;
    this.#readOthers = readOthers;
    this.#say = say;
  }

  /** Returns the Unix time at a monotonic time, by default now. */
  timeMs(monotonicMs: number = this.#clock.monotonicMs()): number {
    const ownMs = this.#ownOffsetMs();
    const offsetMs = this.#offsetMs === null || clocksAgree(this.#offsetMs, ownMs) ? ownMs : this.#offsetMs;
    return Math.max(1, Math.round(monotonicMs + offsetMs));
  }

  /** Returns the Unix time of a change. Its leader's time is more exact, but counts only if it is plausible. */
  timeOf({ timeMs, receivedMs }: ChangeHistory["newest"]): number {
    const seenMs = this.timeMs(receivedMs ?? undefined);
    return timeMs !== null && clocksAgree(timeMs, seenMs) ? timeMs : seenMs;
  }

  /** Returns what a second clock makes of a result of `timeMs`: the same if it confirms it, and null if there is no second clock. */
  secondOpinionMs(timeMs: number): number | null {
    if (this.#rivalMs === null || this.#offsetMs === null) return this.#isConfirmed ? timeMs : null;
    return Math.max(1, Math.round(timeMs + this.#rivalMs - this.#offsetMs));
  }

  /** Compares the clocks if that is due, or if this node's has jumped. Call it before dating anything. */
  async compare(): Promise<void> {
    const atMs = this.#clock.monotonicMs();
    if (atMs - this.#compared.atMs < compareEveryMs && clocksAgree(this.#compared.ownMs, this.#ownOffsetMs())) return;
    const readings = await this.#readOthers();
    const ownMs = this.#ownOffsetMs();
    const others = readings.filter(({ offsetMs, mayBeOwn }) => !mayBeOwn || !clocksAgree(offsetMs, ownMs));
    this.#compared = { atMs, ownMs };
    const offsetMs = this.#vote([ownMs, ...others.map(({ offsetMs }) => offsetMs)], ownMs, atMs);
    this.#offsetMs = clocksAgree(offsetMs, ownMs) ? ownMs : offsetMs;
    this.#warn(ownMs - this.#offsetMs || ownMs - (this.#rivalMs ?? ownMs));
  }

  /** Returns the offset to use from now on. The first of `offsets` wins a tie that nothing else decides. */
  #vote(offsets: readonly number[], ownMs: number, atMs: number): number {
    const votesFor = (offsetMs: number): number => offsets.filter((other) => clocksAgree(other, offsetMs)).length;
    const votes = Math.max(...offsets.map(votesFor));
    const winners = offsets.filter((offsetMs) => votesFor(offsetMs) === votes);
    const [firstMs = ownMs] = winners;
    const steadyMs = this.#offsetMs ?? firstMs;
    const isSteady = winners.some((offsetMs) => clocksAgree(offsetMs, steadyMs));
    const bestMs = isSteady ? steadyMs : firstMs;
    const rivalMs = winners.find((offsetMs) => !clocksAgree(offsetMs, bestMs)) ?? null;
    // The monotonic clock breaks a tie, unless all it knows comes from a clock that takes part in it.
    const hasOwnJumped = this.#offsetMs !== null && this.#rivalMs === null && !clocksAgree(ownMs, steadyMs);
    const isDecided = isSteady && (this.#isConfirmed || hasOwnJumped);
    this.#isConfirmed = isDecided || (votes > 1 && rivalMs === null);
    this.#rivalMs = isDecided ? null : rivalMs;
    // On its own, a jump may be an error, but also a correction or the end of a suspension.
    this.#jumpedMs = offsets.length === 1 && !isSteady ? (this.#jumpedMs ?? atMs) : null;
    if (this.#jumpedMs === null || atMs - this.#jumpedMs >= acceptJumpMs) return bestMs;
    this.#rivalMs = ownMs;
    return steadyMs;
  }

  #warn(aheadMs: number): void {
    const before = this.warning;
    const error = `${goDuration(Math.round(Math.abs(aheadMs) / 1000) * 1000)} ${aheadMs > 0 ? "ahead of" : "behind"}`;
    if (aheadMs === 0) this.warning = null;
    else if (this.#rivalMs === null) this.warning = `this node's clock is ${error} the others, whose time backups get`;
    else if (this.#jumpedMs !== null) this.warning = `this node's clock is ${error} its own earlier time`;
    else this.warning = `this node's clock is ${error} that of the store or of a member, and either may be wrong`;
    if (this.warning !== before) this.#say(this.warning ?? "backups are dated by this node's clock again");
  }

  #ownOffsetMs(): number {
    return this.#clock.nowMs() - this.#clock.monotonicMs();
  }
}
