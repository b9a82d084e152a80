import { expect, test } from "vitest";
import { ask, eventually, execute, handOver, idleCluster, query, write } from "../../support/cluster-fixture.ts";
import { longRaftTimeouts } from "../../support/raft-timeouts.ts";
import { anyRuntime } from "../../support/tier.ts";

const flags = ["-extensions-path", "test/fixtures/extensions/rot13.wasm,test/fixtures/extensions/keep.wasm"];
const lacking = "no such function: rot13";

test("a node that lacks a SQLite extension still replicates, and as leader reports the missing function", async () => {
  const cluster = await idleCluster([anyRuntime, anyRuntime, anyRuntime], longRaftTimeouts);
  const [first, second, bare] = [cluster.node(1), cluster.node(2), cluster.node(3)];
  await first.start(flags);
  const join = ["-join", first.raftAddress];
  await Promise.all([second.start([...flags, ...join]), bare.start(join)]);

  // Through the node that lacks it, because the leader runs the statements.
  await write(bare, "CREATE TABLE t(a, b AS (rot13(a)) STORED)", "CREATE INDEX i ON t(rot13(a))", "CREATE TABLE u(a)");
  await write(
    bare,
    "CREATE VIRTUAL TABLE k USING keep",
    "INSERT INTO k VALUES('kept')",
    "INSERT INTO t VALUES('Hello')",
  );
  const local = "?level=none";
  await eventually(async () =>
    expect((await query(bare, "SELECT a, b FROM t", local)).text).toContain('[["Hello","Uryyb"]]'),
  );
  expect((await query(bare, "SELECT rot13(a) FROM t", local)).text).toContain(lacking);
  expect((await query(bare, "SELECT value FROM k", local)).text).toContain("no such module: keep");

  await handOver(cluster, bare);
  expect((await execute(first, ["INSERT INTO t VALUES('lost')"])).text).toContain("unknown function: rot13()");
  await write(first, "INSERT INTO u VALUES(1)");

  await handOver(cluster, second);
  await write(bare, "INSERT INTO t VALUES('world')", "INSERT INTO k VALUES('too')");
  await bare.stop();
  await bare.start(flags);
  expect((await ask(bare, "/status?key=extensions")).text).toContain("rot13.wasm");
  for (const node of cluster.nodes) {
    await eventually(async () =>
      expect((await query(node, "SELECT rot13(a) FROM t INDEXED BY i ORDER BY rot13(a)", local)).text).toContain(
        '[["Uryyb"],["jbeyq"]]',
      ),
    );
    expect((await query(node, "SELECT value FROM k", local)).text).toContain('[["kept"],["too"]]');
    expect((await query(node, "PRAGMA integrity_check", local)).text).toContain('[["ok"]]');
  }
});
