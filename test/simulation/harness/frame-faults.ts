import { decodeHello, preamble, unpackHead } from "../../../src/core/peers/wire/mod.ts";
import type { Rng } from "../../support/rng.ts";

/** Probabilities of faults for Raft messages, the only ones that may be lost. */
export interface FrameFaultRates {
  readonly lossChance: number;
  readonly duplicateChance: number;
  /** Probability that a message arrives after later ones. */
  readonly delayChance: number;
  readonly delayMs: number;
}

export interface FrameFaultEvents {
  send(bytes: Uint8Array<ArrayBuffer>): void;
  after(delayMs: number, run: () => void): void;
  hit(name: string): void;
  /** Returns null while there are no faults. */
  rates(): FrameFaultRates | null;
}

const prefixBytes = 16;

/**
 * Splits a dialler's bytes into frames. On a connection for Raft messages, whole frames are lost, doubled or delayed.
 * Other bytes only pass.
 */
export class FrameFaults {
  readonly #rng: Rng;
  readonly #events: FrameFaultEvents;
  #waiting: Uint8Array<ArrayBuffer> = new Uint8Array(0);
  #lane: "unknown" | "raft" | "other" = "unknown";

  constructor(rng: Rng, events: FrameFaultEvents) {
    this.#rng = rng;
    this.#events = events;
  }

  pass(bytes: Uint8Array<ArrayBuffer>): void {
    if (this.#lane === "other") {
      this.#events.send(bytes);
      return;
    }
    if (this.#waiting.length === 0) this.#waiting = bytes;
    else {
      const joined = new Uint8Array(this.#waiting.length + bytes.length);
      joined.set(this.#waiting);
      joined.set(bytes, this.#waiting.length);
      this.#waiting = joined;
    }
    for (;;) {
      const start: number = this.#lane === "unknown" ? preamble.length : 0;
      const waiting = this.#waiting;
      if (waiting.length < start + prefixBytes) return;
      const view = new DataView(waiting.buffer, waiting.byteOffset, waiting.byteLength);
      const end = start + prefixBytes + view.getUint32(start, true);
      if (waiting.length < end) return;
      const frame = waiting.slice(0, end);
      this.#waiting = waiting.subarray(end);
      if (this.#lane === "raft") this.#frame(frame);
      else {
        this.#events.send(frame);
        const headBytes = view.getUint32(start + 4, true);
        const at: number = start + prefixBytes;
        this.#lane = isRaft(frame.subarray(at, at + headBytes)) ? "raft" : "other";
        if (this.#lane === "other" && this.#waiting.length > 0) this.#events.send(this.#waiting);
        if (this.#lane === "other") return;
      }
    }
  }

  #frame(frame: Uint8Array<ArrayBuffer>): void {
    const rates = this.#events.rates();
    if (rates === null) {
      this.#events.send(frame);
      return;
    }
    const rng = this.#rng;
    if (rng.chance(rates.lossChance)) {
      this.#events.hit("message lost");
      return;
    }
    const copies = rng.chance(rates.duplicateChance) ? 2 : 1;
    if (copies === 2) this.#events.hit("message doubled");
    for (let copy = 0; copy < copies; copy++) {
      const bytes = copy === 0 ? frame : frame.slice();
      if (rng.chance(rates.delayChance)) {
        this.#events.hit("message out of order");
        this.#events.after(rng.random() * rates.delayMs, () => this.#events.send(bytes));
      } else this.#events.send(bytes);
    }
  }
}

function isRaft(head: Uint8Array): boolean {
  const unpacked = unpackHead(head);
  const hello = unpacked.ok ? decodeHello(unpacked.value) : unpacked;
  return hello.ok && hello.value.lane === "raft";
}
