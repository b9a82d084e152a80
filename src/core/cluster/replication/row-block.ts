import { assert, type Hasher, partitionPoint } from "../../base/mod.ts";
import type { RowRead } from "../../service/mod.ts";
import { behind, decodePiece, type FoundPiece, findPiece, hasPiece, type RowPosition } from "../../storage/rows/mod.ts";

/** All row changes between two positions, in the archive's encoding. */
export class RowBlock {
  readonly after: RowPosition;
  readonly end: RowPosition;
  readonly bytes: Uint8Array;
  /** Byte offset of each piece. */
  readonly #positions: readonly number[];

  /** `bytes` must consist of whole pieces. */
  constructor(after: RowPosition, end: RowPosition, bytes: Uint8Array) {
    const positions: number[] = [];
    for (let at = 0; at < bytes.length; at = pieceAt(bytes, at).end) positions.push(at);
    this.after = after;
    this.end = end;
    this.bytes = bytes;
    this.#positions = positions;
  }

  /** Validates a block received from a peer. Returns null if it is corrupt. */
  static received(after: RowPosition, end: RowPosition, bytes: Uint8Array, hasher: Hasher): RowBlock | null {
    for (let at = 0; at < bytes.length;) {
      const piece = decodePiece(bytes, at, hasher);
      if (piece === null) return null;
      at = piece.end;
    }
    return new RowBlock(after, end, bytes);
  }

  /** Returns whether the block contains what follows this position. */
  follows(position: RowPosition): boolean {
    return !isBefore(position, this.after) && isBefore(position, this.end);
  }

  /** Returns the first change after a position, or null if the block has none. */
  read(position: RowPosition): Exclude<RowRead, { type: "missing" | "end" }> | null {
    const first = partitionPoint(0, this.#positions.length, (nth) => hasPiece(position, this.#pieceOf(nth)));
    for (let nth = first; nth < this.#positions.length; nth++) {
      const piece = this.#pieceOf(nth);
      const { type, index, timeMs, firstRow, changes } = piece;
      if (type === "load") return { type: "loaded", index };
      const isLast = piece.rowCount === null;
      if (type === "rows") return { type, index, timeMs, firstRow, isLast, changes, next: behind(piece) };
    }
    return null;
  }

  #pieceOf(nth: number): FoundPiece {
    return pieceAt(this.bytes, this.#positions[nth] ?? 0);
  }
}

export const isBefore = (a: RowPosition, b: RowPosition): boolean =>
  a.index < b.index || (a.index === b.index && a.row < b.row);

function pieceAt(bytes: Uint8Array, at: number): FoundPiece {
  const piece = findPiece(bytes, at);
  assert(piece !== null && piece.end <= bytes.length, "a block consists of whole pieces");
  return piece;
}
