import { done, failed, freeBytes, type Hasher, type Outcome } from "../../base/mod.ts";
import { pageHash } from "./page-hashes.ts";

/** Maximum size of one chunk's pages. A chunk is sent as one network frame, and must not delay other messages for long. */
const chunkBytesMax = 240 * 1024;

/** Returns the number of pages in a chunk. At the database's end there may be fewer. */
export const pagesPerChunk = (pageSize: number): number => Math.max(1, Math.floor(chunkBytesMax / pageSize));

/** A source from which consecutive pages can be read in bulk. */
export interface PageSource {
  readonly pageSize: number;
  readonly pageCount: number;
  /** Fills `into` with consecutive pages, from `pgno` on. */
  readPages(pgno: number, into: Uint8Array): void;
}

/**
 * Request for a part of another node's database: `pagesPerChunk` pages from `first` on, except for those that the
 * requester already has. Requests are independent, so a transfer can continue over any connection.
 */
export interface PageRequest {
  readonly first: number;
  /** `pageHash` of whatever version of the pages from `first` on the requester has. May be shorter than the chunk. */
  readonly hashes: BigUint64Array<ArrayBuffer>;
}

/** Requests pages of a snapshot by their 1-based numbers. */
export interface PageList {
  readonly pgnos: Uint32Array;
}

/** The reply to a `PageRequest`: the hashes of all requested pages, and the content of those that the requester lacks. */
export interface PageChunk {
  readonly pageSize: number;
  readonly first: number;
  readonly hashes: BigUint64Array<ArrayBuffer>;
  /** Numbers of the pages in `pages`, ascending. */
  readonly pgnos: Uint32Array<ArrayBuffer>;
  /** The pages' bytes, concatenated. */
  readonly pages: Uint8Array;
}

const magic = 0x43505151; // "QQPC"
const version = 1;
const at = { magic: 0, version: 4, pageSize: 8, first: 12, count: 16, sent: 20, checksum: 24, hashes: 32 } as const;
const hashBytes = 8;
const pgnoBytes = 4;

/** Builds the reply to a request from one snapshot's pages. The chunk is empty if the request starts after the last page. */
export function encodePageChunk(source: PageSource, request: PageRequest, hasher: Hasher): Uint8Array<ArrayBuffer> {
  const { pageSize, pageCount } = source;
  const { first } = request;
  const count = Math.max(0, Math.min(pagesPerChunk(pageSize), pageCount + 1 - first));
  const pages = new Uint8Array(count * pageSize);
  source.readPages(first, pages);
  const hashes = new BigUint64Array(count);
  const sent: number[] = [];
  for (let nth = 0; nth < count; nth++) {
    const hash = pageHash(hasher, first + nth, pages.subarray(nth * pageSize, (nth + 1) * pageSize));
    hashes[nth] = hash;
    if (hash !== request.hashes[nth]) sent.push(nth);
  }
  const pgnosAt = at.hashes + count * hashBytes;
  const pagesAt = pgnosAt + sent.length * pgnoBytes;
  const bytes = new Uint8Array(pagesAt + sent.length * pageSize);
  const view = new DataView(bytes.buffer);
  view.setUint32(at.magic, magic, true);
  view.setUint16(at.version, version, true);
  view.setUint32(at.pageSize, pageSize, true);
  view.setUint32(at.first, first, true);
  view.setUint32(at.count, count, true);
  view.setUint32(at.sent, sent.length, true);
  for (let nth = 0; nth < count; nth++) view.setBigUint64(at.hashes + nth * hashBytes, hashes[nth] ?? 0n, true);
  for (const [place, nth] of sent.entries()) {
    view.setUint32(pgnosAt + place * pgnoBytes, first + nth, true);
    bytes.set(pages.subarray(nth * pageSize, (nth + 1) * pageSize), pagesAt + place * pageSize);
  }
  view.setBigUint64(at.checksum, hasher.hash64(bytes.subarray(0, pagesAt)), true);
  freeBytes(pages);
  return bytes;
}

/** Decodes a chunk and verifies all of its pages. The error is the reason why it is invalid. */
export function decodePageChunk(bytes: Uint8Array<ArrayBuffer>, hasher: Hasher): Outcome<PageChunk> {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  if (bytes.length < at.hashes || view.getUint32(at.magic, true) !== magic) return failed("no chunk of pages");
  if (view.getUint16(at.version, true) !== version) return failed("a chunk of pages of a newer version");
  const pageSize = view.getUint32(at.pageSize, true);
  const first = view.getUint32(at.first, true);
  const count = view.getUint32(at.count, true);
  const sent = view.getUint32(at.sent, true);
  const pgnosAt = at.hashes + count * hashBytes;
  const pagesAt = pgnosAt + sent * pgnoBytes;
  if (pagesAt + sent * pageSize !== bytes.length) return failed("a chunk of pages that is cut short");
  const table = bytes.slice(0, pagesAt);
  table.fill(0, at.checksum, at.hashes);
  if (hasher.hash64(table) !== view.getBigUint64(at.checksum, true)) return failed("a damaged chunk of pages");
  const hashes = new BigUint64Array(count);
  for (let nth = 0; nth < count; nth++) hashes[nth] = view.getBigUint64(at.hashes + nth * hashBytes, true);
  const pgnos = new Uint32Array(sent);
  for (let place = 0; place < sent; place++) {
    const pgno = view.getUint32(pgnosAt + place * pgnoBytes, true);
    const page = bytes.subarray(pagesAt + place * pageSize, pagesAt + (place + 1) * pageSize);
    if (pageHash(hasher, pgno, page) !== hashes[pgno - first]) return failed(`page ${pgno} is damaged`);
    pgnos[place] = pgno;
  }
  return done({ pageSize, first, hashes, pgnos, pages: bytes.subarray(pagesAt) });
}
