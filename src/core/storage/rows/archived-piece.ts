import { type Hasher, type LogIndex, logIndex } from "../../base/mod.ts";

/** A consumer's position in the change stream: it has all entries up to `index`, and the first `row` changes of the next one. */
export interface RowPosition {
  readonly index: LogIndex;
  readonly row: number;
}

/**
 * Content of a piece.
 * - `rows`: changes of an entry, or the first or next part of them.
 * - `load`: the entry has replaced the whole database.
 * - `none`: no entry since the piece before has changed anything, up to `index`.
 */
type PieceType = "rows" | "load" | "none";

/** The row changes of one entry, or a self-contained part of them. */
export interface ArchivedPiece {
  readonly type: PieceType;
  readonly index: LogIndex;
  /** Unix time at the leader; 0 if unknown. */
  readonly timeMs: number;
  /** Number of the first change in the entry, from 0. Rows and SQL records count alike. */
  readonly firstRow: number;
  /** Number of changes in the piece. Null: the entry ends with it. */
  readonly rowCount: number | null;
  /** Records in the format of `rowsFormat`, with the tables that they need. */
  readonly changes: Uint8Array;
}

/** Fields of a piece of type `load` or `none`. */
export const noChanges = { timeMs: 0, firstRow: 0, rowCount: null, changes: new Uint8Array(0) } as const;

const magic = 0x57525151; // "QQRW"
/** The word at `flags` also holds the number of changes, from bit `countBit` up. */
const at = { magic: 0, changeBytes: 4, index: 8, timeMs: 16, flags: 24, firstRow: 28, checksum: 32 } as const;
const headBytes = 40;
const alignment = 8;
const flagBits = { isLast: 1, load: 2, none: 4 } as const;
const countBit = 8;

/** Returns the size of an encoded piece with this many bytes of changes. */
const pieceBytes = (changeBytes: number): number => headBytes + Math.ceil(changeBytes / alignment) * alignment;

/** Encodes a piece in the format of the archive's files and of replies to other nodes. */
export function encodePiece(piece: ArchivedPiece, hasher: Hasher): Uint8Array<ArrayBuffer> {
  const { type, index, timeMs, firstRow, rowCount, changes } = piece;
  const end = rowCount === null ? flagBits.isLast : rowCount << countBit;
  const bytes = new Uint8Array(pieceBytes(changes.length));
  const view = new DataView(bytes.buffer);
  view.setUint32(at.magic, magic, true);
  view.setUint32(at.changeBytes, changes.length, true);
  view.setBigUint64(at.index, BigInt(index), true);
  view.setBigUint64(at.timeMs, BigInt(timeMs), true);
  view.setUint32(at.flags, (end | (type === "rows" ? 0 : flagBits[type])) >>> 0, true);
  view.setUint32(at.firstRow, firstRow, true);
  bytes.set(changes, headBytes);
  view.setBigUint64(at.checksum, checksumOf(bytes, hasher), true);
  return bytes;
}

/** An encoded piece whose checksum is not verified yet. */
export interface FoundPiece extends ArchivedPiece {
  /** Offset after the piece. May be past the end of the bytes. */
  readonly end: number;
}

/** Returns the piece at `position`, whose changes may be truncated. Null if there is no complete piece header. */
export function findPiece(bytes: Uint8Array, position: number): FoundPiece | null {
  if (position + headBytes > bytes.length) return null;
  const view = new DataView(bytes.buffer, bytes.byteOffset + position, headBytes);
  if (view.getUint32(at.magic, true) !== magic) return null;
  const index = Number(view.getBigUint64(at.index, true));
  const timeMs = Number(view.getBigUint64(at.timeMs, true));
  if (!Number.isSafeInteger(index) || !Number.isSafeInteger(timeMs)) return null;
  const changeBytes = view.getUint32(at.changeBytes, true);
  const flags = view.getUint32(at.flags, true);
  const changesAt = position + headBytes;
  return {
    type: (flags & flagBits.load) !== 0 ? "load" : (flags & flagBits.none) !== 0 ? "none" : "rows",
    index: logIndex(index),
    timeMs,
    firstRow: view.getUint32(at.firstRow, true),
    rowCount: (flags & flagBits.isLast) === 0 ? flags >>> countBit : null,
    changes: bytes.subarray(changesAt, changesAt + changeBytes),
    end: position + pieceBytes(changeBytes),
  };
}

/** Returns the piece at `position` if it is whole and its checksum is right, else null. */
export function decodePiece(bytes: Uint8Array, position: number, hasher: Hasher): FoundPiece | null {
  const piece = findPiece(bytes, position);
  if (piece === null || piece.end > bytes.length) return null;
  const encoded = bytes.subarray(position, piece.end);
  const view = new DataView(encoded.buffer, encoded.byteOffset, headBytes);
  return view.getBigUint64(at.checksum, true) === checksumOf(encoded, hasher) ? piece : null;
}

/** Returns the stream position after a piece. */
export const behind = ({ index, firstRow, rowCount }: Omit<ArchivedPiece, "changes">): RowPosition =>
  rowCount === null ? { index, row: 0 } : { index: logIndex(index - 1), row: firstRow + rowCount };

/** Whether a consumer at this position already has the whole piece. */
export const hasPiece = ({ index, row }: RowPosition, piece: Omit<ArchivedPiece, "changes">): boolean =>
  piece.index <= index ||
  (piece.index === index + 1 && piece.rowCount !== null && piece.firstRow + piece.rowCount <= row);

const checksumOf = (piece: Uint8Array, hasher: Hasher): bigint =>
  hasher.hash64(piece.subarray(headBytes), hasher.hash64(piece.subarray(0, at.checksum)));
