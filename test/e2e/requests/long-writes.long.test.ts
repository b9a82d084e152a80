import { setTimeout as sleep } from "node:timers/promises";
import { describe, expect, test } from "vitest";
import { ask, eventually, execute, numberOf, sharedCluster, startCluster } from "../../support/cluster-fixture.ts";
import type { MemberProcess } from "../../support/cluster-process.ts";
import { postOf } from "../../support/node-fixture.ts";
import { longRaftTimeouts } from "../../support/raft-timeouts.ts";

const series = (rows: number) => `WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c WHERE i < ${rows})`;
const slowValue = (rows: number) => `(${series(rows)} SELECT count(*) FROM c)`;
const endless = `UPDATE t SET n = n + 1 WHERE ${slowValue(1e15)}`;
const slowUpdate = `UPDATE t SET n = n + 1 WHERE ${slowValue(4e6)}`;
const rows = 12_000;

/** Creates a database of 12 MB, which is more than a long write keeps in memory. */
async function createLarge(node: MemberProcess, name: string): Promise<void> {
  expect((await ask(node, `/databases/${name}`, { method: "POST" })).status).toBe(201);
  const fill = `INSERT INTO t ${series(rows)} SELECT 0, hex(randomblob(480)) FROM c`;
  expect((await execute(node, ["CREATE TABLE t(n, s)", fill], `?db=${name}`)).text).not.toContain("error");
}

/** Writes to the default database until `long` has ended, and returns its result and the number of writes that have overtaken it. */
async function beside<T>(node: MemberProcess, long: Promise<T>): Promise<readonly [T, number]> {
  let isRunning = true;
  const ended = long.finally(() => {
    isRunning = false;
  });
  let count = 0;
  for (; isRunning; count++) {
    await sleep(20);
    const { text } = await execute(node, ["CREATE TABLE IF NOT EXISTS probe(n)", "INSERT INTO probe VALUES(1)"]);
    expect(text).not.toContain("error");
  }
  return [await ended, count];
}

const areSweepsOver = (node: MemberProcess) =>
  eventually(async () => {
    expect(await numberOf(node, "SELECT count(*) FROM sqlite_databases WHERE name IS NULL")).toBe(0);
  });

describe.for([[["bun"]], [["node", "bun", "bun"]]] as const)("on %j", ([runtimes]) => {
  const shared = sharedCluster(runtimes, longRaftTimeouts);
  const entrance = () => (runtimes.length > 1 ? shared.cluster.follower() : shared.cluster.leader());

  test("an endless write stops neither writes nor sign-ups, and ends with its database", async () => {
    const node = await entrance();
    await createLarge(node, "endless");
    const long = execute(node, [endless], "?db=endless");
    await sleep(1000);
    expect((await ask(node, "/databases/newcomer", { method: "POST" })).status).toBe(201);
    expect((await execute(node, ["CREATE TABLE t(n)"], "?db=newcomer")).text).toBe('{"results":[{}]}');
    expect((await ask(node, "/readyz")).status).toBe(200);
    await ask(node, "/databases/endless?timeout=6s", { method: "DELETE" });
    expect(await long).toMatchObject({ status: 404, text: expect.stringContaining("no such database") });
  });

  test("a rename waits for a long write", async () => {
    const node = await entrance();
    await createLarge(node, "before");
    // A write that still waits for its database's share of the writer is not running, so sit out that pause first.
    await execute(node, ["DELETE FROM t WHERE 0"], "?db=before");
    const long = execute(node, [slowUpdate], "?db=before");
    await sleep(500);
    const rename = { ...postOf([]), method: "PATCH", body: '{"name":"after"}' };
    expect((await ask(node, "/databases/before?timeout=4m", rename)).status).toBe(200);
    expect((await long).text).toBe(`{"results":[{"rows_affected":${rows}}]}`);
    expect(await numberOf(node, "SELECT sum(n) FROM t", "?db=after")).toBe(rows);
  });

  test("a long write is applied once, with its own answer, and a retry with its key gets that answer", async () => {
    const node = await entrance();
    await createLarge(node, "keyed");
    const init = { ...postOf([slowUpdate]), headers: { "content-type": "application/json", "idempotency-key": "one" } };
    const send = () => ask(node, "/db/execute?db=keyed", init);
    const [first, overtakers] = await beside(node, send());
    expect([first.text, overtakers > 5]).toEqual([`{"results":[{"rows_affected":${rows}}]}`, true]);
    expect((await send()).text).toBe(first.text);
    await areSweepsOver(node);
    expect(await numberOf(node, "SELECT sum(n) FROM t", "?db=keyed")).toBe(rows);
  });

  test("more long writes than there are threads for them are each applied once", async () => {
    const node = await entrance();
    const names = ["a", "b", "c", "d", "e"].map((letter) => `crowd-${letter}`);
    for (const name of names) {
      await ask(node, `/databases/${name}`, { method: "POST" });
      await execute(node, ["CREATE TABLE t(n)", "INSERT INTO t VALUES(0)"], `?db=${name}`);
    }
    const update = `UPDATE t SET n = n + 1 WHERE ${slowValue(1e6)}`;
    const writes = [...names, ...names].map((name) => execute(node, [update], `?db=${name}`));
    const [answers] = await beside(node, Promise.all(writes));
    for (const { text } of answers) expect(text).toContain('"rows_affected":1');
    for (const name of names) expect(await numberOf(node, "SELECT n FROM t", `?db=${name}`)).toBe(2);
  });

  test("a long write keeps its time limit, its quota and its attached databases", async () => {
    const node = await entrance();
    await createLarge(node, "limited");
    await ask(node, "/databases/limited", {
      ...postOf([]),
      method: "PATCH",
      body: '{"limits":{"bytes_max":20000000}}',
    });
    const run = async (sql: readonly string[], limits = "") =>
      (await beside(node, execute(node, sql, `?db=limited&${limits}`)))[0].text;
    expect(await run([endless], "db_timeout=1s")).toContain("execute timeout");
    expect(await run([`UPDATE t SET s = s || s || s WHERE ${slowValue(2e6)}`])).toContain("database or disk is full");
    await ask(node, "/databases/other", { method: "POST" });
    const update = `UPDATE t SET n = n + 1 WHERE ${slowValue(5e5)}`;
    const attaching = ["ATTACH other AS other", update, "CREATE TABLE other.t AS SELECT 5 AS n"];
    expect(await run(attaching, "transaction")).not.toContain("error");
    expect(await numberOf(node, "SELECT sum(n) FROM t", "?db=limited")).toBe(rows);
    expect(await numberOf(node, "SELECT n FROM t", "?db=other")).toBe(5);
  });

  test("an index, VACUUM, ALTER COLUMN and a load of SQL leave a sound database", async () => {
    const node = await entrance();
    await createLarge(node, "migrated");
    const steps = [
      "CREATE INDEX i ON t(s)",
      "DELETE FROM t WHERE rowid % 2",
      "VACUUM",
      "ALTER TABLE t ALTER COLUMN n TO n NOT NULL",
    ];
    for (const step of steps) {
      const [{ text }] = await beside(node, execute(node, [`SELECT ${slowValue(1e6)}`, step], "?db=migrated"));
      expect(text).not.toContain("error");
    }
    const load = { method: "POST", body: `BEGIN; ${slowUpdate}; COMMIT;` };
    expect((await beside(node, ask(node, "/db/load?db=migrated", load)))[0].text).not.toContain("error");
    const sound = "SELECT sum(n) FROM t WHERE (SELECT * FROM pragma_integrity_check) = 'ok'";
    expect(await numberOf(node, sound, "?db=migrated")).toBe(rows / 2);
  });
});

test("a long write whose leader is killed between two pieces is applied once, and leaves no hidden copy", async () => {
  const cluster = await startCluster(["bun", "bun", "bun"], longRaftTimeouts);
  const [leader, follower] = [await cluster.leader(), await cluster.follower()];
  await createLarge(leader, "large");
  const long = execute(follower, [slowUpdate], "?db=large");
  while ((await numberOf(leader, "SELECT count(*) FROM sqlite_sweeps WHERE id < 0")) === 0)
    await execute(leader, ["CREATE TABLE IF NOT EXISTS probe(n)"]);
  await leader.kill();
  expect((await long).text).toBe(`{"results":[{"rows_affected":${rows}}]}`);
  await areSweepsOver(follower);
  expect(await numberOf(follower, "SELECT sum(n) FROM t", "?db=large")).toBe(rows);
});
