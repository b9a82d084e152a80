import { joinBytes } from "../../base/mod.ts";

/** The side that may send. `nobody`: the thread has ended. */
export const Turn = { thread: 0, caller: 1, nobody: 2 } as const;
type Turn = (typeof Turn)[keyof typeof Turn];

/** Words before the bytes: the turn, the length of this part, and the length of all later parts. */
const headBytes = 12;
/** Longest part of a message. */
const partBytesMax = 64 * 1024;
/** Time between two calls of `onWait`. */
export const waitMs = 20;
/** Spin iterations before sleeping. Spinning cuts an exchange from 15 µs to 1 if the other thread has its own core. */
const roundsMin = 100;
const roundsMax = 4_000;

export const createChannel = (): SharedArrayBuffer => new SharedArrayBuffer(headBytes + partBytesMax);

/** Marks the thread as ended, so that the other side stops waiting. */
export function endChannel(buffer: SharedArrayBuffer): void {
  const head = new Int32Array(buffer, 0, 1);
  Atomics.store(head, 0, Turn.nobody);
  Atomics.notify(head, 0);
}

/** One end of a channel between two threads that take turns sending messages. Each thread blocks until its turn. */
export class ThreadChannel {
  readonly #head: Int32Array;
  readonly #part: Uint8Array;
  readonly #own: Turn;
  readonly #other: Turn;
  readonly #onWait: () => void;
  #rounds = roundsMin;

  /** The thread has the first turn. `onWait` is called from time to time, and may end a wait by an exception. */
  constructor(buffer: SharedArrayBuffer, own: "thread" | "caller", onWait: () => void) {
    this.#head = new Int32Array(buffer, 0, headBytes / Int32Array.BYTES_PER_ELEMENT);
    this.#part = new Uint8Array(buffer, headBytes);
    this.#own = Turn[own];
    this.#other = own === "thread" ? Turn.caller : Turn.thread;
    this.#onWait = onWait;
  }

  get hasEnded(): boolean {
    return Atomics.load(this.#head, 0) === Turn.nobody;
  }

  /** Sends a message. The other thread's last message must have been received. */
  send(message: Uint8Array): void {
    for (let from = 0; ;) {
      const part = message.subarray(from, from + partBytesMax);
      from += part.length;
      this.#part.set(part);
      this.#head[1] = part.length;
      this.#head[2] = message.length - from;
      this.#pass();
      if (from === message.length) return;
      this.#awaitTurn();
    }
  }

  /** Waits for a message. Throws if the thread has ended. */
  receive(): Uint8Array {
    const parts: Uint8Array[] = [];
    for (;;) {
      this.#awaitTurn();
      parts.push(this.#part.slice(0, this.#head[1]));
      if (this.#head[2] === 0) return joinBytes(parts);
      this.#pass();
    }
  }

  #pass(): void {
    Atomics.compareExchange(this.#head, 0, this.#own, this.#other);
    Atomics.notify(this.#head, 0);
  }

  #awaitTurn(): void {
    const isOther = (): boolean => Atomics.load(this.#head, 0) === this.#other;
    let left = this.#rounds;
    while (left > 0 && isOther()) left -= 1;
    this.#rounds = left > 0 ? roundsMax : Math.max(roundsMin, this.#rounds >> 1);
    while (isOther()) if (Atomics.wait(this.#head, 0, this.#other, waitMs) === "timed-out") this.#onWait();
    if (this.hasEnded) throw new Error("its thread has ended");
  }
}
