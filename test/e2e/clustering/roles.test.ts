import { existsSync } from "node:fs";
import { expect, test } from "vitest";
import { ask, eventually, expectSame, startCluster, write } from "../../support/cluster-fixture.ts";
import type { MemberProcess } from "../../support/cluster-process.ts";
import { raftTimeouts } from "../../support/raft-timeouts.ts";
import { anyRuntime } from "../../support/tier.ts";

/** Returns the status and the body. */
async function post(node: MemberProcess, path: string, id: string): Promise<string> {
  const { status, text } = await ask(node, path, { method: "POST", body: JSON.stringify({ id }) });
  return `${status} ${text}`.trim();
}

test("members are promoted and demoted, and keep their roles with their old flags", async () => {
  const cluster = await startCluster([anyRuntime, anyRuntime], raftTimeouts("2s"));
  const [first, second] = [cluster.node(1), cluster.node(2)];
  await write(first, "CREATE TABLE foo(id INTEGER PRIMARY KEY)", "INSERT INTO foo VALUES(1)");
  const third = await cluster.add(anyRuntime);
  const replicaFlags = ["-raft-non-voter", "-join", `${first.raftAddress},${second.raftAddress}`];
  const mayGiveUpData = (): boolean => existsSync(`${third.dir}/raft/replica.json`);
  await third.start(replicaFlags);
  await expectSame(cluster, ["n1", "n2", "n3?"]);
  expect(await post(third, "/promote", "n9")).toBe('404 {"error":"node not found in cluster"}');

  await third.kill();
  for (const node of [first, second])
    expect(await post(node, "/promote?timeout=1s", "n3")).toMatch(/^500 .*n3 has not caught up/);
  await third.start(replicaFlags);
  expect(mayGiveUpData()).toBe(true);
  for (const node of [third, first]) expect(await post(node, "/promote", "n3")).toBe("200");
  expect(mayGiveUpData()).toBe(false);

  await third.kill();
  expect(await post(first, "/demote", "n2")).toMatch(/^500 .*without a quorum, because there is no answer from n3/);
  third.wipe();
  await third.start(replicaFlags);
  await expectSame(cluster, ["n1", "n2", "n3"]);
  await third.kill();
  await third.start(replicaFlags);
  await expectSame(cluster, ["n1", "n2", "n3"]);
  expect(mayGiveUpData()).toBe(false);

  // At least one of the two leads when its turn comes.
  for (const node of [first, second]) expect(await post(node, "/demote", node.id)).toBe("200");
  expect(await post(first, "/demote", "n3")).toMatch(/^500 .*need at least one voter/);
  await second.kill();
  second.wipe();
  await second.start(["-join", first.raftAddress]);
  await write(second, "INSERT INTO foo VALUES(2)");
  await expectSame(cluster, ["n1?", "n2?", "n3"]);

  expect(await post(second, "/promote", "n1")).toBe("200");
  expect(await post(second, "/demote", "n3")).toBe("200");
  await eventually(() => expect(mayGiveUpData()).toBe(true));
});
