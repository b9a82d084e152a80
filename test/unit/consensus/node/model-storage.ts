import { assert, type LogIndex, logIndex, type Prng, type RequestId, term } from "../../../../src/core/base/mod.ts";
import type { NodeEffect, NodeEvent, Recovered } from "../../../../src/core/consensus/node/mod.ts";
import type { Configuration, HardState } from "../../../../src/core/consensus/raft/mod.ts";
import {
  appendTo,
  chainAt,
  compactAt,
  cutAt,
  emptyLog,
  entryAt,
  lastOfLog,
  type ModelEntry,
  type ModelLog,
  summaryOf,
} from "../../../simulation/raft/model-log.ts";

type Of<Type extends NodeEffect["type"]> = Extract<NodeEffect, { type: Type }>;

/** Jobs of the engine, in order. */
export type StorageJob = Of<
  | "save-hard-state"
  | "append-noop"
  | "append-configuration"
  | "share-entries"
  | "run-group"
  | "install"
  | "append-settings"
  | "store"
  | "truncate"
  | "restore"
  | "plan-checkpoint"
  | "note-checkpoint"
>;

/** Result of a write. */
export interface Made {
  readonly entries: readonly ModelEntry[];
  /** Last index of the log on which it ran, or that it left. */
  readonly lastIndex: LogIndex;
  readonly lastChain: string;
}

/** Observer of the storage. */
export interface StorageHarness {
  readonly rng: Prng;
  chainOf(index: LogIndex): string;
  /** Called when an entry is appended. */
  entry(entry: ModelEntry): void;
}

const prefix = "r:";
/** Prefix of settings entries, which change no page. */
const settingsPrefix = "s:";

/** Returns the requests whose effects are in the entry. */
export const requestsOf = ({ body }: ModelEntry): readonly RequestId[] =>
  (body.startsWith(prefix) || body.startsWith(settingsPrefix)) && body.length > prefix.length
    ? (body.slice(prefix.length).split(",").map(Number) as RequestId[])
    : [];

const changesPages = ({ body }: ModelEntry): boolean => body.startsWith(prefix);

/**
 * Engine and background thread over a disk, with the messages of `engine-messages.ts`. Jobs run one after another. The
 * entries of a job are appended, then synced, then reported. A crash keeps a prefix of what was not synced.
 */
export class ModelStorage {
  readonly #harness: StorageHarness;
  #queue: StorageJob[] = [];
  #reports: NodeEvent[] = [];
  /** Report that follows the next sync. */
  #syncing: NodeEvent | null = null;
  #log: ModelLog;
  #durable: ModelLog;
  #unsynced: ModelLog[] = [];
  #hardState: HardState = { term: term(0), votedFor: null };
  #shares = false;
  readonly made = new Map<number, Made>();
  /** Index of the base file, index up to which the log can't be truncated, and index in the checkpoint's record. */
  #baseIndex = logIndex(0);
  #checkpointIndex = logIndex(0);
  #readableFrom = logIndex(0);
  #record = { index: logIndex(0), target: logIndex(0) };
  /** Index of the last restored snapshot, after which the log restarts. */
  #restored = logIndex(0);
  #planned = logIndex(0);
  #order: LogIndex | null = null;

  constructor(configuration: Configuration, harness: StorageHarness) {
    this.#harness = harness;
    this.#log = emptyLog(configuration);
    this.#durable = this.#log;
  }

  get log(): ModelLog {
    return this.#log;
  }

  get durable(): ModelLog {
    return this.#durable;
  }

  get isBusy(): boolean {
    return this.#queue.length > 0 || this.#syncing !== null;
  }

  get readableFrom(): LogIndex {
    return this.#readableFrom;
  }

  push(job: StorageJob): void {
    this.#queue.push(job);
  }

  /** Starts a copy of the planned pages on the background thread. */
  copy(index: LogIndex): void {
    this.#order = index;
  }

  takeReport(): NodeEvent | null {
    return this.#reports.shift() ?? null;
  }

  /** Syncs the appended entries, or starts the next job. Returns false if there is nothing to do. */
  work(): boolean {
    if (this.#syncing !== null) {
      this.#sync();
      this.#reports.push(this.#syncing);
      this.#syncing = null;
      return true;
    }
    const job = this.#queue.shift();
    if (job === undefined) return false;
    this.#do(job);
    return true;
  }

  /**
   * Continues the background thread's copy. A crash may interrupt it at any step. Returns false if there is nothing to
   * do.
   */
  keep(works: boolean): boolean {
    const index = this.#order;
    if (index === null) return false;
    if (this.#record.target < index) this.#record = { ...this.#record, target: index };
    else {
      this.#order = null;
      if (works) this.#record = { index, target: index };
      this.#reports.push(works ? { type: "checkpoint-copied" } : { type: "checkpoint-failed", reason: "disk full" });
    }
    return true;
  }

  /** Ends the process. The disk keeps one of the possible states. */
  crash(): void {
    const states = [this.#durable, ...this.#unsynced];
    this.#log = states[this.#harness.rng.below(states.length)] ?? this.#durable;
    this.#durable = this.#log;
    this.#unsynced = [];
    this.#queue = [];
    this.#reports = [];
    this.#syncing = null;
    this.#order = null;
    this.#shares = false;
    this.made.clear();
  }

  recover(entropy: number): Recovered {
    const start = later(this.#record.index, this.#restored);
    this.#log = compactAt(this.#log, start);
    this.#durable = this.#log;
    this.#baseIndex = start;
    this.#checkpointIndex = start;
    this.#readableFrom = later(this.#record.target, start);
    const { index: lastIndex } = lastOfLog(this.#log);
    assert(lastIndex >= this.#readableFrom, "what a checkpoint was to hold is in the log");
    return {
      type: "recovered",
      hardState: this.#hardState,
      log: summaryOf(this.#log),
      lastIndex,
      checkpointIndex: start,
      commitIndex: this.#readableFrom,
      pagesIndex: this.#log.entries.findLast(changesPages)?.index ?? start,
      logBytes: bytesOf(this.#log.entries),
      entropy,
    };
  }

  #do(job: StorageJob): void {
    switch (job.type) {
      case "save-hard-state":
        this.#hardState = { term: job.term, votedFor: job.votedFor as HardState["votedFor"] };
        this.#reports.push({ type: "hard-state-saved", jobId: job.jobId });
        break;
      case "share-entries":
        this.#shares = job.isOn;
        break;
      case "append-noop":
        this.#own(job.term, null, ["no-op"], null);
        break;
      case "append-configuration":
        this.#own(job.term, job.jobId, ["configuration"], job.configuration);
        break;
      case "run-group":
        this.#own(job.term, job.jobId, this.#run(job.requests), null);
        break;
      case "install":
      case "append-settings": {
        const kind = job.type === "install" ? prefix : settingsPrefix;
        if (this.#harness.rng.chance(1, 4))
          this.#reports.push({ type: "install-refused", jobId: job.jobId, reason: "no room" });
        else this.#own(job.term, job.jobId, [`${kind}${job.request}`], null);
        break;
      }
      case "store":
        this.#store(job);
        break;
      case "truncate":
        this.#cut(job.from);
        this.#sync();
        this.#reports.push({ type: "truncated", jobId: job.jobId, lastIndex: lastOfLog(this.#log).index });
        break;
      case "restore":
        this.#restore(job);
        break;
      case "plan-checkpoint":
        this.#reports.push({ type: "checkpoint-planned", index: this.#plan(job.upTo) });
        break;
      case "note-checkpoint":
        this.#note(job.through);
        break;
    }
  }

  /** Returns the entries for the requests that change something. */
  #run(requests: readonly RequestId[]): readonly string[] {
    const { rng } = this.#harness;
    const entries: RequestId[][] = Array.from({ length: rng.below(4) }, () => []);
    let at = 0;
    for (const request of requests) {
      // Requests keep their arrival order.
      if (entries.length > 0) at += rng.below(entries.length - at);
      if (rng.chance(4, 5)) entries[at]?.push(request);
    }
    return entries.map((ids) => `${prefix}${ids.join(",")}`);
  }

  #own(of: ModelEntry["term"], jobId: number | null, bodies: readonly string[], held: Configuration | null): void {
    const first = logIndex(lastOfLog(this.#log).index + 1);
    for (const body of bodies) this.#append(of, body, held);
    const { entries } = this.#log;
    const made = entries.slice(entries.length - bodies.length);
    const { index: lastIndex } = lastOfLog(this.#log);
    const lastChain = chainAt(this.#log, lastIndex) ?? "";
    if (jobId !== null) this.made.set(jobId, { entries: made, lastIndex, lastChain });
    const sizes = made.map(({ body }) => body.length);
    if (this.#shares && sizes.length > 0) this.#reports.push({ type: "logged", jobId, first, sizes });
    const pagesIndex = made.findLast(changesPages)?.index ?? null;
    this.#syncing = { type: "executed", jobId, term: of, lastIndex, pagesIndex, logBytes: bytesOf(made) };
  }

  #append(of: ModelEntry["term"], body: string, held: Configuration | null): void {
    assert(of <= this.#hardState.term, `an entry of term ${of}, which is not saved: ${this.#hardState.term}`);
    this.#change(appendTo(this.#log, of, body, held));
    const entry = this.#log.entries.at(-1);
    if (entry !== undefined) this.#harness.entry(entry);
  }

  #store({ jobId, truncateFrom, from, bodies }: Of<"store">): void {
    if (truncateFrom !== null) this.#cut(truncateFrom);
    assert(lastOfLog(this.#log).index + 1 === from, `entry ${from} follows ${lastOfLog(this.#log).index}`);
    const entries = (bodies as readonly ModelEntry[]).filter(({ index }) => index >= from);
    assert(entries.length > 0, "something is to be stored");
    for (const { term: of, body, configuration } of entries) this.#append(of, body, configuration);
    const pagesIndexes = entries.filter(changesPages).map(({ index }) => index);
    this.#syncing = { type: "stored", jobId, pagesIndexes, logBytes: bytesOf(entries) };
  }

  #cut(from: LogIndex): void {
    if (from > lastOfLog(this.#log).index) return;
    assert(from > this.#readableFrom, `entry ${from} is committed: snapshots begin at ${this.#readableFrom}`);
    this.#change(cutAt(this.#log, from));
  }

  #restore({ jobId, snapshot }: Of<"restore">): void {
    const { index, term: of, configuration } = snapshot;
    assert(index > this.#readableFrom, `a snapshot at ${index} is newer than ${this.#readableFrom}`);
    assert(of <= this.#hardState.term, `a snapshot of term ${of}, which is not saved`);
    this.#change({ base: { index, term: of, chain: this.#harness.chainOf(index), configuration }, entries: [] });
    this.#sync();
    this.#restored = index;
    this.#checkpointIndex = index;
    this.#readableFrom = index;
    this.#reports.push({ type: "restored", jobId });
  }

  #plan(upTo: LogIndex): LogIndex | null {
    // The plan may end before a transaction of several entries.
    const whole = logIndex(Math.max(0, upTo - (this.#harness.rng.chance(1, 4) ? this.#harness.rng.below(3) : 0)));
    if (whole < this.#checkpointIndex || whole <= this.#baseIndex || whole < this.#readableFrom) return null;
    this.#readableFrom = whole;
    this.#planned = whole;
    return whole;
  }

  #note(through: LogIndex): void {
    assert(through === this.#planned, `a checkpoint at ${through} is noted, ${this.#planned} was planned`);
    this.#baseIndex = through;
    if (through >= this.#checkpointIndex) {
      this.#checkpointIndex = through;
      const { index } = this.#log.base;
      this.#log = compactAt(this.#log, logIndex(index + this.#harness.rng.below(through - index + 1)));
      this.#durable = this.#log;
    }
    this.#reports.push({ type: "checkpoint-noted", index: through, logStart: this.#log.base.index });
  }

  #change(log: ModelLog): void {
    this.#log = log;
    this.#unsynced.push(log);
  }

  #sync(): void {
    this.#durable = this.#log;
    this.#unsynced = [];
  }

  /** Returns the entry (index, term), or null if it is missing. */
  find(index: LogIndex, of: ModelEntry["term"]): ModelEntry | null {
    const entry = entryAt(this.#log, index);
    return entry?.term === of ? entry : null;
  }
}

const bytesOf = (entries: readonly ModelEntry[]): number => entries.reduce((sum, { body }) => sum + body.length, 0);
const later = (left: LogIndex, right: LogIndex): LogIndex => (left > right ? left : right);
