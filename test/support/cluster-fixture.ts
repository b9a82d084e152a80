/** Clusters for one test or for a file of tests. They are stopped and deleted afterwards. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, onTestFinished } from "vitest";
import { ClusterProcess, type MemberProcess } from "./cluster-process.ts";
import { postOf } from "./node-fixture.ts";
import { pauseBetweenPolls } from "./polling.ts";
import type { RuntimeName } from "./server-process.ts";
import { anyRuntime } from "./tier.ts";

/** In the full tier, these are two runtimes, so that each leads the other at times. */
export const threeNodes: readonly RuntimeName[] = [anyRuntime, "bun", "bun"];

function newTempDir(): string {
  return mkdtempSync(join(tmpdir(), "quolite-cluster-"));
}

async function clear(cluster: ClusterProcess, tempDir: string): Promise<void> {
  await cluster.end();
  rmSync(tempDir, { recursive: true, force: true });
}

/** Creates nodes for the current test without starting them. */
export async function idleCluster(
  runtimes: readonly RuntimeName[],
  flags: readonly string[] = [],
  under: readonly string[] = [],
): Promise<ClusterProcess> {
  const tempDir = newTempDir();
  const cluster = await ClusterProcess.create({ runtimes, tempDir, flags, under });
  onTestFinished(() => clear(cluster, tempDir));
  return cluster;
}

/** Starts a cluster for the current test. */
export async function startCluster(
  runtimes: readonly RuntimeName[] = threeNodes,
  flags: readonly string[] = [],
): Promise<ClusterProcess> {
  const cluster = await idleCluster(runtimes, flags);
  await cluster.formUp();
  return cluster;
}

/** Starts a cluster for all tests of a `describe`. */
export function sharedCluster(
  runtimes: readonly RuntimeName[] = threeNodes,
  flags: readonly string[] = [],
): { readonly cluster: ClusterProcess } {
  const shared: { cluster: ClusterProcess | null } = { cluster: null };
  const tempDir = newTempDir();
  beforeAll(async () => {
    shared.cluster = await ClusterProcess.create({ runtimes, tempDir, flags });
    await shared.cluster.formUp();
  });
  afterAll(async () => {
    if (shared.cluster !== null) await clear(shared.cluster, tempDir);
  });
  return {
    get cluster() {
      if (shared.cluster === null) throw new Error("the cluster did not start");
      return shared.cluster;
    },
  };
}

/** An HTTP response. */
export interface Answer {
  readonly status: number;
  readonly text: string;
  /** The header `X-RQLITE-SERVED-BY`. */
  readonly servedBy: string | null;
  readonly location: string | null;
  /** The header `X-Quolite-Warning`. */
  readonly warning: string | null;
}

/** Sends a request to a node. Does not follow redirects. */
export async function ask({ url }: { readonly url: string }, path: string, init: RequestInit = {}): Promise<Answer> {
  const response = await fetch(url + path, { redirect: "manual", ...init });
  const { status, headers } = response;
  const text = await response.text();
  return {
    status,
    text,
    servedBy: headers.get("x-rqlite-served-by"),
    location: headers.get("location"),
    warning: headers.get("x-quolite-warning"),
  };
}

/** Runs statements through a node. */
export function execute(node: MemberProcess, statements: readonly unknown[], parameters = ""): Promise<Answer> {
  return ask(node, `/db/execute${parameters}`, postOf(statements));
}

/** Runs one query. `parameters` is a query string such as `?level=strong`. */
export function query(node: MemberProcess, sql: string, parameters = ""): Promise<Answer> {
  return ask(node, `/db/query${parameters}`, postOf([sql]));
}

/** Runs writes that must succeed. */
export async function write(node: MemberProcess, ...statements: readonly unknown[]): Promise<void> {
  const { status, text } = await execute(node, statements);
  expect([status, text.includes(`"error"`), text]).toEqual([200, false, text]);
}

/** Returns the single number that a query yields. */
export async function numberOf(node: MemberProcess, sql: string, parameters = ""): Promise<number> {
  const { text } = await query(node, sql, parameters);
  const value = text.match(/"values":\[\[(\d+)\]\]/)?.[1];
  if (value === undefined) throw new Error(`${sql}: no number in ${text}`);
  return Number(value);
}

/** Returns the value of a series of `/metrics`. */
export async function metric(node: { readonly url: string }, name: string): Promise<number> {
  return Number(new RegExp(`^${name} (.+)$`, "m").exec((await ask(node, "/metrics")).text)?.[1]);
}

/** Repeats the attempt until it does not throw. After the timeout, throws the last error. */
export async function eventually<T>(attempt: () => Promise<T> | T, timeoutMs = 60_000): Promise<T> {
  const sinceMs = performance.now();
  for (;;) {
    try {
      return await attempt();
    } catch (error) {
      if (performance.now() > sinceMs + timeoutMs) throw error;
      await pauseBetweenPolls(sinceMs, 20);
    }
  }
}

export const later = (delayMs: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, delayMs));

/** Returns the IDs of a node's cluster as this node knows it. Read replicas end with `?`. */
export async function membersOf(node: MemberProcess): Promise<readonly string[]> {
  const view = await node.view();
  return (view?.members ?? []).map(({ id, suffrage }) => (suffrage === "voter" ? id : `${id}?`)).sort();
}

/** Expects these members. A follower learns of a change a moment later. */
export async function expectMembers(node: MemberProcess, members: readonly string[]): Promise<void> {
  await eventually(async () => expect(await membersOf(node)).toEqual(members));
}

/** Expects the same members, and as many rows in the table `foo`, on all running nodes. */
export async function expectSame(cluster: ClusterProcess, members: readonly string[]): Promise<void> {
  // A node that has just begun to lead may lose its office again.
  const rows = await eventually(async () =>
    numberOf(await cluster.leader(), "SELECT count(*) FROM foo", "?level=strong"),
  );
  for (const node of cluster.up) {
    await eventually(async () => {
      expect(await membersOf(node), node.id).toEqual(members);
      expect(await numberOf(node, "SELECT count(*) FROM foo", "?level=none"), node.id).toBe(rows);
    });
  }
}

/** `body`: JSON with the `id` of the node that is to lead, or null. */
export function giveUpLeadership(node: MemberProcess, body: string | null, parameters = "?wait"): Promise<Answer> {
  const named = body === null ? {} : { headers: { "content-type": "application/json" }, body };
  return ask(node, `/leader${parameters}`, { method: "POST", ...named });
}

/** Makes a node the leader. A busy machine may elect another one right after. */
export async function handOver(cluster: ClusterProcess, to: MemberProcess): Promise<void> {
  await eventually(async () => {
    const leader = await cluster.leader();
    if (leader !== to) await giveUpLeadership(leader, JSON.stringify({ id: to.id }));
    expect((await cluster.leader()).id).toBe(to.id);
  }, 120_000);
}

/** Starts a node that must refuse to run. Returns its exit code and output. */
export async function refusedStart(
  node: MemberProcess,
  flags: readonly string[],
): Promise<{ readonly code: number | null; readonly output: string }> {
  const server = await node.launch(flags);
  const tooLong = setTimeout(() => server.end("SIGKILL"), 60_000);
  const code = await server.ended;
  clearTimeout(tooLong);
  return { code, output: server.output };
}
