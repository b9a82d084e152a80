/** storage/files: the data directory: log segments, checkpoints, snapshots. */
export {
  checksumOf,
  readSums,
  removeBase,
  SumsWriter,
  sumBytes,
  sumsChecksum,
  sumsNameOf,
  writeSums,
} from "./base-sums.ts";
export { runCheckpoint } from "./checkpoint.ts";
export {
  adoptReplacement,
  adoptSnapshot,
  initialRecord,
  lastCheckpoint,
  RecordFile,
  renameBase,
  stageReplacement,
} from "./checkpoint-file.ts";
export { type CommitMark, CommitMarkFile, markedIndex } from "./commit-mark.ts";
export { type AppendedEntries, DivergenceError, EntryAppender } from "./entry-appender.ts";
export { EntryLog } from "./entry-log.ts";
export { FilePages, openUnlessGone, WritableFilePages } from "./file-pages.ts";
export { changesFirstPage, hasOnlyNewSizes, sizeFieldOffsets } from "./first-page.ts";
export { type OpenedDir, openDir } from "./open-dir.ts";
export { OverlaidPages } from "./overlaid-pages.ts";
export { PageVersions } from "./page-versions.ts";
export { type Disk, encodePatchTable, patchRowBytes, slotHeaderBytes, withPatch } from "./patch-file.ts";
export {
  changesDir,
  databaseFile,
  hardStateFile,
  inlinePendingFile,
  logDir,
  rowFilePath,
  rowFilesOf,
  segmentIdsOf,
  segmentPath,
  spareNumbersOf,
  sparePath,
} from "./paths.ts";
export { PendingPages } from "./pending-pages.ts";
export { PendingRows, type RowSource } from "./pending-rows.ts";
export { readReceipts, saveReceipts } from "./receipts-file.ts";
export { RecordedPages } from "./recorded-pages.ts";
export { recoverLog } from "./recovery.ts";
export { makeReserve } from "./reserve.ts";
export type {
  CheckedImage,
  CheckpointCommand,
  EntryBatch,
  ImageEntry,
  ImageShape,
  LogDescription,
  SnapshotShape,
} from "./shapes.ts";
export { SnapshotPages } from "./snapshot-pages.ts";
export { fillWithZeros, makeSpare, type SegmentSource } from "./spare-segments.ts";
export { Storage } from "./storage.ts";
export { SyncingWriter } from "./syncing-writer.ts";
export { type TransactionChanges, writeChanges } from "./transaction-changes.ts";
export { stampStep, TransactionPages } from "./transaction-pages.ts";
export { Upload } from "./upload.ts";
export type { LeasedEntries, WriteLease } from "./write-lease.ts";
