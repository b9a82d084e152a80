/** Input and result of running one request's statements. */
import { garbage } from "../../base/mod.ts";
import type { JsonReply, TextReply } from "./reply.ts";

/** Reason to end a run: its `db_timeout` is over, or no client waits for it any more. */
export type StopReason = "timeout" | "stopped";

/** Limit that is checked between statements, and by SQLite's progress handler during one. */
export interface RunLimit {
  /** Returns null if the run may continue. */
  stopReason(): StopReason | null;
}

/** Counts of one request's statements. */
export interface RunTally {
  /** Number of failed statements. */
  readonly faults: number;
  /** Number of failed statements that broke a constraint. Such a statement would fail anywhere. */
  readonly constraints: number;
  /** Number of statements in an `execute` request that returned rows. */
  readonly forcedQueries: number;
}

/** Scope of a write: with others in an outer transaction that the caller has opened, or alone without one. */
export type TransactionScope = "group" | "alone";

/** The reply of the executor. `stopped`: no client waits for one, and the caller must undo the changes so far. */
export type RunResult = JsonReply | TextReply | { readonly type: "stopped" };

const statementsPerCollection = 16 * 1024;

/**
 * Collects garbage within a very long request, when `count` of its statements are parsed or have run. Runtimes wait until it is
 * several times as large as the body. A body of 10 MB takes the single file 42 MB instead of 110.
 */
export function collectAfter(count: number): void {
  if (count % statementsPerCollection === 0) garbage.collect("young");
}

/** Room that the entry of a statement without rows usually needs. */
export const entryBytes = 1024;

/** The result of a request whose entries don't fit into the memory. Nothing of it has happened. */
export const noMemoryForResponse = {
  type: "text",
  status: 503,
  message: "not enough memory for the results of this request (-sql-memory-max): send fewer statements at a time",
} as const satisfies TextReply;

/**
 * The answer "not here": the request has to run in another place, which gives the real answer.
 * - `thread`: it may take too long for the main thread, or has failed there.
 * - `writer`: a reader has found a write in it.
 * - `alone`: it can't run in a group (VACUUM, BEGIN, a full rollback, a deferred foreign key, …).
 */
export interface Move<To extends "thread" | "writer" | "alone"> {
  readonly type: "move";
  readonly to: To;
  /** True if the attempt has left something: changes or an ended transaction that the caller must undo, or lost time. */
  readonly touched: boolean;
}

export const move = <To extends "thread" | "writer" | "alone">(to: To, touched = false): Move<To> => ({
  type: "move",
  to,
  touched,
});

/** Result of a write. */
export type GroupRunResult =
  /** In a group, all changes are in the outer transaction and may be committed. */
  | { readonly type: "done"; readonly result: RunResult }
  | Move<"alone">
  /** It has run alone and failed as a whole. The caller must undo all changes, and return this result. */
  | { readonly type: "undone"; readonly result: RunResult }
  /** Interrupted because no client waits. The outer transaction may have ended. */
  | { readonly type: "stopped" };
