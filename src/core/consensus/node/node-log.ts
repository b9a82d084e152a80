import { assert, type LogIndex, logIndex, type Term } from "../../base/mod.ts";
import { type Configuration, type Epoch, lastOf, type Message, type RaftInput, type RaftOutput } from "../raft/mod.ts";
import { type EngineJob, EngineJobs } from "./engine-jobs.ts";
import type { InFlightWrites } from "./in-flight-writes.ts";
import type { NodeEffect } from "./node-effect.ts";
import type { Executed, Logged, PeerEvent, Recovered } from "./node-event.ts";

/**
 * Per-entry data for entries that are in the log but not yet readable, in log order. The engine truncates asynchronously, so between `cut`
 * and the engine's report of that truncation, its reports about the truncated entries are ignored.
 */
export class UncommittedItems<T extends { readonly index: LogIndex }> {
  #items: T[] = [];
  #cuts: { readonly jobId: number; readonly from: LogIndex }[] = [];

  /** Adds the items that the engine wrote in job `jobId` (null for a job without one), except those of truncated entries. */
  logged(jobId: number | null, items: readonly T[]): void {
    if (jobId !== null && this.#cuts.length > 0) this.#cuts = this.#cuts.filter((cut) => cut.jobId !== jobId);
    for (const item of this.valid(items)) this.#items.push(item);
  }

  /** Returns the items of entries that are not truncated. */
  valid<I extends { readonly index: LogIndex }>(items: readonly I[]): readonly I[] {
    if (this.#cuts.length === 0) return items;
    return items.filter(({ index }) => this.#cuts.every(({ from }) => index < from));
  }

  /** Records that the engine will truncate the log from `from` on. */
  cut(jobId: number, from: LogIndex): void {
    this.#cuts.push({ jobId, from });
    if (this.#items.length > 0) this.#items = this.#items.filter(({ index }) => index < from);
  }

  get items(): readonly T[] {
    return this.#items;
  }

  find(isIt: (item: T) => boolean): T | undefined {
    return this.#items.find(isIt);
  }

  /** Removes and returns the items that can be read now. */
  take(through: LogIndex): readonly T[] {
    let count = 0;
    while (count < this.#items.length && (this.#items[count]?.index ?? 0) <= through) count++;
    return count === 0 ? [] : this.#items.splice(0, count);
  }
}

type OutputOf<Type extends RaftOutput["type"]> = Extract<RaftOutput, { type: Type }>;
type EventOf<Type extends PeerEvent["type"]> = Extract<PeerEvent, { type: Type }>;

interface LogContext {
  readonly effects: NodeEffect[];
  readonly inFlight: InFlightWrites;
  step(input: RaftInput): void;
  /** Called when entries through `index` are committed and locally durable. `pagesIndex` is the last that changed pages, or 0. */
  readable(index: LogIndex, pagesIndex: LogIndex): void;
}

/** Mediates between Raft, which decides what the log contains, and the engine, which stores it. */
export class NodeLog {
  readonly #context: LogContext;
  readonly #jobs = new EngineJobs();
  #epoch = 0 as Epoch;
  /** Last index in the current epoch: as known to Raft, and as durable on disk. */
  #knownIndex = logIndex(0);
  #lastIndex = logIndex(0);
  /** Raft's commit index, and the prefix of it that is locally durable and therefore readable. */
  #raftCommitIndex = logIndex(0);
  #commitIndex = logIndex(0);
  /** Index of the last snapshot that the engine was told to install. */
  #snapshotIndex = logIndex(0);
  /** The last snapshot that it has installed. */
  #installed: { readonly index: LogIndex; readonly term: Term } | null = null;
  /** Uncommitted entries that changed the database. */
  readonly #uncommittedPages = new UncommittedItems<{ readonly index: LogIndex }>();

  constructor(context: LogContext) {
    this.#context = context;
  }

  get commitIndex(): LogIndex {
    return this.#commitIndex;
  }

  get lastIndex(): LogIndex {
    return this.#lastIndex;
  }

  /** Returns the term of the installed snapshot, if that ends at `index`. */
  snapshotTermAt(index: LogIndex): Term | null {
    return this.#installed?.index === index ? this.#installed.term : null;
  }

  recovered({ lastIndex, commitIndex, pagesIndex }: Recovered): void {
    this.#knownIndex = lastIndex;
    this.#lastIndex = lastIndex;
    this.#raftCommitIndex = commitIndex;
    this.#commitIndex = commitIndex;
    // Recovery reports only the last entry that changed pages. That one may yet be truncated, so assume that all before it did too.
    for (let index = logIndex(commitIndex + 1); index <= pagesIndex; index = logIndex(index + 1))
      this.#uncommittedPages.logged(null, [{ index }]);
  }

  // Entries that this node appends

  /** Registers a write before the engine receives it. Returns its job ID. */
  launch(
    kind: "group" | "install" | "append-settings",
    requests: Parameters<InFlightWrites["add"]>[2],
    term: Term,
  ): number {
    const jobId = this.#jobs.newJobId();
    this.#context.inFlight.add(kind, jobId, requests);
    this.#addOwn(jobId, jobId, term, null);
    return jobId;
  }

  appendNoop(requests: Parameters<InFlightWrites["add"]>[2], term: Term): void {
    const writeJobId = this.#jobs.newJobId();
    this.#context.inFlight.add("noop", writeJobId, requests);
    this.#addOwn(null, writeJobId, term, null);
    this.#context.effects.push({ type: "append-noop", term });
  }

  appendOwn({ epoch, term, configuration }: OutputOf<"append-own">): void {
    this.#epoch = epoch;
    if (configuration === null) {
      this.appendNoop([], term);
      return;
    }
    const jobId = this.#jobs.newJobId();
    this.#addOwn(jobId, 0, term, configuration);
    this.#context.effects.push({ type: "append-configuration", jobId, term, configuration });
  }

  #addOwn(jobId: number | null, writeJobId: number, term: Term, configuration: Configuration | null): void {
    this.#jobs.add({ type: "own", jobId, writeJobId, epoch: this.#epoch, term, configuration });
  }

  logged({ jobId, first, sizes }: Logged): void {
    this.#reportOwn(this.#jobs.oldest("own", jobId), first, sizes);
  }

  executed({ jobId, lastIndex, pagesIndex, logBytes }: Executed): void {
    const job = this.#jobs.take("own", jobId);
    if (job.epoch === this.#epoch) {
      assert(lastIndex >= this.#knownIndex, "the log only grows");
      const count = lastIndex - this.#knownIndex;
      const sizes: number[] = [];
      while (sizes.length < count) sizes.push(Math.round(logBytes / count));
      this.#reportOwn(job, logIndex(this.#knownIndex + 1), sizes);
    }
    this.#uncommittedPages.logged(jobId, pagesIndex === null ? [] : [{ index: pagesIndex }]);
    this.#context.inFlight.executed(job.writeJobId, lastIndex);
    this.#persisted(job.epoch, lastIndex);
  }

  installRefused(jobId: number): void {
    this.#jobs.take("own", jobId);
  }

  /** Reports this node's new entries to Raft. */
  #reportOwn(job: Extract<EngineJob, { type: "own" }>, first: LogIndex, sizes: readonly number[]): void {
    if (sizes.length === 0 || job.epoch !== this.#epoch) return;
    const { term, configuration } = job;
    const configurations = configuration === null ? [] : [{ index: first, configuration }];
    const entries = { first, runs: [{ first, term }], bytes: sizes, configurations };
    this.#knownIndex = lastOf(entries);
    this.#context.inFlight.logged(job.writeJobId, first, term);
    this.#context.step({ type: "appended", epoch: job.epoch, entries });
  }

  // Entries from the leader, and truncations

  store({ epoch, truncateFrom, entries, bodies, thenSend }: OutputOf<"store">): void {
    const jobId = this.#jobs.newJobId();
    if (truncateFrom !== null) this.#cut(jobId, truncateFrom, epoch);
    this.#knownIndex = lastOf(entries);
    this.#jobs.add({ type: "store", jobId, epoch, lastIndex: this.#knownIndex, thenSend });
    this.#context.effects.push({ type: "store", jobId, truncateFrom, from: entries.first, bodies });
  }

  stored({ jobId, pagesIndexes }: EventOf<"stored">): void {
    const { epoch, lastIndex, thenSend } = this.#jobs.take("store", jobId);
    this.#uncommittedPages.logged(
      jobId,
      pagesIndexes.map((index) => ({ index })),
    );
    if (epoch === this.#epoch) this.#send(thenSend);
    this.#persisted(epoch, lastIndex);
  }

  /** Removes entries that were never reported to Raft, and therefore never replicated. */
  truncate({ epoch, from }: OutputOf<"truncate">): void {
    const jobId = this.#jobs.newJobId();
    this.#cut(jobId, from, epoch);
    this.#context.inFlight.truncateUnsent(jobId);
    this.#knownIndex = logIndex(from - 1);
    this.#jobs.add({ type: "truncate", jobId, epoch });
    this.#context.effects.push({ type: "truncate", jobId, from });
  }

  truncated({ jobId, lastIndex }: EventOf<"truncated">): void {
    const { epoch } = this.#jobs.take("truncate", jobId);
    this.#uncommittedPages.logged(jobId, []);
    this.#context.inFlight.truncated(jobId, this.#context.effects);
    this.#persisted(epoch, lastIndex);
  }

  restore({ epoch, snapshot, thenSend }: OutputOf<"restore">): void {
    const jobId = this.#jobs.newJobId();
    // An earlier snapshot may still be on its way to the disk. It is committed and will become readable, so its pages must stay.
    const truncateFrom = logIndex(Math.max(this.#commitIndex, this.#snapshotIndex) + 1);
    this.#cut(jobId, truncateFrom, epoch);
    this.#snapshotIndex = snapshot.index;
    // There is no way to tell whether the snapshot contains the orphaned writes.
    this.#context.inFlight.loseOrphans(this.#context.effects);
    this.#knownIndex = snapshot.index;
    this.#jobs.add({ type: "restore", jobId, epoch, snapshot, thenSend });
    this.#context.effects.push({ type: "restore", jobId, truncateFrom, snapshot });
  }

  restored({ jobId }: EventOf<"restored">): void {
    const { epoch, snapshot, thenSend } = this.#jobs.take("restore", jobId);
    this.#installed = snapshot;
    // Entries that Raft has truncated since came after the snapshot.
    this.#lastIndex = snapshot.index;
    if (snapshot.index > this.#raftCommitIndex) this.#raftCommitIndex = snapshot.index;
    this.#uncommittedPages.logged(jobId, [{ index: snapshot.index }]);
    if (epoch === this.#epoch) this.#send(thenSend);
    this.#persisted(epoch, snapshot.index);
    this.#advance();
  }

  /** Removes the entries from `from` on. Later reports of the engine about them are ignored. */
  #cut(jobId: number, from: LogIndex, epoch: Epoch): void {
    this.#epoch = epoch;
    const before = logIndex(from - 1);
    if (this.#lastIndex > before) this.#lastIndex = before;
    this.#uncommittedPages.cut(jobId, from);
  }

  #send(messages: readonly Message[]): void {
    for (const message of messages) this.#context.effects.push({ type: "send", message });
  }

  // Persistence and commits

  #persisted(epoch: Epoch, index: LogIndex): void {
    // Ignore reports from an older epoch. `step` itself can start a new one, when a leader that removed itself steps down.
    if (epoch !== this.#epoch) return;
    this.#lastIndex = index;
    this.#context.step({ type: "persisted", epoch, index });
    this.#advance();
  }

  committed(index: LogIndex): void {
    this.#raftCommitIndex = index;
    this.#advance();
  }

  /** Advances the readable index: entries must be committed and on this disk. */
  #advance(): void {
    const index = logIndex(Math.min(this.#raftCommitIndex, this.#lastIndex));
    if (index <= this.#commitIndex) return;
    this.#commitIndex = index;
    this.#context.readable(index, this.#uncommittedPages.take(index).at(-1)?.index ?? logIndex(0));
  }
}
