import { expect, test } from "vitest";
import { ask, eventually, startCluster } from "../../support/cluster-fixture.ts";
import type { MemberProcess } from "../../support/cluster-process.ts";
import { execute } from "../../support/http-calls.ts";
import { postOf } from "../../support/node-fixture.ts";
import { anyRuntime } from "../../support/tier.ts";
import { variant } from "../../support/variants.ts";

/** Starts two nodes with a named database of 80 MB, which exceeds all buffers between the leader and a client. */
async function filledCluster(
  flags: readonly string[] = [],
): Promise<readonly [leader: MemberProcess, follower: MemberProcess]> {
  const cluster = await startCluster(["bun"], flags);
  const leader = cluster.node(1);
  const follower = await cluster.add(anyRuntime, ["-raft-non-voter"]);
  await follower.start(["-join", leader.raftAddress]);
  await ask(leader, "/databases/acme", { method: "POST" });
  const numbers = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 800)";
  await execute(leader.url, [`CREATE TABLE t AS ${numbers} SELECT randomblob(100000) FROM n`], "?db=acme");
  return [leader, follower];
}

/** Returns a download whose first bytes have arrived. */
async function beginBackup({ url }: MemberProcess, parameters = ""): Promise<ReadableStream<Uint8Array>> {
  const { body } = await fetch(`${url}/db/backup?db=acme${parameters}`);
  if (body === null) throw new Error("the backup has no body");
  const reader = body.getReader();
  await reader.read();
  reader.releaseLock();
  return body;
}

/** Returns once the query keeps the node busy. The result stops the query. */
async function beginEndlessQuery({ url, server }: MemberProcess): Promise<() => void> {
  const sql = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i FROM n) SELECT count(*) FROM n";
  const leaving = new AbortController();
  const { cpuMs } = server.usage();
  fetch(`${url}/db/query`, postOf([sql], leaving.signal)).catch(() => undefined);
  await eventually(() => expect(server.usage().cpuMs).toBeGreaterThan(cpuMs + 1_000));
  return () => leaving.abort();
}

const finish = (body: ReadableStream<Uint8Array>): Promise<void> => body.pipeTo(new WritableStream());

function expectOutcomes({ server }: MemberProcess, ...outcomes: readonly string[]): Promise<void> {
  const found = () =>
    [...server.output.matchAll(/^\[audit\] .*backup .*db=acme outcome=(\w+)/gm)].map(([, one]) => one);
  return eventually(() => expect(found()).toEqual(outcomes));
}

test("the audit log records outcome=ok only for a backup that was downloaded completely", async () => {
  const [leader, follower] = await filledCluster();
  const complete = await beginBackup(follower);
  for (const node of [leader, follower]) await expectOutcomes(node, "started");
  await finish(complete);
  for (const node of [leader, follower]) await expectOutcomes(node, "started", "ok");

  await (await beginBackup(follower, "&compress")).cancel();
  for (const node of [leader, follower]) await expectOutcomes(node, "started", "ok", "started", "error");

  const interrupted = await beginBackup(follower);
  await leader.kill();
  await expect(finish(interrupted)).rejects.toThrow();
  await expectOutcomes(follower, "started", "ok", "started", "error", "started", "error");
});

variant("a forwarded backup is aborted on both nodes when an endless query starves it for 60 s", async () => {
  // Such a small node has only one reader thread.
  const [leader, follower] = await filledCluster(["-memory-max=134217728", "-readers=1"]);
  const body = await beginBackup(follower);
  const stop = await beginEndlessQuery(leader);
  await expect(finish(body)).rejects.toThrow();
  for (const node of [leader, follower]) {
    await expectOutcomes(node, "started", "error");
    expect(node.server.output).toContain("a backup is incomplete: no progress for 60 s");
  }
  stop();
  await finish(await beginBackup(follower));
});

variant("a backup completes while an endless query runs on a node with -readers=1", async () => {
  const [leader] = await filledCluster(["-readers=1"]);
  const body = await beginBackup(leader);
  const stop = await beginEndlessQuery(leader);
  await finish(body);
  stop();
});

variant("a follower aborts a forwarded backup when the leader freezes", async () => {
  const [leader, follower] = await filledCluster();
  const body = await beginBackup(follower, "&compress");
  leader.pause();
  await expect(finish(body)).rejects.toThrow();
  await expectOutcomes(follower, "started", "error");
  leader.resume();
  await expectOutcomes(leader, "started", "error");
});
