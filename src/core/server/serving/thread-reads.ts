import { AssertionError, type LogIndex, present } from "../../base/mod.ts";
import type { RuntimePorts } from "../../ports/mod.ts";
import type { Reply, StatementCall } from "../../service/mod.ts";
import type { BaseShape, EntryFrames } from "../../storage/pages/mod.ts";
import { loadInlineReader } from "../../storage/programs/mod.ts";
import { framesAfter, ShortReads } from "../../storage/threads/mod.ts";
import { mayBeShortRead, type RunCounts } from "../../storage/work/mod.ts";
import { packError } from "./link.ts";
import { type LinkToMain, type ReadingStart, type ReadView, readsCell, type ServingData } from "./messages.ts";

/** Longest use of a view. A main thread that stands still can't report the loss of leadership. */
const viewMsMax = 50;
/** Number of reads that may wait for a view. Others go to the main thread. */
const waitingMax = 1_024;
/** Time for the reads of one turn. Only this thread's clients wait meanwhile. */
const turnMs = 100;

type ReadData = Pick<ServingData, "versions" | "wasm">;
type ReadPorts = Pick<RuntimePorts, "clock" | "timers" | "entropy" | "files">;

/** A read, and the value of `readsCell` and the time at which it came. */
interface ArrivedRead {
  readonly call: StatementCall;
  readonly version: number;
  readonly sinceMs: number;
  answered(reply: Reply | null): void;
}

/** This thread's copy of the commits since the last checkpoint. */
class History {
  base: BaseShape;
  newest: LogIndex;
  #frames: EntryFrames[] = [];

  constructor(base: BaseShape) {
    this.base = base;
    this.newest = base.index;
  }

  add({ frames, newest }: ReadView): void {
    for (const entryFrames of frames) this.#frames.push(entryFrames);
    this.newest = newest;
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
 * The short reads of a serving thread. A shared cell shows whether anything was committed since the thread's last view. If so,
 * reads wait for the next view. So they see every acknowledged write, and a thread without reads costs the main thread nothing.
 */
export class ThreadReads {
  readonly #ports: ReadPorts;
  readonly #data: ReadData;
  readonly #link: Pick<LinkToMain, "notify">;
  readonly #counts: RunCounts;
  /** Null until the store is open. */
  #store: { readonly history: History; readonly reads: ShortReads } | null = null;
  /** The last view, and the time at which it was asked for. */
  #view: (Pick<ReadView, "version" | "levels"> & { readonly askedMs: number }) | null = null;
  /** Null: no view is on its way. */
  #askedMs: number | null = null;
  #waiting: ArrivedRead[] = [];

  constructor(ports: ReadPorts, data: ReadData, link: Pick<LinkToMain, "notify">, counts: RunCounts) {
    this.#ports = ports;
    this.#data = data;
    this.#link = link;
    this.#counts = counts;
  }

  /** Answers a request that only reads. Null: the main thread has to. */
  add(call: StatementCall, answered: ArrivedRead["answered"]): void {
    const { format, body, terms } = call;
    if (terms.freshnessMs !== 0 || !mayBeShortRead({ format, body, options: terms.options })) {
      answered(null);
      return;
    }
    const version = Atomics.load(this.#data.versions, readsCell);
    this.#take({ call, version, sinceMs: this.#ports.clock.monotonicMs(), answered });
  }

  #take(read: ArrivedRead): void {
    const { endpoint, format, body, terms } = read.call;
    const view = this.#view;
    const store = this.#store;
    const isRecent = view !== null && read.sinceMs - view.askedMs < viewMsMax;
    if (view !== null && !view.levels.includes(terms.level)) {
      // The main thread checks the level again, so this read needs no new view.
      if (!isRecent) this.#ask();
      read.answered(null);
    } else if (store !== null && isRecent && ((view.version - read.version) | 0) >= 0) {
      store.reads.add({ endpoint, format, body, options: terms.options }, read.answered);
    } else if (this.#waiting.length === waitingMax) read.answered(null);
    else {
      this.#waiting.push(read);
      this.#ask();
    }
  }

  #ask(): void {
    if (this.#askedMs !== null) return;
    this.#askedMs = this.#ports.clock.monotonicMs();
    this.#link.notify("look", undefined);
  }

  /** See `ServingSide.view`. */
  view(view: ReadView): void {
    if (view.start !== null) this.#open(view.start);
    this.#store?.history.add(view);
    this.#view = { version: view.version, levels: view.levels, askedMs: present(this.#askedMs, "it was asked for") };
    this.#askedMs = null;
    for (const read of this.#waiting.splice(0)) this.#take(read);
  }

  /** See `ServingSide.leaveBefore`. */
  leaveBefore(index: LogIndex): void {
    const store = this.#store;
    if (store === null || store.history.newest >= index) return;
    this.#view = null;
    store.reads.runWaiting();
  }

  /** See `ServingSide.dropVersions`. */
  dropVersions(base: BaseShape): void {
    this.leaveBefore(base.index);
    this.#store?.reads.dropVersions(base);
    this.#store?.history.dropThrough(base);
  }

  #open({ data, base }: ReadingStart): void {
    const history = new History(base);
    // The main thread counts this one as a reader for as long as it runs.
    const unreported = (): void => undefined;
    const reads = new ShortReads(this.#ports, {
      history,
      turnMs,
      load: () =>
        loadInlineReader({ ...data, wasm: this.#data.wasm, counts: this.#counts, isPatient: true }, this.#ports),
      joined: unreported,
      left: unreported,
      released: unreported,
      failed: (reason) => this.#link.notify("failed", { ...packError(new AssertionError(reason)), text: reason }),
    });
    this.#store = { history, reads };
  }
}
