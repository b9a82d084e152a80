/**
 * A `pages` body with differences, as only a node's own log has it. The body has three parts:
 * 1. The usual head, with version 3.
 * 2. One record for each page, then zeros up to a multiple of 64. A record begins with the number of words in the
 *    page's difference (u32). 0 ends the record: the page is whole. Otherwise the new page's hash (u64) and the
 *    difference follow (`writePageChanges`).
 * 3. The whole pages.
 *
 * The body's checksum covers the first two parts. A difference refers to the page's version before the entry. It has
 * the new words themselves, so it may be applied twice, or to a page that has some of them already. That is why a
 * checkpoint may overwrite and tear the version on which differences are based.
 */
import { done, failed, type Outcome, widen } from "../../base/mod.ts";
import { differenceMark, isDifference } from "../pages/mod.ts";
import { aligned } from "./fields.ts";
import {
  applyPageChanges,
  type PreviousPages,
  PreviousWords,
  wordBytes,
  wordsOf,
  writePageChanges,
} from "./page-changes.ts";
import {
  type DecodedPages,
  decodePagesHead,
  hasDifferences,
  hashWordsOf,
  markDifferences,
  pgnosOf,
  plainHead,
} from "./pages-body.ts";

/** Words of a record before its difference. */
const recordHeadWords = 3;
/** An entry stays as it is if fewer than one of so many pages may become a difference. */
const candidateShare = 8;
/** Size of the buffer for records that stays allocated between entries. */
const keptWords = 16 * 1024;

/** Returns the size limit of a record. A page with more changes stays whole. */
export const recordBytesMax = (pageSize: number): number => pageSize / 2;

/** Returns the length of the record for a difference of this length. */
export const wordsOfRecord = (words: number): number => (words === 0 ? 1 : recordHeadWords + words);

/** The pages before an entry, as the bases of its differences. */
export interface DifferenceBases extends PreviousPages {
  /** Returns whether the page's next version may be a difference. */
  takesDifference(pgno: number): boolean;
}

/** A body as it lies in the log. */
export interface StoredBody extends Pick<DecodedPages, "places"> {
  readonly bodyBytes: number;
  readonly checkedBytes: number;
}

/** Replaces pages in the bodies of new entries by their differences. */
export class DifferenceWriter {
  readonly #bases: DifferenceBases;
  readonly #previous: PreviousWords;
  #records = new Uint32Array(0);

  constructor(bases: DifferenceBases) {
    this.#bases = bases;
    this.#previous = new PreviousWords(bases);
  }

  /**
   * Shortens the body of a `pages` entry without parts, in place. Returns null and changes nothing if that would save
   * little. The entry before it must be the last one that the bases have.
   */
  shorten(body: Uint8Array, headBytes: number): StoredBody | null {
    const pgnos = pgnosOf(body);
    const { pageSize } = this.#bases;
    let candidates = 0;
    for (const pgno of pgnos) if (this.#bases.takesDifference(pgno)) candidates++;
    if (candidates === 0 || candidates * candidateShare < pgnos.length) return null;
    const places = new Int32Array(pgnos.length);
    const { records, wholeCount } = this.#findDifferences(body, headBytes, places);
    const checkedBytes = aligned(headBytes + records.byteLength);
    const bodyBytes = checkedBytes + wholeCount * pageSize;
    if (bodyBytes >= body.length) return null;
    for (const [nth, place] of places.entries()) {
      const from = headBytes + nth * pageSize;
      if (isDifference(place)) places[nth] = place + headBytes - checkedBytes;
      else body.copyWithin(headBytes + place, from, from + pageSize);
    }
    body.copyWithin(checkedBytes, headBytes, headBytes + wholeCount * pageSize);
    wordsOf(body).set(records, headBytes / wordBytes);
    body.fill(0, headBytes + records.byteLength, checkedBytes);
    markDifferences(body);
    return { bodyBytes, checkedBytes, places };
  }

  /** Returns the records, valid until the next call. Fills `places`, in which differences count from the first record. */
  #findDifferences(
    body: Uint8Array,
    headBytes: number,
    places: Int32Array,
  ): { readonly records: Uint32Array; readonly wholeCount: number } {
    const { pageSize } = this.#bases;
    const pageWords = pageSize / wordBytes;
    const hashes = hashWordsOf(body);
    let records = this.#records;
    let used = 0;
    let wholeCount = 0;
    for (const [nth, pgno] of pgnosOf(body).entries()) {
      const start = used + recordHeadWords;
      if (start + pageWords >= records.length) records = widen(records, new Uint32Array(2 * (start + pageWords)));
      let end = start;
      if (this.#bases.takesDifference(pgno)) {
        const after = new Uint32Array(body.buffer, body.byteOffset + headBytes + nth * pageSize, pageWords);
        end = writePageChanges(this.#previous.wordsOf(pgno), after, records, start);
      }
      if (end === start || (end - used) * wordBytes > recordBytesMax(pageSize)) {
        places[nth] = wholeCount++ * pageSize;
        records[used++] = 0;
        continue;
      }
      places[nth] = used * wordBytes + differenceMark;
      records[used] = end - start;
      records[used + 1] = hashes[2 * nth] ?? 0;
      records[used + 2] = hashes[2 * nth + 1] ?? 0;
      used = end;
    }
    if (records.length <= keptWords) this.#records = records;
    return { records: records.subarray(0, used), wholeCount };
  }
}

/** Decodes the part of a `pages` body that its checksum covers, with or without differences. It must be verified. */
export function decodeStoredPages(checked: Uint8Array, bodyBytes: number): Outcome<DecodedPages> {
  const head = hasDifferences(checked) ? plainHead(checked) : checked;
  const decoded = decodePagesHead(head);
  if (!decoded.ok) return decoded;
  const { pgnos, pageSize } = decoded.value;
  const misfit = "a pages entry whose length doesn't fit its pages";
  if (head === checked) return checked.length + pgnos.length * pageSize === bodyBytes ? decoded : failed(misfit);
  const view = new DataView(checked.buffer, checked.byteOffset, checked.byteLength);
  const places = new Int32Array(pgnos.length);
  let at = head.length;
  let wholeBytes = 0;
  for (let nth = 0; nth < places.length; nth++) {
    if (at + wordBytes > checked.length) return failed(misfit);
    const words = view.getUint32(at, true);
    const recordBytes = wordsOfRecord(words) * wordBytes;
    if (recordBytes > recordBytesMax(pageSize)) return failed(misfit);
    places[nth] = words === 0 ? wholeBytes : at - checked.length + differenceMark;
    if (words === 0) wholeBytes += pageSize;
    at += recordBytes;
  }
  const fits = aligned(at) === checked.length && checked.length + wholeBytes === bodyBytes;
  return fits ? done({ ...decoded.value, places }) : failed(misfit);
}

/** Returns the difference in the record that begins at word `at`. */
export const differenceIn = (words: Uint32Array, at: number): Uint32Array =>
  words.subarray(at + recordHeadWords, at + recordHeadWords + (words[at] ?? 0));

/** Applies the record at the start of `record`. Returns the hash that the page should have now; null: it is damaged. */
export function applyRecord(record: Uint32Array, page: Uint32Array): bigint | null {
  if (!applyPageChanges(differenceIn(record, 0), page)) return null;
  return (BigInt(record[2] ?? 0) << 32n) | BigInt(record[1] ?? 0);
}
