import { done, failed, type Outcome } from "../../base/mod.ts";
import { EntryKind } from "./entry-header.ts";
import { aligned, alignment, getNatural, getWord, setNatural } from "./fields.ts";
import { decodeReplies, noReplies } from "./logged-replies.ts";

const version = 1;
/** Version of a body with row changes. */
const versionWithRows = 2;
/** Version of a body with page deltas (`stored-differences.ts`). It is never sent to other nodes. */
const versionWithDifferences = 3;
/** The same layout in a transaction of several entries. */
const versionWithSplitDifferences = 4;
/** ID of the only database. 1 is reserved for a system database. */
const userDatabase = 0;
const at = {
  version: 0,
  databaseId: 4,
  pageSize: 8,
  pageCount: 12,
  frameCount: 16,
  /** Number of words of 8 bytes. */
  answerWords: 20,
  partCount: 24,
  /** Zero in version 1. */
  rowBytes: 28,
  checksum: 32,
  leaderTimeMs: 40,
  answers: 48,
} as const;
const wordBytes = 8;
const hashBytes = 8;
const pgnoBytes = 4;

const inWords = (bytes: number): number => Math.ceil(bytes / wordBytes) * wordBytes;

/**
 * The header of a `pages` or `part` entry's body, which the pages follow. Between its fixed fields and the frame table are
 * the replies to idempotent requests (`encodeReplies`, in a `pages` entry only) and the row changes (`storage/rows`).
 */
export interface PagesHead {
  readonly pageSize: number;
  /** Number of pages in the database after the entry. In a part: after the whole transaction. */
  readonly pageCount: number;
  /** The database's rolling checksum after the entry; 0 in a part. */
  readonly checksum: bigint;
  /** Unix time in ms of the leader. */
  readonly leaderTimeMs: number;
  /** Number of `part` entries directly before this one that belong to it. */
  readonly partCount: number;
}

/** Returns the size of the body's header, which is the offset of the first page. */
export const pagesHeadBytes = (frameCount: number, answerBytes = 0, rowBytes = 0): number =>
  aligned(at.answers + answerBytes + inWords(rowBytes) + frameCount * (hashBytes + pgnoBytes));

/** Returns the size of a whole body. */
export const pagesBodyBytes = (frameCount: number, pageSize: number, answerBytes = 0, rowBytes = 0): number =>
  pagesHeadBytes(frameCount, answerBytes, rowBytes) + frameCount * pageSize;

/** Returns a number of pages that always fits into a body of `bodyBytes`; at least one. */
export const framesIn = (bodyBytes: number, pageSize: number): number =>
  Math.max(1, Math.floor((bodyBytes - aligned(at.answers + alignment)) / (pageSize + hashBytes + pgnoBytes)));

/**
 * Writes the header at the start of `into`, with `count` frames from `from` on. The length of `answers` must be a
 * multiple of 8. Returns a view of `rowBytes` bytes for the row changes, which the caller fills.
 */
export function encodePagesHead(
  into: Uint8Array,
  head: PagesHead,
  frames: {
    readonly pgnos: Uint32Array;
    readonly hashes: BigUint64Array;
    readonly from: number;
    readonly count: number;
  },
  answers: Uint8Array = noReplies,
  rowBytes = 0,
): Uint8Array {
  const headBytes = pagesHeadBytes(frames.count, answers.length, rowBytes);
  const view = new DataView(into.buffer, into.byteOffset, headBytes);
  into.fill(0, 0, headBytes);
  view.setUint16(at.version, rowBytes > 0 ? versionWithRows : version, true);
  view.setUint32(at.databaseId, userDatabase, true);
  view.setUint32(at.pageSize, head.pageSize, true);
  view.setUint32(at.pageCount, head.pageCount, true);
  view.setUint32(at.frameCount, frames.count, true);
  view.setUint32(at.answerWords, answers.length / wordBytes, true);
  view.setUint32(at.partCount, head.partCount, true);
  view.setUint32(at.rowBytes, rowBytes, true);
  view.setBigUint64(at.checksum, head.checksum, true);
  setNatural(view, at.leaderTimeMs, head.leaderTimeMs);
  into.set(answers, at.answers);
  const rowsAt = at.answers + answers.length;
  const hashesAt = rowsAt + inWords(rowBytes);
  const pgnosAt = hashesAt + frames.count * hashBytes;
  for (let i = 0; i < frames.count; i++) {
    view.setBigUint64(hashesAt + i * hashBytes, frames.hashes[frames.from + i] ?? 0n, true);
    view.setUint32(pgnosAt + i * pgnoBytes, frames.pgnos[frames.from + i] ?? 0, true);
  }
  return into.subarray(rowsAt, rowsAt + rowBytes);
}

/** Returns the number of pages in a body, and the position of their hashes. */
function frameTableOf(body: Uint8Array): { readonly frameCount: number; readonly hashesAt: number } {
  const rowsAt = at.answers + getWord(body, at.answerWords) * wordBytes;
  return {
    frameCount: getWord(body, at.frameCount),
    hashesAt: rowsAt + inWords(getWord(body, at.rowBytes)),
  };
}

/** Returns the page numbers of a `pages` body that this node has made. */
export function pgnosOf(body: Uint8Array): Uint32Array {
  const { frameCount, hashesAt } = frameTableOf(body);
  return new Uint32Array(body.buffer, body.byteOffset + hashesAt + frameCount * hashBytes, frameCount);
}

/** Returns the hashes of the same pages, each as two words. */
export function hashWordsOf(body: Uint8Array): Uint32Array {
  const { frameCount, hashesAt } = frameTableOf(body);
  return new Uint32Array(body.buffer, body.byteOffset + hashesAt, 2 * frameCount);
}

export const hasDifferences = (body: Uint8Array): boolean =>
  body.length >= at.answers &&
  (body[at.version] === versionWithDifferences || body[at.version] === versionWithSplitDifferences) &&
  body[at.version + 1] === 0;

/** Sets a body's version to one with page deltas. */
export function markDifferences(body: Uint8Array, isSplit: boolean): void {
  body[at.version] = isSplit ? versionWithSplitDifferences : versionWithDifferences;
}

/** Returns a copy of the header of a body with deltas, with the version that it had before delta encoding. */
export function plainHead(body: Uint8Array): Uint8Array {
  const { frameCount, hashesAt } = frameTableOf(body);
  const head = new Uint8Array(body.subarray(0, aligned(hashesAt + frameCount * (hashBytes + pgnoBytes))));
  head[at.version] = new DataView(head.buffer).getUint32(at.rowBytes, true) > 0 ? versionWithRows : version;
  return head;
}

/** Returns the number of parts before a `pages` body that this node has made. */
const partCountOf = (body: Uint8Array): number => getWord(body, at.partCount);

/** Whether an entry, in a log or on the wire, belongs to a transaction that is split into several entries. */
export function isSplitEntry(kind: number, body: Uint8Array): boolean {
  if (kind === EntryKind.part || kind === EntryKind.partChanges) return true;
  return (kind === EntryKind.pages || kind === EntryKind.changes) && partCountOf(body) > 0;
}

/** Row changes in a `pages` or `part` entry, and what a reader has to know of the entry. */
interface RecordedRows extends Pick<PagesHead, "leaderTimeMs" | "partCount"> {
  /** A view of the changes; empty if they were not recorded. */
  readonly rows: Uint8Array;
}

/** Returns the row changes in a body header that this node has written. */
export function recordedRows(head: Uint8Array): RecordedRows {
  const view = new DataView(head.buffer, head.byteOffset, head.byteLength);
  const rowsAt = at.answers + view.getUint32(at.answerWords, true) * wordBytes;
  return {
    leaderTimeMs: getNatural(view, at.leaderTimeMs),
    partCount: view.getUint32(at.partCount, true),
    rows: head.subarray(rowsAt, rowsAt + view.getUint32(at.rowBytes, true)),
  };
}

export interface DecodedPages extends PagesHead {
  readonly pgnos: Uint32Array<ArrayBuffer>;
  /** `pageHash` of each page. */
  readonly hashes: BigUint64Array<ArrayBuffer>;
  /** A copy of the encoded replies, for `decodeReplies`. */
  readonly answers: Uint8Array<ArrayBuffer>;
  /** A view of the row changes in this entry; empty if they were not recorded. */
  readonly rows: Uint8Array;
  /** Each page's offset from the first whole page (see `isDifference`). Null if all pages are whole and consecutive. */
  readonly places: Int32Array | null;
}

export const noRows = new Uint8Array(0);

/** Returns the size that the body would have if all its pages were whole. */
export const bodyBytesOf = ({ pgnos, pageSize, answers, rows }: DecodedPages): number =>
  pagesBodyBytes(pgnos.length, pageSize, answers.length, rows.length);

/** Decodes a body header whose checksum was verified. */
export function decodePagesHead(head: Uint8Array): Outcome<DecodedPages> {
  const view = new DataView(head.buffer, head.byteOffset, head.byteLength);
  if (head.length < at.answers) return failed("a pages entry without a head");
  const bodyVersion = view.getUint16(at.version, true);
  const isKnown = bodyVersion === version || bodyVersion === versionWithRows;
  if (!isKnown || view.getUint32(at.databaseId, true) !== userDatabase)
    return failed("a pages entry of a newer version");
  const frameCount = view.getUint32(at.frameCount, true);
  const answerBytes = view.getUint32(at.answerWords, true) * wordBytes;
  const rowBytes = bodyVersion === versionWithRows ? view.getUint32(at.rowBytes, true) : 0;
  if (pagesHeadBytes(frameCount, answerBytes, rowBytes) !== head.length)
    return failed("a pages entry whose head doesn't fit its pages");
  const rowsAt = at.answers + answerBytes;
  const hashesAt = rowsAt + inWords(rowBytes);
  const answers = answerBytes === 0 ? noReplies : new Uint8Array(head.subarray(at.answers, rowsAt));
  if (decodeReplies(answers) === null) return failed("a pages entry with replies of a newer version");
  const pgnosAt = hashesAt + frameCount * hashBytes;
  const pgnos = new Uint32Array(frameCount);
  const hashes = new BigUint64Array(frameCount);
  for (let i = 0; i < frameCount; i++) {
    hashes[i] = view.getBigUint64(hashesAt + i * hashBytes, true);
    pgnos[i] = view.getUint32(pgnosAt + i * pgnoBytes, true);
  }
  return done({
    pageSize: view.getUint32(at.pageSize, true),
    pageCount: view.getUint32(at.pageCount, true),
    checksum: view.getBigUint64(at.checksum, true),
    leaderTimeMs: getNatural(view, at.leaderTimeMs),
    partCount: view.getUint32(at.partCount, true),
    pgnos,
    hashes,
    answers,
    rows: rowBytes === 0 ? noRows : head.subarray(rowsAt, rowsAt + rowBytes),
    places: null,
  });
}
