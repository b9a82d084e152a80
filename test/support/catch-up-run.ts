/** A node that joins a cluster with a large database and constant writes. */

import type { ClusterProcess, MemberProcess } from "./cluster-process.ts";
import { execute } from "./http-calls.ts";

export interface CatchUp {
  /** Time from the new node's start until it is a member with all data. */
  readonly tookMs: number;
  readonly during: Writes;
  /** Writes in the seconds before the new node started. */
  readonly before: Writes;
}

export interface Writes {
  /** Requests per second. */
  readonly perSecond: number;
  /** The slowest request, and the 99th percentile. */
  readonly slowestMs: number;
  readonly slowMs: number;
}

const batchMegabytes = 12;
const usualMs = 2_000;
const pause = (delayMs: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, delayMs));

/** Creates a table `big` of that many megabytes, and the table `foo` that `catchUp` writes to. */
export async function fillBig(leader: MemberProcess, megabytes: number): Promise<void> {
  await execute(leader.url, [
    "CREATE TABLE big(id INTEGER PRIMARY KEY, data BLOB)",
    "CREATE TABLE foo(id INTEGER PRIMARY KEY)",
  ]);
  await addBig(leader, megabytes);
}

/** Adds that many megabytes to the table `big`. */
export async function addBig({ url }: MemberProcess, megabytes: number): Promise<void> {
  for (let done = 0; done < megabytes; done += batchMegabytes) {
    const rows = Math.min(batchMegabytes, megabytes - done) * 1000;
    await execute(url, [
      `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${rows}) INSERT INTO big(data) SELECT randomblob(960) FROM n`,
    ]);
  }
  // Without a checkpoint the log would hold all of it, and new nodes would get entries instead of a snapshot.
  await fetch(`${url}/snapshot`, { method: "POST" });
}

/**
 * Starts the new node while clients write through the others. `meanwhile` may stop and restart it. Throws if a write
 * fails.
 */
export async function catchUp(
  cluster: ClusterProcess,
  joiner: MemberProcess,
  clientCount: number,
  meanwhile: (flags: readonly string[]) => Promise<void> = async (flags) => joiner.start(flags, 300_000),
  rowsAtOnce = 1,
): Promise<CatchUp> {
  const inserts = new Array<string>(rowsAtOnce).fill("INSERT INTO foo DEFAULT VALUES");
  const nodes = cluster.up;
  const leader = await cluster.leader();
  const latencies: { readonly startedMs: number; readonly tookMs: number }[] = [];
  let isOver = false;
  const client = async (first: number): Promise<void> => {
    for (let turn = first; !isOver; turn++) {
      const node = nodes[turn % nodes.length] ?? leader;
      const startedMs = performance.now();
      await execute(node.url, inserts);
      latencies.push({ startedMs, tookMs: performance.now() - startedMs });
    }
  };
  const clients = Promise.all(Array.from({ length: clientCount }, (_, first) => client(first)));
  clients.catch(() => {
    isOver = true;
  });
  await pause(usualMs);
  const startedMs = performance.now();
  await meanwhile(["-join", leader.raftAddress]);
  while (!isOver && !(await isMember(leader, joiner))) await pause(20);
  const tookMs = performance.now() - startedMs;
  isOver = true;
  await clients;
  const writes = (of: typeof latencies, ms: number): Writes => {
    const sorted = of.map((one) => one.tookMs).sort((left, right) => right - left);
    const slowMs = sorted[Math.floor(sorted.length / 100)] ?? 0;
    return { perSecond: Math.round((of.length * 1000) / ms), slowestMs: sorted[0] ?? 0, slowMs };
  };
  const during = latencies.filter((one) => one.startedMs >= startedMs);
  const before = latencies.filter((one) => one.startedMs + one.tookMs < startedMs);
  return { tookMs, during: writes(during, tookMs), before: writes(before, usualMs) };
}

/** Returns whether the node is a voter. It becomes one only after it has caught up. */
async function isMember(leader: MemberProcess, joiner: MemberProcess): Promise<boolean> {
  const view = await leader.view();
  return view?.members.some(({ id }) => id === joiner.id) === true;
}
