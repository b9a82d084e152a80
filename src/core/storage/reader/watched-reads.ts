import { freeBytes, type Hasher, type LogIndex } from "../../base/mod.ts";
import type { Clock } from "../../ports/mod.ts";
import { kinds } from "../../sql/kinds/mod.ts";
import { noSuchDatabase, parseBody } from "../../sql/request/mod.ts";
import { type JsonReply, type RunLimit, refusal, withOutput } from "../../sql/results/mod.ts";
import { RecordedPages, type SnapshotPages, sizeFieldOffsets } from "../files/mod.ts";
import {
  type MemoryShare,
  type StatementRequest,
  type ThreadResult,
  timeoutMsOf,
  type WatchedResult,
} from "../work/mod.ts";
import { orDamage, type SnapshotConnection, type SnapshotConnections, showDatabase } from "./snapshot-connections.ts";

/** Maximum result size of one live query. */
const resultBytesMax = 1024 * 1024;
/** Results up to this size are never rejected for lack of memory. */
const shortResultBytes = 4096;
const noRoom = '{"error":"not enough memory for the results of live queries"}';
/** A query that reads more than this many pages and more than this fraction of the database is taken to depend on all pages. */
const pagesMin = 1024;
const pagesShareMax = 0.25;

const noMemory: ThreadResult = refusal("FAILED", "there is no memory for live queries");
const encoder = new TextEncoder();
const tooLong = (): Uint8Array<ArrayBuffer> => encoder.encode(`{"error":"the result is longer than 1 MiB"}`);

/**
 * Runs live queries, and finds the pages on which each result depends, if the connections record them. The request's body is a JSON array of SQL strings.
 * `options.dbTimeoutMs` limits each query.
 */
export function runWatched(
  connections: SnapshotConnections,
  { clock, hasher, memory }: { readonly clock: Clock; readonly hasher: Hasher; readonly memory: MemoryShare },
  { body, options: asked }: StatementRequest,
  at: LogIndex,
  createLimit: (timeoutMs: number) => RunLimit,
): ThreadResult {
  // The result of a live query that has failed is only a message.
  const options = withOutput(asked, { errors: "v1" });
  const queries: readonly string[] = JSON.parse(new TextDecoder().decode(body));
  let taken = connections.take(at);
  if (taken === null) return noMemory;
  const runOne = (snapshot: SnapshotConnection, query: string): WatchedResult | null => {
    const { pages } = snapshot;
    const recording = pages instanceof RecordedPages ? pages : null;
    const beganMs = clock.monotonicMs();
    const parsed = parseBody("text", encoder.encode(query));
    const pagesMax = Math.max(pagesMin, pages.pageCount * pagesShareMax);
    const finish = (entry: Uint8Array<ArrayBuffer>, isRefused: boolean): WatchedResult => ({
      entry,
      pages: recording?.recorded(pagesMax) ?? "all",
      isRefused,
      tookMs: clock.monotonicMs() - beganMs,
    });
    const refuse = (message: string): WatchedResult => finish(errorEntry(message), true);
    // Release the pin that the previous query's named database holds.
    showDatabase(snapshot, {});
    recording?.begin();
    const run = (): WatchedResult | null => {
      const shown = showDatabase(snapshot, options.target);
      if (shown === null) return refuse(noSuchDatabase(options.target.database ?? "").message);
      const { runner, limits } = shown;
      const limit = createLimit(timeoutMsOf(options, limits, "reader"));
      if (!parsed.ok) return refuse(parsed.error);
      const read = runner.startRead(kinds.request.json, parsed.value, options, limit);
      const isRefused = "to" in read;
      // Run it again as a plain query to get the error message.
      const started = isRefused ? runner.startRead(kinds.query.json, parsed.value, options, limit) : read;
      if ("to" in started) return finish(tooLong(), true);
      const first = started.next(resultBytesMax);
      started.close();
      if (first.type === "json") return finish(entryOf(first), isRefused || first.failure !== null);
      return first.type === "stream" ? finish(tooLong(), false) : null;
    };
    return orDamage(snapshot, run, refuse);
  };
  const firstPage = hasher.hash64(steadyFirstPage(taken.pages));
  const results: WatchedResult[] = [];
  // All results are buffered until the last query has run.
  let leftBytes = memory.bytesMax + 2 * resultBytesMax;
  for (const query of queries) {
    taken = connections.usable(taken, at);
    if (taken === null) return noMemory;
    const result = runOne(taken, query);
    if (result === null) break;
    const fits = result.entry.length <= Math.max(leftBytes, shortResultBytes);
    if (fits) leftBytes -= result.entry.length;
    else freeBytes(result.entry);
    results.push(fits ? result : { ...result, entry: encoder.encode(noRoom) });
  }
  connections.give(taken);
  return results.length < queries.length ? { type: "stopped" } : { type: "watched", index: at, firstPage, results };
}

/** Returns page 1 with the fields zeroed that change whenever the file grows or shrinks. */
function steadyFirstPage(pages: SnapshotPages): Uint8Array {
  pages.pin();
  const page = new Uint8Array(pages.pageSize);
  if (pages.pageCount > 0) pages.readPage(1, page);
  pages.release();
  for (const at of sizeFieldOffsets) page[at] = 0;
  return page;
}

const entriesAt = `{"results":[`.length;
const errorEntry = (error: string): Uint8Array<ArrayBuffer> => encoder.encode(JSON.stringify({ error }));

/** Extracts the only result from a response body. If the whole request failed, returns its error as a result. */
function entryOf({ body, failure }: JsonReply): Uint8Array<ArrayBuffer> {
  if (failure !== null) return errorEntry(failure.message);
  const entry = body.slice(entriesAt, -2);
  if (body.length > shortResultBytes) freeBytes(body);
  return entry;
}
