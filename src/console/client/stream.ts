/**
 * The one stream of a tab, with commits and live queries. A browser has six connections to a host for all its tabs, so a
 * hidden tab closes its stream.
 */
import { effect, signal } from "@preact/signals";
import { linesOf } from "../../core/client/protocol/mod.ts";
import { parseExact } from "../../core/tabular/writing/mod.ts";
import type { Change } from "../sql/changes.ts";
import { apiUrl, pause, Refusal, send } from "./connection.ts";
import { may } from "./session.ts";
import { cellBytesMax, parametersOf, type Result } from "./statements.ts";

/** A commit, or one part of a large one. */
export interface CommitPart {
  readonly type: "commit";
  readonly index: number;
  readonly commit_timestamp: number;
  readonly events: readonly Change[];
  /** Number of the part's first change. */
  readonly row?: number;
  readonly more?: boolean;
}

export interface Reset {
  readonly type: "reset";
  readonly reason: string;
  readonly index?: number;
}

type StreamEvent =
  | CommitPart
  | Reset
  | { readonly type: "position"; readonly index: number }
  | { readonly type: "result"; readonly query: number; readonly result: Result }
  | { readonly type: "end" | "patch" };

interface LiveQuery {
  readonly sql: string;
  readonly show: (result: Result) => void;
}

/** Most rows of a result on the page. */
export const resultRowsMax = 10_000;
/** The smallest nodes take 16 KiB for a request's line and headers. */
const encodedLengthMax = 7000;

export const isVisible = signal(!document.hidden);
document.addEventListener("visibilitychange", () => {
  isVisible.value = !document.hidden;
});

/** Receiver of commits. Null: the page doesn't follow changes. */
export const follower = signal<((event: CommitPart | Reset) => void) | null>(null);

/** Reason for which the node has refused to send changes. */
export const followError = signal<string | null>(null);

const liveQueries = signal<readonly LiveQuery[]>([]);
/** Last log entry whose changes have all arrived. */
let position: number | null = null;

/** Calls `show` with the result of a query, and again whenever it changes. Returns the function that ends this. */
export function watch(sql: string, show: (result: Result) => void): () => void {
  const query = { sql, show };
  if (encodeURIComponent(sql).length > encodedLengthMax) show({ error: "This query is too long to be live." });
  else liveQueries.value = [...liveQueries.peek(), query];
  return () => forget(query);
}

function forget(query: LiveQuery): void {
  if (liveQueries.peek().includes(query)) liveQueries.value = liveQueries.peek().filter((other) => other !== query);
}

async function readLines({ body }: Response, take: (line: string) => void): Promise<void> {
  if (body !== null) for await (const lines of linesOf(body)) for (const line of lines) if (line !== "") take(line);
}

function dispatch(event: StreamEvent, queries: readonly LiveQuery[]): void {
  if (event.type === "result") {
    const query = queries[event.query];
    if (query !== undefined && liveQueries.peek().includes(query)) query.show(event.result);
    return;
  }
  const follow = follower.peek();
  if (follow === null) return;
  if (event.type === "commit" || event.type === "reset") follow(event);
  if (event.type === "position" || event.type === "reset" || (event.type === "commit" && !event.more))
    position = event.index ?? null;
}

/** Gives up the part of a stream that the node has refused: the newest query, or else the changes. */
function giveUp(queries: readonly LiveQuery[], { status, message }: Refusal): void {
  const newest = queries.at(-1);
  if (status === 400 && newest !== undefined) {
    forget(newest);
    newest.show({ error: message });
  } else if (follower.peek() !== null) {
    followError.value = message;
    follower.value = null;
  }
}

async function keepOpen(queries: readonly LiveQuery[], withChanges: boolean, signal: AbortSignal): Promise<void> {
  const limits = parametersOf({ rowsMax: resultRowsMax, valueBytesMax: cellBytesMax });
  const live = queries.map(({ sql }) => `&q=${encodeURIComponent(sql)}`).join("");
  // Queries often come and go several at a time.
  await pause(20);
  for (let delayMs = 100; !signal.aborted; delayMs = Math.min(3000, delayMs * 2)) {
    const since = withChanges && position !== null ? `&since=${position}` : "";
    const path = `db/${withChanges ? "changes" : "watch"}?${limits}${since}${live}`;
    try {
      await send(path, { accept: "application/x-ndjson", signal }, (response) =>
        readLines(response, (line) => {
          const event = parseExact<StreamEvent>(line);
          if (event.type === "result") delayMs = 100;
          if (!signal.aborted) dispatch(event, queries);
        }),
      );
    } catch (error) {
      if (error instanceof Refusal && ![401, 408, 503].includes(error.status) && !signal.aborted)
        giveUp(queries, error);
    }
    await pause(delayMs);
  }
}

effect(() => {
  const [queries, withChanges] = [liveQueries.value, follower.value !== null];
  if (!withChanges) position = null;
  // A node that hangs keeps its streams open, so the stream moves when other requests do.
  void apiUrl.value;
  if (!isVisible.value || !may("query") || (queries.length === 0 && !withChanges)) return undefined;
  const controller = new AbortController();
  void keepOpen(queries, withChanges, controller.signal);
  return () => controller.abort();
});
