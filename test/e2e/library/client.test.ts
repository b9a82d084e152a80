import { expect, onTestFinished, test } from "vitest";
import { open } from "../../../src/runtime/web/client.ts";
import { startCluster, threeNodes } from "../../support/cluster-fixture.ts";
import { longRaftTimeouts } from "../../support/raft-timeouts.ts";
import { variant } from "../../support/variants.ts";

test("a client that knows only the leader's URL survives its death without errors, duplicates or missed changes", async () => {
  const cluster = await startCluster(threeNodes, longRaftTimeouts);
  const leader = await cluster.leader();
  const db = await open({ url: leader.url, schema: "CREATE TABLE foo(n, place)" });
  onTestFinished(() => db.close());
  const changes = db.changes({ tables: ["foo"] })[Symbol.asyncIterator]();
  const counts = db.live<{ n: number }>("SELECT count(*) AS n FROM foo")[Symbol.asyncIterator]();
  await Promise.all([changes.next(), counts.next()]);

  const done: number[] = [];
  let death = Promise.resolve();
  const write = async (n: number): Promise<void> => {
    const insert = "INSERT INTO foo VALUES(?, (SELECT count(*) FROM foo))";
    const isTransaction = n % 2 === 0;
    await (isTransaction ? db.transaction((tx) => tx.execute(insert, n), "parallel") : db.execute(insert, n));
    if (done.push(n) === 20) death = leader.kill();
  };
  const writers = 4;
  await Promise.all(
    Array.from({ length: writers }, async (_, writer) => {
      for (let n = writer; n < 80; n += writers) {
        await write(n);
        await db.query("SELECT 1");
      }
    }),
  );
  await death;

  const stored = (await db.query<{ n: number }>("SELECT n FROM foo ORDER BY place")).map(({ n }) => n);
  expect(stored.toSorted()).toEqual(done.toSorted());
  const followed: unknown[] = [];
  while (followed.length < stored.length) {
    const { value: event } = await changes.next();
    if (event.type !== "position") for (const { after } of event.events) followed.push(after.n);
  }
  expect(followed).toEqual(stored);
  for (let last = 0; last < stored.length;) {
    const [{ n }] = (await counts.next()).value;
    expect(n).toBeGreaterThan(last);
    last = n;
  }
});

variant("a graceful stop of the leader fails none of the transactions that compete for the write lock", async () => {
  const cluster = await startCluster(threeNodes, longRaftTimeouts);
  const leader = await cluster.leader();
  const urls = (await cluster.followers()).map(({ url }) => url);
  const clients = await Promise.all([...urls, ...urls].map((url) => open({ url })));
  onTestFinished(async () => void (await Promise.all(clients.map((db) => db.close()))));
  await clients[0]?.exec("CREATE TABLE foo(n)");
  let [committed, last] = [0, Number.POSITIVE_INFINITY];
  const stopLeader = async (): Promise<void> => {
    await leader.stop();
    last = committed + 10;
  };
  await Promise.all(
    [...clients, ...clients].map(async (db) => {
      while (committed < last) {
        await db.transaction((tx) => tx.execute("INSERT INTO foo VALUES(1)"));
        if (++committed === 10) void stopLeader();
      }
    }),
  );
  expect(await clients[0]?.query("SELECT count(*) AS n FROM foo")).toEqual([{ n: committed }]);
});
