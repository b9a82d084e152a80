import type { LogIndex, RequestId } from "../../base/mod.ts";
import type { CatalogKind, CommitKind, ReplayKind, SqlKind } from "../../sql/kinds/mod.ts";
import {
  errorBody,
  failedReply,
  failureOfText,
  type JsonReply,
  type RunResult,
  refusal,
  type StatementOptions,
  type TextReply,
  type WriteRerun,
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

/** All kinds of work have the same fields, so that the hot paths see one object shape. */
export interface WorkOf<Kind, Body = Uint8Array<ArrayBuffer>> {
  readonly kind: Kind;
  /** A large body is transferred to the engine thread, and put back here if the work has to run again. */
  body: Body;
}

/** SQL, which is not parsed until a worker runs it. */
export type SqlWork = WorkOf<SqlKind>;
export type CommitWork = WorkOf<CommitKind, PageChanges> | WorkOf<ReplayKind>;
export type Work = SqlWork | CommitWork | WorkOf<CatalogKind>;

export type StatementRequest = SqlWork & RequestHead;
export type WorkRequest = Work & RequestHead;

/**
 * What the writer may do with this attempt at a write, which only the leader knows. It may restart an `ordinary` one for being slow, or
 * have it step aside. One that `keeps-writer` must not step aside, because its follower can't wait longer. An `urgent` one is never
 * restarted.
 */
export const urgencies = ["ordinary", "keeps-writer", "urgent"] as const;
export type Urgency = (typeof urgencies)[number];

interface RequestHead {
  readonly id: RequestId;
  readonly options: StatementOptions;
  /** The main thread cancels the request through this token. */
  readonly cancelToken: CancelToken;
  /** The ID under which the log stores the reply, or the receipt of an automatic key: 64 bits, never 0. Null if it stores neither. */
  readonly forwardId: bigint | null;
  readonly urgency: Urgency;
}

/** A thread's result for a request: a reply, the start of a stream, a rerun as a write, or results of live queries. */
export type ThreadResult =
  | RunResult
  /** The first bytes of a large body. Streams can't be passed between threads, so the rest follows as `chunk` messages. */
  | { readonly type: "stream"; readonly body: Uint8Array<ArrayBuffer>; readonly statements?: number }
  | WriteRerun
  | ({ readonly type: "watched" } & WatchedResults);

/** The parts of a request that affect its result. */
export type InlineRequest = Pick<StatementRequest, "kind" | "body" | "options">;

/** Builds the reply for a request that has failed as a whole. Includes `elapsedMs` unless it is null. */
export function failedRequest(
  { kind, options }: WorkRequest,
  code: string,
  message: string,
  elapsedMs: number | null,
): JsonReply | TextReply {
  if (kind.type === "watch") return refusal("FAILED", message);
  if (kind.isHrana || kind.type === "commit" || kind.type === "record") return failedReply({ code, message });
  // rqlite's format has no codes, so derive the one that a forwarding node would.
  return { type: "json", body: errorBody(message, options.output, elapsedMs), failure: failureOfText(message) };
}
