import type { SqlValue } from "../sql/extensions/mod.ts";
import { bytesOfBase64 } from "../sql/results/mod.ts";
import type { Change, ChangeEvent, Row } from "./database.ts";
import { failure } from "./failure.ts";
import type { NodeEvent } from "./transport.ts";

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
    if (newest?.error !== undefined) throw failure("SQLITE_UNKNOWN", newest.error);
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
  if ("blob" in stored) return bytesOfBase64(String(stored.blob));
  if ("integer" in stored) return BigInt(String(stored.integer));
  return "real" in stored ? Number(stored.real) : null;
}
