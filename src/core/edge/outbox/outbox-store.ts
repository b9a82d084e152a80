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
import { type Clock, type Entropy, randomHex } from "../../ports/mod.ts";
import type { Rejection } from "../../sql/request/mod.ts";
import { type Backlog, DiskReserve, shortErrorBytes } from "./disk-reserve.ts";
import { type FileName, laneOf, parseName, type SealName, type Source } from "./file-names.ts";
import { HubTime } from "./hub-time.ts";
import { asNothingWritten, NothingWritten, type OutboxDisk } from "./outbox-disk.ts";
import { type NewWrite, PendingFile, type PendingWrite } from "./pending-file.ts";
import { placeTextOf, type RejectedName, type RejectedWrite, RejectedWrites } from "./rejected-writes.ts";
import { keyEntryBytes, WriteKeys } from "./write-keys.ts";
import { originOf, type StoredWrite } from "./write-note.ts";

/** A file gets no more writes beyond this size, because it is read as a whole and deleted as a whole. */
const fileBytesMax = 1024 * 1024;
/** A file gets no more writes at this age, so that a device that runs for years never appends to one whose mark has expired. */
const fileAgeMsMax = 30 * 24 * 3_600_000;
/** What a file and its seal take on the disk besides their content, at most. */
const fileOverheadBytes = 8192;
/** New writes leave this much of the disk to the guest's copy. */
const freeBytesMin = 2 * 1024 * 1024;

const damage = {
  error: "this write was damaged on the device's disk; if it was sent before that, it may have been applied",
  code: "WRITE_DAMAGED",
  isDamaged: true,
} as const;
const heldVerdict = {
  error:
    "the hub no longer has this write's database, or the token is for another; if the write was sent before that, it may have been applied",
  code: "NO_SUCH_DATABASE",
} as const;
const lostBody = new TextEncoder().encode("[]");

export interface StoreOptions {
  readonly disk: OutboxDisk;
  readonly ports: { readonly clock: Clock; readonly entropy: Entropy };
  /** Whether reads see the writes, so that a settled file has to stay until the copy has their outcome. */
  readonly keepsSettled?: boolean | undefined;
  log(text: string): void;
}

/** Its calls must not overlap. After any error but `NothingWritten`, its state is unknown, and a new store must take its place. */
export class OutboxStore {
  readonly keys: Pick<WriteKeys, "heldCount" | "keyFor" | "find">;
  readonly rejected: Pick<RejectedWrites, "files" | "find" | "writesIn">;
  /** Grows whenever a write arrives, leaves or changes its state. */
  revision = 0;
  readonly #options: StoreOptions;
  readonly #disk: OutboxDisk;
  readonly #rejected: RejectedWrites;
  readonly #keys: WriteKeys;
  readonly #reserve: DiskReserve;
  readonly #hubTime: HubTime;
  /** Oldest first. */
  #files: PendingFile[] = [];
  readonly #lanes = new Map<string, PendingFile[]>();
  /** For each lane, the file to which this store appends. */
  readonly #own = new Map<string, PendingFile>();
  #lastNumber = 0;

  constructor(options: StoreOptions) {
    const { disk, ports } = options;
    this.#options = options;
    this.#disk = disk;
    this.#rejected = new RejectedWrites(disk);
    this.#keys = new WriteKeys(disk);
    this.#reserve = new DiskReserve(disk, ports.entropy);
    this.#hubTime = new HubTime(disk, ports.clock);
    this.rejected = this.#rejected;
    this.keys = this.#keys;
  }

  /** Reads the directory, and finishes interrupted moves. */
  async open(): Promise<void> {
    const { files, dir } = this.#disk;
    await files.call("makeDir", dir);
    // What a killed process has renamed or removed may not be durable yet.
    await this.#disk.syncDir();
    const names = (await files.call("list", dir)).toSorted().flatMap((text) => parseName(text) ?? []);
    this.#lastNumber = names.at(-1)?.source.number ?? 0;
    await this.#hubTime.load();
    const rejectedNames = names.filter((name) => name.type === "rejected");
    await this.#rejected.load(rejectedNames, (writes) => this.#keys.hold(writes));
    if (this.problem !== null) this.#options.log(this.problem);
    await this.#loadPending(names);
    await this.#tidy();
  }

  async #loadPending(names: readonly FileName[]): Promise<void> {
    const seals = new Map(names.flatMap((name) => (name.type === "seal" ? [[name.source.secret, name] as const] : [])));
    const settled = new Map(this.#rejected.files.map(({ name }) => [name.source.secret, name.through]));
    const sources = names.flatMap(({ type, source }) => (type === "pending" || type === "seal" ? [source] : []));
    const present = new Set(names.flatMap(({ type, source }) => (type === "pending" ? source.secret : [])));
    for (const [secret, source] of new Map(sources.map((source) => [source.secret, source]))) {
      // A file that has vanished is like one that was cut off: its seal tells whether that has cost any writes.
      if (!present.has(secret))
        await this.#disk.using(this.#disk.pathOf({ type: "pending", source }), "create", async () => {});
      await this.#loadFile(source, seals.get(secret), settled.get(secret) ?? 0);
    }
  }

  /** The writes before the position `through` are known to be settled. */
  async #loadFile(source: Source, seal: SealName | undefined, through: number): Promise<void> {
    const file = new PendingFile(this.#disk, source, seal?.birthMs ?? null);
    this.#files.push(file);
    const { pending, repeated, isDamaged } = await file.load();
    if (isDamaged) this.#options.log(`the disk has damaged file ${source.number} of the outbox`);
    // A killed process may have written its part of a move without syncing it.
    if (repeated.length > 0 || through > 0) await file.sync();
    await this.#rejected.forget(repeated);
    if (through > 0) await file.settle(await file.read(({ position }) => position < through), "synced");
    this.#keys.hold(pending.filter(({ position }) => position >= through));
    this.#enqueue(file);
  }

  get counts(): OutboxCounts {
    return {
      pending: this.#files.reduce((sum, file) => sum + file.pendingCount, 0),
      rejected: this.#rejected.files.reduce((sum, file) => sum + file.count, 0),
    };
  }

  /** The room that the pending and the rejected writes take, and the settled ones that wait for the copy. */
  get bytes(): number {
    const add = (sum: number, bytes: number): number => (bytes === 0 ? sum : sum + bytes + fileOverheadBytes);
    const bytesOf = (file: PendingFile): number => (this.#isUncopied(file) ? file.sizeBytes : file.pendingBytes);
    const pendingBytes = this.#files.reduce((sum, file) => add(sum, bytesOf(file)), 0);
    return this.#rejected.files.reduce((sum, file) => add(sum, file.sizeBytes), pendingBytes);
  }

  /** Reports damage that no rejected write can stand for. */
  get problem(): string | null {
    if (!this.#rejected.files.some(({ isDamaged }) => isDamaged)) return null;
    return "damage on the disk has destroyed rejected writes: look for them at the hub, and then forget all rejected writes here";
  }

  /** The files with pending writes, oldest first, by lane. */
  get lanes(): ReadonlyMap<string, readonly PendingFile[]> {
    return this.#lanes;
  }

  /** The files with writes whose outcome the copy may lack, oldest first. There are none without `keepsSettled`. */
  get uncopied(): readonly PendingFile[] {
    return this.#files.filter((file) => this.#isUncopied(file));
  }

  #isUncopied({ copiedCount, count }: PendingFile): boolean {
    return this.#options.keepsSettled === true && copiedCount < count;
  }

  /** Notes that the copy has the outcome of this many writes of a file. */
  copied(secret: string, count: number): Promise<void> {
    const file = this.fileOf({ secret });
    if (file !== null) file.copiedCount = Math.max(file.copiedCount, count);
    return this.#tidy();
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
  async add(target: OutboxTarget, writes: readonly NewWrite[]): Promise<readonly string[]> {
    if (await this.#isDiskFull().catch(asNothingWritten)) throw new NothingWritten("the disk is full");
    const file = this.#fileFor(target);
    const fitting: NewWrite[] = [];
    let addedBytes = 0;
    for (const write of writes) {
      if (file.sizeBytes + addedBytes >= fileBytesMax) break;
      fitting.push(write);
      addedBytes += JSON.stringify(write.note).length + write.body.length;
    }
    try {
      await this.#reserve.fit(this.#backlog({ count: fitting.length, bytes: addedBytes })).catch(asNothingWritten);
      const added = await file.append(fitting);
      this.#keys.hold(added);
      this.#enqueue(file);
      this.revision++;
      return added.map(({ id }) => id);
    } catch (error) {
      this.#own.delete(laneOf(target));
      // An empty file that stays is removed by the next start.
      if (error instanceof NothingWritten) await this.#tidy().catch(() => undefined);
      throw error;
    }
  }

  async #isDiskFull(): Promise<boolean> {
    return (await this.#disk.files.call("space", this.#disk.dir)).freeBytes < freeBytesMin;
  }

  #backlog({ count, bytes }: Backlog = { count: 0, bytes: 0 }): Backlog {
    return {
      count: this.#files.reduce((sum, file) => sum + file.pendingCount, count),
      bytes: this.#files.reduce((sum, file) => sum + file.pendingBytes, bytes),
    };
  }

  #fileFor(target: OutboxTarget): PendingFile {
    const birthMs = this.#hubTime.nowMs;
    const own = this.#own.get(laneOf(target));
    const isOld = birthMs !== null && birthMs - (own?.birthMs ?? birthMs) > fileAgeMsMax;
    if (own !== undefined && own.sizeBytes < fileBytesMax && !isOld) return own;
    const source = { number: ++this.#lastNumber, secret: randomHex(this.#options.ports.entropy, 16), target };
    const file = new PendingFile(this.#disk, source, birthMs);
    this.#files.push(file);
    this.#own.set(laneOf(target), file);
    return file;
  }

  /** Returns null once all of its writes are settled and it is gone. */
  fileOf({ secret }: Pick<Source, "secret">): PendingFile | null {
    return this.#files.find(({ source }) => source.secret === secret) ?? null;
  }

  /** A failure only leaves the births of new files less exact. */
  hearHubTime(hubMs: number): Promise<void> {
    return this.#hubTime.hear(hubMs).catch(() => undefined);
  }

  /**
   * Ends the pending writes before the position `through`, as the hub has answered. Keeps and returns the rejected ones among them, and
   * those that are damaged. The writes at the positions `unsent` were replaced by empty ones, because they were found damaged.
   */
  async settle(
    file: PendingFile,
    through: number,
    rejections: readonly Rejection[],
    unsent: readonly number[] = [],
  ): Promise<readonly RejectedWrite[]> {
    const byPosition = new Map(rejections.map((rejection) => [rejection.position, rejection]));
    const damaged = new Set(unsent);
    return this.#settle(file, through, (write) => {
      if (damaged.has(write.position)) return { ...write, verdict: damage };
      const rejection = byPosition.get(write.position);
      if (rejection === undefined) return null;
      const { error, code } = rejection;
      const note = code === undefined ? write.note : { ...write.note, isKeptAtHub: true };
      return { ...write, note, verdict: { error, code } };
    });
  }

  /** Rejects the pending writes of a file without asking the hub, and returns their number. */
  async rejectHeld(file: PendingFile): Promise<number> {
    // The hub would take a gap in the file's positions for writes that it has lost.
    const lane = laneOf(file.source.target);
    if (this.#own.get(lane) === file) this.#own.delete(lane);
    return (await this.#settle(file, file.count, (write) => ({ ...write, verdict: heldVerdict }))).length;
  }

  async #settle(
    file: PendingFile,
    through: number,
    rejectionOf: (write: PendingWrite) => RejectedWrite | null,
  ): Promise<readonly RejectedWrite[]> {
    const writes = await file.read(({ position }) => position < through);
    const applied: StoredWrite[] = [];
    const rejected: RejectedWrite[] = [];
    for (const write of writes) {
      const rejection = write.state === "damaged" ? asDamaged(write) : rejectionOf(write);
      if (rejection === null) applied.push(write);
      else rejected.push({ ...rejection, note: { ...rejection.note, origin: originOf(write, file.birthMs) } });
    }
    await this.#remember(applied);
    if (rejected.length > 0) {
      const bytes = rejected.reduce((sum, { body }) => sum + body.length + shortErrorBytes, 0);
      await this.#reserve.spend(bytes, (isFull) =>
        this.#rejected.keep(
          file.source,
          file.settledCount + writes.length,
          isFull ? rejected.map(shortened) : rejected,
        ),
      );
    }
    // The hub would report a rejection again, even after it has been sent again or forgotten.
    await file.settle(writes, rejected.length > 0 ? "synced" : "unsynced");
    this.#keys.release(applied);
    this.#keys.releaseIds(new Set(writes.flatMap(({ state, id }) => (state === "damaged" ? id : []))));
    if (file.pendingCount === 0) this.#dequeue(file);
    this.revision++;
    await this.#tidy();
    return rejected;
  }

  #remember(writes: readonly StoredWrite[]): Promise<void> {
    return this.#reserve.spend(writes.length * keyEntryBytes, () => this.#keys.remember(writes));
  }

  /** Makes rejected writes pending again, with the bodies that they have here. */
  async resend(target: OutboxTarget, writes: readonly RejectedWrite[]): Promise<void> {
    for (let left = writes; left.length > 0;) {
      const moved = left.map((write) => ({
        note: { ...write.note, origin: originOf(write, null), repeats: placeTextOf(write) },
        body: write.body,
      }));
      const { length } = await this.add(target, moved);
      await this.#rejected.forget(left.slice(0, length).map(placeTextOf));
      left = left.slice(length);
    }
  }

  /** Forgets rejected writes, and frees their keys. */
  async forget(writes: readonly RejectedWrite[]): Promise<void> {
    await this.#rejected.forget(writes.map(placeTextOf));
    this.#keys.release(writes);
    this.revision++;
  }

  /** Forgets rejected writes that the hub has settled since. Their keys stay taken. */
  async dismiss(writes: readonly RejectedWrite[]): Promise<void> {
    await this.#remember(writes);
    await this.forget(writes);
  }

  /** Forgets the rejected writes of these files. Returns how many there were. */
  async forgetFiles(names: readonly RejectedName[]): Promise<number> {
    const count = await this.#rejected.forgetFiles(names, (writes) => this.#keys.release(writes));
    this.revision++;
    return count;
  }

  /** Ends all appending, so that an outbox without writes takes no room for them. */
  close(): Promise<void> {
    this.#own.clear();
    return this.#tidy();
  }

  /** Removes the files that are no longer needed, and gives their room to the reserve first. */
  async #tidy(): Promise<void> {
    const own = new Set(this.#own.values());
    const settled = this.#files.filter((file) => file.pendingCount === 0 && !own.has(file));
    // A copy that lacks room would never catch up while these files wait for it.
    const mayKeep = settled.some((file) => this.#isUncopied(file)) && !(await this.#isDiskFull());
    const finished = new Set(settled.filter((file) => !(mayKeep && this.#isUncopied(file))));
    this.#files = this.#files.filter((file) => !finished.has(file));
    for (const file of finished) await file.remove();
    const backlog = this.#backlog();
    const isIdle = backlog.count === 0 && own.size === 0;
    await (isIdle ? this.#reserve.remove() : this.#reserve.fit(backlog)).catch(() => undefined);
  }
}

function shortened(write: RejectedWrite): RejectedWrite {
  const { error } = write.verdict;
  const { read } = new TextEncoder().encodeInto(error, new Uint8Array(shortErrorBytes));
  return read === error.length ? write : { ...write, verdict: { ...write.verdict, error: `${error.slice(0, read)}…` } };
}

const asDamaged = (write: PendingWrite): RejectedWrite => ({
  ...write,
  body: write.body.length === 0 ? lostBody : write.body,
  verdict: damage,
});
