import { assert, failed, type LogIndex, type Outcome, unreachable } from "../../base/mod.ts";
import { unlessDiskFull } from "../../ports/mod.ts";
import type { Sqlite } from "../../sql/sqlite/mod.ts";
import { hasNamedDatabases } from "../databases/mod.ts";
import { removeBase, Storage, sumsNameOf } from "../files/mod.ts";
import type { EngineData, FromEngine, ProgramPorts, ToEngine } from "../work/mod.ts";
import {
  hasMoreAppends,
  isImageName,
  isLeftover,
  losesDatabases,
  SlowRequests,
  SqliteRecycler,
  unpackRequests,
} from "../work/mod.ts";
import { type GroupOutcome, GroupRunner } from "./group-runner.ts";
import { LogReports, type Written } from "./log-reports.ts";
import { RowCapture } from "./row-capture.ts";
import { Writer } from "./writer.ts";

type RunGroup = Extract<ToEngine, { type: "run-group" }>;

/** A group, and the state of the log at its start. */
interface BegunGroup extends Pick<RunGroup, "ticket" | "term"> {
  readonly lastIndex: LogIndex;
  readonly wasFull: boolean;
}

/** Most messages that share a sync, because the leader waits for the first. */
const unsyncedMax = 16;

/**
 * Most messages that wait while the disk is full. Raft's window for a follower is smaller, and few other messages come.
 */
const waitingMax = 10_000;
/**
 * Messages that may overtake waiting ones. They free disk space, or change neither the log's content nor this node's
 * promises.
 */
const passing: ReadonlySet<ToEngine["type"]> = new Set<ToEngine["type"]>([
  "read-entries",
  "describe-snapshot",
  "plan-checkpoint",
  "checkpointed",
  "recycle",
  "spare",
  "spare-failed",
  "try-again",
  "ping",
  "stop",
]);

/** Opens the data folder for the program. */
export const openStorage: typeof Storage.open = (options) => Storage.open(options);

/** Program of the engine thread: the only writer and the log's files. It handles one message after another. */
export class EngineProgram {
  readonly #ports: ProgramPorts<FromEngine>;
  readonly #data: EngineData;
  readonly #storage: Storage;
  readonly #writer: Writer;
  readonly #runner: GroupRunner;
  readonly #recycler: SqliteRecycler;
  /** The first one has entries of the leader, a term or a vote for which the disk has no room. */
  #waiting: ToEngine[] = [];
  /** The replacement of SQLite that the current message has begun. */
  #repair: Promise<void> | undefined;
  /** Number of `append-entries` received so far. */
  #appends = 0;
  /** Messages that wait while SQLite is replaced after a crash. Null: it works. */
  #held: ToEngine[] | null = null;
  readonly #reports: LogReports;

  /** Reports the result of the recovery. Throws FileError. */
  constructor(sqlite: Sqlite, storage: Storage, ports: ProgramPorts<FromEngine>, data: EngineData) {
    this.#ports = ports;
    this.#data = data;
    this.#storage = storage;
    this.#reports = new LogReports(ports);
    this.#writer = new Writer(
      sqlite,
      storage.writerStore,
      { foreignKeys: data.foreignKeys },
      data.bounds,
      ports.clock,
      new RowCapture(storage.pendingRows),
      { files: ports.files, folder: data.folder, hasher: ports.hasher },
    );
    this.#recycler = new SqliteRecycler(sqlite, () => ports.loadSqlite());
    const slow = new SlowRequests(data.slowMs, ports.clock, (message) => ports.post(message));
    this.#runner = new GroupRunner(this.#writer, storage, data.cells, ports.clock, slow, data.bounds);
    this.#removeLeftovers();
    ports.post({
      type: "recovered",
      hardState: storage.hardState,
      lastIndex: storage.lastIndex,
      lastTerm: storage.lastTerm,
      checkpointIndex: storage.checkpointIndex,
      readableFrom: storage.readableFrom,
      log: storage.describeLog(),
      base: storage.versions.index.base,
      baseChecksum: storage.baseChecksum,
      frames: storage.frames,
      answers: storage.answers,
      logBytes: storage.logBytes,
      sqliteVersion: sqlite.version,
      compileOptions: sqlite.compileOptions,
      cut: storage.cut,
    });
  }

  /** Returns a promise if SQLite has to be replaced first. Later messages wait for that. */
  receive(message: ToEngine): Promise<void> | undefined {
    if (message.type === "append-entries") this.#appends = (this.#appends + 1) | 0;
    this.#take(message);
    return this.#takeRepair();
  }

  #takeRepair(): Promise<void> | undefined {
    const repair = this.#repair;
    this.#repair = undefined;
    return repair;
  }

  #take(message: ToEngine): void {
    if (this.#held !== null) this.#held.push(message);
    else if (this.#waiting.length === 0 || passing.has(message.type)) this.#do(message);
    else this.#waiting.push(message);
    assert((this.#held?.length ?? 0) <= waitingMax, "SQLite is replaced before so many messages come");
    assert(this.#waiting.length <= waitingMax, "a follower with a full disk isn't sent more than its window");
  }

  /** Repeats the waiting messages in order. If one has no room again, it and all later ones wait again. */
  #tryAgain(): void {
    const waiting = this.#waiting;
    const { room } = this.#storage;
    const { fullReason } = room;
    if (waiting.length === 0 && fullReason === null) return;
    this.#waiting = [];
    for (const message of waiting) this.#take(message);
    if (this.#waiting.length > 0) return;
    if (fullReason === null || room.hasRoom()) this.#ports.post({ type: "disk-free" });
    else this.#ports.post({ type: "disk-full", reason: fullReason, isWaiting: false });
  }

  #do(message: ToEngine): void {
    const storage = this.#storage;
    if (message.type !== "append-entries") this.#reports.sync(this.#storage);
    switch (message.type) {
      case "run-group":
        this.#runGroup(message);
        break;
      case "append-noop":
        mustAppend(storage.appendNoop(message.term));
        this.#executed({ ticket: null, term: message.term });
        break;
      case "append-configuration": {
        const { ticket, term, body } = message;
        mustAppend(storage.appendMembership(term, body));
        this.#executed({ ticket, term });
        break;
      }
      case "truncate-from":
        this.#truncate(message.from);
        this.#ports.post({ type: "truncated", ticket: message.ticket, ...this.#end() });
        break;
      case "share-entries":
        storage.shareEntries(message.isOn);
        break;
      case "keep-differences":
        storage.writerStore.keepsDifferences = message.isOn;
        break;
      case "read-entries":
        this.#readEntries(message);
        break;
      case "append-entries":
        this.#appendEntries(message);
        break;
      case "save-hard-state":
        this.#saveHardState(message);
        break;
      case "install":
        this.#install(message);
        break;
      case "append-settings":
        this.#changeSettings(message);
        break;
      case "describe-snapshot": {
        const { ticket, at } = message;
        this.#ports.post({ type: "snapshot-described", ticket, snapshot: storage.describeSnapshot(at) });
        break;
      }
      case "install-snapshot": {
        this.#writer.close();
        const { ticket, snapshot, image } = message;
        const entryFrames = storage.installSnapshot(snapshot, image);
        this.#ports.post({ type: "snapshot-installed", ticket, entryFrames, settings: snapshot.settings });
        break;
      }
      case "plan-checkpoint":
        this.#ports.post({ type: "checkpoint-plan", order: storage.planCheckpoint(message.upTo) });
        break;
      case "checkpointed":
        storage.checkpointed(message.through, message.keepAfter);
        this.#ports.post({ type: "checkpoint-noted", base: storage.versions.index.base, logStart: storage.logStart });
        break;
      case "recycle":
        storage.recycle(message.through);
        break;
      case "spare":
        storage.addSpare(message.path);
        this.#tryAgain();
        break;
      case "spare-failed":
        storage.spareFailed(message.path);
        break;
      case "try-again":
        this.#tryAgain();
        break;
      case "request-write-lease":
        this.#ports.post({ type: "write-lease", lease: storage.grantLease(this.#writer.counters) });
        break;
      case "return-write-lease":
        this.#writer.outdate(message.counters);
        storage.endLease(message);
        break;
      case "ping":
        this.#ports.post({ type: "pong" });
        break;
      case "stop":
        storage.flush();
        this.#writer.close();
        storage.close();
        this.#ports.post({ type: "stopped" });
        break;
      default:
        unreachable(message);
    }
  }

  #runGroup({ ticket, term, requests }: RunGroup): void {
    const { lastIndex, room } = this.#storage;
    const begun = { ticket, term, lastIndex, wasFull: room.fullReason !== null };
    const outcome = this.#runner.run(unpackRequests(requests), term);
    if (outcome === null) this.#repair = this.#resumeGroup(begun);
    else this.#finishGroup(begun, outcome);
  }

  /** Gives the writer another instance of SQLite, as often as one crashes, and then handles the messages that came meanwhile. */
  async #resumeGroup(begun: BegunGroup): Promise<void> {
    this.#held = [];
    let outcome: GroupOutcome | null = null;
    while (outcome === null) outcome = this.#runner.resume(await this.#recycler.replaceCrashed());
    this.#finishGroup(begun, outcome);
    const held = this.#held;
    this.#held = null;
    for (const message of held) this.#take(message);
    await this.#takeRepair();
  }

  #finishGroup({ ticket, term, lastIndex, wasFull }: BegunGroup, { frames, answers, results }: GroupOutcome): void {
    const storage = this.#storage;
    const { fullReason } = storage.room;
    if (fullReason !== null && !wasFull) this.#ports.post({ type: "disk-full", reason: fullReason, isWaiting: false });
    // The group may have read old data if another node is leader already. A committed entry of its own proves that
    // there was none.
    if (storage.lastIndex === lastIndex && storage.isShared) mustAppend(storage.appendNoop(term));
    this.#executed({ ticket, term, frames, results, answers });
    this.#recycler.check((sqlite) => this.#writer.renew(sqlite));
  }

  /** Syncs the new entries and reports them. */
  #executed(written: Written): void {
    const storage = this.#storage;
    this.#reports.executed(written, storage.lastIndex, storage.takeRows(), storage.takeShared());
    this.#reports.sync(storage);
  }

  #end(): Pick<Storage, "lastIndex" | "lastTerm"> {
    const { lastIndex, lastTerm } = this.#storage;
    return { lastIndex, lastTerm };
  }

  #truncate(from: LogIndex): void {
    this.#writer.close();
    this.#storage.truncateFrom(from);
  }

  /** Saves the hard state. It may wait for room, because nothing is promised before it is saved. */
  #saveHardState(message: Extract<ToEngine, { type: "save-hard-state" }>): void {
    const save = (): FromEngine => {
      this.#storage.saveHardState(message.term, message.votedFor);
      return { type: "hard-state-saved", ticket: message.ticket };
    };
    const answer = unlessDiskFull(save, (reason): FromEngine => {
      this.#waiting.push(message);
      return { type: "disk-full", reason: `no room for the hard state: ${reason}`, isWaiting: true };
    });
    this.#ports.post(answer);
  }

  #readEntries({ ticket, from, through, bytesMax }: Extract<ToEngine, { type: "read-entries" }>): void {
    const read = this.#storage.readEntries(from, through, bytesMax);
    const entries = read === "compacted" ? null : read;
    this.#ports.post({ type: "entries", ticket, entries }, entries === null ? [] : [entries.bytes.buffer]);
  }

  #appendEntries(message: Extract<ToEngine, { type: "append-entries" }>): void {
    const { ticket, truncateFrom, from, bytes, images } = message;
    if (truncateFrom !== null) {
      this.#reports.sync(this.#storage);
      this.#truncate(truncateFrom);
    }
    this.#writer.close();
    const appended = this.#storage.appendEntries(bytes, from, images);
    if (!appended.ok) {
      this.#reports.sync(this.#storage);
      const { error: reason } = appended;
      if (typeof reason === "string") this.#ports.post({ type: "append-refused", ticket, ...this.#end(), reason });
      else {
        this.#waiting.push(message);
        this.#ports.post({ type: "disk-full", reason: reason.fullDisk, isWaiting: true });
      }
      return;
    }
    const memberships = this.#storage.membershipsFrom(from);
    const settings = this.#storage.settingsFrom(from);
    const rows = this.#storage.takeRows();
    this.#reports.appended({ ticket, ...this.#end(), ...appended.value, memberships, settings, rows });
    const waits = this.#reports.waiting < unsyncedMax && hasMoreAppends(this.#data.appendsPosted, this.#appends);
    if (!waits) this.#reports.sync(this.#storage);
  }

  #install({ ticket, term, image, hasDatabases = false }: Extract<ToEngine, { type: "install" }>): void {
    const isRefused = !hasDatabases && hasNamedDatabases(this.#writer.connection);
    this.#writer.close();
    const appended = isRefused ? failed(losesDatabases) : this.#storage.appendImage(term, image);
    if (appended.ok) this.#executed({ ticket, term, frames: [appended.value] });
    else {
      removeBase(this.#ports.files, this.#data.folder, image.file);
      this.#ports.post({ type: "install-refused", ticket, reason: appended.error });
    }
  }

  #changeSettings({ ticket, term, change }: Extract<ToEngine, { type: "append-settings" }>): void {
    const appended = this.#storage.appendSettings(term, change);
    if (appended.ok) this.#executed({ ticket, term, settings: appended.value });
    else this.#ports.post({ type: "install-refused", ticket, reason: appended.error });
  }

  /** Deletes files of an ended process: incomplete uploads, vacuumed copies, images without an entry. */
  #removeLeftovers(): void {
    const { files } = this.#ports;
    const { folder } = this.#data;
    const used = new Set([this.#storage.versions.index.base.file, ...this.#storage.frames.map(({ image }) => image)]);
    const sums = new Set([...used].map((name) => (name === null ? null : sumsNameOf(name))));
    for (const name of files.list(folder)) {
      if (isLeftover(name) || (isImageName(name) && !used.has(name) && !sums.has(name)))
        files.remove(`${folder}/${name}`);
    }
  }
}

/** Raft can't do without these entries, even if the disk is full. */
function mustAppend(appended: Outcome<LogIndex>): void {
  if (!appended.ok) throw new Error(`no entry can be written to the log: ${appended.error}`);
}
