/** The answer of `GET /activity`, and whether it shows a stall. */

/** A request or an open transaction. */
export interface Running {
  readonly id: string;
  readonly node: string;
  /** Null for the default database. */
  readonly db: string | null;
  readonly user: string | null;
  readonly client: string | null;
  readonly age_ms: number;
  readonly state: string;
  readonly holds_lock: boolean;
  readonly sql: string;
}

/** Whether a member has contributed to a list. */
export interface Coverage {
  readonly id: string;
  readonly status: "ok" | "unreachable";
  readonly writer_stalled_ms?: number;
  readonly omitted?: number;
}

export interface Report {
  readonly activity: readonly Running[];
  readonly nodes: readonly Coverage[];
}

/** A shorter wait for a lock is ordinary. */
const lockWaitMsMax = 6000;

/** Returns why writes are stalled, or null. It names no duration, because a screen reader repeats an alert that changes. */
export function stallCause({ activity, nodes }: Report): string | null {
  const stalled = nodes.find(({ writer_stalled_ms }) => writer_stalled_ms !== undefined);
  if (stalled !== undefined) return `The writer of node ${stalled.id} is stuck.`;
  const old = activity.filter(({ age_ms }) => age_ms > lockWaitMsMax);
  const holder = old.find(
    ({ holds_lock, db }) => holds_lock && activity.some((other) => other.state === "waiting" && other.db === db),
  );
  if (holder === undefined) return null;
  return `${holder.user || "A client"} holds the write lock of ${holder.db ?? "the default database"}.`;
}
