/**
 * The decisions of the reader pool's periodic check.
 *
 * Nobody knows beforehand how long a read will take, and a thread that runs a long one handles no messages. So the pool watches its threads
 * from outside. It first names each thread's condition, and takes back the reads that wait behind a slow one. From all conditions together it
 * then decides whether fresh reads still have a thread. If not, it starts an extra one, and preempts a long read until that is ready.
 * Moving or restarting a read is safe, because a read changes nothing.
 *
 * Once every core has a long read, another thread would take memory and finish nothing sooner, so further long reads wait for their turn.
 * A read that may be endless doesn't count, and therefore can't keep the others waiting.
 */
import { stuckMs } from "./read-job.ts";
import type { ReaderThread } from "./reader-thread.ts";

/** An extra thread starts when all threads have been stuck for this long. It exits after `extraIdleMs` without work. */
const extraAfterMs = 150;
const extraIdleMs = 30_000;

export interface ThreadFacts extends Readonly<Pick<ReaderThread, "state" | "isExtra" | "isReserved">> {
  /** The state of the thread's calls of user-defined functions. */
  readonly calls: ReturnType<ReaderThread["checkCalls"]>;
  readonly inactiveMs: number;
  /** Whether the inactivity counts as a long read, rather than as a wait for a core. */
  readonly isStuck: boolean;
  readonly hasSessions: boolean;
  readonly hasStreams: boolean;
  readonly hasPageRequests: boolean;
}

export type ThreadCondition =
  /** It hangs in a user-defined function, and has to be replaced. */
  | "hung"
  /** It belongs to a long write, or to the maps of named databases. */
  | "reserved"
  | "starting"
  /** It runs a batch, and has been active recently. */
  | "working"
  /** Its batch is late, but it may only be waiting for a core. */
  | "delayed"
  /** A long read occupies it. */
  | "stuck"
  | "stuck-for-long"
  /** It has no batch, and stays. */
  | "idle"
  /** It is an extra thread without work, which ends once it is "expired". */
  | "spare"
  | "expired";

export function conditionOf(thread: ThreadFacts): ThreadCondition {
  const { calls, state, inactiveMs } = thread;
  const hasBoundWork = thread.hasSessions || thread.hasStreams;
  // Sessions and streams can't restart in another thread, so a thread that has some is given more time.
  if (calls === "stuck" || (calls === "slow" && !hasBoundWork)) return "hung";
  if (thread.isReserved) return "reserved";
  if (state === "starting") return "starting";
  if (state === "busy") return busyConditionOf(thread);
  if (!thread.isExtra || hasBoundWork) return "idle";
  return inactiveMs > extraIdleMs && !thread.hasPageRequests ? "expired" : "spare";
}

function busyConditionOf({ inactiveMs, isStuck }: ThreadFacts): ThreadCondition {
  if (inactiveMs < stuckMs) return "working";
  if (!isStuck) return "delayed";
  return inactiveMs < extraAfterMs ? "stuck" : "stuck-for-long";
}

const transient: ReadonlySet<ThreadCondition> = new Set(["working", "delayed", "stuck", "stuck-for-long", "spare"]);

/** Whether the thread calls for another check, because its condition can change without an event that would schedule one. */
export function needsWatching({ calls, isExtra, hasSessions }: ThreadFacts, condition: ThreadCondition): boolean {
  if (condition === "hung") return false;
  return transient.has(condition) || calls !== "idle" || (isExtra && hasSessions);
}

export interface PoolFacts {
  readonly conditions: readonly ThreadCondition[];
  /** The number of threads, without those that this check has ended. */
  readonly threads: number;
  readonly threadsMax: number;
  /** The cores, less the running long reads that can be expected to end soon. It is negative if those outnumber the cores. */
  readonly spareCores: number;
  /** Whether one of those reads can make way for fresh ones. */
  readonly canPreempt: boolean;
  /** The long read whose turn is next is "shut-out" if it has to avoid every thread. */
  readonly nextLongRead: "none" | "waiting" | "shut-out";
}

export interface PoolDecision {
  readonly startsThread: boolean;
  /** Whose read may be preempted for a fresh one. "greedier": its own database's, or that of a database with more long reads. */
  readonly preempts: "none" | "greedier" | "any";
}

export function decideCapacity(facts: PoolFacts): PoolDecision {
  const { conditions, threads, threadsMax, spareCores, canPreempt, nextLongRead } = facts;
  const count = (condition: ThreadCondition): number => conditions.filter((one) => one === condition).length;
  const blockedForLong = count("reserved") + count("stuck-for-long");
  const free = threads - blockedForLong - count("stuck");
  const isStarting = conditions.includes("starting");
  // The last free thread is kept for fresh reads.
  const isCrowded = nextLongRead === "shut-out" || (nextLongRead === "waiting" && free <= 1);
  const isBlocked = blockedForLong === threads;
  if (isBlocked && spareCores < 0 && canPreempt) return { startsThread: false, preempts: "any" };
  const needsThread = isBlocked || (isCrowded && spareCores > 0);
  return {
    startsThread: needsThread && !isStarting && threads < threadsMax,
    preempts: free === 0 || (free === 1 && isStarting) ? "greedier" : "none",
  };
}
