import { AssertionError, type LogIndex } from "../../base/mod.ts";
import { failureText, type RuntimePorts } from "../../ports/mod.ts";
import type { JsonReply } from "../../sql/results/mod.ts";
import type { BaseShape } from "../pages/mod.ts";
import type { DirectRow, InlineReader } from "../reader/mod.ts";
import { type InlineRequest, mayBeShortRead } from "../work/mod.ts";
import type { FrameHistory } from "./frame-history.ts";
import { InlineBudget } from "./inline-budget.ts";

/** The used part of `InlineReader`. */
export type InlineReadWorker = Pick<InlineReader, "add" | "restart" | "dropThrough" | "read" | "query" | "close">;

/** The surroundings of short reads in one thread. */
export interface ShortReadsParts {
  readonly history: Pick<FrameHistory, "base" | "newest" | "since">;
  /** Time for all short reads of one turn of the event loop. */
  readonly turnMs: number;
  /** Loads SQLite and the reader's program into this thread. Null: the thread runs no SQL. */
  readonly load: (() => Promise<(base: BaseShape) => InlineReadWorker>) | null;
  /** The reader has versions of pages from after `through` on, until `left`. */
  joined(through: LogIndex): void;
  left(): void;
  /** The reader needs no versions of pages up to `through`. */
  released(through: LogIndex): void;
  /** Data may be wrong, so the node cannot continue. */
  failed(reason: string): void;
}

/** Receives the answer to a read. Null: a reader thread has to run it. */
type Answered = (answer: JsonReply | null) => void;

/** Time for one read. */
const readMs = 1;
/** Reads before the reader is loaded. Loading takes some 40 ms and 5 to 10 MB, too much for a node with few reads. */
const readsBeforeLoad = 8;
/** Factor by which that number grows after each crash. */
const readsFactor = 8;
/** Pages of new commits that may be indexed at once, which takes 1 to 2 ms. */
const newPagesMax = 2_000;
/** The same for a single commit, which takes some ms. After a bigger one, all reads go to threads until the next checkpoint. */
const commitPagesMax = 20_000;

/**
 * Runs short reads on the newest snapshot, in the thread that has their requests. Such a read takes less time than another thread
 * needs to wake up.
 */
export class ShortReads {
  readonly #ports: Pick<RuntimePorts, "clock" | "timers">;
  readonly #parts: ShortReadsParts;
  #state: "unused" | "loading" | "ready" | "closed" = "unused";
  /** Resolves once the reader is loaded, or can't be. */
  #loaded: Promise<void> = Promise.resolve();
  #reader: InlineReadWorker | null = null;
  /** Short reads that came before the reader was loaded. */
  #readsBefore = 0;
  #readsNeeded = readsBeforeLoad;
  /** The reader has the frames of all entries up to here. */
  #framesThrough: LogIndex;
  readonly #budget = new InlineBudget();
  /** Reads that wait for the end of this turn. */
  #waiting: { readonly work: InlineRequest; readonly answered: Answered }[] = [];
  /** Number of reads that `add` has had in this turn, and in the last one that had any. */
  #turnReads = 0;
  #lastTurnReads = 0;
  /** Time that is left for reads in this turn. Null: no read has come in it. */
  #leftMs: number | null = null;

  constructor(ports: Pick<RuntimePorts, "clock" | "timers">, parts: ShortReadsParts) {
    this.#ports = ports;
    this.#parts = parts;
    this.#framesThrough = parts.history.newest;
  }

  /**
   * Runs a read at the end of this turn, with all others. One by one they cost twice the time, because each answer wakes a client.
   * The read of a lone client runs at once.
   */
  add(work: InlineRequest, answered: Answered): void {
    const isLone = ++this.#turnReads === 1 && this.#lastTurnReads <= 1;
    this.#beginTurn();
    if (isLone || this.#reader === null) answered(this.read(work));
    else this.#waiting.push({ work, answered });
  }

  /** Runs a read at once. Null: a reader thread has to run it. */
  read(work: InlineRequest): JsonReply | null {
    if (!mayBeShortRead(work) || work.options.transaction) return null;
    const reader = this.#reader;
    if (reader === null) {
      if (this.#state === "unused" && ++this.#readsBefore >= this.#readsNeeded) this.#start();
      return null;
    }
    const { clock } = this.#ports;
    const leftMs = this.#beginTurn();
    const startedMs = clock.monotonicMs();
    if (leftMs <= 0 || this.#budget.isExceeded(startedMs)) return null;
    // A failed attempt uses up the time of this turn.
    this.#leftMs = 0;
    try {
      if (!this.#addFrames(reader)) return null;
      const result = reader.read(this.#framesThrough, work, startedMs + readMs);
      if (result.type === "json" || !result.touched) {
        this.#leftMs = leftMs - (clock.monotonicMs() - startedMs);
        return result.type === "json" ? result : null;
      }
    } catch (error) {
      this.#abandon(error);
    }
    this.#budget.add(startedMs, clock.monotonicMs());
    return null;
  }

  /** Returns the time that is left in this turn. */
  #beginTurn(): number {
    if (this.#leftMs === null) this.#ports.timers.soon(this.#endTurn);
    this.#leftMs ??= this.#parts.turnMs;
    return this.#leftMs;
  }

  /** Runs the reads that wait for the end of this turn. */
  runWaiting(): void {
    for (const { work, answered } of this.#waiting) answered(this.read(work));
    this.#waiting = [];
  }

  readonly #endTurn = (): void => {
    this.runWaiting();
    this.#lastTurnReads = this.#turnReads;
    this.#turnReads = 0;
    this.#leftMs = null;
  };

  /** Loads the reader for `query`. */
  load(): Promise<void> {
    if (this.#state === "unused") this.#start();
    return this.#loaded;
  }

  /** Answers a read at once (`DirectRunner`). Null: it must go to a thread. */
  query(sql: string, values: readonly unknown[], limitMs: number): DirectRow[] | null {
    const reader = this.#reader;
    if (reader === null) return null;
    try {
      return this.#addFrames(reader) ? reader.query(this.#framesThrough, sql, values, limitMs) : null;
    } catch (error) {
      this.#abandon(error);
      return null;
    }
  }

  /** Forgets versions of pages up to `base`, which the database file has. */
  dropVersions(base: BaseShape): void {
    if (this.#reader === null) return;
    if (this.#addFrames(this.#reader) && this.#framesThrough >= base.index) this.#reader.dropThrough(base.index);
    else {
      this.#reader.restart(base);
      this.#framesThrough = base.index;
    }
    this.#parts.released(base.index);
  }

  close(): void {
    this.#state = "closed";
    this.#reader?.close();
    this.#reader = null;
  }

  #start(): void {
    const { load, history } = this.#parts;
    if (load === null) return;
    this.#state = "loading";
    this.#loaded = load().then(
      (start) => {
        if (this.#state !== "loading") return;
        const { base } = history;
        this.#state = "ready";
        this.#reader = start(base);
        this.#framesThrough = base.index;
        this.#parts.joined(base.index);
      },
      // The reader threads do without it.
      () => this.close(),
    );
  }

  /** Adds the frames of new commits. Returns false if there are too many, so that the reader is not up to date. */
  #addFrames(reader: InlineReadWorker): boolean {
    const { history } = this.#parts;
    const { newest } = history;
    if (this.#framesThrough === newest) return true;
    const frames = history.since(this.#framesThrough);
    let count = 0;
    let pages = 0;
    for (const { pgnos } of frames) {
      pages += pgnos.length;
      if (pages > (count === 0 ? commitPagesMax : newPagesMax)) break;
      count++;
    }
    const added = frames.slice(0, count);
    if (count > 0) reader.add(added);
    const isAll = count === frames.length;
    this.#framesThrough = isAll ? newest : (added.at(-1)?.index ?? this.#framesThrough);
    return isAll;
  }

  /** Ends the reader after a crash. The threads do without it until there is another one, unless data may be wrong. */
  #abandon(error: unknown): void {
    this.close();
    if (error instanceof AssertionError) {
      this.#parts.failed(failureText(error));
      return;
    }
    this.#state = "unused";
    this.#readsBefore = 0;
    this.#readsNeeded *= readsFactor;
    this.#parts.left();
  }
}
