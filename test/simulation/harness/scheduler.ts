/** An event with its time. */
interface Event {
  readonly timeMs: number;
  /** Events of the same time run in the order of their creation. */
  readonly order: number;
  /** Null if it was cancelled. */
  run: (() => void) | null;
}

/** No run comes close to this many events within `instantMs`, unless it would never end. */
const simultaneousMax = 100_000;
/** Events this close together count as simultaneous, because a loop of timers for rounding errors advances the time a little. */
const instantMs = 1;

/** Returns when a timer fires. As on a real clock, time passes even if the delay is only a deadline's rounding error. */
export const timeAfter = (nowMs: number, delayMs: number): number =>
  nowMs + (delayMs > 0 ? Math.max(delayMs, 1e-6) : delayMs);

/** Virtual time and the events in it. Nothing here waits. */
export class Scheduler {
  #nowMs = 0;
  #lastOrder = 0;
  #simultaneous = 0;
  #instantEndMs = 0;
  /** A binary heap with the next event first. */
  readonly #heap: Event[] = [];

  get nowMs(): number {
    return this.#nowMs;
  }

  /** Whether events keep scheduling each other without letting time pass. */
  get isStuck(): boolean {
    return this.#simultaneous > simultaneousMax;
  }

  /** Schedules an event, not before now. Returns a function that cancels it. */
  at(timeMs: number, run: () => void): () => void {
    const event: Event = { timeMs: Math.max(timeMs, this.#nowMs), order: ++this.#lastOrder, run };
    this.#push(event);
    return () => {
      event.run = null;
    };
  }

  /**
   * Returns the next event and sets the time to it. Returns null if there is none until `untilMs`, and sets the time to
   * that.
   */
  take(untilMs: number): (() => void) | null {
    for (;;) {
      const first = this.#heap[0];
      if (first === undefined || first.timeMs > untilMs) {
        this.#nowMs = Math.max(this.#nowMs, untilMs);
        return null;
      }
      this.#pop();
      if (first.run === null) continue;
      if (first.timeMs < this.#instantEndMs) this.#simultaneous++;
      else {
        this.#simultaneous = 0;
        this.#instantEndMs = first.timeMs + instantMs;
      }
      this.#nowMs = first.timeMs;
      return first.run;
    }
  }

  #push(event: Event): void {
    const heap = this.#heap;
    let at = heap.length;
    heap.push(event);
    while (at > 0) {
      const above = (at - 1) >> 1;
      const parent = heap[above];
      if (parent === undefined || isBefore(parent, event)) break;
      heap[at] = parent;
      at = above;
    }
    heap[at] = event;
  }

  #pop(): Event | undefined {
    const heap = this.#heap;
    const first = heap[0];
    const last = heap.pop();
    if (first === undefined || last === undefined || heap.length === 0) return first;
    let at = 0;
    for (;;) {
      const left = heap[2 * at + 1];
      const right = heap[2 * at + 2];
      if (left === undefined) break;
      const isRight = right !== undefined && isBefore(right, left);
      const child = isRight ? right : left;
      if (isBefore(last, child)) break;
      heap[at] = child;
      at = 2 * at + (isRight ? 2 : 1);
    }
    heap[at] = last;
    return first;
  }
}

const isBefore = (left: Event, right: Event): boolean =>
  left.timeMs < right.timeMs || (left.timeMs === right.timeMs && left.order < right.order);
