import { type LogIndex, logIndex, partitionPoint, present } from "../../base/mod.ts";
import type { Clock } from "../../ports/mod.ts";
import type { SavedReceipts } from "../../storage/files/mod.ts";
import {
  decodeKeyRecord,
  decodeReplies,
  encodeKeyRecord,
  encodeReplies,
  isOfWrite,
  type KeyRecord,
  type LoggedReply,
  loadMarkKeyOf,
  noAnswer,
  ownerIn,
  ownerOf,
  rankOf,
  uncommitted,
} from "../../storage/log/mod.ts";

/** How far the clock of a client of 0.3.0 may be ahead of the leader's. */
export const aheadUsMax = 5_000_000;
/** A client retries for seconds, but an application may repeat a write later with the key of its error. */
const keepMs = 3_600_000;
const bytesMaxDefault = 8 * 1024 * 1024;
/** Memory charged for each receipt on top of its answer. */
const overheadBytes = 400;
/**
 * The share of the cache below which a database doesn't lose its receipts ahead of older ones. Otherwise thousands of idle databases
 * with one receipt each would cost a busy one the receipts of its running writes.
 */
const protectedShare = 1 / 16;
/** The most links that a lookup follows. A cache full of renames would otherwise block the main thread for 14 ms per write. */
const linksMax = 100;

interface Item {
  readonly key: bigint;
  /** See `ownerIn`. */
  readonly owner: number;
  /** The item's rank in the log, which also orders the items of one entry. */
  readonly position: number;
  /** Monotonic time. */
  readonly addedMs: number;
  index: LogIndex;
  record: KeyRecord;
}

interface Lookup {
  readonly record: KeyRecord | undefined;
  /** A write that began after this entry has no newer receipt than `record`. That of an earlier write may have been evicted. */
  readonly forgottenIndex: number;
}

const bytesOf = ({ record }: Item): number => overheadBytes + (isOfWrite(record) ? record.answer.length : 0);

/**
 * A load before the first receipt can't have moved or undone a write of this history, but it can bring one from another cluster. Its mark
 * is therefore stored under a separate key, which `wasLoaded` reads and `lastLoad` ignores.
 */
const earlyKeyOf = (loadMarkKey: bigint): bigint => loadMarkKey ^ 4n;

/** Returns how many items of a list, which is oldest first, come before a position. */
const countBefore = (items: readonly Item[], position: number): number =>
  partitionPoint(0, items.length, (at) => present(items[at], "the place is in the list").position < position);

function newestOf(items: readonly Item[]): KeyRecord | undefined {
  let newest: KeyRecord | undefined;
  for (const { record } of items) if (rankOf(record) > (newest === undefined ? 0 : rankOf(newest))) newest = record;
  return newest;
}

/** The newest receipt of each automatic key in this node's log, and in the entries that checkpoints have replaced. */
export class ReceiptCache {
  /** No receipt or load mark that was dropped came from a later entry, except those that `#trimmed` tells of. */
  forgottenIndex = logIndex(0);
  /** The same for keys without a ticket: no receipt that was dropped had a higher number. */
  forgottenSeq = 0;
  /** Links and load marks don't count, because they are logged even if some members don't know receipts. */
  hasReceipts = false;
  readonly #clock: Clock;
  readonly #bytesMax: number;
  /** Oldest first. */
  readonly #items = new Set<Item>();
  /** Each list is oldest first. A key has several items only if several databases have had its name. */
  readonly #byKey = new Map<bigint, Item[]>();
  /** For each owner that has lost load marks, or receipts ahead of older ones, the last entry that they came from. */
  readonly #trimmed = new Map<number, LogIndex>();
  /** The receipts up to this entry are lost, or were restored. */
  #gapEnd = logIndex(0);
  /** Monotonic times: when the newest evicted or trimmed receipt was added. A gap or load hides all writes before it, like an eviction. */
  #evictedMs = Number.NEGATIVE_INFINITY;
  #trimmedMs = Number.NEGATIVE_INFINITY;
  #bytes = 0;
  #addedCount = 0;

  constructor(clock: Clock, bytesMax = bytesMaxDefault) {
    this.#clock = clock;
    this.#bytesMax = bytesMax;
  }

  /**
   * Finds a key's newest record in the database that now has this scope, including those from before a rename or copy. If that
   * takes more than `linksMax` links, forgets everything older.
   */
  lookUp(key: bigint, scope: bigint): Lookup {
    let [trimmedIndex, endIndex] = [0, Number.POSITIVE_INFINITY];
    // Each step covers the time from `link` to `end`, in which the database or its original had the scope `source`.
    for (let source = scope, end = Number.POSITIVE_INFINITY, links = 0; ; links++) {
      const [named, own] = [this.#byKey.get(source) ?? [], this.#byKey.get(key ^ scope ^ source) ?? []];
      const link = named[countBefore(named, end) - 1];
      const newest = newestOf(own.slice(countBefore(own, link?.position ?? 0), countBefore(own, end)));
      // An owner loses its oldest receipts first, so only the steps before this one can have had a newer receipt.
      if (newest !== undefined) return { record: newest, forgottenIndex: trimmedIndex };
      const original = link?.record.type === "link" ? link.record.source : source;
      const isInherited = link !== undefined && original !== source;
      if (isInherited && links === linksMax) this.#evict(Number.NEGATIVE_INFINITY, link.position);
      trimmedIndex = Math.max(trimmedIndex, this.#lastLoss(source, endIndex));
      if (!isInherited || links === linksMax) break;
      source = original;
      end = link.position;
      endIndex = link.index;
    }
    return { record: undefined, forgottenIndex: Math.max(trimmedIndex, this.forgottenIndex) };
  }

  /** Returns the age up to which every write in this node's data still has its receipt. `forgottenIndex` is that of the write's `Lookup`. */
  completeMs(forgottenIndex: number): number {
    const isTrimmed = forgottenIndex > this.forgottenIndex;
    return this.#clock.monotonicMs() - (isTrimmed ? Math.max(this.#evictedMs, this.#trimmedMs) : this.#evictedMs);
  }

  /** Declares that all writes so far ran before a monotonic time. */
  backdate(beforeMs: number): void {
    this.#evictedMs = Math.min(this.#evictedMs, beforeMs);
  }

  /** Returns whether a write has run after an entry, in any database that ever had the name for which `key` is scoped. */
  hasRun(key: bigint, seq: number, afterIndex = -1): boolean {
    return this.#byKey.get(key)?.some(({ record, index }) => rankOf(record) >= seq && index > afterIndex) ?? false;
  }

  /** Returns the index of the last load into the database with this scope or into all databases. 0 if none came after a receipt. */
  lastLoad(scope: bigint): number {
    const marks = [0n, scope].map((one) => this.lookUp(loadMarkKeyOf(one), one).record);
    return Math.max(...marks.map((mark) => (mark?.type === "load-mark" ? mark.index : 0)));
  }

  /** Returns whether any load may have reached the database with this scope, even before the first receipt. */
  wasLoaded(scope: bigint): boolean {
    const hasEarlyMark = (one: bigint): boolean =>
      this.lookUp(earlyKeyOf(loadMarkKeyOf(one)), one).record !== undefined;
    const mayLackMark = this.lookUp(loadMarkKeyOf(scope), scope).forgottenIndex > this.forgottenIndex;
    return mayLackMark || [0n, scope].some(hasEarlyMark) || this.lastLoad(scope) > 0;
  }

  /** Called for an entry that replaces all databases. The file may come from another cluster, and keys without a ticket don't tell. */
  replaced(index: LogIndex): void {
    if (index <= this.#gapEnd) return;
    this.#mark(loadMarkKeyOf(0n), index, 0);
    this.forgottenSeq = Math.max(this.forgottenSeq, Math.ceil(this.#clock.nowMs() * 1000) - 1);
  }

  logged(key: bigint, index: LogIndex, bytes: Uint8Array): void {
    const record = decodeKeyRecord(key, index, bytes);
    // A mark's key differs from its scope only in bits that `ownerOf` ignores.
    if (record.type === "load-mark") this.#mark(key, index, ownerOf(key));
    else this.#store(key, index, record, ownerIn(bytes));
  }

  #mark(key: bigint, index: LogIndex, owner: number): void {
    this.#store(this.hasReceipts ? key : earlyKeyOf(key), index, { type: "load-mark", index }, owner);
  }

  #store(key: bigint, index: LogIndex, record: KeyRecord, owner: number): void {
    if (index <= this.#gapEnd) return;
    const addedMs = this.#clock.monotonicMs();
    if (record.type === "load-mark") this.#evictedMs = addedMs;
    // A link affects only earlier records.
    if (record.type === "link" && this.#items.size === 0 && this.#trimmed.size === 0) return;
    if (isOfWrite(record)) this.hasReceipts = true;
    const last = this.#byKey.get(key)?.at(-1);
    // A number that isn't higher comes from a database that has reused the name. The earlier database may still need its receipt.
    if (last !== undefined && isOfWrite(record) && rankOf(record) > rankOf(last.record)) this.#drop(last);
    this.#add({ key, owner, position: ++this.#addedCount, addedMs, index, record });
    // A scan from the start of a Set has to skip its deleted slots, so evict in batches.
    if (this.#bytes <= this.#bytesMax && this.#addedCount % 1024 !== 0) return;
    this.#trimLargest();
    this.#evict(addedMs - keepMs);
  }

  /** Called when the entries from `from` on are truncated. */
  cut(from: LogIndex): void {
    for (const item of this.#items) {
      if (item.index < from) continue;
      if (isOfWrite(item.record)) {
        this.#bytes -= item.record.answer.length;
        [item.index, item.record] = [logIndex(from - 1), uncommitted(item.record)];
      } else this.#drop(item);
    }
  }

  /**
   * Returns the content as of a committed entry. Answers through `erasure` are left out, because they may quote a dropped database. Each
   * item follows its index. At the end come `forgottenIndex` and the pairs of `#trimmed`. These numbers are forward IDs without a
   * response, which 0.3.0 skips.
   *
   * 0.4.0 reads only the last number of a run, and relies on having lost the oldest items only. So each run ends with a number for it:
   * 0 makes it skip an item that is not newer than all evicted ones, and the very last is its `forgottenIndex`.
   */
  save(index: LogIndex, erasure = 0): SavedReceipts {
    const items = [...this.#items].filter((item) => item.index <= index || isOfWrite(item.record));
    const numbered = (number: number): LoggedReply => ({ forwardId: BigInt(number), response: null });
    const trimmedIndex = [...this.#trimmed.values()].reduce((last, own) => Math.max(last, own), 0);
    let { forgottenSeq } = this;
    const replies = items.flatMap(({ key, owner, index: own, record }): LoggedReply[] => {
      const isSkipped = own <= trimmedIndex;
      if (isOfWrite(record)) {
        if (isSkipped) forgottenSeq = Math.max(forgottenSeq, record.seq);
        record = own > index ? uncommitted(record) : own <= erasure ? { ...record, answer: noAnswer } : record;
      }
      return [
        ...[Math.min(own, index), ...(isSkipped ? [0] : [])].map(numbered),
        { forwardId: key, response: { kind: "json", bytes: encodeKeyRecord(record, owner) } },
      ];
    });
    const ending = [this.forgottenIndex, ...[...this.#trimmed].flat(), Math.max(this.forgottenIndex, trimmedIndex)];
    return { index, forgottenSeq, replies: encodeReplies([...replies, ...ending.map(numbered)], this.#bytesMax) };
  }

  /**
   * Replaces the content by what a checkpoint has saved or a snapshot has brought, if that fits the log, which has the entries after
   * `base` through `last`. Otherwise all receipts through `base` are lost.
   */
  restore(saved: SavedReceipts | null, base: LogIndex, last: LogIndex): void {
    this.#evict(Number.POSITIVE_INFINITY);
    this.#trimmed.clear();
    this.hasReceipts = false;
    // Nothing tells when the writes without a receipt ran, and 0.5.0 saved no mark of a load before the first receipt.
    if (base > 0) this.#evictedMs = this.#clock.monotonicMs();
    if (saved === null || saved.index < base || saved.index > last) {
      this.#gapEnd = this.forgottenIndex = base;
      if (base > 0) this.forgottenSeq = Math.max(this.forgottenSeq, Math.ceil(this.#clock.nowMs() * 1000) + aheadUsMax);
      return;
    }
    [this.#gapEnd, this.forgottenIndex, this.forgottenSeq] = [logIndex(0), logIndex(0), saved.forgottenSeq];
    const replies = [...(decodeReplies(saved.replies) ?? [])];
    const ending = replies.splice(replies.findLastIndex(({ response }) => response !== null) + 1);
    const [forgotten, ...pairs] = ending.map(({ forwardId }) => logIndex(Number(forwardId)));
    for (let at = 1; at < pairs.length; at += 2) this.#trimmed.set(pairs[at - 1] ?? 0, pairs[at] ?? saved.index);
    this.hasReceipts = this.#trimmed.size > 0 && saved.forgottenSeq > 0;
    this.forgottenIndex = forgotten ?? logIndex(saved.forgottenSeq > 0 ? saved.index : 0);
    let index: LogIndex | null = null;
    for (const { forwardId, response } of replies) {
      if (response === null) {
        index ??= logIndex(Number(forwardId));
        continue;
      }
      index ??= saved.index;
      this.#store(forwardId, index, decodeKeyRecord(forwardId, index, response.bytes), ownerIn(response.bytes));
      index = null;
    }
    this.#gapEnd = saved.index;
  }

  #add(item: Item): void {
    this.#items.add(item);
    const others = this.#byKey.get(item.key);
    if (others === undefined) this.#byKey.set(item.key, [item]);
    else others.push(item);
    this.#bytes += bytesOf(item);
  }

  /** Makes room at the expense of the owners that have most. Items without an owner are only ever evicted oldest first. */
  #trimLargest(): void {
    const excessBytes = this.#bytes - 0.9 * this.#bytesMax;
    if (excessBytes <= 0) return;
    const owned = new Map<number, number>();
    for (const item of this.#items) owned.set(item.owner, (owned.get(item.owner) ?? 0) + bytesOf(item));
    const keptBytes = Math.max(protectedShare * this.#bytesMax, Math.max(...owned.values()) - excessBytes);
    for (const item of this.#items) {
      const ownedBytes = owned.get(item.owner) ?? 0;
      if (item.owner === 0 || ownedBytes <= keptBytes) continue;
      owned.set(item.owner, ownedBytes - bytesOf(item));
      this.#noteLoss(item.owner, item.index);
      this.#trimmedMs = Math.max(this.#trimmedMs, item.addedMs);
      this.#forget(item);
    }
  }

  /** Evicts the oldest items. */
  #evict(expiredMs: number, throughPosition = 0): void {
    for (const item of this.#items) {
      if (item.addedMs > expiredMs && item.position > throughPosition && this.#bytes <= 0.9 * this.#bytesMax) break;
      const { key, owner, index, record } = item;
      // Without its link, a lookup no longer learns what the former name has lost.
      if (record.type === "link") this.#noteLoss(ownerOf(key), this.#lastLoss(record.source, index));
      else if (record.type === "load-mark" && owner !== 0) this.#noteLoss(owner, index);
      else this.forgottenIndex = logIndex(Math.max(this.forgottenIndex, index));
      this.#evictedMs = Math.max(this.#evictedMs, item.addedMs);
      this.#forget(item);
    }
    const oldestIndex = this.#items.values().next().value?.index ?? Number.POSITIVE_INFINITY;
    for (const [owner, index] of this.#trimmed)
      if (index <= this.forgottenIndex && index < oldestIndex) this.#trimmed.delete(owner);
  }

  /** Returns the last entry through `endIndex` from which the owner of a scope may have lost an item, according to `#trimmed`. */
  #lastLoss(scope: bigint, endIndex: number): number {
    return Math.min(endIndex, this.#trimmed.get(ownerOf(scope)) ?? 0);
  }

  #noteLoss(owner: number, index: number): void {
    if (index > (this.#trimmed.get(owner) ?? 0)) this.#trimmed.set(owner, logIndex(index));
  }

  #forget(item: Item): void {
    if (isOfWrite(item.record)) this.forgottenSeq = Math.max(this.forgottenSeq, item.record.seq);
    this.#drop(item);
  }

  #drop(item: Item): void {
    this.#items.delete(item);
    const all = this.#byKey.get(item.key) ?? [];
    if (all.length > 1) all.splice(all.indexOf(item), 1);
    else this.#byKey.delete(item.key);
    this.#bytes -= bytesOf(item);
  }
}
