/** A libSQL stream whose transaction the server has rolled back refuses everything until its ROLLBACK, and then works again. */
import { execFile } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import { startCluster, threeNodes, write } from "../../support/cluster-fixture.ts";
import { post, startNode } from "../../support/node-fixture.ts";
import { pythonDriver } from "../../support/python-driver.ts";
import { longRaftTimeouts } from "../../support/raft-timeouts.ts";
import { close, execute, StreamClient, script } from "../../support/stream-client.ts";
import { anyRuntime } from "../../support/tier.ts";

const program = join(import.meta.dirname, "../clients/programs/libsql-rollback.py");

test("connections of the Python driver work again after a failover and a rollback", async () => {
  const env = { ...process.env, PYTHONPATH: await pythonDriver() };
  const cluster = await startCluster(threeNodes, longRaftTimeouts);
  const leader = await cluster.leader();
  await write(leader, "CREATE TABLE t(x)");
  const running = promisify(execFile)("python3", [program, (await cluster.follower()).url], { env });
  const { child } = running;
  onTestFinished(() => void child.kill("SIGKILL"));
  await Promise.race([running, child.stdout && once(child.stdout, "data")]);
  await leader.kill();
  await cluster.leader();
  child.stdin?.end("\n");
  expect((await running).stdout).toBe("begun\n[('kept',), ('kept',)]\n");
});

/** Starts a node on which a write of another client, `preempt`, times out the transaction that has the lock. */
async function impatientNode() {
  const { url } = await startNode(anyRuntime, undefined, ["-tx-lock-max", "50ms"]);
  await post(url, "/db/execute", ["CREATE TABLE t(x)", "CREATE TABLE other(x)"]);
  const preempt = (): Promise<string> => post(url, "/db/execute", ["INSERT INTO other VALUES(1)"]);
  const streamAfter = async (sql: string): Promise<StreamClient> => {
    const stream = new StreamClient((path, init) => fetch(url + path, init));
    expect(await stream.send(script(sql))).toEqual([]);
    await preempt();
    return stream;
  };
  return { url, preempt, streamAfter };
}

const begin = "BEGIN IMMEDIATE; INSERT INTO t VALUES('lost')";
const rollback = execute("ROLLBACK");

test("only a ROLLBACK revives a stream after a timeout, and the stream keeps its settings", async () => {
  const { url, streamAfter } = await impatientNode();
  const noteSettings =
    execute(`INSERT INTO t SELECT concat_ws(' ', 'a' LIKE 'A', foreign_keys, timeout, defer_foreign_keys)
    FROM pragma_foreign_keys, pragma_busy_timeout, pragma_defer_foreign_keys`);
  const batch = { type: "batch", batch: { steps: [{ stmt: { sql: "ROLLBACK" } }] } };
  for (const [sql, ending] of [
    [begin, rollback],
    [`PRAGMA foreign_keys=OFF; PRAGMA busy_timeout=5000; ${begin}; PRAGMA case_sensitive_like=TRUE`, batch],
    [
      `${begin}; PRAGMA foreign_keys=OFF; PRAGMA defer_foreign_keys=ON; CREATE TEMP TABLE a(x)`,
      script("rollback; -- end"),
    ],
  ] as const) {
    const stream = await streamAfter(sql);
    expect(await stream.send({ type: "describe", sql: "ROLLBACK" })).toEqual([]);
    for (const refused of [
      [noteSettings],
      [execute("COMMIT")],
      [execute("ROLLBACK TO a")],
      [{ type: "get_autocommit" }],
      [noteSettings, rollback],
      [script("ROLLBACK; DELETE FROM t")],
    ])
      await expect(stream.send(...refused)).rejects.toThrow("TRANSACTION_TIMEOUT");
    expect(await stream.send(ending)).toEqual([]);
    expect(await stream.send(noteSettings)).toEqual([]);
  }
  expect(await post(url, "/db/query", ["SELECT * FROM t"])).toContain('[["1 1 0 0"],["0 0 5000 0"],["1 1 0 0"]]');
});

test("a stream is not revived if that would hide a commit, or the loss of a setting or a temporary table", async () => {
  const { streamAfter } = await impatientNode();
  for (const sql of [
    `PRAGMA analysis_limit=7; ${begin}`,
    `PRAGMA busy_timeout=100000; ${begin}`,
    `CREATE TEMP TABLE other(x); ${begin}; DROP TABLE other`,
    "CREATE TEMP TABLE other(x); SAVEPOINT a; DELETE FROM t",
  ]) {
    const stream = await streamAfter(sql);
    await expect(stream.send(rollback)).rejects.toThrow("TRANSACTION_TIMEOUT");
    expect(await stream.send(rollback, close)).toEqual([]);
  }

  const stream = await streamAfter("PRAGMA foreign_keys=OFF");
  await stream.send(script(begin));
  const { baton } = stream;
  await stream.send(execute("COMMIT"));
  stream.baton = baton;
  await expect(stream.send(rollback, close)).rejects.toThrow("ANSWER_LOST");
  expect(await stream.send(execute("END"))).toEqual([]);
  expect(stream.baton).toContain('["foreign_keys","0"]');
});

test("a stream on a WebSocket keeps its settings when its transaction is lost", async () => {
  const { url, preempt } = await impatientNode();
  const socket = new WebSocket(url.replace("http", "ws"), "hrana3");
  onTestFinished(() => socket.close());
  await once(socket, "open");
  const send = async (message: object): Promise<string> => {
    socket.send(JSON.stringify(message));
    return (await once(socket, "message"))[0].data;
  };
  const ask = (request: object) => send({ type: "request", request_id: 1, request: { ...request, stream_id: 1 } });
  await send({ type: "hello", jwt: null });
  await ask({ type: "open_stream" });
  for (const setting of ["busy_timeout", "analysis_limit"]) {
    await ask(execute(`PRAGMA ${setting}=77`));
    await ask(script(begin));
    await preempt();
    expect(await ask(execute("SELECT 1"))).toContain("TRANSACTION_TIMEOUT");
    expect(await ask(rollback)).toContain("response_ok");
    expect(await ask(execute(`PRAGMA ${setting}`))).toContain('"value":"77"');
  }
});
