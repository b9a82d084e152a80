/** The remote client's idempotency keys, and its replay of transactions. */
import { once } from "node:events";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import type { Transaction } from "../../../src/core/client/mod.ts";
import { ticketSql } from "../../../src/core/client/protocol/mod.ts";
import { open } from "../../../src/runtime/web/client.ts";
import { later, sharedCluster, threeNodes } from "../../support/cluster-fixture.ts";
import { freePort } from "../../support/free-port.ts";
import { longRaftTimeouts } from "../../support/raft-timeouts.ts";

const shared = sharedCluster(threeNodes, longRaftTimeouts);
const schema = "DROP TABLE IF EXISTS foo; CREATE TABLE foo(n); INSERT INTO foo VALUES(0)";
const increment = "UPDATE foo SET n = n + 1 RETURNING n";

test("each client write is applied exactly once behind a proxy that drops responses and duplicates requests", async () => {
  const copies: Promise<unknown>[] = [];
  const proxy = createServer(async (request, response) => {
    const [body, turn] = [(await text(request)) || null, copies.length];
    const pass = async (node: number) => {
      const init = { method: request.method ?? "GET", body, headers: { "content-type": "application/json" } };
      const answer = await fetch(shared.cluster.node(1 + (node % 3)).url + request.url, init);
      return { status: answer.status, content: await answer.text() };
    };
    const isFaulty = body?.includes("UPDATE") === true;
    if (isFaulty) copies.push(later((turn * 37) % 300).then(() => pass(turn + 1)));
    if (isFaulty && turn % 7 === 0) return request.socket.destroy();
    const { status, content } = await pass(turn);
    return isFaulty && turn % 5 === 0 ? request.socket.destroy() : response.writeHead(status).end(content);
  });
  const port = await freePort();
  await once(proxy.listen(port, "127.0.0.1"), "listening");
  onTestFinished(() => proxy.close().closeAllConnections());
  const root = await open({ url: `http://127.0.0.1:${port}` });
  onTestFinished(() => root.close());
  for (const db of [root, await root.databases.create("acme")]) {
    await db.exec(schema);
    const seen = new Set<unknown>();
    const writer = async (): Promise<void> => {
      for (let calls = 0; calls < 20; calls++) seen.add((await db.query(increment))[0]?.n);
    };
    await Promise.all(Array.from({ length: 16 }, writer));
    await Promise.all(copies);
    expect([seen.size, await db.query("SELECT n FROM foo")]).toEqual([320, [{ n: 320 }]]);
  }
});

test("a client's retry after a lost response reports the error that was stored for the original write", async () => {
  let losesAnswer = false;
  const lossy = async (url: string, init: RequestInit): Promise<Response> => {
    const response = await fetch(url, init);
    // A request for a ticket may come before the write.
    if (!losesAnswer || init.method !== "POST" || String(init.body).includes(`"${ticketSql}"`)) return response;
    losesAnswer = false;
    await response.text();
    throw new Error("connection reset");
  };
  const db = await open({ url: (await shared.cluster.follower()).url, schema, fetch: lossy });
  onTestFinished(() => db.close());
  const lease = await db.lease();
  await lease.release();
  for (const [sql, code] of [
    [`${increment}, randomblob(9000)`, "ANSWER_TOO_LONG"],
    [lease.guard, "LEASE_LOST"],
  ] as const) {
    losesAnswer = true;
    await expect(db.query(sql)).rejects.toMatchObject({ code });
  }
  expect(await db.query("SELECT n FROM foo")).toEqual([{ n: 1 }]);
});

const read = (tx: Transaction) => tx.query(increment);

test.for([
  ["continues if its replay returns the same results", "immediate", read, 0, ["done", 1, 1]],
  ["fails if its replay returns a different result", "immediate", read, 10, ["STREAM_EXPIRED", 1, 10]],
  ["runs again if it is parallel and its replay returns a different result", "parallel", read, 10, ["done", 2, 11]],
  [
    "fails if it has already committed part of its work",
    "immediate",
    (tx: Transaction) => tx.exec(`${increment}; COMMIT; BEGIN`),
    0,
    ["STREAM_EXPIRED", 1, 1],
  ],
  [
    "fails if it is too large to record for replay",
    "immediate",
    (tx: Transaction) => tx.query("SELECT zeroblob(800000)"),
    0,
    ["STREAM_EXPIRED", 1, 0],
  ],
] as const)("a client transaction whose leader dies %s", async ([, mode, work, added, expected]) => {
  const leader = await shared.cluster.leader();
  const db = await open({ url: (await shared.cluster.follower()).url, schema });
  onTestFinished(() => db.close());
  let runs = 0;
  const transaction = db.transaction(async (tx) => {
    await work(tx);
    if (++runs > 1) return;
    await leader.kill();
    await db.execute("UPDATE foo SET n = n + ?", added);
  }, mode);
  const outcome = await transaction.then(
    () => "done",
    (error) => error.code,
  );
  await leader.start();
  expect([outcome, runs, (await db.query("SELECT n FROM foo"))[0]?.n]).toEqual(expected);
});
