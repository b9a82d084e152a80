/**
 * Output for a reader that may be slow, absent or gone, and that must never stall the thread.
 *
 * Text goes straight to the stream while that has room, so a kill loses nothing. Otherwise it waits here, in order, and a timer retries.
 * Beyond a bound, the oldest log lines are dropped, because the newest ones explain an exit. A line with their number fills the gap.
 */
import { Buffer } from "node:buffer";
import type { Clock, Timers } from "../../core/ports/mod.ts";

/** Writes as much as a stream takes at once, and returns the number of bytes. That is 0 while the stream or its disk is full. */
export type TryWrite = (bytes: Uint8Array<ArrayBuffer>) => number | "gone";

export interface QueuePorts {
  readonly tryWrite: TryWrite;
  readonly clock: Clock;
  readonly timers: Timers;
  /** Blocks the thread. */
  sleep(delayMs: number): void;
  /** Returns the line that reports dropped ones. */
  lossLine(count: number): string;
  /** Calls `flush` when the process exits, unless the returned function was called. */
  atExit(flush: () => void): () => void;
}

/** Linux's `PIPE_BUF`: a pipe takes this much whole or not at all, so that other writers can't tear a line. */
export const atomicBytes = 4096;
export const backlogBytesMax: number = 4 * 1024 * 1024;
/** How long in each second a burst may wait for a reader that has kept up so far, so that its lines still survive a kill. */
export const graceMsMax = 25;
const retryMsMax = 500;
/** An exit gives up on a reader that takes nothing for this long. */
export const exitSilenceMsMax = 3000;
/** After this long, an exit skips to the last lines. */
export const exitBacklogMsMax = 15_000;
const lastLinesBytes = 2 * atomicBytes;

/** Whole lines for one write. */
interface Block {
  readonly bytes: Uint8Array<ArrayBuffer>;
  /** The range of `bytes` that is still to be written. */
  start: number;
  end: number;
  /** The number of log lines. Other text has none, and is not subject to the bound. */
  lines: number;
  readonly settle?: (isWritten: boolean) => void;
}

export class OutputQueue {
  /** Log lines that were dropped since the start of the process. */
  droppedLines = 0;
  readonly #ports: QueuePorts;
  /** May be partly written, so the bound never drops it. */
  #current: Block | null = null;
  readonly #waiting: Block[] = [];
  /** Memory of the log lines in `#waiting`. */
  #backlogBytes = 0;
  #unreportedLines = 0;
  #grace = { sinceMs: Number.NEGATIVE_INFINITY, leftMs: 0 };
  #cancelRetry: (() => void) | null = null;
  #cancelFlush: (() => void) | null = null;

  constructor(ports: QueuePorts) {
    this.#ports = ports;
  }

  /** Adds a log line, including its line break. */
  log(line: string): void {
    const bytes = Buffer.from(line);
    if (this.#isEmpty) {
      this.#current = { bytes, start: 0, end: bytes.length, lines: 1 };
      this.#writeWithGrace();
    } else {
      this.#append(bytes);
      this.#write();
      this.#dropDownTo(backlogBytesMax);
    }
    this.#watch();
  }

  /** Resolves to true once the stream has all of `text`, or to false if its reader is gone. `signal` withdraws a text that hasn't begun. */
  send(text: string, signal?: AbortSignal): Promise<boolean> {
    return new Promise((resolve) => {
      const withdraw = (): void => {
        const at = this.#waiting.indexOf(block);
        if (at >= 0) this.#take(at);
        resolve(false);
      };
      const block = textBlock(text, (isWritten) => {
        signal?.removeEventListener("abort", withdraw);
        resolve(isWritten);
      });
      if (signal?.aborted) return resolve(false);
      signal?.addEventListener("abort", withdraw, { once: true });
      this.#waiting.push(block);
      this.#write();
      this.#watch();
    });
  }

  /** Blocks until everything is written, for as long as the reader keeps reading. Only for an exit. */
  flush(): void {
    const { clock, sleep } = this.#ports;
    const startMs = clock.monotonicMs();
    let progressMs = startMs;
    for (;;) {
      const hasProgress = this.#write();
      const nowMs = clock.monotonicMs();
      if (hasProgress) progressMs = nowMs;
      if (this.#current === null || nowMs - progressMs >= exitSilenceMsMax) break;
      if (nowMs - startMs >= exitBacklogMsMax) this.#dropDownTo(lastLinesBytes);
      sleep(1);
    }
    this.#stopWatching();
  }

  get #isEmpty(): boolean {
    return this.#current === null && this.#unreportedLines === 0;
  }

  #append(line: Uint8Array<ArrayBuffer>): void {
    let last = this.#waiting.at(-1);
    if (last === undefined || last.end + line.length > last.bytes.length) {
      last = { bytes: new Uint8Array(Math.max(atomicBytes, line.length)), start: 0, end: 0, lines: 0 };
      this.#waiting.push(last);
      this.#backlogBytes += last.bytes.length;
    }
    last.bytes.set(line, last.end);
    last.end += line.length;
    last.lines++;
  }

  #take(at: number): Block | null {
    const [block = null] = this.#waiting.splice(at, 1);
    if (block !== null && block.lines > 0) this.#backlogBytes -= block.bytes.length;
    return block;
  }

  #drop(block: Block | null): void {
    if (block === null) return;
    this.droppedLines += block.lines;
    this.#unreportedLines += block.lines;
    block.settle?.(false);
  }

  /** Keeps the last block, whatever its size. */
  #dropDownTo(bytesMax: number): void {
    while (this.#backlogBytes > bytesMax) {
      const oldest = this.#waiting.findIndex(({ lines }) => lines > 0);
      if (oldest === this.#waiting.length - 1) return;
      this.#drop(this.#take(oldest));
    }
  }

  #next(): Block | null {
    const count = this.#unreportedLines;
    if (count === 0) return this.#take(0);
    return textBlock(this.#ports.lossLine(count), (isWritten) => {
      if (isWritten) this.#unreportedLines -= count;
    });
  }

  /** Writes until the stream is full, which leaves a current block, or until nothing waits. Returns whether the stream took anything. */
  #write(): boolean {
    let hasProgress = false;
    for (;;) {
      this.#current ??= this.#next();
      const block = this.#current;
      if (block === null) return hasProgress;
      const count = this.#ports.tryWrite(block.bytes.subarray(block.start, block.end));
      if (count === "gone") {
        this.#current = null;
        this.#drop(block);
        while (this.#waiting.length > 0) this.#drop(this.#take(0));
        return hasProgress;
      }
      block.start += count;
      if (block.start === block.end) {
        this.#current = null;
        block.settle?.(true);
      } else if (count === 0) return hasProgress;
      hasProgress = true;
    }
  }

  #writeWithGrace(): void {
    const { clock, sleep } = this.#ports;
    this.#write();
    while (this.#current !== null) {
      const nowMs = clock.monotonicMs();
      if (nowMs - this.#grace.sinceMs >= 1000) this.#grace = { sinceMs: nowMs, leftMs: graceMsMax };
      if (this.#grace.leftMs <= 0) return;
      sleep(1);
      this.#grace.leftMs -= clock.monotonicMs() - nowMs;
      this.#write();
    }
  }

  /** Retries for as long as anything is left, also the report for a reader that is gone, because a named pipe can get a new one. */
  #watch(delayMs = 1): void {
    const { timers, atExit } = this.#ports;
    if (this.#isEmpty) {
      this.#stopWatching();
      return;
    }
    this.#cancelFlush ??= atExit(() => this.flush());
    const retry = (): void => {
      this.#cancelRetry = null;
      this.#watch(this.#write() ? 1 : Math.min(2 * delayMs, retryMsMax));
    };
    this.#cancelRetry ??= timers.after(delayMs, retry, "background");
  }

  #stopWatching(): void {
    this.#cancelRetry?.();
    this.#cancelFlush?.();
    this.#cancelRetry = null;
    this.#cancelFlush = null;
  }
}

function textBlock(text: string, settle: (isWritten: boolean) => void): Block {
  const bytes = Buffer.from(text);
  return { bytes, start: 0, end: bytes.length, lines: 0, settle };
}
