import { joinBytes, type LogIndex } from "../../base/mod.ts";
import type { FileHandle } from "../../ports/mod.ts";
import type { WritablePageStore } from "../../sql/sqlite/mod.ts";

/** A session's read and write sets at its COMMIT, for the thread that writes the log. */
export interface TransactionChanges {
  /** Index of the snapshot on which it ran. */
  readonly since: LogIndex;
  /** The snapshot's pages that it has read, except page 1. "all" if there were too many to track. */
  readonly read: Uint32Array | "all";
  readonly pageCount: number;
  /** Numbers of the changed pages, in the order of their contents. 0 marks a slot to skip. */
  readonly pgnos: Uint32Array;
  /** Contents of the first pages. */
  readonly pages: Uint8Array;
  /** Path of the spill file with the remaining pages, or null if there are none. */
  readonly file: string | null;
  /** Captured row changes, or a message saying why they are incomplete. Null if they were not captured. */
  readonly rows: Uint8Array | string | null;
}

type ChangedPages = Pick<TransactionChanges, "pgnos" | "pages">;

/** Copies the changed pages into `store`, and closes their spill file. Returns false if the disk or the database is full. */
export function writeChanges(
  { pgnos, pages }: ChangedPages,
  spill: FileHandle | null,
  store: WritablePageStore,
): boolean {
  const { pageSize } = store;
  const buffer = new Uint8Array(spill === null ? 0 : pageSize);
  try {
    return pgnos.every((pgno, place) => {
      if (pgno === 0) return true;
      const at = place * pageSize;
      if (at >= pages.length) spill?.readAt(buffer, at - pages.length);
      return store.writePage(pgno, at < pages.length ? pages.subarray(at, at + pageSize) : buffer);
    });
  } finally {
    spill?.close();
  }
}

/** The JSON header of the encoding: the scalar fields, and the lengths of the arrays. */
interface Head extends Pick<TransactionChanges, "since" | "pageCount" | "file"> {
  readonly read: number | "all";
  readonly pgnos: number;
  readonly rows: number | string | null;
}

const numberBytes = Uint32Array.BYTES_PER_ELEMENT;
const bytesOf = (numbers: Uint32Array): Uint8Array =>
  new Uint8Array(numbers.buffer, numbers.byteOffset, numbers.byteLength);

/** Encodes changes for another thread of the same process. */
export function encodeChanges(changes: TransactionChanges): Uint8Array<ArrayBuffer> {
  const { since, read, pageCount, pgnos, pages, file, rows } = changes;
  const head: Head = {
    since,
    pageCount,
    file,
    read: read === "all" ? read : read.length,
    pgnos: pgnos.length,
    rows: rows instanceof Uint8Array ? rows.length : rows,
  };
  const text = new TextEncoder().encode(JSON.stringify(head));
  return joinBytes([
    bytesOf(Uint32Array.of(text.length)),
    text,
    read === "all" ? new Uint8Array(0) : bytesOf(read),
    bytesOf(pgnos),
    rows instanceof Uint8Array ? rows : new Uint8Array(0),
    pages,
  ]);
}

/** The inverse of `encodeChanges`. `pages` and `rows` are views of `bytes`. */
export function decodeChanges(bytes: Uint8Array): TransactionChanges {
  let at = 0;
  const take = (length: number): Uint8Array => {
    at += length;
    return bytes.subarray(at - length, at);
  };
  const numbers = (count: number): Uint32Array => new Uint32Array(take(count * numberBytes).slice().buffer);
  const [headLength = 0] = numbers(1);
  const head: Head = JSON.parse(new TextDecoder().decode(take(headLength)));
  const read = head.read === "all" ? head.read : numbers(head.read);
  const pgnos = numbers(head.pgnos);
  const rows = typeof head.rows === "number" ? take(head.rows) : head.rows;
  return { ...head, read, pgnos, rows, pages: bytes.subarray(at) };
}
