import type { Row } from "./database.ts";
import { failure, type HranaFailure, statementFailure } from "./failure.ts";
import { linesOf } from "./protocol/mod.ts";
import { type EncodedStatement, type HranaColumn, type HranaRequest, type HranaValue, rowReader } from "./values.ts";

/** A line of a Hrana cursor. Lines without a type carry no rows. */
type CursorLine =
  | { readonly type: "step_begin"; readonly cols: readonly HranaColumn[] }
  | { readonly type: "row"; readonly row: readonly HranaValue[] }
  | { readonly type: "step_end" }
  | { readonly type: "step_error" | "error"; readonly error: HranaFailure }
  | { readonly type?: undefined };

/** Returns a request whose response is a cursor with the rows of the statement. */
export const encodeCursor = (stmt: EncodedStatement): HranaRequest => ({ baton: null, batch: { steps: [{ stmt }] } });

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
  throw failure("UNAVAILABLE", "the rows have ended early");
}
