/** Measures the time without a successful write when the leader goes, for a client of another node. */

import type { ClusterProcess, MemberProcess } from "../../test/support/cluster-process.ts";
import { execute, queryNumber } from "../../test/support/http-calls.ts";
import { longestGapMs, Writer } from "../../test/support/steady-writer.ts";
import { type ClusterBench, caughtUp } from "./cluster.ts";
import { median, type Result } from "./node.ts";

const rounds = 5;
const steadyMs = 1000;
const pauseMs = 5;
const writesMax = 1_000_000;

const pause = (delayMs: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, delayMs));

interface Round {
  readonly gapMs: number;
  /** The longest gap before the leader went. */
  readonly steadyGapMs: number;
  readonly failed: number;
  readonly done: number;
}

type TakeAway = (leader: MemberProcess, writer: Writer) => Promise<number>;

/** Measures from the kill to the first success of a write that was sent after it. */
const kill: TakeAway = async (leader, writer) => {
  const killedMs = performance.now();
  const [first] = await Promise.all([writer.successAfter(killedMs), leader.kill()]);
  return first.endedMs - killedMs;
};

/** Measures the longest time without a success, from the signal until a second after the process has ended. */
const stop: TakeAway = async (leader, writer) => {
  const signalledMs = performance.now();
  const code = await leader.stop();
  if (code !== 0) throw new Error(`the leader ended with ${code}`);
  const endedMs = performance.now();
  const last = await writer.successAfter(endedMs + steadyMs);
  return longestGapMs(writer.writes, signalledMs, last.endedMs);
};

async function takeLeader(cluster: ClusterProcess, round: number, takeAway: TakeAway): Promise<Round> {
  const leader = await cluster.leader();
  const others = cluster.nodes.filter((node) => node !== leader);
  const survivor = others[round % others.length];
  if (survivor === undefined) throw new Error("the leader is alone");
  const writer = new Writer({
    url: survivor.url,
    sql: (n) => `INSERT INTO bench_failover(mark) VALUES(${round * writesMax + n})`,
    pauseMs,
  });
  try {
    await writer.successAfter(performance.now());
    const fromMs = performance.now();
    await pause(steadyMs);
    const steadyGapMs = longestGapMs(writer.writes, fromMs, performance.now());
    const before = writer.writes.length;
    const gapMs = await takeAway(leader, writer);
    await writer.stop();
    const failed = writer.writes.slice(before).filter(({ isDone }) => !isDone).length;
    return { gapMs, steadyGapMs, failed, done: writer.writes.filter(({ isDone }) => isDone).length };
  } finally {
    await writer.stop();
    if (!leader.isUp) await leader.start();
    await cluster.leader();
    await Promise.all(cluster.nodes.map(caughtUp));
  }
}

/** Checks that each acknowledged row exists exactly once. */
async function check(cluster: ClusterProcess, done: number): Promise<void> {
  for (const { id, url } of cluster.nodes) {
    const rows = await queryNumber(url, "SELECT count(*) FROM bench_failover", "?level=linearizable");
    const marks = await queryNumber(url, "SELECT count(DISTINCT mark) FROM bench_failover", "?level=linearizable");
    if (marks < done) throw new Error(`${done} inserts were acknowledged, ${marks} rows are there (asked of ${id})`);
    if (rows !== marks) throw new Error(`${rows - marks} rows are there twice (asked of ${id})`);
  }
}

async function takeLeaders(bench: ClusterBench, name: string, takeAway: TakeAway): Promise<readonly Result[]> {
  if (bench.nodes < 3) throw new Error(`${name}: of ${bench.nodes} nodes, those left are no majority`);
  const cluster = await bench.freshCluster();
  const { url } = await cluster.leader();
  await execute(url, ["CREATE TABLE bench_failover(mark INTEGER)"]);
  await Promise.all(cluster.nodes.map(caughtUp));
  const taken: Round[] = [];
  for (let round = 0; round < rounds; round++) taken.push(await takeLeader(cluster, round, takeAway));
  const sum = (part: "failed" | "done"): number => taken.reduce((total, round) => total + round[part], 0);
  await check(cluster, sum("done"));
  const gapsMs = taken.map(({ gapMs }) => gapMs);
  const steadyGapMs = Math.max(...taken.map((round) => round.steadyGapMs));
  const note = `${rounds} times; the longest between writes before: ${Math.round(steadyGapMs)} ms`;
  return [
    { name: `${name}-min`, value: Math.min(...gapsMs), unit: "ms" },
    { name: `${name}-median`, value: median(gapsMs), unit: "ms", note },
    { name: `${name}-max`, value: Math.max(...gapsMs), unit: "ms" },
    { name: `${name}-failed`, value: sum("failed"), unit: "writes", note: "in all of them" },
  ];
}

export const failover = (bench: ClusterBench): Promise<readonly Result[]> => takeLeaders(bench, "failover", kill);

export const graceful = (bench: ClusterBench): Promise<readonly Result[]> => takeLeaders(bench, "graceful", stop);
