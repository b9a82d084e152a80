/**
 * Decides what runs inline. These limits affect speed but not correctness, because worker threads take all rejected work.
 *
 * An inline write blocks the event loop, so it pays only if the write is short, the disk is fast and little else is waiting. The write
 * lease is requested after a run of short writes, whose required length doubles after each lease that was hardly used, and not while a
 * checkpoint or the preparation of a segment is running. Only a read replica or a sole voter uses it, because one slow sync on the main
 * thread of another voter would cause an election.
 *
 * Direct writes may form larger groups, because their callers are waiting on the main thread anyway. A small node runs no SQL inline,
 * which saves the extra SQLite instances (`cluster/host/node-limits.ts`).
 */

import { hasSql, hasType } from "../../sql/kinds/mod.ts";
import type { ParsedBody } from "../../sql/request/mod.ts";
import { liftedTimeoutMs } from "../../sql/results/mod.ts";
import { sizeOf } from "./page-changes.ts";
import type { InlineRequest, WorkRequest } from "./statement-messages.ts";

export const inline = {
  requestBytesMax: 4 * 1024,
  /** Time limit for work that reads the whole schema, as opening a connection does. */
  openingMs: 20,
  /** This many deadline checks are a few tenths of a millisecond of work, so an earlier delay is due to the disk or the OS. */
  checksMin: 20,
  /** A longer time between two deadline checks is a pause. */
  pauseMs: 0.2,
  /**
   * Work of up to this many checks takes under a millisecond on a busy node, but several times as long with cold code and processor
   * caches, so it gets `coldMs` more. Otherwise a quiet node would attempt every such statement in vain, and never get warm.
   */
  coldChecksMax: 100,
  coldMs: 5,
};

export const inlineRead = {
  limitMs: 1,
  /** Reads that take longer on average, as those that miss the page cache do, are worth sharing with idle reader threads. */
  sharedMsMin: 0.08,
  /** Pauses that don't count against a read's limit. Preemption, garbage collection and cold code cause them, and say nothing about the read. */
  pausesMax: 8,
  /** A read that was too slow is at first refused only briefly, because cold code or a busy machine may have been the cause. */
  refusedMsMin: 100,
  /** Time limit of `ShortReads.urgentQuery`, which may have to read a large schema first. */
  urgentMs: 1_000,
  /** The reader is loaded only after this many reads, because it costs about 40 ms and 5 to 10 MB, which a follower can often save. */
  readsBeforeLoad: 1,
  /** Loading blocks the thread, so it leaves this much time for the response to the read that has caused it. */
  loadDelayMs: 25,
  /** The number of reads needed grows by this factor after each crash. */
  readsFactor: 8,
  /** Maximum pages of new commits to index before one read, which takes 1 to 2 ms. */
  newPagesMax: 2_000,
  /** The same limit for a single commit, which takes a few ms. After a larger one, reads use threads until the next checkpoint. */
  commitPagesMax: 20_000,
  resultBytesMax: 64 * 1024,
  /** The first deadline checks never stop a direct read. This many correspond to a few milliseconds of work. */
  directChecksMin: 200,
};

export const inlineWrite = {
  /** A group's time limit is `groupMs` plus `requestMs` per request, up to `groupMsMax`. */
  groupMs: 3,
  requestMs: 0.1,
  groupMsMax: 25,
  /** Maximum requests in an inline group. Larger groups go to the engine thread, so that the main thread can read the next requests. */
  requestsMax: 16,
  /** After a group fails inline, groups of that size go to the engine thread for this long. */
  smallGroupsMs: 10_000,
  entryBytesMax: 64 * 1024,
  /** The first lease needs only this many short writes, so that a quiet node warms up one path instead of two in a row. */
  writesBeforeFirst: 2,
  /** Most consecutive short writes that may be required before a lease is requested. */
  writesBeforeMax: 1024,
  /**
   * No lease is requested if the log has more page versions than this, which take about 10 ms to index at the start of a
   * lease. Checkpoints normally keep the log smaller, but without them it can grow without bound.
   */
  indexedPagesMax: 40_000,
  /** A sync blocks the main thread, so inline writes stop when the average sync takes this long. */
  syncMsMax: 4,
  stallMs: 50,
  /** After a stalled sync, inline writes pause for this multiple of its duration. A busy machine causes stalls too. */
  stallPauses: 10,
  /** Maximum average number of other requests per inline write, because they have to wait while the write syncs. */
  otherRequestsMax: 2,
  /** Limit on the changed bytes of a group or of replicated entries. More would be slow to write, or even need several entries. */
  changedBytesMax: 128 * 1024,
  /** A large group of direct writes may instead change this much per write. A random update changes one or two pages. */
  directBytesMax: 8 * 1024,
};

export const inlineSession = {
  bodyBytesMax: 8 * 1024,
  limitMs: 2,
  checksMin: 40,
  /** Time for sessions in one event loop iteration. The more requests it has, the more responses share a write, and commits a group. */
  turnMs: 5,
  /** A session moves once its record, or its lists of about 1,000 pages, are larger, so that moving and committing stay cheap. */
  recordBytesMax: 128 * 1024,
  listBytesMax: 32 * 1024,
  /** The embedding application's sessions spill their records instead, and stay up to about 100,000 pages. */
  embeddedListBytesMax: 4 * 1024 * 1024,
};

/** Inline work is stopped by its own deadline within about this time, so it can ignore a `db_timeout` that is no shorter. */
const ignoredTimeoutMsMin = 10;

/** A request whose limit is lifted is expected to be long. */
const allowsInline = (dbTimeoutMs: number): boolean =>
  dbTimeoutMs === 0 || (dbTimeoutMs >= ignoredTimeoutMsMin && dbTimeoutMs !== liftedTimeoutMs);

/** Whether a read may be attempted inline, judging without parsing it. The parsed statements may still rule that out. */
export const mayBeShortRead = ({ kind, body, options }: InlineRequest): boolean =>
  body.length <= inline.requestBytesMax && !kind.isBatch && allowsInline(options.limits.dbTimeoutMs);

/** Like `mayBeShortRead`, for an inline write. */
export function mayBeShortWrite(request: WorkRequest): boolean {
  if (request.options.target.database !== undefined) return false;
  if (hasType(request, "commit")) return sizeOf(request.body) <= inlineWrite.changedBytesMax;
  return hasSql(request) && !request.kind.isReadOnly && !request.kind.isLoad && mayBeShortRead(request);
}

/** Failed attempts may use 1/50 of a thread's time, so each one blocks further attempts for 50 times its duration. */
const costFactor = 50;
/** Burst allowance: blocked time up to this is ignored, so that a few failures block nothing. */
const allowanceMs = 1_000;

/** Rate-limits the time that a thread wastes on failed attempts to run SQL inline. */
export class InlineBudget {
  /** Monotonic time at which the accumulated penalty of all failed attempts ends. */
  #blockedUntilMs = 0;

  add(startedMs: number, endedMs: number): void {
    this.#blockedUntilMs = Math.max(this.#blockedUntilMs, endedMs) + (endedMs - startedMs) * costFactor;
  }

  isExceeded(nowMs: number): boolean {
    return this.#blockedUntilMs > nowMs + allowanceMs;
  }
}

const textsMax = 1_000;
/** The remembered SQL expires after this long, because the schema or the data may have changed. */
const keptMsMax = 10_000;
const decoder = new TextDecoder();

const textOf = (body: ParsedBody | string): string =>
  typeof body === "string" ? body : Array.from(body.statements, ({ sql }) => decoder.decode(sql)).join(";");

/** Remembers SQL that was too slow to run inline, could not be prepared or crashed SQLite, so that it is not tried again. */
export class RefusedStatements {
  readonly #texts = new Set<string>();
  readonly #keptMsMin: number;
  #keptMs = 0;
  #untilMs = Number.NEGATIVE_INFINITY;

  /** The SQL expires after `keptMsMin`, and after four times as long whenever more is added right after it has expired. */
  constructor(keptMsMin = keptMsMax) {
    this.#keptMsMin = keptMsMin;
  }

  has(body: ParsedBody | string, nowMs: number): boolean {
    if (this.#texts.size === 0) return false;
    if (this.#texts.size >= textsMax || nowMs >= this.#untilMs) this.#texts.clear();
    return this.#texts.has(textOf(body));
  }

  add(body: ParsedBody | string, nowMs: number): void {
    if (this.#texts.size === 0) {
      this.#keptMs = nowMs - this.#untilMs < this.#keptMs ? Math.min(4 * this.#keptMs, keptMsMax) : this.#keptMsMin;
      this.#untilMs = nowMs + this.#keptMs;
    }
    this.#texts.add(textOf(body));
  }
}
