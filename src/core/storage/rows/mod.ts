/** storage/rows: changes of rows in log entries: values to bytes and back. */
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
export {
  type ChangedColumn,
  type ChangedTable,
  type EntryRows,
  pieceBytesMax,
  RecordKind,
  type ResetReason,
} from "./format.ts";
export { type IsErased, RowCutter } from "./row-cutter.ts";
export { type DatabaseReset, type RowChange, RowDecoder, type RowValue, type SchemaChange } from "./row-decoder.ts";
export { RowEncoder } from "./row-encoder.ts";
