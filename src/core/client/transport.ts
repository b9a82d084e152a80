import type { LeaseId } from "../base/mod.ts";
import type { Timers } from "../ports/mod.ts";
import type { DirectResult } from "../sql/executor/mod.ts";
import type { ClientCommand, HranaStream, LeaseRequest, PastState } from "../sql/request/mod.ts";
import type {
  ChangeEvent,
  Consistency,
  CopyStatus,
  Execution,
  HranaRequest,
  HranaResult,
  ImportData,
  ImportResult,
  Row,
  SqlParameters,
  StreamRequest,
  TransactionAttempt,
} from "./calls/mod.ts";
import { linesOf } from "./protocol/mod.ts";

export interface SendOptions {
  /** The API's `lift_timeout`. */
  readonly liftsTimeout?: boolean | undefined;
  /** Replaces the transport's. */
  readonly consistency?: Consistency | undefined;
}

/** Carries requests to a node. Its promises reject with a `DatabaseError`, or with the reason of their signal. */
export interface Transport {
  /** Null if the node is in another process. */
  readonly direct: DirectCalls | null;
  readonly consistency: Consistency;
  /** How often a remote node has failed to answer, or credentials were renewed. Either may have cost a transaction. */
  readonly failovers?: number;
  /** Returns the parsed response. Rejects if the request has failed as a whole. */
  send(request: HranaRequest, signal: AbortSignal | null, key?: string, options?: SendOptions): Promise<unknown>;
  /** Returns the response to a cursor request as a stream. */
  stream(request: HranaRequest, signal: AbortSignal | null, key?: string): Promise<ReadableStream<Uint8Array>>;
  /** Yields events in batches as they arrive, until `close`. */
  events(source: EventSource, signal: AbortSignal | null): AsyncIterable<readonly NodeEvent[]>;
  /** Sends a request to `/db/import`. */
  import(path: string, data: ImportData, signal: AbortSignal | null): Promise<ImportResponse>;
  /** Implements `Database.fetch`. */
  handle(input: Request | URL | string, options?: RequestInit): Promise<Response>;
  /** Changes the list of named databases. */
  command(command: ClientCommand): Promise<Partial<PastState>>;
  /** Returns the parsed response of `/tokens`. */
  tokens(request: TokenRequest): Promise<unknown>;
  /** Returns the parsed response of `/rejections`. */
  rejections(request: RejectionRequest): Promise<unknown>;
  /** Returns the lease's ID, or null if the lease is gone or another one has its name. */
  lease(request: LeaseRequest, signal: AbortSignal): Promise<LeaseId | null>;
  copyStatus(): Promise<CopyStatus>;
  /** Returns a transport for a named database, which closes with this one. */
  inDatabase(name: string): Transport;
  /** Releases all resources. No request is in flight at that point, but streams may be open. */
  close(): Promise<void>;
}

export type TokenRequest =
  | { readonly type: "create"; readonly name: string; readonly body: object }
  | { readonly type: "list"; readonly db: string | undefined; readonly after: string }
  | { readonly type: "change"; readonly name: string; readonly db: string | undefined; readonly body: object }
  | { readonly type: "drop"; readonly name: string; readonly db: string | undefined };

export type RejectionRequest =
  | { readonly type: "list"; readonly after: string | null }
  | { readonly type: "retry"; readonly id: string; readonly body: string | null }
  | { readonly type: "discard"; readonly id: string };

/** Calls that skip JSON, for a node in this process. A null result means that the statement needs the regular path. */
export interface DirectCalls {
  query(sql: string, values: SqlParameters): Promise<Row[] | null>;
  write(sql: string, values: SqlParameters, signal: AbortSignal | null): Promise<Execution> | null;
  inTransaction(baton: string, sql: string, values: SqlParameters, wantsRows: boolean): DirectResult | null;
  /** Yields to the event loop if reads have occupied the thread for too long. */
  yieldToEventLoop(): Promise<void>;
}

/** The stream of `/db/changes`, or that of `/db/watch` for one query. */
export type EventSource =
  | { readonly type: "changes"; readonly since: number | null; readonly tables: readonly string[] | null }
  | { readonly type: "watch"; readonly sql: string; readonly settings: HranaStream["settings"] };

/** An event of such a stream, with values in their exact form. */
export type NodeEvent = { readonly id?: string } & (
  | ChangeEvent
  | { readonly type: "end"; readonly reason: string; readonly message?: string }
  | {
      readonly type: "result";
      readonly error?: string;
      readonly result?: { readonly columns?: readonly string[]; readonly values?: readonly (readonly unknown[])[] };
    }
);

/** A response from `/db/import`. */
export type ImportResponse =
  | { readonly result: ImportResult }
  | { readonly status: number; readonly message: string; readonly code?: string | null };

export function formatOf(request: HranaRequest): "single" | "cursor" | "pipeline" {
  if ("stmt" in request) return "single";
  return "batch" in request ? "cursor" : "pipeline";
}

/** Yields the events of an NDJSON stream in batches. */
export async function* eventsOf(
  body: ReadableStream<Uint8Array>,
  signal: AbortSignal | null,
): AsyncGenerator<readonly NodeEvent[], void> {
  for await (const lines of linesOf(body, signal)) yield lines.map((line) => JSON.parse(line));
}

/** The key of the low-level calls for ORM adapters. It is a global symbol because adapters are bundled separately. */
export const rawCalls: unique symbol = Symbol.for("quolite.raw-calls");

/** Runs a request in a transaction. Its result keeps the order and the types of its columns. */
export type RawRun = (signal: AbortSignal | null, request: StreamRequest) => Promise<HranaResult>;

/** Holds the baton that continues a stream, or null if the stream hasn't started or is lost. */
export interface BatonHolder {
  baton: string | null;
}

/** The low-level calls for adapters, which manage their own streams. */
export interface RawDatabase extends Pick<Timers, "after"> {
  /** The PRAGMAs that the database keeps. Its raw calls don't apply them. */
  settings(): HranaStream["settings"];
  send<T>(request: HranaRequest, signal: AbortSignal | null): Promise<T>;
  /** Runs a transaction on the caller's stream, and leaves the stream open. `work` gets an object with a `RawRun` as `rawCalls`. */
  transaction(
    work: (transaction: object) => Promise<void>,
    attempt: TransactionAttempt,
    stream: BatonHolder,
  ): Promise<void>;
}
