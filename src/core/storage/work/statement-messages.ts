import type { LogIndex, RequestId } from "../../base/mod.ts";
import {
  type BodyFormat,
  errorBody,
  failedReply,
  isHrana,
  type JsonReply,
  type Move,
  type RunResult,
  type StatementEndpoint,
  type StatementOptions,
  type TextReply,
} from "../../sql/results/mod.ts";
import type { CancelToken } from "./cancel-tokens.ts";

/** The result of one live query. */
export interface WatchedResult {
  /** Its entry in the body of a response: `{"columns":…}` or `{"error":…}`. */
  readonly entry: Uint8Array<ArrayBuffer>;
  /** Numbers of the pages on which it depends, ascending, without page 1. "all": too many to name. */
  readonly pages: Uint32Array<ArrayBuffer> | "all";
  /** Whether the text is no query that SQLite would run: it writes, or has an error. */
  readonly isRefused: boolean;
  readonly tookMs: number;
}

/** Results of live queries at one index. */
export interface WatchedResults {
  readonly index: LogIndex;
  /** Checksum of page 1, on which all queries depend. It leaves out what changes whenever the file grows. */
  readonly firstPage: bigint;
  readonly results: readonly WatchedResult[];
}

/** A request with statements. Its body stays bytes until the worker runs it. Structured-cloneable. */
export interface StatementRequest {
  readonly id: RequestId;
  /**
   * `analyse` is `/db/sql`, which runs nothing. `check` only tells whether the body can run, and has no body in its
   * answer. `watch` runs live queries: `runWatched` has the form of its bodies.
   */
  readonly endpoint: StatementEndpoint | "analyse" | "check" | "watch";
  readonly format: BodyFormat;
  readonly body: Uint8Array<ArrayBuffer>;
  readonly options: StatementOptions;
  /** The main thread cancels the request through this token. */
  readonly cancelToken: CancelToken;
  /** The idempotency token, 64 bits and not 0. Null if the log need not recognise the request. */
  readonly key: bigint | null;
}

/** A thread's result for a request: a reply, the beginning of one, a move, or results of live queries. */
export type ThreadResult =
  | RunResult
  /** The first bytes of a long body. A stream can't travel between threads, so more follow as chunks. */
  | { readonly type: "stream"; readonly body: Uint8Array<ArrayBuffer>; readonly statements?: number }
  | Move<"writer">
  | ({ readonly type: "watched" } & WatchedResults);

const shortBytesMax = 4 * 1024;

/** The parts of a request that affect its result. */
export type InlineRequest = Pick<StatementRequest, "endpoint" | "format" | "body" | "options">;

/** Returns whether a read may be tried in the thread that has its request. The parsed statements decide the rest. */
export const mayBeShortRead = ({ format, body, options }: Omit<InlineRequest, "endpoint">): boolean =>
  body.length <= shortBytesMax &&
  format !== "batch" &&
  format !== "commit" &&
  format !== "databases" &&
  options.dbTimeoutMs === 0;

/** Returns the same for a write on the main thread. */
export const mayBeShortWrite = (request: StatementRequest): boolean =>
  (request.endpoint === "execute" || request.endpoint === "request") &&
  request.options.database === undefined &&
  mayBeShortRead(request);

/** Returns the answer to a request that has failed as a whole. `elapsedMs` is shown if it is not null. */
export function failedRequest(
  { endpoint, format, options }: StatementRequest,
  code: string,
  message: string,
  elapsedMs: number | null,
): JsonReply | TextReply {
  if (endpoint === "watch") return { type: "text", status: 500, message };
  if (isHrana(format) || format === "commit") return failedReply({ code, message });
  return { type: "json", body: errorBody(message, options, elapsedMs), failed: true };
}
