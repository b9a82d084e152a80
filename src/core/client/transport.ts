import type { ClientOrder } from "../sql/request/mod.ts";
import type { ChangeEvent, Execution, ImportData, ImportResult, Row, SqlParameters } from "./database.ts";
import { linesOf } from "./protocol/mod.ts";
import type { HranaRequest } from "./values.ts";

/** The way to a node. Its promises reject with a `DatabaseError`, or with the reason of their signal. */
export interface Transport {
  /** Null: the node is in another process. */
  readonly direct: DirectCalls | null;
  /** Returns the parsed response. Rejects if the request has failed as a whole. */
  send(request: HranaRequest, signal: AbortSignal | null): Promise<unknown>;
  /** Returns the response of a cursor as it comes. */
  stream(request: HranaRequest, signal: AbortSignal | null): Promise<ReadableStream<Uint8Array>>;
  /** Yields events, as many as have come. Ends with `close`. */
  events(source: EventSource, signal: AbortSignal | null): AsyncIterable<readonly NodeEvent[]>;
  /** Answers a request for `/db/import`. */
  import(path: string, data: ImportData, signal: AbortSignal | null): Promise<ImportResponse>;
  /** Answers a call of `Database.fetch`. */
  answer(asked: Request | URL | string, options?: RequestInit): Promise<Response>;
  /** Changes the list of named databases. */
  order(order: ClientOrder): Promise<void>;
  /** Returns the same way for a named database. It ends with this one. */
  inDatabase(name: string): Transport;
  /** Releases everything. No request is under way then, but streams may be. */
  close(): Promise<void>;
}

/** Calls without JSON, for a node in this process. Null: the statement must take the usual way. */
export interface DirectCalls {
  query(sql: string, values: SqlParameters): Promise<Row[] | null>;
  write(sql: string, values: SqlParameters, signal: AbortSignal | null): Promise<Execution> | null;
  /** Lets the program's other work have a turn, if reads have kept the thread for long. */
  turn(): Promise<void>;
}

/** The stream of `/db/changes`, or that of `/db/watch` for one query. */
export type EventSource =
  | { readonly type: "changes"; readonly since: number | null; readonly tables: readonly string[] | null }
  | { readonly type: "watch"; readonly sql: string };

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

/** An answer of `/db/import`. */
export type ImportResponse = { readonly result: ImportResult } | { readonly status: number; readonly message: string };

/** Returns the format of a request's body. */
export function formatOf(request: HranaRequest): "single" | "cursor" | "pipeline" {
  if ("stmt" in request) return "single";
  return "batch" in request ? "cursor" : "pipeline";
}

/** Yields the events of a stream that has one JSON object per line. */
export async function* eventsOf(
  body: ReadableStream<Uint8Array>,
  signal: AbortSignal | null,
): AsyncGenerator<readonly NodeEvent[], void> {
  for await (const lines of linesOf(body, signal)) yield lines.map((line) => JSON.parse(line));
}
