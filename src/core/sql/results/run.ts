/** Input and result of running one request's statements. */
import { garbage } from "../../base/mod.ts";
import { type JsonReply, type TextReply, unavailable } from "./reply.ts";
import type { Rerun } from "./rerun.ts";

/** Why a run must stop: its `db_timeout` has expired, or it was cancelled because no client waits for it. */
export type StopReason = "timeout" | "stopped";

/** Limit that is checked between statements, and by SQLite's progress handler during one. */
export interface RunLimit {
  /** Returns null if the run may continue. */
  stopReason(): StopReason | null;
  /** Called before each write of a batch, with its position. */
  beginPart?(place: number): void;
}

/** Counts of one request's statements. */
export interface RunTally {
  /** Number of failed statements. */
  readonly faults: number;
  /** Number of failed statements that violated a constraint. They would fail on any connection. */
  readonly constraints: number;
  /** Number of statements in an `execute` request that returned rows. */
  readonly forcedQueries: number;
}

/** How a write runs: with others in an outer transaction that the caller has opened, or alone without one. */
export type TransactionScope = "group" | "alone";

/** The executor's result. `stopped` means that the request was cancelled, and the caller must roll back its changes. */
export type RunResult = JsonReply | TextReply | { readonly type: "stopped" };

const statementsPerCollection = 16 * 1024;

/**
 * Triggers garbage collection during a huge request, after `count` statements were parsed or run. Runtimes would let
 * garbage grow to several times the body's size: in the single executable, a 10 MB body takes 42 MB instead of 110.
 */
export function collectAfter(count: number): void {
  if (count % statementsPerCollection === 0) garbage.collect("young");
}

/** Space that the response entry of a statement without rows usually needs. */
export const entryBytes = 1024;

/** The result of a request whose response doesn't fit into memory. The request has had no effect. */
export const noMemoryForResponse = unavailable(
  "not enough memory for the results of this request (-sql-memory-max): send fewer statements at a time",
);

export type GroupRunResult =
  /** In a group, all changes are in the outer transaction and may be committed. */
  | { readonly type: "done"; readonly result: RunResult }
  | Rerun<"alone">
  /**
   * It ran alone and failed as a whole. The caller must roll back all changes, and return this result. With `overflow`, the first write of
   * an outbox's batch has left no room for its mark, so the batch runs once more, and that write fails with this error.
   */
  | { readonly type: "undone"; readonly result: RunResult; readonly overflow?: string }
  /** Interrupted because it was cancelled. The outer transaction may have ended. */
  | { readonly type: "stopped" };
