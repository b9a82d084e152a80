/**
 * Dates backups although a clock may be wrong. A suspension stops the monotonic clock, and in a virtual machine the time of day too, so a
 * node can't tell how old a comparison of clocks is. A date therefore rests only on clocks that were read after its change. It is the median
 * of three or more clocks, and otherwise this node's, and the nearest other clock is recorded as a second opinion. If only one clock is
 * wrong, one of the two is right, so a restore can tell whether the difference affects its result.
 *
 * Every offset in this file is a Unix time minus this node's monotonic time.
 */
import { goDuration } from "../../base/mod.ts";
import type { Clock } from "../../ports/mod.ts";
import type { LtxTimes } from "../../storage/ltx/mod.ts";

/** Clocks that differ by no more than this agree. A store's dates are only accurate to a second. */
export const clockToleranceMs = 3_000;
/** A restore by time accepts this much doubt about a restore point's time. */
export const doubtMsMax = 60_000;
/** Two readings of the same clock may differ by this much. */
const jitterMs = 1_500;
const roundingMs = 10;
/** How long a past doubt is reported. */
const pastDoubtMs = 10 * 60_000;

/** Another machine's clock. */
export interface ClockReading {
  /** Its Unix time minus this node's monotonic time. */
  readonly offsetMs: number;
  /** Whether it may be this node's own clock, as a directory's is. It then counts only if it disagrees. */
  readonly mayBeOwn: boolean;
}

export interface ClockPeers {
  /** Starts to read each clock. A reading is null if the clock doesn't tell its time, and rejects if it is worth another attempt. */
  readClocks(): readonly Promise<ClockReading | null>[];
}

/** What is known about the time of a change. */
export interface ChangeTime {
  /** Unix time on the leader, or null if unknown. */
  readonly timeMs: number | null;
  /** Monotonic time at which this node received it, or null if that was before the history began. */
  readonly receivedMs: number | null;
  /** Whether this node's clock showed `timeMs` on its receipt. */
  readonly isLive: boolean;
}

export const clocksAgree = (leftMs: number, rightMs: number): boolean => Math.abs(leftMs - rightMs) <= clockToleranceMs;

/** See `ChangeTime.isLive`. It is a little stricter than `clocksAgree`, so that rounding can't later make a slow commit look like a jump. */
export const isLiveAt = (loggedMs: number, nowMs: number): boolean =>
  Math.abs(loggedMs - nowMs) <= clockToleranceMs - roundingMs;

/** Tells whether a backup's time is impossible. The margin allows for the clock of the machine that restores it. */
export const liesInFuture = (timeMs: number, nowMs: number): boolean => timeMs > nowMs + doubtMsMax;

/** Returns the median of three or more clocks, and otherwise this node's, followed by the other clocks from the nearest to the farthest. */
function ranked(ownMs: number, others: readonly number[]): readonly number[] {
  const clocks = [ownMs, ...others].sort((left, right) => left - right);
  const bestMs = clocks.length < 3 ? ownMs : (clocks[clocks.length >> 1] ?? ownMs);
  return clocks.sort((left, right) => Math.abs(left - bestMs) - Math.abs(right - bestMs));
}

/** Waits for all readings, or until one is enough, so that a silent member delays nothing. */
function gather(
  pending: readonly Promise<ClockReading | null>[],
  isEnough: (reading: ClockReading) => boolean,
): Promise<{ readonly readings: readonly ClockReading[]; readonly hasFailure: boolean }> {
  return new Promise((resolve) => {
    const readings: ClockReading[] = [];
    const noted = pending.map(async (answer) => {
      const reading = await answer;
      if (reading === null) return;
      readings.push(reading);
      if (isEnough(reading)) resolve({ readings, hasFailure: false });
    });
    void Promise.allSettled(noted).then((results) =>
      resolve({ readings, hasFailure: results.some(({ status }) => status === "rejected") }),
    );
  });
}

const shifted = (timeMs: number, aheadMs: number | null): number | null =>
  aheadMs === null ? null : Math.max(1, Math.round(timeMs + aheadMs));

const wholeSeconds = (differenceMs: number): string => goDuration(Math.round(Math.abs(differenceMs) / 1000) * 1000);

export class BackupClock {
  readonly #clock: Clock;
  readonly #peers: ClockPeers;
  readonly #say: (text: string) => void;
  /** The offset by which backups are dated, or null before the first comparison. */
  #offsetMs: number | null = null;
  /** How far the second opinion is ahead: 0 if it agrees, and null if there is no second clock. */
  #secondAheadMs: number | null = null;
  /** The last offset that another clock confirmed. An unconfirmed one may come from a single peer, whose clock would then count twice. */
  #confirmedMs: number | null = null;
  /** The other clocks of the last comparison in which any answered. */
  #lastOthers: readonly number[] = [];
  /** This node's offset at the last comparison. */
  #lastOwnMs: number;
  /** This node's offset at the last comparison that didn't fail. */
  #comparedOwnMs: number;
  /** How far this node's clock was ahead according to the last log line. */
  #loggedAheadMs = 0;
  #worst = { doubtMs: 0, untilMs: 0 };
  /** What is wrong with the clocks, or null. */
  warning: string | null = null;

  constructor(clock: Clock, peers: ClockPeers, say: (text: string) => void) {
    this.#clock = clock;
    this.#peers = peers;
    this.#say = say;
    this.#lastOwnMs = this.#ownOffsetMs();
    this.#comparedOwnMs = this.#lastOwnMs;
  }

  /** The current doubt, or a larger recent one, so that monitoring can't miss it between two scrapes. */
  get doubtMs(): number {
    const recentMs = this.#clock.monotonicMs() < this.#worst.untilMs ? this.#worst.doubtMs : 0;
    return Math.max(recentMs, Math.abs(this.#secondAheadMs ?? 0));
  }

  /** Returns the Unix time at a monotonic time, by default now. */
  timeMs(monotonicMs: number = this.#clock.monotonicMs()): number {
    const ownMs = this.#ownOffsetMs();
    const offsetMs = this.#offsetMs === null || clocksAgree(this.#offsetMs, ownMs) ? ownMs : this.#offsetMs;
    return Math.max(1, Math.round(monotonicMs + offsetMs));
  }

  /** Returns what a second clock makes of a result of `timeMs`: the same if it confirms it, and null if there is no second clock. */
  secondOpinionMs(timeMs: number): number | null {
    return shifted(timeMs, this.#secondAheadMs);
  }

  /** Dates a change by its commit. `beforeMs` is the time of the previous restore point. */
  date(change: ChangeTime, beforeMs = 0): LtxTimes {
    const { changedMs, secondAheadMs } = this.#commitTime(change, beforeMs);
    // The clock may have been set back a little since the commit.
    const latestMs = Math.max(this.timeMs(), changedMs);
    // Times increase, except after one that is clearly wrong, because hiding that would spread its error.
    const timeMs = beforeMs < latestMs + clockToleranceMs ? Math.max(changedMs, beforeMs + 1) : changedMs;
    const doubtMs = Math.max(Math.abs(secondAheadMs ?? 0), beforeMs - timeMs);
    if (doubtMs >= this.doubtMs) this.#worst = { doubtMs, untilMs: this.#clock.monotonicMs() + pastDoubtMs };
    return { timeMs, secondOpinionMs: shifted(timeMs, secondAheadMs) };
  }

  /** Chooses between the time in the log and the time at which this node received the change, counted back from the comparison. */
  #commitTime(
    { timeMs: loggedMs, receivedMs, isLive }: ChangeTime,
    beforeMs: number,
  ): { readonly changedMs: number; readonly secondAheadMs: number | null } {
    const secondAheadMs = this.#secondAheadMs;
    const seenMs = this.timeMs(receivedMs ?? undefined);
    if (loggedMs === null) return { changedMs: seenMs, secondAheadMs };
    const isPossible = loggedMs > beforeMs - clockToleranceMs && loggedMs < seenMs;
    // After a crash or an election, only the log knows the time, and no clock can confirm it.
    if (isPossible && !isLive) return { changedMs: loggedMs, secondAheadMs: secondAheadMs || null };
    if (clocksAgree(loggedMs, seenMs)) return { changedMs: loggedMs, secondAheadMs };
    if (!isPossible || this.warning !== null) return { changedMs: seenMs, secondAheadMs };
    // This node's clock has jumped ahead since the commit. Either the machine was suspended, or the clock was behind until then.
    if (secondAheadMs === null) return { changedMs: loggedMs, secondAheadMs };
    return { changedMs: seenMs, secondAheadMs: loggedMs - seenMs };
  }

  /** Reads the other clocks. Call it after the change that is to be dated. "failed" means that none answered, but one may at another attempt. */
  async compare(): Promise<"compared" | "failed"> {
    const pending = this.#peers.readClocks();
    const agrees = ({ offsetMs }: ClockReading): boolean => clocksAgree(offsetMs, this.#ownOffsetMs());
    const { readings, hasFailure } = await gather(pending, (reading) => !reading.mayBeOwn && agrees(reading));
    const ownMs = this.#ownOffsetMs();
    const others = readings.filter((reading) => !reading.mayBeOwn || !agrees(reading)).map(({ offsetMs }) => offsetMs);
    if (others.length === 0) this.#logJump(ownMs);
    this.#lastOwnMs = ownMs;
    if (hasFailure && others.length === 0) {
      // Earlier readings can't confirm a date, but they can still cast doubt on it.
      const isDoubted = !this.#lastOthers.some((otherMs) => clocksAgree(otherMs, ownMs));
      this.#adopt(ownMs, ownMs, isDoubted ? (this.#lastOthers[0] ?? null) : null);
      return "failed";
    }
    const wasSet = Math.abs(ownMs - this.#comparedOwnMs) > jitterMs;
    this.#comparedOwnMs = ownMs;
    this.#lastOthers = others;
    const [bestMs = ownMs, secondMs = null] = ranked(this.#voteMs(ownMs, others, wasSet), others);
    this.#adopt(ownMs, bestMs, secondMs);
    // A directory's agreement counts here, because a directory that still shows this offset after a jump has a clock of its own.
    if (readings.length > 0 && (this.#secondAheadMs ?? 0) === 0) this.#confirmedMs = this.#offsetMs;
    return "compared";
  }

  /**
   * A node whose clock has jumped votes with the last confirmed offset, but only while another clock still shows it.
   *
   * A reading can agree with both: say, this node shows 12:00:00, the confirmed time is 12:00:04, and a peer shows 12:00:03. The peer then
   * supports the nearer time, 12:00:04, or else the dates would alternate. If this node's clock has just been set, the peer supports
   * 12:00:00 instead, because that was most likely a correction.
   */
  #voteMs(ownMs: number, others: readonly number[], wasSet: boolean): number {
    const confirmedMs = this.#confirmedMs ?? ownMs;
    const showsConfirmed = (otherMs: number): boolean => clocksAgree(otherMs, confirmedMs);
    const showsOwn = (otherMs: number): boolean =>
      clocksAgree(otherMs, ownMs) && (wasSet || Math.abs(otherMs - ownMs) <= Math.abs(otherMs - confirmedMs));
    return !others.some(showsOwn) && others.some(showsConfirmed) ? confirmedMs : ownMs;
  }

  #adopt(ownMs: number, bestMs: number, secondMs: number | null): void {
    this.#offsetMs = clocksAgree(bestMs, ownMs) ? ownMs : bestMs;
    if (secondMs === null) this.#secondAheadMs = null;
    else this.#secondAheadMs = clocksAgree(secondMs, bestMs) ? 0 : secondMs - this.#offsetMs;
    if (this.#offsetMs !== ownMs) this.#warn(ownMs - bestMs, "the others, whose time backups get");
    else if (this.#secondAheadMs)
      this.#warn(-this.#secondAheadMs, "that of the store or of a member, and either may be wrong");
    else this.#endWarning(ownMs - (secondMs ?? ownMs));
  }

  #logJump(ownMs: number): void {
    if (clocksAgree(ownMs, this.#lastOwnMs)) return;
    const jump = wholeSeconds(ownMs - this.#lastOwnMs);
    const event = ownMs > this.#lastOwnMs ? `ahead by ${jump}, or its machine was suspended` : `back by ${jump}`;
    this.#say(`this node's clock has jumped ${event}; backups get the new time, which no other clock confirms`);
  }

  /** Logs a steady skew only once, although every comparison measures it a little differently. */
  #warn(aheadMs: number, other: string): void {
    this.warning = `this node's clock is ${wholeSeconds(aheadMs)} ${aheadMs > 0 ? "ahead of" : "behind"} ${other}`;
    if (Math.abs(aheadMs - this.#loggedAheadMs) <= jitterMs) return;
    this.#loggedAheadMs = aheadMs;
    this.#say(this.warning);
  }

  #endWarning(aheadMs: number): void {
    this.warning = null;
    if (this.#loggedAheadMs === 0 || Math.abs(aheadMs - this.#loggedAheadMs) <= jitterMs) return;
    this.#loggedAheadMs = 0;
    this.#say("backups are dated by this node's clock again");
  }

  #ownOffsetMs(): number {
    return this.#clock.nowMs() - this.#clock.monotonicMs();
  }
}
