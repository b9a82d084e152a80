/** One client that writes rows one after the other and records the duration of each write. */
import { execute } from "./http-calls.ts";

export interface Write {
  readonly sentMs: number;
  readonly endedMs: number;
  readonly isDone: boolean;
}

export interface WriterOptions {
  readonly url: string;
  /** Returns the statement of the nth write. */
  readonly sql: (n: number) => string;
  /** Pause between an answer and the next write. */
  readonly pauseMs: number;
}

const waitMsMax = 60_000;

export class Writer {
  readonly writes: Write[] = [];
  readonly #options: WriterOptions;
  readonly #over: Promise<void>;
  #isStopping = false;
  /** Called after each write. */
  readonly #watchers = new Set<(write: Write) => void>();

  constructor(options: WriterOptions) {
    this.#options = options;
    this.#over = this.#run();
  }

  async #run(): Promise<void> {
    const { url, sql, pauseMs } = this.#options;
    for (let n = 0; !this.#isStopping; n++) {
      const sentMs = performance.now();
      const isDone = await execute(url, [sql(n)]).then(
        () => true,
        () => false,
      );
      const write = { sentMs, endedMs: performance.now(), isDone };
      this.writes.push(write);
      for (const watch of this.#watchers) watch(write);
      await new Promise((resolve) => setTimeout(resolve, pauseMs));
    }
  }

  /** Resolves to the first successful write that was sent after the moment. Rejects after a minute without one. */
  successAfter(momentMs: number): Promise<Write> {
    return new Promise((resolve, reject) => {
      const finish = (): void => {
        clearTimeout(timer);
        this.#watchers.delete(watch);
      };
      const watch = (write: Write): void => {
        if (!write.isDone || write.sentMs < momentMs) return;
        finish();
        resolve(write);
      };
      const timer = setTimeout(() => {
        finish();
        reject(new Error(`no write succeeded within ${waitMsMax / 1000} s`));
      }, waitMsMax);
      this.#watchers.add(watch);
    });
  }

  /** Resolves when the last write has been answered. */
  async stop(): Promise<void> {
    this.#isStopping = true;
    await this.#over;
  }
}

/** Returns the longest duration of the writes that ended in the interval, or NaN if there were none. */
export function longestWriteMs(writes: readonly Write[], fromMs: number, toMs: number): number {
  const took = writes.filter(({ endedMs }) => endedMs >= fromMs && endedMs <= toMs).map((w) => w.endedMs - w.sentMs);
  return took.length === 0 ? Number.NaN : Math.max(...took);
}

/** Returns the longest time between two successful writes of the interval. */
export function longestGapMs(writes: readonly Write[], fromMs: number, toMs: number): number {
  const ends = writes.filter(({ isDone }) => isDone).map(({ endedMs }) => endedMs);
  const gaps = ends.slice(1).map((endMs, before) => ({ endMs, gapMs: endMs - (ends[before] ?? endMs) }));
  return Math.max(0, ...gaps.filter(({ endMs }) => endMs >= fromMs && endMs <= toMs).map(({ gapMs }) => gapMs));
}
