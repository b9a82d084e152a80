import { goDuration } from "../../base/mod.ts";
import type { Clock } from "../../ports/mod.ts";
import type { LtxTimes } from "../../storage/ltx/mod.ts";

/** Clocks that differ by no more than this agree. A store's dates are only accurate to a second. */
export const clockToleranceMs = 3_000;
/** A restore by time accepts this much doubt about a restore point's time. */
export const doubtMsMax = 60_000;
/** How often the clocks are compared while this node's own runs steadily. */
const compareEveryMs = 5 * 60_000;
/** How long a jump is ignored if there is no other clock, and how long a past doubt is reported. */
const holdMs = 10 * 60_000;

/** Another machine's clock. */
export interface ClockReading {
  /** Its Unix time minus this node's monotonic time. */
  readonly offsetMs: number;
  /** Whether it may be this node's own clock, as a directory's is. It then counts only if it disagrees. */
  readonly mayBeOwn: boolean;
}

export interface ClockPeers {
  /** The Raft term. Suspending a machine stops both of its clocks, so the election that follows may be the only sign of it. */
  term(): number;
  /** Never rejects, and omits the clocks that don't answer promptly. */
  readClocks(): Promise<readonly ClockReading[]>;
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

/** Tells whether a backup's time is impossible. The margin allows for the clock of the machine that restores it. */
export const liesInFuture = (timeMs: number, nowMs: number): boolean => timeMs > nowMs + doubtMsMax;

/** Returns the median of three or more clocks, and otherwise this node's, followed by the other clocks from the nearest to the farthest. */
function ranked(ownMs: number, others: readonly number[]): readonly number[] {
  const clocks = [ownMs, ...others].sort((left, right) => left - right);
  const bestMs = clocks.length < 3 ? ownMs : (clocks[clocks.length >> 1] ?? ownMs);
  return clocks.sort((left, right) => Math.abs(left - bestMs) - Math.abs(right - bestMs));
}

/** Dates backups by the first of the `ranked` clocks, and records the next as a second opinion. If only one clock is wrong, either is right. */
export class BackupClock {
  readonly #clock: Clock;
  readonly #peers: ClockPeers;
  readonly #say: (text: string) => void;
  /** Like all offsets here, a Unix time minus the monotonic time. Null before the first comparison. */
  #offsetMs: number | null = null;
  /** How far the second opinion is ahead: 0 if it agrees, and null if there is no second clock. */
  #secondAheadMs: number | null = null;
  /** The monotonic time and term of the last comparison, this node's offset then, and the monotonic time at which that last jumped. */
  #compared = { atMs: Number.NEGATIVE_INFINITY, term: 0, ownMs: 0, jumpedMs: 0 };
  /**
   * The offset that this node falls back on if its clock jumps: the last comparison's result if two clocks agreed on it, and otherwise its
   * own vote. An unconfirmed result may come from a single peer, so falling back on it would count that peer's clock twice.
   */
  #earlierMs: number | null = null;
  #worst = { doubtMs: 0, untilMs: 0 };
  /** What is wrong with the clocks, or null. */
  warning: string | null = null;

  constructor(clock: Clock, peers: ClockPeers, say: (text: string) => void) {
    this.#clock = clock;
    this.#peers = peers;
    this.#say = say;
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
    return this.#secondAheadMs === null ? null : Math.max(1, Math.round(timeMs + this.#secondAheadMs));
  }

  /** Dates a change by its commit. `beforeMs` is the time of the previous restore point. */
  date({ timeMs: loggedMs, receivedMs, isLive }: ChangeTime, beforeMs = 0): LtxTimes {
    const seenMs = this.timeMs(receivedMs ?? undefined);
    // After a crash or an election, only the log knows the time. No clock can confirm it, but it has to be possible.
    const isLate = !isLive && loggedMs !== null && loggedMs > beforeMs - clockToleranceMs && loggedMs < seenMs;
    const changedMs = loggedMs !== null && (isLate || clocksAgree(loggedMs, seenMs)) ? loggedMs : seenMs;
    // Times increase, except after one that is clearly wrong, because hiding that would spread its error.
    const timeMs = beforeMs < this.timeMs() + clockToleranceMs ? Math.max(changedMs, beforeMs + 1) : changedMs;
    const doubtMs = Math.max(Math.abs(this.#secondAheadMs ?? 0), beforeMs - timeMs);
    if (doubtMs >= this.doubtMs) this.#worst = { doubtMs, untilMs: this.#clock.monotonicMs() + holdMs };
    return { timeMs, secondOpinionMs: isLate && this.#secondAheadMs === 0 ? null : this.secondOpinionMs(timeMs) };
  }

  /** Compares the clocks if that is due, after an election, or if this node's has jumped. Call it before dating anything. */
  async compare(): Promise<void> {
    const [atMs, term] = [this.#clock.monotonicMs(), this.#peers.term()];
    const hasJumped = (): boolean => !clocksAgree(this.#compared.ownMs, this.#ownOffsetMs());
    if (atMs - this.#compared.atMs < compareEveryMs && term === this.#compared.term && !hasJumped()) return;
    const readings = await this.#peers.readClocks();
    const ownMs = this.#ownOffsetMs();
    this.#compared = { atMs, term, ownMs, jumpedMs: hasJumped() ? atMs : this.#compared.jumpedMs };
    const counts = ({ offsetMs, mayBeOwn }: ClockReading): boolean => !mayBeOwn || !clocksAgree(offsetMs, ownMs);
    const others = readings.filter(counts).map(({ offsetMs }) => offsetMs);
    // This node votes with its time from before a jump if that is nearer to another clock, or for a while if there is none.
    const earlierMs = this.#earlierMs ?? ownMs;
    const distanceMs = (offsetMs: number): number => Math.min(...others.map((other) => Math.abs(other - offsetMs)));
    const isRecent = atMs < this.#compared.jumpedMs + holdMs;
    const isHeld = others.length === 0 ? isRecent : distanceMs(earlierMs) < distanceMs(ownMs);
    const voteMs = isHeld && !clocksAgree(earlierMs, ownMs) ? earlierMs : ownMs;
    const [bestMs = voteMs, secondMs = voteMs === ownMs ? null : ownMs] = ranked(voteMs, others);
    this.#offsetMs = clocksAgree(bestMs, ownMs) ? ownMs : bestMs;
    this.#secondAheadMs = secondMs === null ? null : clocksAgree(secondMs, bestMs) ? 0 : secondMs - this.#offsetMs;
    this.#earlierMs = this.#secondAheadMs === 0 ? this.#offsetMs : voteMs;
    const rival = others.length === 0 ? "its own earlier time" : "the others, whose time backups get";
    if (this.#offsetMs !== ownMs) this.#warn(ownMs - bestMs, rival);
    else this.#warn(-(this.#secondAheadMs ?? 0), "that of the store or of a member, and either may be wrong");
  }

  #warn(aheadMs: number, other: string): void {
    const error = `${goDuration(Math.round(Math.abs(aheadMs) / 1000) * 1000)} ${aheadMs > 0 ? "ahead of" : "behind"}`;
    const warning = aheadMs === 0 ? null : `this node's clock is ${error} ${other}`;
    if (warning !== this.warning) this.#say(warning ?? "backups are dated by this node's clock again");
    this.warning = warning;
  }

  #ownOffsetMs(): number {
    return this.#clock.nowMs() - this.#clock.monotonicMs();
  }
}
