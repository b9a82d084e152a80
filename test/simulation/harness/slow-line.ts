/** One direction of a site's link to the internet. All connections share its bandwidth, and wait in one queue. */
export interface LineShape {
  readonly bytesPerMs: number;
  readonly latencyMs: number;
  /** The most that one connection keeps in the queue. */
  readonly bufferBytes: number;
  /** The receiving process gets data in pieces of this size. With TLS, that is a whole record of 16 KiB. */
  readonly pieceBytes: number;
}

export class SlowLine {
  /** A change affects only later data. */
  shape: LineShape;
  sentBytes = 0;
  #freeAtMs = 0;

  constructor(shape: LineShape) {
    this.shape = shape;
  }

  enqueue(bytes: number, nowMs: number): void {
    this.sentBytes += bytes;
    this.#freeAtMs = Math.max(this.#freeAtMs, nowMs) + bytes / this.shape.bytesPerMs;
  }

  /** Returns the time until everything in the queue has arrived. */
  delayMs(nowMs: number): number {
    return Math.max(0, this.#freeAtMs - nowMs) + this.shape.latencyMs;
  }
}

const initialWindowBytes = 16 * 1024;

/** TCP's slow start: what a connection may have in flight doubles with each round trip, until it fills the line and its buffer. */
export class CongestionWindow {
  bytes = initialWindowBytes;

  acknowledged(bytes: number, { bytesPerMs, latencyMs, bufferBytes }: LineShape): void {
    this.bytes = Math.min(this.bytes + bytes, Math.ceil(2 * latencyMs * bytesPerMs) + bufferBytes);
  }

  /** A window that goes unused shrinks again. */
  unused(): void {
    this.bytes = Math.max(initialWindowBytes, Math.floor(0.9 * this.bytes));
  }
}
