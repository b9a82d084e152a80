/** Decodes the responses that are streamed: cursors, changes and live queries. */

import { protocolTexts } from "../base/mod.ts";
import type { SqlValue } from "../sql/extensions/mod.ts";
import {
  type Change,
  type ChangeEvent,
  type EncodedStatement,
  failure,
  type HranaColumn,
  type HranaFailure,
  type HranaRequest,
  type HranaValue,
  type Row,
  rowReader,
  statementFailure,
} from "./calls/mod.ts";
import { linesOf } from "./protocol/mod.ts";
import type { NodeEvent } from "./transport.ts";

/** A line of a Hrana cursor. Lines without a type carry no rows. */
type CursorLine =
  | { readonly type: "step_begin"; readonly cols: readonly HranaColumn[] }
  | { readonly type: "row"; readonly row: readonly HranaValue[] }
  | { readonly type: "step_end" }
  | { readonly type: "step_error" | "error"; readonly error: HranaFailure }
  | { readonly type?: undefined };

/** Returns a request whose response is a cursor with the rows of the statement. */
export const encodeCursor = (baton: string | null, stmt: EncodedStatement): HranaRequest => ({
  baton,
  batch: { steps: [{ stmt }] },
});

/**
 * Yields the rows of a cursor, and throws the statement's error, possibly after some rows. It awaits `yieldToEventLoop`
 * for each chunk, because rows produced on the caller's own thread would otherwise starve the event loop.
 */
export async function* rowsOfCursor(
  body: ReadableStream<Uint8Array>,
  signal: AbortSignal | null,
  yieldToEventLoop: () => Promise<void>,
): AsyncGenerator<Row, void> {
  let read = rowReader([]);
  for await (const lines of linesOf(body, signal)) {
    await yieldToEventLoop();
    for (const text of lines) {
      signal?.throwIfAborted();
      const line: CursorLine = JSON.parse(text);
      if (line.type === "row") yield read(line.row);
      else if (line.type === "step_begin") read = rowReader(line.cols);
      else if (line.type === "step_end") return;
      else if (line.type !== undefined) throw statementFailure(line.error);
    }
  }
  throw failure("UNAVAILABLE", "the result was cut off");
}

/** Yields the events of a stream of changes. Throws the reason of `signal` once it is aborted. */
export async function* changeEvents(
  batches: AsyncIterable<readonly NodeEvent[]>,
  signal: AbortSignal | null,
): AsyncGenerator<ChangeEvent, void> {
  for await (const events of batches)
    for (const event of events) {
      signal?.throwIfAborted();
      if (event.type === "commit") yield { ...event, events: event.events.map(decodeChange) };
      else if (event.type === "end") return requireShutdown(event);
      else if (event.type !== "result") yield event;
    }
}

/** Yields the results of a live query. When several arrive together, only the newest is yielded. */
export async function* liveResults(batches: AsyncIterable<readonly NodeEvent[]>): AsyncGenerator<Row[], void> {
  for await (const events of batches) {
    const newest = events.findLast((event) => event.type === "result");
    const error = newest?.error;
    if (error !== undefined)
      throw failure(error.startsWith(protocolTexts.noSuchDatabase) ? "NO_SUCH_DATABASE" : "SQLITE_UNKNOWN", error);
    if (newest !== undefined) {
      const { columns = [], values = [] } = newest.result ?? {};
      yield values.map((row) => Object.fromEntries(columns.map((name, position) => [name, sqlValue(row[position])])));
    }
    const last = events.at(-1);
    if (last?.type === "end") return requireShutdown(last);
  }
}

/** Throws unless the stream ended because its node is shutting down. */
function requireShutdown({ reason, message }: Extract<NodeEvent, { type: "end" }>): void {
  if (reason === "denied") throw failure("UNAUTHORIZED", message ?? "the permission query was withdrawn");
  if (reason !== "stopping") throw failure("UNAVAILABLE", message ?? "too many streams are open");
}

const decodeChange = ({ before, after, ...change }: Change): Change => ({
  ...change,
  ...(before && { before: decodeRow(before) }),
  ...(after && { after: decodeRow(after) }),
});

const decodeRow = (row: object): Row =>
  Object.fromEntries(Object.entries(row).map(([column, stored]) => [column, sqlValue(stored)]));

/** Decodes a value that JSON can't represent (`ChangesCall.exact`). */
function sqlValue(stored: unknown): SqlValue {
  if (typeof stored !== "object" || stored === null) return stored as SqlValue;
  if ("blob" in stored) return Uint8Array.fromBase64(String(stored.blob));
  if ("integer" in stored) return BigInt(String(stored.integer));
  return "real" in stored ? Number(stored.real) : null;
}
