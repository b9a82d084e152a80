import type { Row } from "./database.ts";
import { failure, type HranaFailure, statementFailure } from "./failure.ts";
import { linesOf } from "./protocol/mod.ts";
import { type EncodedStatement, type HranaColumn, type HranaRequest, type HranaValue, rowReader } from "./values.ts";

/** A line of a cursor in the JSON of libSQL's clients. Others have no rows. */
type CursorLine =
  | { readonly type: "step_begin"; readonly cols: readonly HranaColumn[] }
  | { readonly type: "row"; readonly row: readonly HranaValue[] }
  | { readonly type: "step_end" }
  | { readonly type: "step_error" | "error"; readonly error: HranaFailure }
  | { readonly type?: undefined };

/** Returns a request whose response is a cursor with the rows of the statement. */
export const encodeCursor = (stmt: EncodedStatement): HranaRequest => ({ baton: null, batch: { steps: [{ stmt }] } });

/**
 * Yields the rows of a cursor. Throws the error of the statement, also after some rows. `turn` is awaited now and then, because rows
 * from the caller's own thread come without a pause.
 */
export async function* rowsOfCursor(
  body: ReadableStream<Uint8Array>,
  signal: AbortSignal | null,
  turn: () => Promise<void>,
): AsyncGenerator<Row, void> {
  let read = rowReader([]);
  for await (const lines of linesOf(body, signal)) {
    await turn();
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
