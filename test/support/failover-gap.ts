/** Measures the time without successful writes when a leader goes, for clients of the other nodes. */
import type { ClusterProcess, MemberProcess } from "./cluster-process.ts";

/** `kill` is SIGKILL. `stop` is SIGTERM, after which the leader transfers its leadership. */
export type LeaderEnd = "kill" | "stop";

export interface Gap {
  /** The longest time without a successful write, around the leader's end. */
  readonly gapMs: number;
  /** The errors of failed writes. */
  readonly failures: readonly string[];
  readonly writes: number;
}

const warmUpMs = 300;
const coolDownMs = 700;
const clientCount = 8;
const limitMs = 30_000;

const pause = (delayMs: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, delayMs));

/** Sends one write. Returns null, or the error in the answer. */
async function fault(node: MemberProcess): Promise<string | null> {
  try {
    const response = await fetch(`${node.url}/db/execute`, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: `["INSERT INTO failover(at) VALUES(1)"]`,
      signal: AbortSignal.timeout(limitMs),
    });
    const text = await response.text();
    return text.includes(`"rows_affected":1`) ? null : `${node.id}: ${response.status} ${text}`;
  } catch (error) {
    return `${node.id}: ${String(error)}`;
  }
}

/** Creates the table for the writes. */
export async function prepareFailover(cluster: ClusterProcess): Promise<void> {
  const { url } = await cluster.leader();
  const body = `["CREATE TABLE IF NOT EXISTS failover(id INTEGER PRIMARY KEY, at INTEGER)"]`;
  await fetch(`${url}/db/execute`, { method: "POST", headers: { "content-type": "application/json" }, body });
}

/** Ends the leader while clients write through the others, measures the gap, and starts the node again. */
export async function failoverGap(cluster: ClusterProcess, how: LeaderEnd): Promise<Gap> {
  const leader = await cluster.leader();
  const rest = cluster.up.filter((node) => node !== leader);
  const successesMs: number[] = [];
  const failures: string[] = [];
  let isOver = false;
  const client = async (first: number): Promise<void> => {
    for (let turn = first; !isOver; turn++) {
      const node = rest[turn % rest.length];
      if (node === undefined) return;
      const found = await fault(node);
      if (found === null) successesMs.push(performance.now());
      else failures.push(found);
      await pause(1);
    }
  };
  const clients = Array.from({ length: clientCount }, (_, first) => client(first));
  await pause(warmUpMs);
  const endedMs = performance.now();
  const ended = how === "kill" ? leader.kill() : leader.stop();
  await ended;
  // Wait for a write that began after the end and succeeded.
  const before = successesMs.length;
  while (successesMs.length < before + 2 * clientCount && performance.now() < endedMs + limitMs) await pause(10);
  await pause(coolDownMs);
  isOver = true;
  await Promise.all(clients);
  await leader.start();
  await fetch(`${leader.url}/readyz?sync`);
  return { gapMs: longestPause(successesMs, endedMs), failures, writes: successesMs.length };
}

/** Returns the longest time between two successes of which the second came after the end, or infinity. */
function longestPause(successesMs: readonly number[], endedMs: number): number {
  let longestMs = 0;
  let lastMs: number | null = null;
  for (const atMs of successesMs) {
    if (atMs > endedMs) longestMs = Math.max(longestMs, atMs - Math.max(lastMs ?? 0, endedMs));
    lastMs = atMs;
  }
  return lastMs === null || lastMs < endedMs ? Number.POSITIVE_INFINITY : longestMs;
}
