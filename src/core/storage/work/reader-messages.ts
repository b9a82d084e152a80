import type { LogIndex, RequestId } from "../../base/mod.ts";
import type { SessionRequest, SessionStep } from "../../sql/executor/mod.ts";
import type { HranaError } from "../../sql/results/mod.ts";
import type { BaseShape, EntryFrames, PageList, PageRequest } from "../pages/mod.ts";
import type { CancelToken } from "./cancel-tokens.ts";
import type { PackedRequests } from "./packed-requests.ts";
import type { PackedResults } from "./packed-results.ts";
import type { SlowRequest } from "./slow-requests.ts";
import type { ThreadData } from "./thread-data.ts";
import type { SharedCalls } from "./watched-calls.ts";

/** Start data of a reader: the database file, and the frames of all later entries. */
export interface ReaderData extends ThreadData {
  /** Null: there are no modules of users. */
  readonly calls: SharedCalls | null;
  readonly base: BaseShape;
  readonly frames: readonly EntryFrames[];
}

/** Format of a backup. The route handles `compress`. */
export interface BackupOrder {
  readonly format: "binary" | "delete" | "sql";
  readonly vacuum: boolean;
  /** Tables for an SQL dump. Empty means all. */
  readonly tables: readonly string[];
  /** Absent: the first database. Its file has all named ones, too. */
  readonly database?: string | undefined;
}

/** Order for one session: an open transaction on a connection of its own. */
export type SessionOrder =
  /** Runs a request. The first one opens the session. Answered by steps. */
  | {
      readonly type: "run";
      readonly request: SessionRequest;
      readonly cancelToken: CancelToken;
      /** True if no other connection writes. */
      readonly hasLock: boolean;
      /** Whether entries need the changes of rows. That can begin only while nobody has the lock. */
      readonly isCapturing: boolean;
    }
  /** Goes on after a step that needed the lock. The session has the lock now. */
  | { readonly type: "locked"; readonly isCapturing: boolean }
  /** Goes on after another step that needed something. `error`: the reason why the need was not met, or null. */
  | { readonly type: "resume"; readonly error: HranaError | null }
  | { readonly type: "end" };

/** Frames of committed entries that the reader lacks, in order, and the snapshot that a message means. */
interface AtSnapshot {
  readonly frames: readonly EntryFrames[];
  readonly at: LogIndex;
}

export type ToReader =
  | (AtSnapshot & { readonly type: "read"; readonly requests: PackedRequests })
  | (AtSnapshot & {
      readonly type: "backup";
      readonly id: RequestId;
      readonly cancelToken: CancelToken;
      readonly order: BackupOrder;
    })
  /**
   * The database file now contains all versions up to `base.index`. Forget their positions in the log and answer
   * `released`.
   */
  | { readonly type: "drop-versions"; readonly frames: readonly EntryFrames[]; readonly base: BaseShape }
  /**
   * Reads pages. `PageRequest`: for another node. The snapshot stays pinned while requests for it may come. Answered by
   * `snapshot-chunk`.
   */
  | (AtSnapshot & { readonly type: "snapshot-ask"; readonly id: number; readonly ask: PageRequest | PageList })
  /** An order for the session `id`. Statements outside of its transaction see the snapshot. */
  | (AtSnapshot & { readonly type: "session"; readonly id: number; readonly order: SessionOrder })
  /**
   * Produces the stream's next chunk. A stream starts without credit. Send as many at once as chunks may be in
   * progress.
   */
  | { readonly type: "credit"; readonly id: RequestId }
  /** The client no longer reads this stream. Answered by `broken`, unless it has already ended. */
  | { readonly type: "cancel-stream"; readonly id: RequestId };

export type FromReader =
  | SlowRequest
  /** The thread runs functions of users again. Watch it (`CallWatch`). */
  | { readonly type: "calls-begin" }
  | { readonly type: "ready" }
  /**
   * Results of some requests of the batch. `done` is true for the last ones. A backup is a batch of one, whose result
   * is a `stream`, or a `text` if it can't begin. Requests that the main thread has taken back come as `stopped`.
   */
  | { readonly type: "results"; readonly results: PackedResults; readonly done: boolean }
  /**
   * The stream's next bytes. `done` is true for the last ones, which may be empty. A stream can't be completed after
   * `broken`.
   */
  | {
      readonly type: "chunk";
      readonly id: RequestId;
      readonly bytes: Uint8Array<ArrayBuffer>;
      readonly state: "more" | "done";
    }
  | { readonly type: "broken"; readonly id: RequestId; readonly reason: string }
  /** The answer to a page request: a chunk (`encodePageChunk`) for a `PageRequest`, the bare pages for a `PageList`. */
  | { readonly type: "snapshot-chunk"; readonly id: number; readonly bytes: Uint8Array<ArrayBuffer> }
  | { readonly type: "session"; readonly id: number; readonly step: SessionStep }
  /** Answer to the order `end`: the session reads its snapshots no more. */
  | { readonly type: "session-ended"; readonly id: number }
  | { readonly type: "released"; readonly through: LogIndex }
  | { readonly type: "failed"; readonly reason: string };
