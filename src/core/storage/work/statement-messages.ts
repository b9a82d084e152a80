import type { LogIndex, RequestId } from "../../base/mod.ts";
import {
  type BodyFormat,
  errorBody,
  failedReply,
  failureOfText,
  isHrana,
  type JsonReply,
  type Move,
  type RunResult,
  refusal,
  type StatementEndpoint,
  type StatementOptions,
  type TextReply,
} from "../../sql/results/mod.ts";
import type { CancelToken } from "./cancel-tokens.ts";
import type { PageChanges } from "./page-changes.ts";

export interface WatchedResult {
  /** Its entry in the body of a response: `{"columns":…}` or `{"error":…}`. */
  readonly entry: Uint8Array<ArrayBuffer>;
  /** The page numbers that the result depends on, ascending, except page 1. "all" if there are too many to list. */
  readonly pages: Uint32Array<ArrayBuffer> | "all";
  /** True if the SQL is not a valid query, because it writes or has an error. */
  readonly isRefused: boolean;
  readonly tookMs: number;
}

/** Results of live queries at one index. */
export interface WatchedResults {
  readonly index: LogIndex;
  /** Checksum of page 1, on which all queries depend, excluding the fields that change whenever the file grows. */
  readonly firstPage: bigint;
  readonly results: readonly WatchedResult[];
}

/** All kinds of work have the same fields, so that the hot paths see one object shape. Only SQL has a format. */
export interface WorkOf<Endpoint, Body = Uint8Array<ArrayBuffer>, Format = null> {
  readonly endpoint: Endpoint;
  readonly format: Format;
  /** A large body is transferred to the engine thread, and put back here if the work has to run again. */
  body: Body;
}

/**
 * SQL, which is not parsed until a worker runs it. `analyse` is `/db/sql`, which runs nothing. `check` only validates the body,
 * and returns an empty one. `watch` runs live queries (`runWatched`).
 */
export type SqlWork = WorkOf<StatementEndpoint | "analyse" | "check" | "watch", Uint8Array<ArrayBuffer>, BodyFormat>;
/** A commit by changed pages, or by replaying an encoded `TransactionRecord`. Neither leaves the leader. */
export type CommitWork = WorkOf<"commit", PageChanges> | WorkOf<"record">;
/** The body of `catalog` is a `DatabaseCommand` as JSON, because followers forward it. */
export type Work = SqlWork | CommitWork | WorkOf<"catalog">;

export type StatementRequest = SqlWork & RequestHead;
export type WorkRequest = Work & RequestHead;

interface RequestHead {
  readonly id: RequestId;
  readonly options: StatementOptions;
  /** The main thread cancels the request through this token. */
  readonly cancelToken: CancelToken;
  /** The ID under which the log stores the reply, or the receipt of an automatic key: 64 bits, never 0. Null if it stores neither. */
  readonly forwardId: bigint | null;
}

/** A thread's result for a request: a reply, the start of a stream, a redirect to the writer, or results of live queries. */
export type ThreadResult =
  | RunResult
  /** The first bytes of a large body. Streams can't be passed between threads, so the rest follows as `chunk` messages. */
  | { readonly type: "stream"; readonly body: Uint8Array<ArrayBuffer>; readonly statements?: number }
  | Move<"writer" | "group" | "aside">
  | ({ readonly type: "watched" } & WatchedResults);

/** The parts of a request that affect its result. */
export type InlineRequest = Pick<StatementRequest, "endpoint" | "format" | "body" | "options">;

/** Builds the reply for a request that has failed as a whole. Includes `elapsedMs` unless it is null. */
export function failedRequest(
  { endpoint, format, options }: WorkRequest,
  code: string,
  message: string,
  elapsedMs: number | null,
): JsonReply | TextReply {
  if (endpoint === "watch") return refusal("FAILED", message);
  if (isHrana(format) || endpoint === "commit" || endpoint === "record") return failedReply({ code, message });
  // rqlite's format has no codes, so derive the one that a forwarding node would.
  return { type: "json", body: errorBody(message, options, elapsedMs), failure: failureOfText(message) };
}
