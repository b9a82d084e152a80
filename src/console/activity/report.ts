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

/** All databases share one writer, and the named ones are stored inside the default one, so those two locks block everybody. */
const blocks = (holder: Running, waiter: Running): boolean =>
  holder.db === null || holder.state === "writing" || holder.db === waiter.db;

const nameOf = ({ db }: Running): string => db ?? "the default database";

/** Returns why writes are stalled, or null. It names no duration, because a screen reader repeats an alert that changes. */
export function stallCause({ activity, nodes }: Report): string | null {
  const stalled = nodes.find(({ writer_stalled_ms }) => writer_stalled_ms !== undefined);
  if (stalled !== undefined) return `The writer of node ${stalled.id} is stuck.`;
  const holders = activity.filter(({ holds_lock, age_ms }) => holds_lock && age_ms > lockWaitMsMax);
  const waiters = activity.filter(({ state }) => state === "waiting" || state === "committing");
  for (const holder of holders) {
    const waiter = waiters.find((other) => other !== holder && blocks(holder, other));
    if (waiter === undefined) continue;
    const reach = waiter.db === holder.db ? "" : ", which blocks the other databases too";
    return `${holder.user || "A client"} holds the write lock of ${nameOf(holder)}${reach}.`;
  }
  // A transaction also locks the databases that it has attached, which the list doesn't name.
  const overdue = waiters.find(({ state, age_ms }) => state === "waiting" && age_ms > lockWaitMsMax);
  if (overdue === undefined || holders.every((holder) => holder === overdue)) return null;
  return `A request to ${nameOf(overdue)} is waiting, while another database’s transaction holds a write lock.`;
}
