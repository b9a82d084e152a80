/**
 * The delta between two versions of a page: runs of changed 4-byte words. Each run is preceded by a word with two
 * counts: the unchanged words before the run (high half), and the words in the run (low half). Little-endian, like
 * SQLite's WASM build. Names say "difference" for a delta stored in the log, and "changes" for one sent between nodes.
 */

/** Pages as they were before an entry. */
export interface PreviousPages {
  readonly pageSize: number;
  /** Copies a page to `into`. Fills `into` with zeros if the page did not exist. */
  readPrevious(pgno: number, into: Uint8Array): void;
}

/** Reads previous pages into a buffer of its own. */
export class PreviousWords {
  readonly #pages: PreviousPages;
  #bytes = new Uint8Array(0);
  #words = wordsOf(this.#bytes);

  constructor(pages: PreviousPages) {
    this.#pages = pages;
  }

  get pageSize(): number {
    return this.#pages.pageSize;
  }

  /** Returns a page. It is valid until the next call. */
  wordsOf(pgno: number): Uint32Array {
    if (this.#bytes.length !== this.pageSize) {
      this.#bytes = new Uint8Array(this.pageSize);
      this.#words = wordsOf(this.#bytes);
    }
    this.#pages.readPrevious(pgno, this.#bytes);
    return this.#words;
  }
}

export const wordBytes = 4;
/** Longer runs are copied as a block instead of word by word. */
const shortRunWords = 32;

/**
 * Writes the delta from `before` to `after` into `into` at `at`, and returns its end. The delta is at most one word
 * longer than the page, because a single unchanged word doesn't end a run.
 */
export function writePageChanges(before: Uint32Array, after: Uint32Array, into: Uint32Array, at: number): number {
  const { length } = after;
  let end = at;
  let previousEnd = 0;
  for (let word = 0; ;) {
    while (word < length && before[word] === after[word]) word++;
    if (word === length) return end;
    const start = word;
    do word++;
    while (word < length && (before[word] !== after[word] || before[word + 1] !== after[word + 1]));
    into[end++] = ((start - previousEnd) << 16) | (word - start);
    end = copyWords(after, start, word, into, end);
    previousEnd = word;
  }
}

/** Writes a delta that replaces every word of a page, in the format of `writePageChanges`. */
export function writeWholePage(page: Uint32Array, into: Uint32Array, at: number): number {
  into[at] = page.length;
  return copyWords(page, 0, page.length, into, at + 1);
}

/** Applies a delta to `page`. Returns false if it doesn't fit the page, whose content is then undefined. */
export function applyPageChanges(changes: Uint32Array, page: Uint32Array): boolean {
  let word = 0;
  for (let at = 0; at < changes.length;) {
    const run = changes[at++] ?? 0;
    const count = run & 0xffff;
    word += run >>> 16;
    if (word + count > page.length || at + count > changes.length) return false;
    word = copyWords(changes, at, at + count, page, word);
    at += count;
  }
  return true;
}

/** Returns a view of bytes that begin at a multiple of 4. */
export const wordsOf = ({ buffer, byteOffset, length }: Uint8Array): Uint32Array =>
  new Uint32Array(buffer, byteOffset, Math.floor(length / wordBytes));

/** Copies words and returns the end of the copy in `into`. */
function copyWords(words: Uint32Array, from: number, to: number, into: Uint32Array, at: number): number {
  if (to - from > shortRunWords) {
    into.set(words.subarray(from, to), at);
    return at + to - from;
  }
  let end = at;
  for (let word = from; word < to; word++) into[end++] = words[word] ?? 0;
  return end;
}
