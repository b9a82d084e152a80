/**
 * A request first runs where it is cheapest: on the main thread, on a reader, or in a transaction that it shares with others. If that
 * turns out to be wrong, the attempt is given up without any effect, and the request runs again elsewhere. This table has every reason
 * for that, with the place of the next attempt. `quolite_reruns_total` counts them.
 *
 * - `reader`: a reader thread.
 * - `writer`: the engine thread, like a new write.
 * - `group-head`: the engine thread, at the head of a new group.
 * - `same-group`: the engine thread, still in the request's group.
 * - `alone`: likewise, but in a transaction of its own.
 * - `aside`: a reader thread, beside the writer (`LongWrites`).
 * - `session`: a session that stays open and may commit.
 */
const targets = {
  /** A read on the main thread was too slow or too large, or has failed, perhaps only because of the tighter limits there. */
  inline_read: "reader",
  /** The same for a request of a session. The reader first replays the session's earlier statements. */
  inline_session: "reader",
  /** The same for a group of writes. */
  inline_write: "writer",
  /** A slow read has held up others. */
  preempted_read: "reader",
  /** A large result has found no stream slot. */
  no_stream_slot: "reader",
  /** A reader has found a write in the request. */
  read_writes: "writer",
  /** The group's results are already large, or the request's database has used up its time in the group. */
  group_full: "writer",
  /** A slow write holds up the results of earlier ones in its group. */
  slow_in_group: "group-head",
  /** The request's transaction was rolled back because of another request, a failed commit or a crash of SQLite. */
  rolled_back: "same-group",
  /** The result might differ in a shared transaction: VACUUM, BEGIN, a full rollback, a deferred foreign key, a shortage, … */
  cannot_share: "alone",
  /** The request has used the part of its `db_timeout` that it gets in a group (`GroupAttempt`). */
  timeout_share: "alone",
  /** A timeout has rolled back the group, but the request's earlier statements have to stay committed. */
  kept_statements: "alone",
  /** A slow write to a named database holds up other databases. */
  steps_aside: "aside",
  /** A write could not be finished or committed beside the writer. */
  back_from_aside: "writer",
  /** A stream's request has left a transaction or a temporary object open, or would have committed where it may be retried. */
  needs_session: "session",
  /** The writer commits an optimistic transaction by replaying its statements. */
  commit_replay: "writer",
} as const;

export type RerunReason = keyof typeof targets;
export type RerunTarget = (typeof targets)[RerunReason];

export const rerunReasons: readonly RerunReason[] = /* @__PURE__ */ Object.keys(targets) as RerunReason[];

/** The outcome of an attempt that was given up. */
export interface Rerun<To extends RerunTarget = RerunTarget> {
  readonly type: "rerun";
  readonly to: To;
  readonly reason: RerunReason;
  /** True if the attempt has left changes in its group's transaction, or has ended it, so that the caller must roll it back. */
  readonly needsRollback: boolean;
}

/** A rerun after which the request is submitted as a write again, so that only the main thread can arrange it. */
export type WriteRerun = Rerun<"writer" | "group-head" | "aside">;

export function rerun<Reason extends RerunReason>(
  reason: Reason,
  needsRollback = false,
): Rerun<(typeof targets)[Reason]> {
  return { type: "rerun", to: targets[reason], reason, needsRollback };
}
