import { type LogIndex, logIndex, partitionPoint, present } from "../../base/mod.ts";
import type { SavedReceipts } from "../../storage/files/mod.ts";
import { decodeReceipt, decodeReplies, encodeReceipt, encodeReplies } from "../../storage/log/mod.ts";

type Receipt = ReturnType<typeof decodeReceipt>;

/** How far a client's clock may be ahead of the leader's. */
export const aheadUsMax = 5_000_000;
/** A client retries for seconds, but an application may repeat a write later with the key of its error. */
const keepUs = 3_600_000_000;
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

/** A receipt or a link (see `encodeLink`) in the cache. */
interface Item {
  readonly key: bigint;
  /** The item's rank in the log, which also orders the items of one entry. */
  readonly position: number;
  index: LogIndex;
  receipt: Receipt;
}

const isLink = (key: bigint): boolean => (key & 1n) === 0n;

/** Returns how many items of a list, which is oldest first, come before a position. */
const countBefore = (items: readonly Item[], position: number): number =>
  partitionPoint(0, items.length, (at) => present(items[at], "the place is in the list").position < position);

/** The newest receipt of each automatic key in this node's log, and in the entries that checkpoints have replaced. */
export class ReceiptCache {
  /** No receipt that was dropped had a higher number. So a write with a higher one and an unknown key has not run. */
  forgottenSeq = 0;
  readonly #bytesMax: number;
  /** Oldest first. */
  readonly #items = new Set<Item>();
  /** Each list is oldest first. A key has several items only if several databases have had its name. */
  readonly #byKey = new Map<bigint, Item[]>();
  /** The receipts up to this entry are lost, or were restored. */
  #gapEnd = logIndex(0);
  #bytes = 0;
  #addedCount = 0;

  constructor(bytesMax = bytesMaxDefault) {
    this.#bytesMax = bytesMax;
  }

  get isEmpty(): boolean {
    return this.#items.size === 0;
  }

  /**
   * Returns a key's newest receipt in the database that now has this scope, including those from before a rename or copy. If that
   * takes more than `linksMax` links, forgets everything older, so read `forgottenSeq` afterwards.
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

  logged(key: bigint, index: LogIndex, bytes: Uint8Array): void {
    // A link affects only earlier receipts, and must not count as a sign that all members know receipts.
    if (index <= this.#gapEnd || (isLink(key) && this.isEmpty)) return;
    const receipt = decodeReceipt(bytes);
    const last = this.#byKey.get(key)?.at(-1);
    // A number that isn't higher comes from a database that has reused the name. The earlier database may still need its receipt.
    if (last !== undefined && receipt.seq > last.receipt.seq) this.#drop(last);
    this.#add({ key, position: ++this.#addedCount, index, receipt });
    // A scan from the start of a Set has to skip its deleted slots, so evict in batches.
    if (this.#bytes > this.#bytesMax || this.#addedCount % 1024 === 0) this.#evict(receipt.seq - keepUs);
  }

  /** Called when the entries from `from` on are truncated. */
  cut(from: LogIndex): void {
    for (const item of this.#items) {
      if (item.index < from) continue;
      if (isLink(item.key)) this.#drop(item);
      else {
        this.#bytes -= item.receipt.answer.length;
        [item.index, item.receipt] = [logIndex(0), before(item.receipt)];
      }
    }
  }

  /** Forgets everything, because a snapshot has replaced the entries through `index`. `nowMs` is the time of day. */
  skip(index: LogIndex, nowMs: number): void {
    this.#evict(Number.POSITIVE_INFINITY);
    this.#gapEnd = index;
    this.forgottenSeq = Math.max(this.forgottenSeq, Math.ceil(nowMs * 1000) + aheadUsMax);
  }

  /** Returns the content as of a committed entry. Answers through `erasure` are left out, because they may quote a dropped database. */
  save(index: LogIndex, erasure = 0): SavedReceipts {
    const items = [...this.#items].filter((item) => item.index <= index || !isLink(item.key));
    const replies = items.map(({ key, index: own, receipt }) => {
      const kept = own > index ? before(receipt) : own <= erasure ? { ...receipt, answer: noAnswer } : receipt;
      return { token: key, response: { kind: "json", bytes: encodeReceipt(kept) } } as const;
    });
    return { index, forgottenSeq: this.forgottenSeq, replies: encodeReplies(replies, this.#bytesMax) };
  }

  /** Starts from what the last checkpoint has saved, if that fits the log, which has the entries after `base` through `last`. */
  restore(saved: SavedReceipts | null, base: LogIndex, last: LogIndex, nowMs: number): void {
    if (saved !== null && saved.index >= base && saved.index <= last) {
      this.forgottenSeq = saved.forgottenSeq;
      for (const { token: key, response } of decodeReplies(saved.replies) ?? [])
        if (response !== null) this.logged(key, saved.index, response.bytes);
      this.#gapEnd = saved.index;
    } else if (base > 0) this.skip(base, nowMs);
  }

  #add(item: Item): void {
    this.#items.add(item);
    const others = this.#byKey.get(item.key);
    if (others === undefined) this.#byKey.set(item.key, [item]);
    else others.push(item);
    this.#bytes += overheadBytes + item.receipt.answer.length;
  }

  #evict(expiredSeq: number, throughPosition = 0): void {
    for (const item of this.#items) {
      const { seq } = item.receipt;
      if (seq > expiredSeq && item.position > throughPosition && this.#bytes <= 0.9 * this.#bytesMax) return;
      this.forgottenSeq = Math.max(this.forgottenSeq, Math.ceil(seq));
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
