import { createHasher, isBytes, isPortless, type LogIndex, logIndex } from "../../base/mod.ts";
import type { ClusterState } from "../../consensus/node/mod.ts";
import type { Member } from "../../consensus/raft/mod.ts";
import type { CallHandlers, PeerNetwork } from "../../peers/transport/mod.ts";
import { delay, type Timers } from "../../ports/mod.ts";
import type { ClusterSettings, RowChanges, RowRead } from "../../service/mod.ts";
import type { ArchiveCommand } from "../../storage/archive/mod.ts";
import type { EntryRows, RowPosition } from "../../storage/rows/mod.ts";
import type { FromBackground, ToBackground } from "../../storage/work/mod.ts";
import { RecentRows } from "./recent-rows.ts";
import { isBefore, RowBlock } from "./row-block.ts";

type Found = Extract<FromBackground, { type: "rows-read" }>["found"];
type Missing = Extract<RowRead, { type: "missing" }>;

export interface RowFeedHost {
  readonly cluster: Pick<ClusterState, "others" | "leader">;
  readonly network: Pick<PeerNetwork, "call">;
  readonly timers: Timers;
  /** Returns the last committed entry. */
  newest(): LogIndex;
  /** Returns the newest committed settings. */
  settings(): ClusterSettings;
  toBackground(message: ToBackground): void;
}

/** Limits in bytes. */
export interface RowFeedLimits {
  /** Size of the archive (`-changes-keep`). */
  readonly archiveBytesMax: number;
  /** Size of the archive while the webhook still needs old changes (`-cdc-keep`). */
  readonly neededBytesMax: number;
  /** Memory for the changes of the newest entries, and for older ones that were read. */
  readonly recentBytesMax: number;
  readonly blockBytesMax: number;
}

/** Size limit of a block. The change of a single row is never split, so it may exceed this. */
const blockBytesMax = 1024 * 1024;
const blocksMax = 64;
const callTimeoutMs = 10_000;
/**
 * Maximum rounds of asking the other members while one that may have the changes is unreachable. Rounds without a leader don't count,
 * because that member may be about to come back.
 */
const roundsMax = 5;
const pauseMs = 1_000;

/** Reads row changes from memory, this node's archive or other members. While capture is off it is idle and there is no archive. */
export class RowFeed implements RowChanges {
  readonly #host: RowFeedHost;
  readonly #limits: RowFeedLimits;
  readonly #listeners = new Set<() => void>();
  readonly #recent: RecentRows;
  /** Cache of blocks that were read, oldest first. */
  #blocks: RowBlock[] = [];
  /** Reads in flight, by position. */
  readonly #reading = new Map<string, Promise<RowBlock | Missing>>();
  /** Number of blocks that may be read at the same time. */
  readonly #readsMax: number;
  #reads = 0;
  /** Reads that wait for others to end. */
  readonly #waiting: (() => void)[] = [];
  readonly #asked = new Map<number, (found: Found) => void>();
  #lastId = 0;
  #installedIndex = logIndex(0);

  constructor(host: RowFeedHost, limits: RowFeedLimits) {
    this.#host = host;
    this.#limits = limits;
    this.#readsMax = Math.max(1, Math.floor(limits.blockBytesMax / blockBytesMax));
    this.#recent = new RecentRows(limits.recentBytesMax);
  }

  async read(after: RowPosition): Promise<RowRead> {
    for (let position = after; ;) {
      const newest = this.#host.newest();
      if (position.index >= newest) return { type: "end", index: newest };
      const recent = this.#readRecent(position);
      if (recent !== null) return recent;
      const block = this.#blocks.find((known) => known.follows(position)) ?? (await this.#readOnce(position));
      if ("type" in block) return block;
      const read = block.read(position);
      // Another member may be ahead of this node.
      if (read !== null) return read.index > newest ? { type: "end", index: newest } : read;
      // Only the first parts of the next transaction are committed.
      if (!isBefore(position, block.end)) return { type: "end", index: position.index };
      position = block.end;
    }
  }

  onCommit(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Called when the log was recovered. It ends at `lastIndex`. */
  opened(lastIndex: LogIndex): void {
    this.#recent.restart(lastIndex);
    this.settingsChanged();
  }

  /** Adds newly logged entries. The caller must filter out truncated ones. */
  logged(entries: readonly EntryRows[]): void {
    this.#recent.logged(entries);
  }

  /** Drops the entries from `from` on, which are being truncated. */
  cut(from: LogIndex): void {
    this.#recent.cut(from);
  }

  /** Makes the entries through `through` readable. */
  commit(through: LogIndex): void {
    this.#recent.commit(through);
    // With capture off, the cached changes can no longer be read.
    if (this.#host.settings().capture === null) this.#recent.restart(through);
    for (const listener of this.#listeners) listener();
  }

  /** Does nothing if the archive is smaller than the cache, because a stream that is behind would then lose changes. */
  expireCache(): void {
    const { archiveBytesMax, recentBytesMax } = this.#limits;
    if (archiveBytesMax >= recentBytesMax) this.#recent.expire();
  }

  /** A snapshot from a peer was installed at `index`, without the log before it. */
  installed(index: LogIndex): void {
    this.#installedIndex = index;
    this.#recent.restart(index);
  }

  /** Called before each checkpoint, which drops entries from the log. */
  beforeCheckpoint(): void {
    const command = this.#command();
    if (command !== null) this.#host.toBackground({ type: "archive-rows", command });
  }

  /** Has the background thread do the next step of erasing dropped databases from the archive. */
  erase(): void {
    this.#blocks = [];
    this.#host.toBackground({ type: "erase-rows", command: this.#command() });
  }

  /** Called after each change of the committed settings. */
  settingsChanged(): void {
    if (this.#host.settings().capture !== null) return;
    this.#blocks = [];
    this.#host.toBackground({ type: "drop-rows" });
  }

  /** Handles the background thread's reply to `read-rows`. */
  found(id: number, found: Found): void {
    const resolve = this.#asked.get(id);
    this.#asked.delete(id);
    resolve?.(found);
  }

  /** Serves other members' calls, from this node's archive only. */
  get calls(): CallHandlers<"rows"> {
    return {
      rows: async ({ args: { after, bytesMax } }) => {
        const found = await this.#askArchive(after, Math.min(bytesMax, blockBytesMax));
        if (found.type === "later") return { type: "answered", value: found, body: null };
        const { type, end, bytes } = found;
        return { type: "answered", value: { type, end }, body: bytes, isOwned: true };
      },
    };
  }

  /** Returns null if only the archive can have what follows. */
  #readRecent(position: RowPosition): RowRead | null {
    const { capture } = this.#host.settings();
    const next = capture === null || position.index < capture.since ? null : this.#recent.next(position);
    if (next === null) return null;
    if (next === "none") return { type: "end", index: this.#host.newest() };
    const { index, timeMs, changes } = next;
    if (changes === "large") return null;
    if (changes === "load") return { type: "loaded", index };
    return { type: "rows", index, timeMs, firstRow: 0, isLast: true, changes, next: { index, row: 0 } };
  }

  /** Returns null if no changes are recorded. */
  #command(): ArchiveCommand | null {
    const { capture, webhook } = this.#host.settings();
    if (capture === null) return null;
    return {
      after: logIndex(Math.max(capture.since, this.#installedIndex)),
      through: this.#host.newest(),
      bytesMax: this.#limits.archiveBytesMax,
      neededAfter: webhook?.through ?? null,
      neededBytesMax: this.#limits.neededBytesMax,
    };
  }

  #askArchive(after: RowPosition, bytesMax: number): Promise<Found> {
    const command = this.#command();
    if (command === null) return Promise.resolve({ type: "later", after: this.#host.newest() });
    const id = ++this.#lastId;
    return new Promise((resolve) => {
      this.#asked.set(id, resolve);
      this.#host.toBackground({ type: "read-rows", id, command, after, bytesMax });
    });
  }

  /** Reads a block, sharing one read among concurrent callers. */
  #readOnce(position: RowPosition): Promise<RowBlock | Missing> {
    const key = `${position.index} ${position.row} ${this.#host.newest()}`;
    const reading = this.#reading.get(key);
    if (reading !== undefined) return reading;
    const block = this.#readBlock(position).finally(() => this.#reading.delete(key));
    this.#reading.set(key, block);
    return block;
  }

  /** Limits concurrency to `#readsMax`, because clients at many different old positions would otherwise exhaust memory. */
  async #withReadSlot<T>(read: () => Promise<T>): Promise<T> {
    if (this.#reads === this.#readsMax) await new Promise<void>((start) => this.#waiting.push(start));
    else this.#reads++;
    try {
      return await read();
    } finally {
      const next = this.#waiting.shift();
      if (next === undefined) this.#reads--;
      else next();
    }
  }

  async #readBlock(position: RowPosition): Promise<RowBlock | Missing> {
    const own = await this.#withReadSlot(() => this.#readArchive(position));
    if (own instanceof RowBlock) return own;
    let oldest = own.after;
    const since = this.#host.settings().capture?.since ?? own.after;
    for (let rounds = 0; position.index >= since && rounds < roundsMax;) {
      const found = await this.#withReadSlot(() => this.#askMembers(position));
      if (found instanceof RowBlock) return found;
      oldest = logIndex(Math.min(oldest, found.oldest));
      if (found.isSure) break;
      if (this.#host.cluster.leader !== null) rounds++;
      await delay(this.#host.timers, pauseMs);
    }
    return { type: "missing", oldest: logIndex(oldest + 1), newest: this.#host.newest() };
  }

  async #readArchive(position: RowPosition): Promise<RowBlock | Extract<Found, { type: "later" }>> {
    const found = await this.#askArchive(position, blockBytesMax);
    return found.type === "later" ? found : this.#keep(new RowBlock(position, found.end, found.bytes));
  }

  /** Asks the other members, the leader first and read replicas last. If no block is found, `isSure` tells whether all of them replied that they have none. */
  async #askMembers(position: RowPosition): Promise<RowBlock | { readonly oldest: number; readonly isSure: boolean }> {
    const { cluster, network } = this.#host;
    const hasher = await createHasher();
    let oldest = Number.POSITIVE_INFINITY;
    let isSure = true;
    const rankOf = ({ id, voter }: Member): number => Number(id === cluster.leader) + Number(voter);
    // A member without a port never replies, and must not leave the answer in doubt for ever.
    const members = cluster.others
      .filter(({ address }) => !isPortless(address))
      .toSorted((left, right) => rankOf(right) - rankOf(left));
    for (const { address } of members) {
      const args = { after: position, bytesMax: blockBytesMax };
      const answer = await network.call(address, "rows", args, { timeoutMs: callTimeoutMs, isTransfer: true });
      if (answer.type !== "answered") {
        isSure = false;
        continue;
      }
      const { value, body } = answer;
      if (value.type === "later") {
        // A lagging member has nothing after the position, which says nothing about the oldest available change.
        if (value.after > position.index) oldest = Math.min(oldest, value.after);
        continue;
      }
      const bytes = isBytes(body) ? body : new Uint8Array(0);
      const block = RowBlock.received(position, value.end, bytes, hasher);
      if (block !== null && isBefore(position, block.end)) return this.#keep(block);
      isSure = false;
    }
    return { oldest, isSure };
  }

  #keep(block: RowBlock): RowBlock {
    this.#blocks.push(block);
    let bytes = this.#blocks.reduce((sum, known) => sum + known.bytes.length, 0);
    while (this.#blocks.length > 1 && (this.#blocks.length > blocksMax || bytes > this.#limits.blockBytesMax))
      bytes -= this.#blocks.shift()?.bytes.length ?? 0;
    return block;
  }
}
