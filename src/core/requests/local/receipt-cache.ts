import { type LogIndex, logIndex, partitionPoint, present } from "../../base/mod.ts";
import type { Clock } from "../../ports/mod.ts";
import type { SavedReceipts } from "../../storage/files/mod.ts";
import {
  decodeReceipt,
  decodeReplies,
  encodeReceipt,
  encodeReplies,
  type LoggedReply,
  loadMark,
  loadMarkKey,
} from "../../storage/log/mod.ts";

type Receipt = ReturnType<typeof decodeReceipt>;

/** How far the clock of a client of 0.3.0 may be ahead of the leader's. */
export const aheadUsMax = 5_000_000;
/** A client retries for seconds, but an application may repeat a write later with the key of its error. */
const keepMs = 3_600_000;
const bytesMaxDefault = 8 * 1024 * 1024;
/** Memory charged for each receipt on top of its answer. */
const overheadBytes = 400;
/** The most links that a lookup follows. A cache full of renames would otherwise block the main thread for 14 ms per write. */
const linksMax = 100;
const noAnswer = new Uint8Array(0);

/**
 * Replaces the receipt of a write that is not committed. Its number lies between that write's and all earlier ones, so the write can still
 * run, while delayed copies of the client's earlier writes are refused.
 */
const before = (receipt: Receipt): Receipt => ({ ...receipt, seq: receipt.seq - 0.5, answer: noAnswer });

/** A receipt, a link (see `encodeLink`) or a load mark in the cache. */
interface Item {
  readonly key: bigint;
  /** The item's rank in the log, which also orders the items of one entry. */
  readonly position: number;
  /** Monotonic time. */
  readonly addedMs: number;
  index: LogIndex;
  receipt: Receipt;
}

const isLink = (key: bigint): boolean => (key & 1n) === 0n;

/** Returns how many items of a list, which is oldest first, come before a position. */
const countBefore = (items: readonly Item[], position: number): number =>
  partitionPoint(0, items.length, (at) => present(items[at], "the place is in the list").position < position);

/** The newest receipt of each automatic key in this node's log, and in the entries that checkpoints have replaced. */
export class ReceiptCache {
  /** No receipt that was dropped came from a later entry. So a write that began after this one and has an unknown key has not run. */
  forgottenIndex = logIndex(0);
  /** The same for keys without a ticket: no receipt that was dropped had a higher number. */
  forgottenSeq = 0;
  readonly #clock: Clock;
  readonly #bytesMax: number;
  /** Oldest first. */
  readonly #items = new Set<Item>();
  /** Each list is oldest first. A key has several items only if several databases have had its name. */
  readonly #byKey = new Map<bigint, Item[]>();
  /** The receipts up to this entry are lost, or were restored. */
  #gapEnd = logIndex(0);
  #bytes = 0;
  #addedCount = 0;

  constructor(clock: Clock, bytesMax = bytesMaxDefault) {
    this.#clock = clock;
    this.#bytesMax = bytesMax;
  }

  get isEmpty(): boolean {
    return this.#items.size === 0;
  }

  /**
   * Returns a key's newest receipt in the database that now has this scope, including those from before a rename or copy. If that
   * takes more than `linksMax` links, forgets everything older, so read `forgottenIndex` afterwards.
   */
  find(key: bigint, scope = 0n): Receipt | undefined {
    // Each step covers the time from `link` to `end`, in which the database or its original had the scope `source`.
    for (let source = scope, end = Number.POSITIVE_INFINITY, links = 0; ; links++) {
      const [named, own] = [this.#byKey.get(source) ?? [], this.#byKey.get(key ^ scope ^ source) ?? []];
      const link = named[countBefore(named, end) - 1];
      let newest: Receipt | undefined;
      for (const { receipt } of own.slice(countBefore(own, link?.position ?? 0), countBefore(own, end)))
        if (receipt.seq > (newest?.seq ?? 0)) newest = receipt;
      if (newest !== undefined || link === undefined) return newest;
      const origin = BigInt.asUintN(64, link.receipt.digest);
      if (origin === source) return undefined;
      if (links === linksMax) return void this.#evict(Number.NEGATIVE_INFINITY, link.position);
      [source, end] = [origin, link.position];
    }
  }

  /** Returns whether a write has run in any database that ever had the name for which `key` is scoped. */
  hasRun(key: bigint, seq: number): boolean {
    return this.#byKey.get(key)?.some(({ receipt }) => receipt.seq >= seq) ?? false;
  }

  /** Returns the index of the last load into the database with this scope or into all databases, or 0. */
  lastLoad(scope: bigint): number {
    return Math.max(this.find(loadMarkKey)?.seq ?? 0, this.find(loadMarkKey ^ scope, scope)?.seq ?? 0);
  }

  /** Called for an entry that replaces all databases. The file may come from another cluster, and keys without a ticket don't tell. */
  replaced(index: LogIndex): void {
    if (index <= this.#gapEnd) return;
    this.logged(loadMarkKey, index, loadMark);
    this.forgottenSeq = Math.max(this.forgottenSeq, Math.ceil(this.#clock.nowMs() * 1000) - 1);
  }

  logged(key: bigint, index: LogIndex, bytes: Uint8Array): void {
    // A link affects only earlier receipts, and must not count as a sign that all members know receipts.
    if (index <= this.#gapEnd || (isLink(key) && this.isEmpty)) return;
    const decoded = decodeReceipt(bytes);
    // A load mark is numbered by its entry, so that `find` returns the newest.
    const receipt = isLink(key) && decoded.failed ? { ...decoded, seq: index } : decoded;
    const last = this.#byKey.get(key)?.at(-1);
    // A number that isn't higher comes from a database that has reused the name. The earlier database may still need its receipt.
    if (last !== undefined && !isLink(key) && receipt.seq > last.receipt.seq) this.#drop(last);
    const addedMs = this.#clock.monotonicMs();
    this.#add({ key, position: ++this.#addedCount, addedMs, index, receipt });
    // A scan from the start of a Set has to skip its deleted slots, so evict in batches.
    if (this.#bytes > this.#bytesMax || this.#addedCount % 1024 === 0) this.#evict(addedMs - keepMs);
  }

  /** Called when the entries from `from` on are truncated. */
  cut(from: LogIndex): void {
    for (const item of this.#items) {
      if (item.index < from) continue;
      if (isLink(item.key)) this.#drop(item);
      else {
        this.#bytes -= item.receipt.answer.length;
        [item.index, item.receipt] = [logIndex(from - 1), before(item.receipt)];
      }
    }
  }

  /**
   * Returns the content as of a committed entry. Answers through `erasure` are left out, because they may quote a dropped database. Each
   * item follows its index, and `forgottenIndex` comes last. These numbers are forward IDs without a response, which 0.3.0 skips.
   */
  save(index: LogIndex, erasure = 0): SavedReceipts {
    const items = [...this.#items].filter((item) => item.index <= index || !isLink(item.key));
    const numbered = (number: number): LoggedReply => ({ forwardId: BigInt(number), response: null });
    const replies = items.flatMap(({ key, index: own, receipt }): LoggedReply[] => {
      const kept = own > index ? before(receipt) : own <= erasure ? { ...receipt, answer: noAnswer } : receipt;
      return [
        numbered(Math.min(own, index)),
        { forwardId: key, response: { kind: "json", bytes: encodeReceipt(kept) } },
      ];
    });
    replies.push(numbered(this.forgottenIndex));
    return { index, forgottenSeq: this.forgottenSeq, replies: encodeReplies(replies, this.#bytesMax) };
  }

  /**
   * Replaces the content by what a checkpoint has saved or a snapshot has brought, if that fits the log, which has the entries after
   * `base` through `last`. Otherwise all receipts through `base` are lost.
   */
  restore(saved: SavedReceipts | null, base: LogIndex, last: LogIndex): void {
    this.#evict(Number.POSITIVE_INFINITY);
    if (saved === null || saved.index < base || saved.index > last) {
      this.#gapEnd = this.forgottenIndex = base;
      if (base > 0) this.forgottenSeq = Math.max(this.forgottenSeq, Math.ceil(this.#clock.nowMs() * 1000) + aheadUsMax);
      return;
    }
    [this.#gapEnd, this.forgottenIndex, this.forgottenSeq] = [logIndex(0), logIndex(0), saved.forgottenSeq];
    let index: LogIndex | null = null;
    for (const { forwardId, response } of decodeReplies(saved.replies) ?? []) {
      if (response !== null) this.logged(forwardId, index ?? saved.index, response.bytes);
      index = response === null ? logIndex(Number(forwardId)) : null;
    }
    this.forgottenIndex = logIndex(Math.max(this.forgottenIndex, index ?? (saved.forgottenSeq > 0 ? saved.index : 0)));
    this.#gapEnd = saved.index;
  }

  #add(item: Item): void {
    this.#items.add(item);
    const others = this.#byKey.get(item.key);
    if (others === undefined) this.#byKey.set(item.key, [item]);
    else others.push(item);
    this.#bytes += overheadBytes + item.receipt.answer.length;
  }

  #evict(expiredMs: number, throughPosition = 0): void {
    for (const item of this.#items) {
      if (item.addedMs > expiredMs && item.position > throughPosition && this.#bytes <= 0.9 * this.#bytesMax) return;
      if (!isLink(item.key)) {
        this.forgottenIndex = logIndex(Math.max(this.forgottenIndex, item.index));
        this.forgottenSeq = Math.max(this.forgottenSeq, Math.ceil(item.receipt.seq));
      }
      this.#drop(item);
    }
  }

  #drop(item: Item): void {
    this.#items.delete(item);
    const all = this.#byKey.get(item.key) ?? [];
    if (all.length > 1) all.splice(all.indexOf(item), 1);
    else this.#byKey.delete(item.key);
    this.#bytes -= overheadBytes + item.receipt.answer.length;
  }
}
