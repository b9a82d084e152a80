/**
 * The durable state of an outbox. One operation runs at a time, and each leaves a state from which the next start can go on.
 *
 * Only the process that has created a file appends to it. A cloned or restored directory can therefore repeat old writes, which the hub
 * recognizes, but never gives a new write the position of an old one.
 *
 * A write moves between pending and rejected in two steps: it is first synced in its new place, and then taken out of the old one. The new
 * place names the old one, so that `open` can finish the move. Nobody sees a write in both places, and can thus have it applied twice.
 */
import { takeOut } from "../../base/mod.ts";
import type { OutboxCounts, OutboxTarget } from "../../peers/wire/mod.ts";
import { type Entropy, randomHex } from "../../ports/mod.ts";
import type { Rejection } from "../../sql/request/mod.ts";
import { laneOf, parseName, type Source, type WritePlace, writeIdOf } from "./file-names.ts";
import { asNothingWritten, NothingWritten, type OutboxDisk } from "./outbox-disk.ts";
import { PendingFile } from "./pending-file.ts";
import type { Content } from "./records.ts";
import { type RejectedName, type RejectedWrite, RejectedWrites } from "./rejected-writes.ts";

/** A file gets no more writes beyond this size, because it is read as a whole and deleted as a whole. */
const fileBytesMax = 1024 * 1024;
/** What a file takes on the disk besides its content, at most. */
const fileOverheadBytes = 4096;

/** New writes leave this much of the disk free, because the outbox can't drain while it has no room for rejected writes. */
const freeBytesMin = 2 * 1024 * 1024;

export const damagedError =
  "this write was damaged on the device's disk; if it was sent before that, it may have been applied";
const lostBody = new TextEncoder().encode("[]");

/** Its calls must not overlap. After any error but `NothingWritten`, its state is unknown, and a new store must take its place. */
export class OutboxStore {
  readonly #disk: OutboxDisk;
  readonly #entropy: Entropy;
  readonly #rejected: RejectedWrites;
  /** Oldest first. */
  #files: PendingFile[] = [];
  readonly #lanes = new Map<string, PendingFile[]>();
  /** For each lane, the file to which this store appends. */
  readonly #own = new Map<string, PendingFile>();
  #lastNumber = 0;

  constructor(disk: OutboxDisk, entropy: Entropy) {
    this.#disk = disk;
    this.#entropy = entropy;
    this.#rejected = new RejectedWrites(disk);
  }

  /** Reads the directory, and finishes interrupted moves. */
  async open(log: (text: string) => void): Promise<void> {
    const { files, dir } = this.#disk;
    await files.call("makeDir", dir);
    // What a killed process has renamed or removed may not be durable yet.
    await this.#disk.syncDir();
    const names = (await files.call("list", dir)).toSorted().flatMap((text) => parseName(text) ?? []);
    const rejectedNames = names.filter((name) => name.type === "rejected");
    const damagedCount = await this.#rejected.load(rejectedNames);
    if (damagedCount > 0) log(`damage on the disk has destroyed ${damagedCount} rejected writes`);
    const settled = new Map(this.#rejected.files.map(({ name }) => [name.source.secret, name.through]));
    for (const { type, source } of names) {
      this.#lastNumber = Math.max(this.#lastNumber, source.number);
      if (type === "rejected") continue;
      const file = new PendingFile(this.#disk, source);
      this.#files.push(file);
      const repeated = await file.load();
      const through = settled.get(source.secret) ?? 0;
      // A killed process may have written its part of a move without syncing it.
      if (repeated.length > 0 || through > 0) await file.sync();
      await this.#rejected.forget(repeated);
      if (through > 0) await file.settle(await file.read(({ position }) => position < through), "synced");
      this.#enqueue(file);
    }
    await this.#removeFinished();
  }

  get counts(): OutboxCounts {
    return {
      pending: this.#files.reduce((sum, file) => sum + file.pendingCount, 0),
      rejected: this.#rejected.files.reduce((sum, file) => sum + file.count, 0),
    };
  }

  /** The room that the pending and the rejected writes take. */
  get bytes(): number {
    const add = (sum: number, bytes: number): number => (bytes === 0 ? sum : sum + bytes + fileOverheadBytes);
    const pendingBytes = this.#files.reduce((sum, file) => add(sum, file.pendingBytes), 0);
    return this.#rejected.files.reduce((sum, file) => add(sum, file.sizeBytes), pendingBytes);
  }

  /** The files with pending writes, oldest first, by lane. */
  get lanes(): ReadonlyMap<string, readonly PendingFile[]> {
    return this.#lanes;
  }

  /** Takes the newest file of its lane. */
  #enqueue(file: PendingFile): void {
    const name = laneOf(file.source.target);
    const lane = this.#lanes.get(name) ?? [];
    if (file.pendingCount === 0 || lane.at(-1) === file) return;
    lane.push(file);
    this.#lanes.set(name, lane);
  }

  #dequeue(file: PendingFile): void {
    const name = laneOf(file.source.target);
    const lane = this.#lanes.get(name) ?? [];
    takeOut(lane, file);
    if (lane.length === 0) this.#lanes.delete(name);
  }

  /** Durably adds the first of these writes, and as many more as fit into its file. Returns their IDs. */
  async add(target: OutboxTarget, writes: readonly Content[]): Promise<readonly string[]> {
    const { freeBytes } = await this.#disk.files.call("space", this.#disk.dir).catch(asNothingWritten);
    if (freeBytes < freeBytesMin) throw new NothingWritten("the disk is full");
    const file = this.#fileFor(target);
    let roomBytes = fileBytesMax - file.sizeBytes;
    const fitting: Content[] = [];
    for (const write of writes) {
      if (roomBytes <= 0) break;
      fitting.push(write);
      roomBytes -= write.note.length + write.body.length;
    }
    const first = file.count;
    await file.append(fitting).catch(async (error) => {
      this.#own.delete(laneOf(target));
      // An empty file that stays is removed by the next start.
      if (error instanceof NothingWritten) await this.#removeFinished().catch(() => undefined);
      throw error;
    });
    this.#enqueue(file);
    return fitting.map((_, nth) => writeIdOf(file.source, first + nth));
  }

  #fileFor(target: OutboxTarget): PendingFile {
    const own = this.#own.get(laneOf(target));
    if (own !== undefined && own.sizeBytes < fileBytesMax) return own;
    const source = { number: ++this.#lastNumber, secret: randomHex(this.#entropy, 16), target };
    const file = new PendingFile(this.#disk, source);
    this.#files.push(file);
    this.#own.set(laneOf(target), file);
    return file;
  }

  /** Returns null once all of its writes are settled and it is gone. */
  fileOf({ secret }: Source): PendingFile | null {
    return this.#files.find(({ source }) => source.secret === secret) ?? null;
  }

  /** Ends the pending writes before the position `through`. Keeps the rejected ones among them, and those that are damaged. */
  async settle(file: PendingFile, through: number, rejections: readonly Rejection[]): Promise<readonly Rejection[]> {
    const errors = new Map(rejections.map(({ position, error }) => [position, error]));
    const entries = await file.read(({ position }) => position < through);
    const writes = entries.flatMap(({ position, state, body }) => {
      if (state === "damaged")
        return { position, error: damagedError, isDamaged: true, body: body.length === 0 ? lostBody : body };
      const error = errors.get(position);
      return error === undefined ? [] : { position, error, body };
    });
    if (writes.length > 0) await this.#rejected.keep(file.source, file.settledCount + entries.length, writes);
    // The hub would report a rejection again, even after it has been sent again or forgotten.
    await file.settle(entries, writes.length > 0 ? "synced" : "unsynced");
    if (file.pendingCount === 0) this.#dequeue(file);
    await this.#removeFinished();
    return writes;
  }

  rejectedFrom(place: WritePlace): AsyncIterable<readonly RejectedWrite[]> {
    return this.#rejected.from(place);
  }

  /** The files that have rejected writes now, oldest first. */
  get rejectedFiles(): readonly RejectedName[] {
    return this.#rejected.files.map(({ name }) => name);
  }

  rejectedIn(name: RejectedName): Promise<readonly RejectedWrite[]> {
    return this.#rejected.writesIn(name);
  }

  /** Makes rejected writes pending again, under new IDs, which it returns. */
  async resend(target: OutboxTarget, writes: readonly RejectedWrite[]): Promise<readonly string[]> {
    const ids: string[] = [];
    while (ids.length < writes.length) {
      const left = writes.slice(ids.length).map(({ id, body }) => ({ note: id, body }));
      const added = await this.add(target, left);
      await this.#rejected.forget(left.slice(0, added.length).map(({ note }) => note));
      for (const id of added) ids.push(id);
    }
    return ids;
  }

  /** Forgets a rejected write. Returns 0 if there is none with this ID, and otherwise 1. */
  forget(id: string): Promise<number> {
    return this.#rejected.forget([id]);
  }

  /** Forgets the rejected writes of these files. Returns how many there were. */
  forgetFiles(names: readonly RejectedName[]): Promise<number> {
    return this.#rejected.forgetFiles(names);
  }

  /** Ends all appending, so that an outbox without writes leaves no file. */
  close(): Promise<void> {
    this.#own.clear();
    return this.#removeFinished();
  }

  async #removeFinished(): Promise<void> {
    const own = new Set(this.#own.values());
    const isFinished = (file: PendingFile): boolean => file.pendingCount === 0 && !own.has(file);
    const finished = this.#files.filter(isFinished);
    if (finished.length === 0) return;
    this.#files = this.#files.filter((file) => !isFinished(file));
    for (const file of finished) await file.remove();
  }
}
