import { done, failed, type Hasher, joinBytes, type Outcome } from "../../base/mod.ts";
import { Crc64, marked } from "./crc64.ts";
import { type FoundHeader, type LtxHeader, ltxHeaderBytes, parseLtxHeader } from "./header.ts";
import { decodeFrame, frameStartBytes, parseFrameHead } from "./page-frame.ts";
import { PageIndexCheck, trailerBytes } from "./page-index.ts";
import { PageOrder } from "./page-order.ts";

export interface LtxPage {
  readonly pgno: number;
  /** Valid until the next call of the reader. */
  readonly bytes: Uint8Array;
}

/** A file of which the header was read. */
interface OpenedFile {
  readonly header: FoundHeader;
  readonly order: PageOrder;
  readonly page: Uint8Array;
}

/** The part of the file that comes next. */
type Part = "pages" | "index" | "trailer" | "nothing";

/**
 * A streaming reader that verifies one LTX file. Pages are returned before the file's checksum is known, so they are
 * only valid once `end` succeeds. Errors complete the sentence "The file …".
 */
export class LtxReader {
  readonly #hasher: Hasher;
  readonly #checksum = new Crc64();
  readonly #index = new PageIndexCheck();
  #databaseChecksum = 0n;
  #file: OpenedFile | null = null;
  #part: Part = "pages";
  #input: Uint8Array = new Uint8Array(0);
  /** Position of the input in the file. */
  #position = 0;

  constructor(hasher: Hasher) {
    this.#hasher = hasher;
  }

  /** Null before the first page. */
  get header(): LtxHeader | null {
    return this.#file?.header ?? null;
  }

  /** Adds the next bytes of the file. Call `next` until it returns null before adding more. */
  feed(chunk: Uint8Array): void {
    this.#input = this.#input.length === 0 ? chunk : joinBytes([this.#input, chunk]);
  }

  /** Returns the next page, or null if more bytes are needed or no page is left. */
  next(): Outcome<LtxPage | null> {
    if (this.#file === null) {
      if (this.#input.length < ltxHeaderBytes) return done(null);
      const header = parseLtxHeader(this.#input);
      if (!header.ok) return header;
      this.#checksum.add(this.#take(ltxHeaderBytes));
      const page = new Uint8Array(header.value.pageSize);
      this.#file = { header: header.value, order: new PageOrder(header.value), page };
    }
    if (this.#part === "pages") {
      const page = this.#nextPage(this.#file);
      if (!page.ok || page.value !== null) return page;
    }
    if (this.#part === "index") {
      this.#checksum.add(this.#take(this.#index.take(this.#input)));
      if (this.#index.isWhole) this.#part = "trailer";
    }
    if (this.#part === "trailer" && this.#input.length >= trailerBytes) return this.#readTrailer(this.#file);
    return this.#part === "nothing" && this.#input.length > 0 ? failed("has bytes after its end") : done(null);
  }

  /** Returns an error if the file is not complete. */
  end(): Outcome<null> {
    return this.#part === "nothing" ? done(null) : failed("is cut off");
  }

  #nextPage({ header, order, page }: OpenedFile): Outcome<LtxPage | null> {
    if (this.#input.length < frameStartBytes) return done(null);
    const head = parseFrameHead(this.#input, header.pageSize);
    if (head === null) return failed(`is damaged at byte ${this.#position}`);
    const { pgno, frameBytes, headBytes } = head;
    if (this.#input.length < frameBytes) return done(null);
    const position = this.#position;
    const frame = this.#take(frameBytes);
    this.#checksum.add(frame.subarray(0, headBytes));
    if (pgno === 0) {
      this.#part = "index";
      return order.isComplete ? done(null) : failed("lacks pages");
    }
    if (!order.accepts(pgno)) return failed(`has page ${pgno} in the wrong place`);
    if (!decodeFrame(frame, head, page, this.#hasher)) return failed(`has a damaged page ${pgno}`);
    this.#checksum.add(page);
    this.#index.add(pgno, position, frameBytes);
    if (header.hasDatabaseChecksums) this.#databaseChecksum ^= pageChecksum(pgno, page);
    return done({ pgno, bytes: page });
  }

  #readTrailer({ header }: OpenedFile): Outcome<null> {
    const trailer = this.#take(trailerBytes);
    const view = new DataView(trailer.buffer, trailer.byteOffset, trailerBytes);
    this.#checksum.add(trailer.subarray(0, 16));
    if (!this.#index.accepts(view.getBigUint64(0))) return failed("has a damaged index");
    if (view.getBigUint64(16) !== marked(this.#checksum.value)) return failed("has a wrong checksum");
    const isWholeDatabase = header.hasDatabaseChecksums && header.first === 1;
    if (isWholeDatabase && view.getBigUint64(8) !== marked(this.#databaseChecksum))
      return failed("has a wrong checksum of the database");
    this.#part = "nothing";
    return this.#input.length > 0 ? failed("has bytes after its end") : done(null);
  }

  #take(length: number): Uint8Array {
    const taken = this.#input.subarray(0, length);
    this.#input = this.#input.subarray(length);
    this.#position += length;
    return taken;
  }
}

/** Returns a page's part in the checksum of the database. */
function pageChecksum(pgno: number, page: Uint8Array): bigint {
  const checksum = new Crc64();
  const number = new Uint8Array(4);
  new DataView(number.buffer).setUint32(0, pgno);
  checksum.add(number);
  checksum.add(page);
  return checksum.value;
}
