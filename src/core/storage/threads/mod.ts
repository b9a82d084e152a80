/** storage/threads: the main thread's side of the worker threads; short reads and inline writes. */
export { CancelTokenPool } from "./cancel-tokens.ts";
export { DataDirSizes } from "./data-dir-sizes.ts";
export { FilePacker } from "./file-packer.ts";
export { FrameHistory, framesAfter } from "./frame-history.ts";
export type {
  OverlayLease,
  OverlaySource,
  ReaderPoolEvents,
  ReaderPoolOptions,
  ReadJob,
  ReadJobState,
} from "./read-job.ts";
export { ReaderPool } from "./reader-pool.ts";
export type { ReaderSession, SessionEvents } from "./reader-thread.ts";
export { SettingsHistory } from "./settings-history.ts";
export { ShortReads } from "./short-reads.ts";
export { StorageMetrics } from "./storage-metrics.ts";
export { StorageThreads, type StorageThreadsEvents } from "./storage-threads.ts";
