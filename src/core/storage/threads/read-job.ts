import type { RequestId } from "../../base/mod.ts";
import type { NodeEvent } from "../../consensus/node/mod.ts";
import type {
  BackupOrder,
  CancelToken,
  ReaderData,
  RunCounts,
  SlowRequest,
  SqlMemory,
  StatementRequest,
  ThreadResult,
} from "../work/mod.ts";

/**
 * `fresh`: not known to be long. `yielding`: told to stop because others wait, and to start again later. `long`: has yielded
 * once and will not again. Long reads run only where a thread is left for fresh ones.
 */
export type ReadJobState = "fresh" | "yielding" | "long";

/** A read for a reader thread. After a result of type "stream", chunks follow until `end` or `broken`. */
export interface ReadJob {
  readonly id: RequestId;
  /** The token of the newest attempt. The pool replaces it for another attempt. */
  cancelToken: CancelToken;
  readonly work: StatementRequest | BackupOrder;
  /** Changed by the pool only. */
  lane: ReadJobState;
  result(result: ThreadResult): void;
  chunk(bytes: Uint8Array<ArrayBuffer>): void;
  end(): void;
  /** The read cannot be finished, because its thread or stream has ended. */
  broken(reason: string): void;
}

/** Settings of a reader pool. */
export interface ReaderPoolOptions {
  /** Threads that always run after `start`, or after the first read that needs one. */
  readonly readersMin: number;
  /** All threads, including those that are started because others are stuck. */
  readonly readersMax: number;
  readonly data: Omit<ReaderData, "base" | "calls" | "frames" | "memory">;
  readonly memory: SqlMemory;
}

/** Reports of a reader pool. The pool numbers its readers and pins. */
export interface ReaderPoolEvents {
  /** Tells the node which versions of pages and which snapshots the readers need. */
  dispatch(event: Extract<NodeEvent, { type: `reader-${string}` | "pinned" | "unpinned" }>): void;
  /** Statements that readers have run since the last report. */
  ran(counts: RunCounts): void;
  /** Answers `readPages`. Null: the reader's thread ended before. */
  pagesRead(ask: number, bytes: Uint8Array<ArrayBuffer> | null): void;
  slow(request: SlowRequest): void;
  /** Writes a line to the node's log. */
  log(text: string): void;
  /** The node cannot continue. */
  failed(reason: string): void;
}

/** Only a backup has tables. */
export const isBackup = (work: ReadJob["work"]): work is BackupOrder => "tables" in work;

/** Undefined stands for the first database. */
export const databaseOf = ({ work }: ReadJob): string | undefined => (isBackup(work) ? work : work.options).database;

/** A thread without a result for this time is stuck. The rest of its batch goes to other threads. */
export const stuckMs = 50;
