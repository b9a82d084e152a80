/** The stored forms of what the log remembers for automatic keys. See `AutomaticKeys`. */

import type { Receipt } from "../../sql/results/mod.ts";

/**
 * An `uncommitted` receipt stands for a write that can still run, while delayed copies of the client's earlier writes are refused. It has
 * no answer, and is stored with half a number less.
 */
type WriteRecord = Receipt & { readonly type: "receipt" | "uncommitted"; readonly seq: number };

/** All have the layout of a receipt. Links and load marks have even forward IDs, and a load mark is stored as a failed link. */
export type KeyRecord =
  | WriteRecord
  /** A name now belongs to another database, which inherits the earlier receipts of the scope `source`, or none if that is its own. */
  | { readonly type: "link"; readonly source: bigint }
  /** A database has got data from elsewhere, so earlier receipts no longer tell which writes it contains. `index` is 0 in the log. */
  | { readonly type: "load-mark"; readonly index: number };

export const isOfWrite = (record: KeyRecord): record is WriteRecord =>
  record.type === "receipt" || record.type === "uncommitted";

export const noAnswer = new Uint8Array(0);
const at = { failed: 1, owner: 2, size: 4, seq: 8, digest: 16, answer: 24 } as const;

/** The length of a receipt without its answer. */
export const receiptHeadBytes = at.answer;

/** A receipt is stored as a `LoggedReply`, which older releases can read. No other reply begins with this byte, which is invalid in UTF-8. */
const mark = 0xff;

export const isReceipt = (bytes: Uint8Array): boolean => bytes.length >= at.answer && bytes[0] === mark;

/**
 * Returns the 16 bits, never 0, by which a receipt tells its database. A few databases share them. The calculation is part of the log's
 * format.
 */
export const ownerOf = (scope: bigint): number => 1 + (Number(scope >> 48n) % 0xffff);

/**
 * Returns 0 for a link, and for a receipt that a release up to 0.4.0 has written or saved. A load mark has an owner only if it concerns a
 * single database, and a release after 0.6.0 has saved it.
 */
export const ownerIn = (bytes: Uint8Array): number => (bytes[at.owner] ?? 0) | ((bytes[at.owner + 1] ?? 0) << 8);

/** `seq` must not be null, which holds for automatic keys. */
export function encodeReceipt({ seq, digest, failed, size, answer }: Receipt, owner = 0): Uint8Array {
  const bytes = new Uint8Array(at.answer + answer.length);
  const view = new DataView(bytes.buffer);
  bytes[0] = mark;
  bytes[at.failed] = Number(failed);
  view.setUint16(at.owner, owner, true);
  view.setUint32(at.size, size, true);
  view.setFloat64(at.seq, seq ?? 0, true);
  view.setBigInt64(at.digest, digest, true);
  bytes.set(answer, at.answer);
  return bytes;
}

/** Returns the stored number, which orders the records of one key. */
export function rankOf(record: KeyRecord): number {
  switch (record.type) {
    case "receipt":
      return record.seq;
    case "uncommitted":
      return record.seq - 0.5;
    case "link":
      return 0;
    case "load-mark":
      return record.index;
  }
}

/** Returns what replaces the receipt of a write that is not committed. */
export const uncommitted = (record: WriteRecord): WriteRecord => ({ ...record, type: "uncommitted", answer: noAnswer });

export function encodeKeyRecord(record: KeyRecord, owner = 0): Uint8Array {
  const seq = rankOf(record);
  if (isOfWrite(record)) return encodeReceipt({ ...record, seq }, owner);
  const digest = record.type === "link" ? record.source : 0n;
  return encodeReceipt({ seq, digest, failed: record.type === "load-mark", size: 0, answer: noAnswer }, owner);
}

/** `index` is that of the record's entry. The result shares no memory with `bytes`. */
export function decodeKeyRecord(forwardId: bigint, index: number, bytes: Uint8Array): KeyRecord {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const [digest, failed] = [view.getBigInt64(at.digest, true), bytes[at.failed] === 1];
  if ((forwardId & 1n) === 0n)
    return failed ? { type: "load-mark", index } : { type: "link", source: BigInt.asUintN(64, digest) };
  const [rank, size] = [view.getFloat64(at.seq, true), view.getUint32(at.size, true)];
  const type = Number.isInteger(rank) ? "receipt" : "uncommitted";
  return { type, seq: Math.ceil(rank), digest, failed, size, answer: new Uint8Array(bytes.subarray(at.answer)) };
}

/**
 * Returns the even number that stands for a database's name, or 0 for the default database. The forward ID of a receipt is its odd key XOR this
 * scope. The calculation is part of the log's format.
 */
export const scopeOf = (name: string): bigint =>
  [...name].reduce(
    (sum, letter) => BigInt.asUintN(64, (sum ^ BigInt(2 * letter.charCodeAt(0))) * 0x9e3779b97f4a7c15n),
    0n,
  );

/** The forward ID of a link is the scope of the name that it is for. */
export const encodeLink = (source: string): Uint8Array => encodeKeyRecord({ type: "link", source: scopeOf(source) });

/** The forward ID of a load mark is even, so that 0.3.0 takes the mark for the link of a name that nobody has. */
export const loadMarkKeyOf = (scope: bigint): bigint => 2n ^ scope;

export const loadMark = encodeKeyRecord({ type: "load-mark", index: 0 });
