/** Prints the lists that a node collects from all members. */
import { visible } from "./result-text.ts";
import type { Session } from "./session.ts";
import type { Json } from "./verbatim-json.ts";

export interface NodeStatus {
  readonly id: string;
  readonly error?: string;
  readonly status: string;
  readonly writer_stalled_ms?: number;
  readonly omitted?: number;
}

/** Other users have written the texts, so control characters are escaped in every mode. */
function cellOf(value: string | number | boolean | null): Json {
  if (value === null) return null;
  return typeof value === "string" ? visible(value) : { "#number": String(Number(value)) };
}

export function printObjects(session: Session, rows: readonly object[]): void {
  if (rows.length === 0 && session.settings.mode !== "json") session.result("");
  else
    session.printRows({
      columns: Object.keys(rows[0] ?? {}),
      values: rows.map((row) => Object.values(row).map(cellOf)),
    });
}

export const duration = (ms: number): string =>
  ms < 1000 ? `${Number(ms.toPrecision(3))} ms` : `${(ms / 1000).toFixed(1)} s`;

export function noteNodes(session: Session, nodes: readonly NodeStatus[]): void {
  const note = (text: string): void => session.note(visible(text));
  for (const { id, status, error, writer_stalled_ms: stalledMs, omitted } of nodes) {
    if (status !== "ok") note(`warning: node ${id} is not included: ${error}`);
    if (omitted !== undefined) note(`warning: node ${id} has ${omitted} newer requests that are not shown`);
    if (stalledMs !== undefined) note(`warning: the writer of node ${id} has been stalled for ${duration(stalledMs)}`);
  }
}
