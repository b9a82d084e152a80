import type { NamedPiece, NamedTransaction } from "../../storage/work/mod.ts";

/** Validating a page takes about a quarter of the time of writing it. */
const readsPerWrite = 4;

/** A transaction in one named database, cut into pieces that each occupy the writer only briefly. */
export class CommitPieces {
  /** Size of the written pages. */
  readonly bytes: number;
  /** The number of pieces before the last one, which has no pages. */
  readonly count: number;
  readonly #whole: NamedTransaction;
  readonly #changes: NamedPiece["changes"];
  readonly #piecePages: number;
  readonly #writingCount: number;

  constructor(whole: NamedTransaction, changes: NamedPiece["changes"], pieceBytes: number) {
    const { firstPage, pgnos, read } = changes;
    this.#whole = whole;
    this.#changes = changes;
    this.#piecePages = Math.ceil(pieceBytes / firstPage.length);
    this.#writingCount = Math.ceil(pgnos.length / this.#piecePages);
    this.bytes = pgnos.length * firstPage.length;
    this.count = this.#writingCount + Math.ceil(read.length / (readsPerWrite * this.#piecePages));
  }

  /** The first pieces have written pages, and the next ones have the hashes of pages that were read. */
  at(place: number, key: number): NamedPiece {
    const { firstPage, pgnos, pages, read, hashes } = this.#changes;
    const size = this.#piecePages;
    const [from, pageSize] = [place * size, firstPage.length];
    const readsAt = (at: number): number => Math.max(0, at - this.#writingCount) * readsPerWrite * size;
    const changes = {
      ...this.#changes,
      pgnos: pgnos.slice(from, from + size),
      pages: pages.slice(from * pageSize, (from + size) * pageSize),
      read: read.slice(readsAt(place), readsAt(place + 1)),
      hashes: hashes.slice(readsAt(place), readsAt(place + 1)),
    };
    const piece = { type: "piece", key, place, changes, fileAt: Math.max(0, from * pageSize - pages.length) } as const;
    const { rows, answer } = this.#whole;
    return place < this.count ? { ...piece, written: null, rows: null } : { ...piece, written: pgnos, rows, answer };
  }
}
