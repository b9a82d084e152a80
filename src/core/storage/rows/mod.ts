/** storage/rows: encodes and decodes the captured row changes in log entries. */
export {
  type ArchivedPiece,
  behind,
  decodePiece,
  encodePiece,
  type FoundPiece,
  findPiece,
  hasPiece,
  noChanges,
  type RowPosition,
} from "./archived-piece.ts";
export { type ChangedTable, type EntryRows, pieceBytesMax, RecordKind, type ResetReason } from "./format.ts";
export { type IsErased, RowCutter } from "./row-cutter.ts";
export { type DatabaseReset, type RowChange, RowDecoder, type RowValue, type SchemaChange } from "./row-decoder.ts";
export { RowEncoder } from "./row-encoder.ts";
