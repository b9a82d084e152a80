import { assert, type Brand, done, failed, type LogIndex, logIndex, type Outcome } from "../../base/mod.ts";

/** Litestream's transaction ID: numbers the database's states in a backup replica from 1, one per level 0 file. A safe integer. */
export type Txid = Brand<number, "Txid">;

/** Asserts that the number is a TXID. */
export function txid(value: number): Txid {
  assert(Number.isSafeInteger(value) && value > 0, `expected a positive integer TXID, found ${value}`);
  return value as Txid;
}

/** Returns the 16 hexadecimal digits that Litestream uses. */
export const txidText = (value: Txid): string => value.toString(16).padStart(16, "0");

/** The inverse of `txidText`. Returns null for anything else. */
export function parseTxid(text: string): Txid | null {
  const value = /^[0-9a-f]{16}$/.test(text) ? Number.parseInt(text, 16) : 0;
  return value > 0 && Number.isSafeInteger(value) ? txid(value) : null;
}

/** The transactions that a file covers: it takes the database from the state before `first` to `last`. */
export interface TxidRange {
  readonly first: Txid;
  readonly last: Txid;
}

/** Returns a file's name in its level's directory. */
export const ltxName = (first: Txid, last: Txid): string => `${txidText(first)}-${txidText(last)}.ltx`;

/** Returns null if this is not the name of an LTX file. */
export function parseLtxName(name: string): TxidRange | null {
  const [, firstText = "", lastText = ""] = /^(.{16})-(.{16})\.ltx$/.exec(name) ?? [];
  const [first, last] = [parseTxid(firstText), parseTxid(lastText)];
  return first === null || last === null || first > last ? null : { first, last };
}

/** The last entry of quolite's log that a level 0 file contains. */
interface EntryMark {
  readonly index: LogIndex;
  /** Rolling checksum of the database after the entry. */
  readonly checksum: bigint;
}

export interface LtxTimes {
  /** Unix time of the newest change in the file. */
  readonly timeMs: number;
  /** That time by a second clock: the same if it agrees, and null if the writer had none. */
  readonly secondOpinionMs: number | null;
}

export interface LtxHeader extends TxidRange, LtxTimes {
  readonly pageSize: number;
  /** Number of pages in the database after this file. */
  readonly pageCount: number;
  /** Null in all levels but 0. Files by Litestream have a meaningless one or none. */
  readonly entry: EntryMark | null;
}

/** A header with the fields that only readers need. */
export interface FoundHeader extends LtxHeader {
  /** Whether the file has checksums of the database before and after it. quolite writes none. */
  readonly hasDatabaseChecksums: boolean;
}

export const ltxHeaderBytes = 100;
export const newerVersionError = "was written by a newer version";

const magic = 0x4c545831; // "LTX1"
const noDatabaseChecksums = 2;
/** The WAL offset that quolite's files claim, so that Litestream can continue in the same directory. */
const walPosition = 32;
const at = {
  magic: 0,
  flags: 4,
  pageSize: 8,
  pageCount: 12,
  firstTxid: 16,
  lastTxid: 24,
  timeMs: 32,
  checksumBefore: 40,
  walPosition: 48,
  walBytes: 56,
  entryChecksum: 64,
  entryIndex: 72,
  // Litestream writes zeros from here on, and ignores what it finds.
  secondOpinionMs: 80,
  // Bytes 88 to 95 are reserved, because stored files may have a number there.
} as const;

const isPageSize = (value: number): boolean => value >= 512 && value <= 65_536 && (value & (value - 1)) === 0;

/** Returns the first `ltxHeaderBytes` of a file. */
export function encodeLtxHeader(header: LtxHeader): Uint8Array<ArrayBuffer> {
  const { pageSize, pageCount, first, last, timeMs, entry } = header;
  assert(isPageSize(pageSize) && pageCount > 0 && first <= last, "the header of an LTX file is valid");
  const bytes = new Uint8Array(ltxHeaderBytes);
  const view = new DataView(bytes.buffer);
  view.setUint32(at.magic, magic);
  view.setUint32(at.flags, noDatabaseChecksums);
  view.setUint32(at.pageSize, pageSize);
  view.setUint32(at.pageCount, pageCount);
  view.setBigUint64(at.firstTxid, BigInt(first));
  view.setBigUint64(at.lastTxid, BigInt(last));
  view.setBigUint64(at.timeMs, BigInt(timeMs));
  view.setBigUint64(at.secondOpinionMs, BigInt(header.secondOpinionMs ?? 0));
  if (entry === null) return bytes;
  view.setBigUint64(at.walPosition, BigInt(walPosition));
  view.setBigUint64(at.entryChecksum, entry.checksum);
  view.setBigUint64(at.entryIndex, BigInt(entry.index));
  return bytes;
}

/** Parses the first `ltxHeaderBytes` of a file. */
export function parseLtxHeader(bytes: Uint8Array): Outcome<FoundHeader> {
  if (bytes.length < ltxHeaderBytes) return failed("is cut off");
  const view = new DataView(bytes.buffer, bytes.byteOffset, ltxHeaderBytes);
  const natural = (position: number): number => Number(view.getBigUint64(position));
  const flags = view.getUint32(at.flags);
  if (view.getUint32(at.magic) !== magic) return failed("is not an LTX file");
  if ((flags & ~noDatabaseChecksums) !== 0) return failed(newerVersionError);
  const [pageSize, pageCount] = [view.getUint32(at.pageSize), view.getUint32(at.pageCount)];
  const [first, last, timeMs] = [natural(at.firstTxid), natural(at.lastTxid), natural(at.timeMs)];
  const isValid = isPageSize(pageSize) && pageCount > 0 && first > 0 && first <= last;
  if (!isValid || !Number.isSafeInteger(last) || !Number.isSafeInteger(timeMs)) return failed("has a damaged header");
  const index = natural(at.entryIndex);
  const isMarked = natural(at.walPosition) === walPosition && natural(at.walBytes) === 0 && Number.isSafeInteger(index);
  const entry = isMarked ? { index: logIndex(index), checksum: view.getBigUint64(at.entryChecksum) } : null;
  const hasDatabaseChecksums = (flags & noDatabaseChecksums) === 0;
  const times = { timeMs, secondOpinionMs: natural(at.secondOpinionMs) || null };
  return done({ pageSize, pageCount, first: txid(first), last: txid(last), ...times, entry, hasDatabaseChecksums });
}
