import { done, failed, type Hasher, type Outcome, present } from "../../base/mod.ts";
import { type Clock, type FileHandle, type Timers, yieldToEvents } from "../../ports/mod.ts";
import { DatabaseFile, type LtxHeader, type Txid } from "../../storage/ltx/mod.ts";
import type { IdentityFile } from "../age/mod.ts";
import type { ReplicaPlace } from "../objects/mod.ts";
import { clocksAgree } from "./backup-clock.ts";
import { BackupReplica, fileError } from "./replica.ts";
import type { ReplicaFile } from "./replica-files.ts";
import { planRestore, type ReplicaPlan, restorableStates, type StateTimes } from "./replica-plan.ts";
import type { RestoreTarget } from "./restore-target.ts";

/** Files up to this size are prefetched concurrently, because each would otherwise cost a round trip. */
const smallBytes = 1024 * 1024;
const readAheadMax = 8;
/** Maximum number of headers read concurrently. */
const headersMax = 16;
/** How often a restore may start a new plan because a running cluster has compacted its files away. */
const replansMax = 10;
/** The directory that backup replicas in Litestream 0.3's format use. */
const oldDir = "generations";
const oldKeyForm = /generations\/[\da-f]{16}\/(?:snapshots|wal)\//;
/** Litestream uses few levels, but any of them may be configured. */
const levels: readonly number[] = Array.from({ length: 10 }, (_, level) => level);

interface ReaderPorts {
  readonly clock: Pick<Clock, "nowMs">;
  readonly timers: Pick<Timers, "soon" | "afterPoll">;
}

/** A state that can be restored. */
interface ReplicaState {
  readonly txid: Txid;
  /** Unix time of its newest change. */
  readonly timeMs: number;
}

export interface RestoreEvents {
  /** Called with the files to read, and again if some of them disappear. */
  planned(plan: ReplicaPlan): void;
  /** Called with the number of bytes that have arrived. */
  received(bytes: number): void;
}

/** A `DatabaseFile`, which may be in another thread. */
interface RestoreSink {
  feed(chunk: Uint8Array): Outcome<null> | Promise<Outcome<null>>;
  endFile(): Outcome<LtxHeader> | Promise<Outcome<LtxHeader>>;
}

type Restored = Outcome<LtxHeader & Pick<ReplicaPlan, "warning">>;

/** A file's contents, either streamed or prefetched. */
type Content = ReadableStream<Uint8Array> | readonly Uint8Array[];

/** Restores databases from a backup replica. Calls reject if the store or decryption fails, and return an error if the files are invalid. */
export class ReplicaReader {
  readonly #place: ReplicaPlace;
  readonly #replica: BackupReplica;
  readonly #identity: IdentityFile;
  readonly #hasher: Hasher;
  readonly #ports: ReaderPorts;
  readonly #signal: AbortSignal;
  /** Small files that are being read, by their keys. */
  readonly #ahead = new Map<string, Promise<Content | null>>();

  /** Once `signal` aborts, calls reject with its reason. */
  constructor(place: ReplicaPlace, identity: IdentityFile, hasher: Hasher, ports: ReaderPorts, signal: AbortSignal) {
    this.#place = place;
    this.#replica = new BackupReplica(place);
    this.#identity = identity;
    this.#hasher = hasher;
    this.#ports = ports;
    this.#signal = signal;
  }

  /** Returns the states that can be restored, oldest first. */
  async states(): Promise<readonly ReplicaState[]> {
    const files = restorableStates(await this.#replica.files(this.#signal, levels));
    const headers = await this.#headersOf(files, (file) => this.#replica.header(file, this.#signal));
    return headers.flatMap((header) => (header === null ? [] : { txid: header.last, timeMs: header.timeMs }));
  }

  /**
   * Restores a state into an empty file. Returns the header of the last file that was applied. With `readsTwins`, it also applies the files
   * that have the same changes in another level, because Litestream and later restores may choose those.
   */
  restore(target: RestoreTarget, into: FileHandle, events: RestoreEvents, readsTwins = false): Promise<Restored> {
    return this.restoreTo(target, new DatabaseFile(into, this.#hasher), events, readsTwins);
  }

  async restoreTo(
    target: RestoreTarget,
    sink: RestoreSink,
    events: RestoreEvents,
    readsTwins = false,
  ): Promise<Restored> {
    const applied: LtxHeader[] = [];
    for (let replans = 0; replans < replansMax; replans++) {
      const plan = await this.#plan(target, applied.at(-1)?.last ?? 0, readsTwins);
      if (!plan.ok) return plan;
      events.planned(plan.value);
      const end = await this.#apply(plan.value.files, sink, events, applied);
      if (!end.ok) return end;
      const { warning } = plan.value;
      if (end.value === "complete") return done({ ...present(applied.at(-1), "a plan has files"), warning });
    }
    return failed("files are being deleted faster than they can be read");
  }

  /** Returns the largest size that a file reaches while this state is restored into it. */
  async peakBytes(target: RestoreTarget): Promise<Outcome<number>> {
    const plan = await this.#plan(target, 0, false);
    if (!plan.ok) return plan;
    const headers = await this.#headersOf(plan.value.files, (file) => this.#replica.header(file, this.#signal));
    return done(headers.reduce((most, header) => Math.max(most, header ? header.pageSize * header.pageCount : 0), 0));
  }

  async #plan(target: RestoreTarget, reached: Txid | 0, readsTwins: boolean): Promise<Outcome<ReplicaPlan>> {
    const files = await this.#replica.files(this.#signal, levels);
    const { layout, store } = this.#place;
    if (files.length === 0 && (await store.hasDir(layout.ownKey(oldDir), this.#signal, oldKeyForm)))
      return failed("this is a replica of Litestream before 0.5: restore it with that version, and load the file");
    const times: StateTimes = {
      nowMs: this.#ports.clock.nowMs(),
      headersOf: (some) => this.#headersOf(some, (file) => this.#datedHeader(file)),
    };
    const plan = await planRestore(files, target, times, reached);
    if (!plan.ok || !readsTwins) return plan;
    const twinsOf = ({ first, last }: ReplicaFile): readonly ReplicaFile[] =>
      files.filter((file) => file.first === first && file.last === last);
    return done({ ...plan.value, files: plan.value.files.flatMap(twinsOf) });
  }

  /** This machine's clock settles a dispute between a node and the store, if the store is off by just as much from here. */
  async #datedHeader(file: ReplicaFile): Promise<LtxHeader | null> {
    const header = await this.#replica.intactHeader(file, this.#signal);
    if (header?.secondOpinionMs == null) return header;
    const { clockAheadMs = Number.NaN } = this.#place.store;
    const isStoreWrong = clocksAgree(header.secondOpinionMs - header.timeMs, clockAheadMs);
    return isStoreWrong ? { ...header, secondOpinionMs: null } : header;
  }

  /** Times come from the headers, because copying an object changes its modification time. */
  async #headersOf(
    files: readonly ReplicaFile[],
    read: (file: ReplicaFile) => Promise<LtxHeader | null>,
  ): Promise<readonly (LtxHeader | null)[]> {
    const headers: (LtxHeader | null)[] = [];
    for (let at = 0; at < files.length; at += headersMax)
      headers.push(...(await Promise.all(files.slice(at, at + headersMax).map(read))));
    return headers;
  }

  /** Adds the header of each file to `applied`. */
  async #apply(
    files: readonly ReplicaFile[],
    sink: RestoreSink,
    events: RestoreEvents,
    applied: LtxHeader[],
  ): Promise<Outcome<"complete" | "vanished">> {
    for (const [at, { key }] of files.entries()) {
      this.#readAhead(files.slice(at, at + readAheadMax));
      const content = await (this.#ahead.get(key) ?? this.#open(key));
      this.#ahead.delete(key);
      if (content === null) return done("vanished");
      const header = await this.#feed(content, sink, events);
      if (!header.ok) return failed(fileError(key, header.error));
      applied.push(header.value);
    }
    return done("complete");
  }

  #readAhead(files: readonly ReplicaFile[]): void {
    for (const { key, sizeBytes } of files) {
      if (sizeBytes > smallBytes || this.#ahead.has(key)) continue;
      const reading = this.#open(key).then(async (body) =>
        body === null ? null : [new Uint8Array(await new Response(body).arrayBuffer())],
      );
      // The error is reported when this file's turn comes.
      reading.catch(() => undefined);
      this.#ahead.set(key, reading);
    }
  }

  async #open(key: string): Promise<ReadableStream<Uint8Array> | null> {
    const body = await this.#place.store.get(key, null, this.#signal);
    return body === null ? null : this.#identity.decrypted(body, key);
  }

  /** Yields to the event loop between chunks, because reading from a directory would never yield. */
  async #feed(content: Content, sink: RestoreSink, events: RestoreEvents): Promise<Outcome<LtxHeader>> {
    for await (const chunk of content) {
      events.received(chunk.length);
      const fed = await sink.feed(chunk);
      if (!fed.ok) return fed;
      await yieldToEvents(this.#ports.timers);
      this.#signal.throwIfAborted();
    }
    return sink.endFile();
  }
}
