/**
 * The stored forms of key records, in log entries and in saved receipts. Every calculation here is part of the data format.
 *
 * A record is stored as a `LoggedReply` whose forward ID is the record's ID. Each kind has the layout of a receipt:
 *
 * | record      | ID   | stored as                                                                                   |
 * |-------------|------|---------------------------------------------------------------------------------------------|
 * | receipt     | odd  | itself                                                                                      |
 * | uncommitted | odd  | a receipt with half a number less, which sorts between its write and the previous one       |
 * | renamed     | even | a receipt with the source's scope as its digest                                             |
 * | loaded      | even | a failed receipt with the index as its number                                               |
 */

import { type LogIndex, logIndex } from "../../base/mod.ts";
import type { Receipt } from "../../sql/results/mod.ts";
import { type KeyRecord, type LoggedRecord, noAnswer, type ReceiptSnapshot } from "./key-records.ts";
import { decodeReplies, encodeReplies, type LoggedReply, receiptHeadBytes, receiptMark } from "./logged-replies.ts";

/** An encoded `ReceiptSnapshot`, for the file `receipts` and for a node that installs a snapshot. */
export interface SavedReceipts {
  readonly index: LogIndex;
  readonly forgottenSeq: number;
  readonly replies: Uint8Array<ArrayBuffer>;
}

const at = { failed: 1, owner: 2, size: 4, seq: 8, digest: 16, answer: receiptHeadBytes } as const;
/** Added to the size in a receipt with a hashed subject. A leader of 0.8.0 that finds one hashes its keys even while a member is away. */
const hashedMark = 2 ** 31;

/** Returns the even number that stands for a database's name. */
export const scopeOf = (name: string): bigint =>
  [...name].reduce(
    (sum, letter) => BigInt.asUintN(64, (sum ^ BigInt(2 * letter.charCodeAt(0))) * 0x9e3779b97f4a7c15n),
    0n,
  );

/** The scope of the default database, which stores all others. */
export const defaultScope = 0n;

/** Returns the 16 bits, never 0, by which a receipt tells its database. A few databases share them. */
export const ownerOf = (scope: bigint): number => 1 + (Number(scope >> 48n) % 0xffff);

/** What a record is about, unless that is a key: its database's name, a load, or a load before the cluster's first receipt. */
export const subjects = { name: 0n, load: 2n, earlyLoad: 6n } as const;

/** Returns the subject for 16 digits of an automatic key, or of its hash. Each try of a lease's grant gets the next odd number. */
export const subjectOfKey = (randomHex: string, tries: bigint): bigint =>
  BigInt.asUintN(64, (BigInt(`0x${randomHex}`) | 1n) + 2n * tries);

/** Returns the ID of the records about a subject in one database. Anybody who knows the name can recover the subject. */
export const recordIdOf = (subject: bigint, scope: bigint): bigint => subject ^ scope;

/** Turns the ID of a database's loads into that of its early loads. */
export const earlyLoadIdOf = (loadId: bigint): bigint => loadId ^ subjects.load ^ subjects.earlyLoad;

/** Returns the owner for the ID of a rename or load, which differs from its scope only in bits that `ownerOf` ignores. */
export const ownerOfLineage = (id: bigint): number => ownerOf(id);

/** `seq` must not be null, which holds for automatic keys. */
export function encodeReceipt({ seq, isHashed, digest, failed, size, answer }: Receipt, owner = 0): Uint8Array {
  const bytes = new Uint8Array(at.answer + answer.length);
  const view = new DataView(bytes.buffer);
  bytes[0] = receiptMark;
  bytes[at.failed] = Number(failed);
  view.setUint16(at.owner, owner, true);
  view.setUint32(at.size, isHashed === true ? size + hashedMark : size, true);
  view.setFloat64(at.seq, seq ?? 0, true);
  view.setBigInt64(at.digest, digest, true);
  bytes.set(answer, at.answer);
  return bytes;
}

export function encodeKeyRecord(record: KeyRecord, owner = 0): Uint8Array {
  switch (record.type) {
    case "receipt":
      return encodeReceipt(record, owner);
    case "uncommitted":
      return encodeReceipt({ ...record, seq: record.seq - 0.5 }, owner);
    case "renamed":
      return encodeReceipt({ seq: 0, digest: record.source, failed: false, size: 0, answer: noAnswer }, owner);
    case "loaded":
      return encodeReceipt({ seq: record.index, digest: 0n, failed: true, size: 0, answer: noAnswer }, owner);
  }
}

/** `index` is that of the record's entry. The result shares no memory with `bytes`. */
export function decodeKeyRecord(id: bigint, index: LogIndex, bytes: Uint8Array): LoggedRecord {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const owner = view.getUint16(at.owner, true);
  const digest = view.getBigInt64(at.digest, true);
  const failed = bytes[at.failed] === 1;
  if ((id & 1n) === 0n) {
    const record: KeyRecord = failed
      ? { type: "loaded", index }
      : { type: "renamed", source: BigInt.asUintN(64, digest) };
    return { id, owner, index, record };
  }
  const storedSeq = view.getFloat64(at.seq, true);
  const type = Number.isInteger(storedSeq) ? "receipt" : "uncommitted";
  const storedSize = view.getUint32(at.size, true);
  const answer = new Uint8Array(bytes.subarray(at.answer));
  const record = { type, seq: Math.ceil(storedSeq), digest, failed, size: storedSize % hashedMark, answer } as const;
  return { id, owner, index, record: storedSize < hashedMark ? record : { ...record, isHashed: true } };
}

/** Wraps an encoded record for `encodeReplies`. */
export const recordReply = (id: bigint, bytes: Uint8Array): LoggedReply => ({
  forwardId: id,
  response: { kind: "json", bytes },
});

/** Returns what an entry stores when a database gets a name. An empty database is its own source. */
export const renameRecordOf = (name: string, source: string): LoggedReply =>
  recordReply(recordIdOf(subjects.name, scopeOf(name)), encodeKeyRecord({ type: "renamed", source: scopeOf(source) }));

/** Returns what an entry stores for a load. The index stays 0, because a reader takes that of the entry. */
export const loadRecordOf = (database = ""): LoggedReply =>
  recordReply(recordIdOf(subjects.load, scopeOf(database)), encodeKeyRecord({ type: "loaded", index: 0 }));

/** A number is stored as a forward ID without a response. */
const numberReply = (number: number): LoggedReply => ({ forwardId: BigInt(number), response: null });

/** Each item follows its index. At the end come `forgottenIndex` and the pairs of `trimmed`. Answers beyond `bytesMax` are left out. */
export function encodeReceiptSnapshot(snapshot: ReceiptSnapshot, bytesMax: number): SavedReceipts {
  const { forgottenIndex, forgottenSeq, trimmed } = snapshot;
  const replies = snapshot.items.flatMap(({ id, owner, index, record }) => [
    numberReply(Math.min(index, snapshot.index)),
    recordReply(id, encodeKeyRecord(record, owner)),
  ]);
  const ending = [forgottenIndex, ...[...trimmed].flat()].map(numberReply);
  return { index: snapshot.index, forgottenSeq, replies: encodeReplies([...replies, ...ending], bytesMax) };
}

/**
 * Receipts saved by 0.3.0 have no numbers, so their items and evictions are all dated to the snapshot's entry. Those saved by 0.5.0 to 0.8.0
 * may have a further number before an item and at the end, which is ignored.
 */
export function decodeReceiptSnapshot({ index, forgottenSeq, replies }: SavedReceipts): ReceiptSnapshot {
  const items: LoggedRecord[] = [];
  let numbers: LogIndex[] = [];
  for (const { forwardId, response } of decodeReplies(replies) ?? []) {
    if (response === null) numbers.push(logIndex(Number(forwardId)));
    else {
      items.push(decodeKeyRecord(forwardId, numbers[0] ?? index, response.bytes));
      numbers = [];
    }
  }
  const [forgottenIndex = logIndex(forgottenSeq > 0 ? index : 0), ...pairs] = numbers;
  const trimmed = new Map<number, LogIndex>();
  for (let end = 1; end < pairs.length; end += 2) trimmed.set(pairs[end - 1] ?? 0, pairs[end] ?? index);
  return { index, items, forgottenIndex, forgottenSeq, trimmed };
}
