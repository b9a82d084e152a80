import { type LogIndex, logIndex } from "../../base/mod.ts";
import type { SavedReceipts } from "../../storage/files/mod.ts";
import { decodeReceipt, decodeReplies, encodeReceipt, encodeReplies } from "../../storage/log/mod.ts";

type Receipt = ReturnType<typeof decodeReceipt>;

/** How far a client's clock may be ahead of the leader's. */
export const aheadUsMax = 5_000_000;
/** A client retries for seconds, but an application may repeat a write later with the key of its error. */
const keepUs = 3_600_000_000;
const bytesMaxDefault = 8 * 1024 * 1024;
/** Memory charged for each receipt on top of its answer. */
const overheadBytes = 320;
const noAnswer = new Uint8Array(0);

/**
 * Replaces the receipt of a write that is not committed. Its number lies between that write's and all earlier ones, so the write can still
 * run, while delayed copies of the client's earlier writes are refused.
 */
const before = (receipt: Receipt): Receipt => ({ ...receipt, seq: receipt.seq - 0.5, answer: noAnswer });

/** The newest receipt of each automatic key in this node's log, and in the entries that checkpoints have replaced. */
export class ReceiptCache {
  /** No receipt that was dropped had a higher number. So a write with a higher one and an unknown key has not run. */
  forgottenSeq = 0;
  readonly #bytesMax: number;
  /** Oldest first. `position` orders the receipts of one entry too. Even keys belong to links (see `encodeLink`). */
  readonly #byKey = new Map<
    bigint,
    { readonly index: LogIndex; readonly position: number; readonly receipt: Receipt }
  >();
  /** The receipts up to this entry are lost, or were restored. */
  #gapEnd = logIndex(0);
  #bytes = 0;
  #addedCount = 0;

  constructor(bytesMax = bytesMaxDefault) {
    this.#bytesMax = bytesMax;
  }

  get isEmpty(): boolean {
    return this.#byKey.size === 0;
  }

  find(key: bigint): Receipt | undefined {
    return this.#byKey.get(key)?.receipt;
  }

  /** Like `find`, but includes the receipts that the database with this scope has inherited by renames and copies. */
  findIn(scope: bigint, key: bigint): Receipt | undefined {
    let newest: Receipt | undefined;
    for (let source = scope, end = Number.POSITIVE_INFINITY; ; ) {
      const [own, link] = [this.#byKey.get(key ^ scope ^ source), this.#byKey.get(source)];
      if (own !== undefined && own.position < end && own.receipt.seq > (newest?.seq ?? 0)) newest = own.receipt;
      // A link with a fractional number was not committed.
      if (link === undefined || link.position >= end || !Number.isInteger(link.receipt.seq)) return newest;
      [source, end] = [BigInt.asUintN(64, link.receipt.digest), link.position];
    }
  }

  logged(key: bigint, index: LogIndex, bytes: Uint8Array): void {
    // There is nothing to inherit, and a link must not count as a sign that all members know receipts.
    if (key % 2n === 0n && this.isEmpty) return;
    const receipt = decodeReceipt(bytes);
    if (index <= this.#gapEnd || receipt.seq <= (this.find(key)?.seq ?? 0)) return;
    this.#set(key, index, receipt);
    // A scan from the start of a Map has to skip its deleted slots, so evict in batches.
    if (this.#bytes > this.#bytesMax || this.#addedCount % 1024 === 0) this.#evict(receipt.seq - keepUs);
  }

  /** Called when the entries from `from` on are truncated. */
  cut(from: LogIndex): void {
    for (const [key, { index, receipt }] of [...this.#byKey])
      if (index >= from) this.#set(key, logIndex(0), before(receipt));
  }

  /** Forgets everything, because a snapshot has replaced the entries through `index`. `nowMs` is the time of day. */
  skip(index: LogIndex, nowMs: number): void {
    this.#evict(Number.POSITIVE_INFINITY);
    this.#gapEnd = index;
    this.forgottenSeq = Math.max(this.forgottenSeq, Math.ceil(nowMs * 1000) + aheadUsMax);
  }

  /** Returns the content as of a committed entry. Answers through `erasure` are left out, because they may quote a dropped database. */
  save(index: LogIndex, erasure = 0): SavedReceipts {
    const replies = Array.from(this.#byKey, ([key, { index: own, receipt }]) => {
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

  #set(key: bigint, index: LogIndex, receipt: Receipt): void {
    this.#drop(key);
    this.#byKey.set(key, { index, position: ++this.#addedCount, receipt });
    this.#bytes += overheadBytes + receipt.answer.length;
  }

  #evict(expiredSeq: number): void {
    for (const [key, { receipt }] of this.#byKey) {
      if (receipt.seq > expiredSeq && this.#bytes <= 0.9 * this.#bytesMax) return;
      this.forgottenSeq = Math.max(this.forgottenSeq, Math.ceil(receipt.seq));
      this.#drop(key);
    }
  }

  #drop(key: bigint): void {
    const receipt = this.find(key);
    if (receipt !== undefined && this.#byKey.delete(key)) this.#bytes -= overheadBytes + receipt.answer.length;
  }
}
