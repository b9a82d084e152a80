import {
  type CancelToken,
  cancelTokensMax,
  createCancelTokens,
  queueCancelToken,
  stopCancelToken,
} from "../work/mod.ts";

const keyMax = 2 ** 30 - 1;

/** Hands out one cancel token per request in flight. The number of tokens limits a node's concurrent requests. */
export class CancelTokenPool {
  /** Shared with all threads. */
  readonly flags: Int32Array<SharedArrayBuffer> = createCancelTokens();
  readonly #freeSlots: number[] = [];
  /** Slots from this index on have never been used. */
  #slotsUsed = 0;
  #lastKey = 0;
  #takenTotal = 0;

  /** Returns null if all tokens are in use. */
  take(): CancelToken | null {
    this.#takenTotal++;
    const slot = this.#freeSlots.pop() ?? (this.#slotsUsed < cancelTokensMax ? this.#slotsUsed++ : null);
    return slot === null ? null : this.#queue(slot);
  }

  /** Returns a token for a retry. A thread that holds the old token can no longer start the request. */
  renew(token: CancelToken): CancelToken {
    return this.#queue(token.slot);
  }

  /** Cancels the request in whichever thread runs it, or prevents it from starting. */
  stop(token: CancelToken): void {
    stopCancelToken(this.flags, token);
  }

  release(token: CancelToken): void {
    this.#freeSlots.push(token.slot);
  }

  /** Counts a request that needs no token. */
  skip(): void {
    this.#takenTotal++;
  }

  /** Stops counting a request of the transaction that holds the write lock, because it can never have to wait for a write. */
  discount(): void {
    this.#takenTotal--;
  }

  /** The number of requests so far, by which `InlineWrites` judges how busy the node is. */
  get takenTotal(): number {
    return this.#takenTotal;
  }

  get inUse(): number {
    return this.#slotsUsed - this.#freeSlots.length;
  }

  #queue(slot: number): CancelToken {
    this.#lastKey = this.#lastKey === keyMax ? 1 : this.#lastKey + 1;
    const token = { slot, key: this.#lastKey };
    queueCancelToken(this.flags, token);
    return token;
  }
}
