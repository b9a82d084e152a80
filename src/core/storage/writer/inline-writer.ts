import { AssertionError, assert, failed, type LogIndex, present, type Term } from "../../base/mod.ts";
import { type Entropy, FileError } from "../../ports/mod.ts";
import { DirectRunner, type DirectWrite } from "../../sql/executor/mod.ts";
import { foreignKeysOf, type ParsedBody, parseBody } from "../../sql/request/mod.ts";
import type { ChangeCounters, SqlConnection, Sqlite } from "../../sql/sqlite/mod.ts";
import {
  EntryAppender,
  EntryLog,
  inlinePendingFile,
  type LeasedEntries,
  PageVersions,
  type SegmentSource,
  type WriteLease,
} from "../files/mod.ts";
import { decodeWireHeader, EntryKind, EntryTable, FrameIndexer, noAnswers } from "../log/mod.ts";
import type { BaseShape, EntryFrames } from "../pages/mod.ts";
import type { FromEngine, ProgramPorts, StatementRequest, StatementSettings, ToEngine } from "../work/mod.ts";
import { DeadlineExceeded, KnownSlowStatements, mayBeShort, ResultPacker, StatementDeadline } from "../work/mod.ts";
import { answersOf, type FinishedRequest, packFinished, stoppedResult, withIndex } from "./finished-request.ts";
import { LogReports } from "./log-reports.ts";
import { RowCapture } from "./row-capture.ts";
import { TableCatalog } from "./table-catalog.ts";
import { Writer } from "./writer.ts";

type AppendEntries = Extract<ToEngine, { type: "append-entries" }>;

const cacheBytes = 8 * 1024 * 1024;
/** Short transactions change few pages. */
const transactionBytes = 4 * 1024 * 1024;
/** Time for a group that opens a connection, because SQLite reads the whole schema then. */
const openingMs = 20;
/** Checks of the limit for some tenths of a ms of work. */
const questionsMin = 20;
/**
 * Most changed bytes of a group or of another node's entries. More would take long to write, and much more would need
 * several entries.
 */
const changedBytesMax = 128 * 1024;
/** The same for each direct write of a group that changes more. Random updates change a page each, or two. */
const directBytesMax = 8 * 1024;

/** Kinds of entries that it accepts from other nodes. */
const ordinaryKinds: readonly EntryKind[] = [EntryKind.pages, EntryKind.changes, EntryKind.noop];

/** Settings of the inline writer. */
export interface InlineWriterOptions extends StatementSettings {
  readonly segmentBytes: number;
}

/** The surroundings of the inline writer. `post` gets the messages that the engine would send. */
type InlineWriterPorts = ProgramPorts<FromEngine> & { readonly entropy: Entropy };

/** The state during a write lease. */
interface LeaseState {
  readonly lease: WriteLease;
  readonly log: EntryLog;
  readonly versions: PageVersions;
  readonly appender: EntryAppender;
  writer: Writer | null;
  /** Values such as the last row ID that clients see of earlier statements. */
  counters: ChangeCounters | null;
}

/** Page versions of all entries after `base`, of which `last` is the newest. */
interface KnownVersions {
  readonly versions: PageVersions;
  readonly base: BaseShape;
  last: EntryFrames | null;
}

/** Entries that change members or settings are left to the engine. */
const unknownStart = { membership: null, settings: null };

/** Starting a segment takes long, so that is left to the engine. */
const noSegments: SegmentSource = {
  ensure: () => failed("the segment is full"),
  take: () => {
    throw new AssertionError("a segment is begun by the engine");
  },
  ask: () => undefined,
};

/**
 * Writes to the log on the main thread while the engine lends it the end of the log (`WriteLease`). It handles groups
 * of short statements and small entries of other nodes, and sends the engine's messages. Work that would take long is
 * left to the engine, without any effect here. Throws FileError and AssertionError, after which the node must stop.
 */
export class InlineWriter {
  readonly #ports: InlineWriterPorts;
  readonly #options: InlineWriterOptions;
  readonly #limit: StatementDeadline;
  readonly #refused = new KnownSlowStatements();
  readonly #packer = new ResultPacker();
  readonly #direct: DirectRunner;
  /** Tables that earlier leases have read, too. */
  readonly #catalog = new TableCatalog();
  /** Moving average of the changed bytes of a direct write. */
  #directBytes = 0;
  #isFull = false;
  #sqlite: Sqlite | null = null;
  #state: LeaseState | null = null;
  /** Page index of the last lease. The next lease adds only what is new, instead of indexing the whole log in some 10 ms. */
  #known: KnownVersions | null = null;
  readonly #reports: LogReports;

  constructor(ports: InlineWriterPorts, options: InlineWriterOptions) {
    this.#ports = ports;
    this.#reports = new LogReports(ports);
    this.#options = options;
    this.#limit = new StatementDeadline(ports.clock);
    this.#direct = new DirectRunner(ports.clock);
  }

  /** Whether the entries go to other nodes, too. */
  get isShared(): boolean {
    return this.#state?.lease.isShared === true;
  }

  /** Whether the last writes were direct ones that did not run because the segment seemed to have no room for them. */
  get isFull(): boolean {
    return this.#isFull;
  }

  /** Whether it can run statements. */
  get hasSqlite(): boolean {
    return this.#sqlite !== null;
  }

  /** Loads SQLite, also after a crash. */
  async loadSqlite(): Promise<void> {
    this.#sqlite = await this.#ports.loadSqlite();
  }

  /** Begins a lease. `frames` are those of all entries after `base`, committed or not. */
  begin(lease: WriteLease, base: BaseShape, frames: readonly EntryFrames[]): void {
    assert(this.#state === null, "there is one lease at a time");
    const { folder, segmentBytes } = this.#options;
    const { files, hasher, clock, entropy } = this.#ports;
    const { last } = lease;
    const { versions } = this.#knowAll(base, frames);
    const nothing = { frames: [], answers: [], memberships: [], settings: [], cut: null };
    const recovered = { ...nothing, frameIndexer: new FrameIndexer(), entries: new EntryTable(last), end: last };
    const log = new EntryLog({ files, folder, hasher, entropy, spares: noSegments }, recovered, unknownStart);
    const pendingPath = `${folder}/${inlinePendingFile}`;
    const options = { files, hasher, clock, segmentBytes, transactionBytes, pendingPath };
    const appender = new EntryAppender(options, log, versions, lease.currentTerm);
    appender.shareEntries(lease.isShared);
    appender.writerStore.keepsDifferences = lease.keepsDifferences;
    appender.pendingRows.capture(lease.isCapturing);
    this.#state = { lease, log, versions, appender, writer: null, counters: lease.counters };
  }

  /**
   * Runs requests as one group within `limitMs`. Returns false if that was not possible. Sends `logged` at once if
   * entries are shared; `sync` sends `executed`.
   */
  run(ticket: number, term: Term, requests: readonly StatementRequest[], limitMs: number): boolean {
    this.#isFull = false;
    const jobs = this.#admit(requests);
    if (jobs === null) return false;
    const refuse = (nowMs: number): void => {
      for (const { body } of jobs) this.#refused.add(body, nowMs);
    };
    return this.#try(limitMs, refuse, (state, writer) => {
      const finished = this.#attempt(writer, jobs);
      if (finished === null) return false;
      return this.#log(state, writer, ticket, term, answersOf(finished), changedBytesMax, (index) => {
        for (const one of finished) packFinished(this.#packer, { ...one, result: withIndex(one, index) });
      });
    });
  }

  /** The same for writes that get their `effect` instead of a result. */
  runDirect(ticket: number, term: Term, writes: readonly DirectWrite[], limitMs: number): boolean {
    const { clock } = this.#ports;
    const beganMs = clock.monotonicMs();
    const { length } = writes;
    const { roomBytes } = present(this.#state, "the log's end is here").log.writer;
    // Otherwise it would notice only after all the work.
    this.#isFull = roomBytes < this.#directBytes * length;
    if (this.#isFull || !writes.every(({ sql }) => this.#direct.mayRun(sql, beganMs))) return false;
    const refuse = (): void => {
      for (const { sql } of writes) this.#direct.refuse(sql);
    };
    return this.#try(limitMs, refuse, (state, writer) => {
      const { connection } = writer;
      // See `foreignKeysOf`.
      connection.setForeignKeys(true);
      // A lone statement is a transaction by itself. The recorder of row changes knows only those with a COMMIT.
      const isAlone = length === 1 && !state.appender.pendingRows.isOn;
      if (!isAlone && !connection.run("BEGIN").ok) return false;
      connection.setInterrupt(() => this.#limit.stopReason() !== null);
      const isDone = this.#direct.write(connection, writes);
      connection.setInterrupt(null);
      if (!isDone || clock.monotonicMs() - beganMs >= this.#options.slowMs) return false;
      if (!isAlone && !connection.run("COMMIT").ok) return false;
      const faults = writes.filter(({ effect }) => effect?.type === "constraint").length;
      const bytesMax = Math.max(changedBytesMax, length * directBytesMax);
      this.#directBytes += (state.appender.pendingBytes / length - this.#directBytes) / 8;
      return this.#log(state, writer, ticket, term, noAnswers, bytesMax, () => {
        const { counter } = this.#packer;
        counter.add("request", false, length);
        counter.tally("request", { faults, constraints: faults, forcedQueries: 0 });
      });
    });
  }

  /** Appends another node's entries if they are ordinary ones. Returns false if not. `sync` sends `appended`. */
  append({ ticket, truncateFrom, from, bytes, images }: AppendEntries): boolean {
    const state = present(this.#state, "the log's end is here");
    const { log, appender } = state;
    if (log.writer.hasTakenReserve || truncateFrom !== null || images.length > 0 || !this.#isOrdinary(bytes))
      return false;
    const appended = appender.appendEntries(bytes, from, images, changedBytesMax);
    if (!appended.ok) return false;
    this.#closeWriter(state);
    state.counters = null;
    for (const entryFrames of appended.value.frames) this.#added(entryFrames);
    const { index: lastIndex, term: lastTerm } = log.last;
    const rows = appender.newRows.take();
    this.#reports.appended({ ticket, lastIndex, lastTerm, ...appended.value, rows, memberships: [], settings: [] });
    return true;
  }

  /** Syncs everything written since the last call and reports it. */
  sync(): void {
    if (this.#state !== null) this.#reports.sync(this.#state.log);
  }

  /** Ends the lease. Returns null if the engine already has all changes. */
  end(): LeasedEntries | null {
    const state = present(this.#state, "the log's end is here");
    const { lease, log, versions, appender, counters } = state;
    assert(this.#reports.waiting === 0, "what goes back is on the disk");
    this.#state = null;
    this.#closeWriter(state);
    appender.close();
    versions.close();
    log.close();
    const { columns: entries } = log.table;
    // Statements without changes affect the connection's counters, too.
    if (entries.terms.length === 0 && counters === lease.counters) return null;
    return { entries, pages: versions.index.entriesAfter(lease.last.index), counters };
  }

  /** Returns an index with all `frames`, which are those after `base`. */
  #knowAll(base: BaseShape, frames: readonly EntryFrames[]): KnownVersions {
    const { files, hasher } = this.#ports;
    let known = this.#known;
    // If the newest known entry is still in the log, so are all before it.
    const place = known?.base === base && known.last !== null ? frames.lastIndexOf(known.last) : -1;
    if (known === null || place === -1) {
      known = { versions: new PageVersions(files, this.#options.folder, hasher, base), base, last: null };
      this.#known = known;
    }
    for (let next = place + 1; next < frames.length; next++) {
      const entryFrames = present(frames[next], "the list has no gaps");
      known.versions.index.add(entryFrames);
      known.last = entryFrames;
    }
    return known;
  }

  /** Notes an entry that the appender has added to the index. */
  #added(entryFrames: EntryFrames): void {
    present(this.#known, "a lease has an index").last = entryFrames;
  }

  /** Returns null if a request is not suitable for the main thread. */
  #admit(requests: readonly StatementRequest[]): FinishedRequest[] | null {
    const jobs: FinishedRequest[] = [];
    const nowMs = this.#ports.clock.monotonicMs();
    for (const request of requests) {
      const { endpoint, format } = request;
      if ((endpoint !== "execute" && endpoint !== "request") || !mayBeShort(request)) return null;
      const body = parseBody(format, request.body);
      if (!body.ok || this.#refused.has(body.value, nowMs)) return null;
      jobs.push({ request, endpoint, body: body.value, result: stoppedResult, mayHaveChanged: false, tally: null });
    }
    return jobs;
  }

  /**
   * Lets `work` use the writer for `limitMs`. If it returns false, or takes longer, nothing has happened. `refuse` is called after a
   * crash of SQLite: the same work might break the next instance, too.
   */
  #try(
    limitMs: number,
    refuse: (nowMs: number) => void,
    work: (state: LeaseState, writer: Writer) => boolean,
  ): boolean {
    const sqlite = this.#sqlite;
    const state = present(this.#state, "the log's end is here");
    if (sqlite === null || state.log.writer.hasTakenReserve) return false;
    try {
      // The first run takes longer.
      const mayTakeMs = state.writer === null ? openingMs : limitMs;
      const writer = this.#writerOf(state, sqlite);
      this.#limit.begin(this.#ports.clock.monotonicMs() + mayTakeMs, questionsMin);
      if (work(state, writer)) return true;
    } catch (error) {
      if (error instanceof FileError || error instanceof AssertionError) throw error;
      if (!(error instanceof DeadlineExceeded)) {
        // The instance is broken and has written nothing.
        refuse(this.#ports.clock.monotonicMs());
        sqlite.abandon();
        this.#sqlite = null;
        state.writer = null;
      }
    }
    this.#closeWriter(state);
    state.appender.discardPending();
    return false;
  }

  /** Logs what the writer has committed. `pack` adds the results to the packer. Returns false if the engine has to do it. */
  #log(
    state: LeaseState,
    writer: Writer,
    ticket: number,
    term: Term,
    answers: Uint8Array<ArrayBuffer>,
    bytesMax: number,
    pack: (index: LogIndex) => void,
  ): boolean {
    const { log, appender } = state;
    if (appender.pendingBytes > bytesMax) return false;
    const appended = appender.appendPending(term, answers);
    if (!appended.ok) return false;
    const entryFrames = appended.value;
    // If another node could be leader, a group without changes makes a no-op, because it may have read old data.
    if (entryFrames === null && state.lease.isShared && !appender.appendNoop(term).ok) return false;
    state.counters = writer.connection.counters();
    if (entryFrames !== null) this.#added(entryFrames);
    pack(entryFrames?.index ?? log.last.index);
    const frames = entryFrames === null ? [] : [entryFrames];
    const kept = answers.length === 0 ? [] : frames.map(({ index }) => ({ index, bytes: answers }));
    const written = { ticket, term, frames, answers: kept, results: this.#packer.take() };
    this.#reports.executed(written, log.last.index, appender.newRows.take(), log.takeShared());
    return true;
  }

  /** Runs and commits all requests. Returns null if one of them is unsuitable. The transaction is still open then. */
  #attempt(writer: Writer, jobs: readonly FinishedRequest[]): FinishedRequest[] | null {
    const { connection, runner } = writer;
    const { clock } = this.#ports;
    const finished: FinishedRequest[] = [];
    const foreignKeys = jobs.map(({ body }) => foreignKeysOf(body));
    if (foreignKeys.some((isOn) => isOn !== foreignKeys[0])) return null;
    connection.setForeignKeys(foreignKeys[0] ?? null);
    if (!connection.run("BEGIN").ok) return null;
    let beganMs = clock.monotonicMs();
    for (const job of jobs) {
      const { endpoint, body, request } = job;
      const outcome = runner.runWrite(endpoint, body, request.options, "group", this.#limit);
      const { mayHaveChanged, tally } = runner;
      const endedMs = clock.monotonicMs();
      // Other errors may come from the limits of this connection.
      const isPlain =
        outcome.type === "done" &&
        outcome.result.type === "json" &&
        tally.faults === tally.constraints &&
        (!outcome.result.failed || tally.constraints > 0);
      if (!isPlain || endedMs - beganMs >= this.#options.slowMs) {
        if (!this.#limit.hasStopped && !canBePrepared(connection, body)) this.#refused.add(body, endedMs);
        return null;
      }
      beganMs = endedMs;
      finished.push({ ...job, result: outcome.result, mayHaveChanged, tally });
    }
    return connection.run("COMMIT").ok ? finished : null;
  }

  /** Closes the writer and discards everything that SQLite still holds. */
  #closeWriter(state: LeaseState): void {
    // The rollback may have to read pages.
    this.#limit.begin(Number.POSITIVE_INFINITY);
    state.writer?.close();
    state.writer = null;
  }

  #writerOf(state: LeaseState, sqlite: Sqlite): Writer {
    const { foreignKeys, bounds } = this.#options;
    const { clock } = this.#ports;
    this.#limit.begin(clock.monotonicMs() + openingMs, questionsMin);
    if (state.writer === null) {
      const options = { foreignKeys, cacheBytes, isShort: true, onPageRead: this.#limit.onPageRead };
      const capture = new RowCapture(state.appender.pendingRows, this.#catalog);
      state.writer = new Writer(sqlite, state.appender.writerStore, options, bounds, clock, capture);
      if (state.counters !== null) state.writer.connection.restoreCounters(state.counters);
    }
    return state.writer;
  }

  /** Returns whether the entries change no configuration and leave no transaction incomplete. */
  #isOrdinary(bytes: Uint8Array): boolean {
    for (let position = 0; position < bytes.length; ) {
      const entry = decodeWireHeader(bytes, position, this.#ports.hasher);
      if (entry === null || !ordinaryKinds.includes(entry.kind)) return false;
      position += entry.bytes;
    }
    return true;
  }
}

/** A body that can't be prepared fails with any parameters. */
function canBePrepared(connection: SqlConnection, { statements }: ParsedBody): boolean {
  return Array.from(statements).every(({ sql }) => {
    const prepared = connection.prepare(sql, 0);
    if (prepared.ok) prepared.value.statement?.release();
    return prepared.ok;
  });
}
