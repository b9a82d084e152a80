import type { RequestId } from "../../base/mod.ts";
import type { BodyFormat, Move, RunResult, StatementEndpoint, StatementOptions } from "../../sql/results/mod.ts";
import type { CancelToken } from "./cancel-tokens.ts";
import type { WatchedResults } from "./watched-results.ts";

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
