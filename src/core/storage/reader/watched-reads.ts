import type { Hasher, LogIndex } from "../../base/mod.ts";
import type { Clock } from "../../ports/mod.ts";
import { noSuchDatabase, parseBody } from "../../sql/request/mod.ts";
import { errorBody, type RunLimit } from "../../sql/results/mod.ts";
import { timeoutMsOf } from "../databases/mod.ts";
import { type RecordedPages, sizeFieldOffsets } from "../files/mod.ts";
import type { MemoryShare, StatementRequest, ThreadResult, WatchedResult } from "../work/mod.ts";
import { orDamage, type SnapshotConnection, type SnapshotConnections, showDatabase } from "./snapshot-connections.ts";

/** Longest result of one query. */
const resultBytesMax = 1024 * 1024;
/** Results of up to this length are never refused for lack of memory. */
const shortResultBytes = 4096;
const noRoom = '{"error":"not enough memory for the results of live queries"}';
/** Queries that read more pages than this, and more than this part of the database, depend on all pages. */
const pagesMin = 1024;
const pagesShareMax = 0.25;

const noMemory: ThreadResult = { type: "text", status: 500, message: "there is no memory for live queries" };
const encoder = new TextEncoder();
const tooLong = (): Uint8Array<ArrayBuffer> => encoder.encode(`{"error":"the result is longer than 1 MiB"}`);

/**
 * Runs live queries, and finds the pages on which each result depends. The request's body is a JSON array of SQL texts.
 * `options.dbTimeoutMs` limits each query.
 */
export function runWatched(
  connections: SnapshotConnections<RecordedPages>,
  { clock, hasher, memory }: { readonly clock: Clock; readonly hasher: Hasher; readonly memory: MemoryShare },
  { body, options }: StatementRequest,
  at: LogIndex,
  createLimit: (timeoutMs: number) => RunLimit,
): ThreadResult {
  const queries: readonly string[] = JSON.parse(new TextDecoder().decode(body));
  let taken = connections.take(at);
  if (taken === null) return noMemory;
  const runOne = (snapshot: SnapshotConnection<RecordedPages>, query: string): WatchedResult | null => {
    const { pages } = snapshot;
    const beganMs = clock.monotonicMs();
    const parsed = parseBody("text", encoder.encode(query));
    const pagesMax = Math.max(pagesMin, pages.pageCount * pagesShareMax);
    const finish = (entry: Uint8Array<ArrayBuffer>, isRefused: boolean): WatchedResult => ({
      entry,
      pages: pages.recorded(pagesMax),
      isRefused,
      tookMs: clock.monotonicMs() - beganMs,
    });
    const refuse = (message: string): WatchedResult => finish(entryOf(errorBody(message, options, null)), true);
    // The last query's named database has pinned the pages.
    showDatabase(snapshot, {});
    pages.begin();
    const run = (): WatchedResult | null => {
      const shown = showDatabase(snapshot, options);
      if (shown === null) return refuse(noSuchDatabase(options.database ?? "").message);
      const { runner, limits } = shown;
      const limit = createLimit(timeoutMsOf(options, limits, false));
      if (!parsed.ok) return refuse(parsed.error);
      const read = runner.startRead("request", parsed.value, options, limit);
      const isRefused = "to" in read;
      // A second run, as a query, for the error.
      const started = isRefused ? runner.startRead("query", parsed.value, options, limit) : read;
      if ("to" in started) return finish(tooLong(), true);
      const first = started.next(resultBytesMax);
      started.close();
      if (first.type === "json") return finish(entryOf(first.body), isRefused || first.failed);
      return first.type === "stream" ? finish(tooLong(), false) : null;
    };
    return orDamage(snapshot, run, refuse);
  };
  const firstPage = hasher.hash64(steadyFirstPage(taken.pages));
  const results: WatchedResult[] = [];
  // The results stay here until all are ready.
  let leftBytes = memory.bytesMax + 2 * resultBytesMax;
  for (const query of queries) {
    taken = connections.usable(taken, at);
    if (taken === null) return noMemory;
    const result = runOne(taken, query);
    if (result === null) break;
    const fits = result.entry.length <= Math.max(leftBytes, shortResultBytes);
    if (fits) leftBytes -= result.entry.length;
    results.push(fits ? result : { ...result, entry: encoder.encode(noRoom) });
  }
  connections.give(taken);
  return results.length < queries.length ? { type: "stopped" } : { type: "watched", index: at, firstPage, results };
}

/** Returns page 1 with zeros where it changes whenever the file grows or shrinks. */
function steadyFirstPage(pages: RecordedPages): Uint8Array {
  pages.pin();
  const page = new Uint8Array(pages.pageSize);
  if (pages.pageCount > 0) pages.readPage(1, page);
  pages.release();
  for (const at of sizeFieldOffsets) page[at] = 0;
  return page;
}

const entriesAt = `{"results":[`.length;
const closingBracket = "]".charCodeAt(0);

/** Returns the only entry of a body, or an entry with the error of the whole request. */
function entryOf(body: Uint8Array<ArrayBuffer>): Uint8Array<ArrayBuffer> {
  if (body.at(-2) === closingBracket) return body.slice(entriesAt, -2);
  const { error } = JSON.parse(new TextDecoder().decode(body));
  return encoder.encode(JSON.stringify({ error }));
}
