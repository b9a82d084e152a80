import { AssertionError, type LogIndex, logIndex, present } from "../../base/mod.ts";
import type { RuntimePorts } from "../../ports/mod.ts";
import type { ReadLevel, Reply, StatementCall } from "../../service/mod.ts";
import { QueryLog, StatementCollector } from "../../sql/statistics/mod.ts";
import type { BaseShape, EntryFrames } from "../../storage/pages/mod.ts";
import { framesAfter, ShortReads } from "../../storage/threads/mod.ts";
import { mayBeShortRead, type RunCounts } from "../../storage/work/mod.ts";
import { loadInlineReader } from "../../storage/workers/mod.ts";
import { readCommits, ringEnd } from "./commit-ring.ts";
import { packError } from "./link.ts";
import { type LinkToMain, type ReadingStart, type ReadView, readsCell, type ServingData } from "./messages.ts";

/** Maximum age of a view, because a stalled main thread can't report a loss of leadership. */
const viewMsMax = 50;
/** Number of reads that may wait for a view, and for a confirmation. Others go to the main thread. */
const waitingMax = 1_024;
/** Time budget for reads per event loop iteration. Only this thread's clients wait for them. */
const turnMs = 100;

type ReadData = Pick<ServingData, "versions" | "ring" | "wasm">;
type ReadPorts = Pick<RuntimePorts, "clock" | "timers" | "entropy" | "files">;

/** A read, with the value of `readsCell`, the end of the ring and the time as of its arrival. */
interface ArrivedRead {
  readonly call: StatementCall;
  /** The level that is left to check. */
  readonly level: ReadLevel;
  readonly version: number;
  readonly ringAt: number;
  readonly sinceMs: number;
  answered(reply: Reply | null): void;
}

/** Compares two counters that wrap around. */
const reaches = (count: number, other: number): boolean => ((count - other) | 0) >= 0;

/** This thread's copy of the commits since the last checkpoint. */
class History {
  base: BaseShape;
  newest: LogIndex;
  #frames: EntryFrames[] = [];

  constructor(base: BaseShape) {
    this.base = base;
    this.newest = base.index;
  }

  add(frames: readonly EntryFrames[], newest: LogIndex): void {
    for (const entryFrames of frames) this.#frames.push(entryFrames);
    if (this.newest < newest) this.newest = newest;
  }

  since(index: LogIndex): readonly EntryFrames[] {
    return framesAfter(this.#frames, index);
  }

  dropThrough(base: BaseShape): void {
    this.#frames = framesAfter(this.#frames, base.index);
    this.base = base;
    if (this.newest < base.index) this.newest = base.index;
  }
}

/**
 * Short reads on a serving thread. Each read first takes the new commits from the ring, so that it sees every acknowledged write. A shared
 * counter shows whether anything else has changed since the thread's last view, in which case reads wait for a new one.
 *
 * On a leader with other voters, the linearizable reads of one event loop iteration share a confirmation by the main thread. They then
 * arrive again as weak reads, which see at least what was committed when they first arrived.
 */
export class ThreadReads {
  readonly #ports: ReadPorts;
  readonly #data: ReadData;
  readonly #link: Pick<LinkToMain, "notify" | "call">;
  readonly #counts: RunCounts;
  /** Null until the store is open. */
  #store: { readonly history: History; readonly reads: ShortReads } | null = null;
  /** The last view, and the time at which it was requested. */
  #view: (Pick<ReadView, "version" | "levels"> & { readonly askedMs: number }) | null = null;
  /** Null unless a view has been requested and is in flight. */
  #askedMs: number | null = null;
  /** Position in the ring up to which the thread has the commits. */
  #ringAt = 0;
  #waiting: ArrivedRead[] = [];
  /** Linearizable reads that have arrived in this event loop iteration. */
  #unconfirmed: ArrivedRead[] = [];
  /** Their number, including those whose confirmation is in flight. */
  #unconfirmedCount = 0;

  constructor(ports: ReadPorts, data: ReadData, link: Pick<LinkToMain, "notify" | "call">, counts: RunCounts) {
    this.#ports = ports;
    this.#data = data;
    this.#link = link;
    this.#counts = counts;
  }

  /** Runs a read-only request. `answered` gets null if the main thread has to run it instead. */
  add(call: StatementCall, answered: ArrivedRead["answered"]): void {
    const { kind, body, requestOptions } = call;
    if (requestOptions.freshnessMs !== 0 || !mayBeShortRead({ kind, body, options: requestOptions.options })) {
      answered(null);
      return;
    }
    this.#arrive(call, requestOptions.level, answered);
  }

  #arrive(call: StatementCall, level: ReadLevel, answered: ArrivedRead["answered"]): void {
    // Read the ring before the counter, so that the counter reflects every commit before `ringAt` that bypassed the ring.
    const ringAt = ringEnd(this.#data.ring);
    const version = Atomics.load(this.#data.versions, readsCell);
    if (ringAt !== this.#ringAt && version === this.#view?.version && this.#askedMs === null) this.#takeCommits(ringAt);
    this.#take({ call, level, version, ringAt, sinceMs: this.#ports.clock.monotonicMs(), answered });
  }

  #takeCommits(ringAt: number): void {
    const frames = readCommits(this.#data.ring, this.#ringAt, ringAt);
    const last = frames?.at(-1);
    // A view without levels may predate the opening of the store, so it may lack commits.
    if (frames === null || last === undefined || this.#view?.levels.length === 0) return;
    this.#store?.history.add(frames, last.index);
    this.#ringAt = ringAt;
  }

  #take(read: ArrivedRead): void {
    const { kind, body, requestOptions } = read.call;
    const view = this.#view;
    const store = this.#store;
    const isRecent = view !== null && read.sinceMs - view.askedMs < viewMsMax;
    if (view !== null && !view.levels.includes(read.level)) {
      // The main thread checks the level again, so this read needs no new view.
      if (!isRecent) this.#ask();
      const mayConfirm = read.level === "linearizable" && view.levels.includes("weak");
      if (mayConfirm && this.#unconfirmedCount < waitingMax) this.#awaitConfirmation(read);
      else read.answered(null);
    } else if (
      store !== null &&
      isRecent &&
      reaches(view.version, read.version) &&
      reaches(this.#ringAt, read.ringAt)
    ) {
      store.reads.add({ kind, body, options: requestOptions.options }, read.answered);
    } else if (this.#waiting.length === waitingMax) read.answered(null);
    else {
      this.#waiting.push(read);
      this.#ask();
    }
  }

  #awaitConfirmation(read: ArrivedRead): void {
    this.#unconfirmedCount++;
    if (this.#unconfirmed.push(read) === 1) this.#ports.timers.soon(() => void this.#confirm());
  }

  async #confirm(): Promise<void> {
    const reads = this.#unconfirmed.splice(0);
    const reply = await this.#link.call("confirm", undefined).catch(() => null);
    this.#unconfirmedCount -= reads.length;
    for (const { call, answered } of reads) {
      if (reply?.isConfirmed === true) this.#arrive(call, "weak", answered);
      else answered(null);
    }
  }

  #ask(): void {
    if (this.#askedMs !== null) return;
    this.#askedMs = this.#ports.clock.monotonicMs();
    this.#link.notify("look", { newest: this.#store?.history.newest ?? logIndex(0) });
  }

  view(view: ReadView): void {
    if (view.start !== null) this.#open(view.start);
    this.#store?.history.add(view.frames, view.newest);
    this.#ringAt = view.ringAt;
    this.#view = { version: view.version, levels: view.levels, askedMs: present(this.#askedMs, "it was asked for") };
    this.#askedMs = null;
    for (const read of this.#waiting.splice(0)) this.#take(read);
  }

  leaveBefore(index: LogIndex): void {
    const store = this.#store;
    if (store === null || store.history.newest >= index) return;
    this.#view = null;
    store.reads.runWaiting();
  }

  dropVersions(base: BaseShape): void {
    this.leaveBefore(base.index);
    this.#store?.reads.dropVersions(base);
    this.#store?.history.dropThrough(base);
  }

  #open({ data, base }: ReadingStart): void {
    const history = new History(base);
    // The main thread counts this thread as a reader until the thread ends.
    const unreported = (): void => undefined;
    const queryLog = QueryLog.of(data.queryLog, this.#ports.timers, (note) => this.#link.notify("queries", note));
    const collector = new StatementCollector({ ...this.#ports, queryLog }, (rows) =>
      this.#link.notify("statements", { rows }),
    );
    const reads = new ShortReads(this.#ports, {
      history,
      turnMs,
      load: () =>
        loadInlineReader(
          { ...data, wasm: this.#data.wasm, counts: this.#counts, isPatient: true },
          { ...this.#ports, collector },
        ),
      joined: unreported,
      left: unreported,
      released: unreported,
      failed: (reason) => this.#link.notify("failed", { ...packError(new AssertionError(reason)), text: reason }),
    });
    this.#store = { history, reads };
  }
}
