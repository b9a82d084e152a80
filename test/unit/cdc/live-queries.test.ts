import { beforeEach, describe, expect, test } from "vitest";
import { logIndex, Prng } from "../../../src/core/base/mod.ts";
import { optionsOf } from "../../../src/core/sql/results/mod.ts";
import { makeImage } from "../storage/background/image-fixture.ts";
import { sqlite } from "../storage/writer/group-fixture.ts";
import { type Client, type SentEvent, WatchedNode } from "./watched-node.ts";

let node: WatchedNode;

beforeEach(async () => {
  node = await WatchedNode.start();
  await node.commit("CREATE TABLE foo(id INTEGER PRIMARY KEY, name TEXT)", "CREATE TABLE bar(x)");
});

async function watch(...terms: Parameters<WatchedNode["watch"]>): Promise<Client> {
  const client = await node.watch(...terms);
  if (typeof client === "string") throw new Error(client);
  return client;
}

const foo = (...values: unknown[][]): object => ({
  columns: ["id", "name"],
  types: ["integer", "text"],
  ...(values.length === 0 ? {} : { values }),
});
const valuesOf = (result: unknown): unknown[] => JSON.parse(JSON.stringify(result)).values;
const resultsOf = (events: readonly SentEvent[]): unknown[] => events.flatMap(({ result }) => result ?? []);

describe("a live query", () => {
  test("a live query sends its result immediately, and again only when the result changes", async () => {
    const client = await watch(["SELECT * FROM foo"]);
    expect(await client.read()).toMatchObject([{ type: "position" }, { type: "result", query: 0, result: foo() }]);
    await node.commit("INSERT INTO foo VALUES(1, 'fiona')");
    expect(await client.read(1000)).toMatchObject([{ type: "result", result: foo([1, "fiona"]) }]);
    const { runs } = node;
    await node.commit("INSERT INTO bar VALUES(1)", "INSERT INTO bar VALUES(2)");
    expect(await client.read(1000)).toEqual([]);
    expect(node.runs).toBe(runs);
    await node.commit("UPDATE foo SET name = 'fiona'");
    expect(await client.read(1000)).toEqual([]);
  });

  test("a live query picks up a commit made while it was running", async () => {
    const client = await watch(["SELECT * FROM foo"]);
    await client.read();
    // The first run reads its snapshot before, and its result comes after the second commit.
    const run = node.run.bind(node);
    let isFirst = true;
    node.run = async (queries, options) => {
      const results = await run(queries, options);
      if (isFirst) {
        isFirst = false;
        await node.commit("INSERT INTO foo VALUES(2, 'declan')");
      }
      return results;
    };
    await node.commit("INSERT INTO foo VALUES(1, 'fiona')");
    expect(resultsOf(await client.read(1000)).at(-1)).toEqual(foo([1, "fiona"], [2, "declan"]));
  });

  test("a live query reports a dropped table, and recovers when a loaded database has that table", async () => {
    const client = await watch(["SELECT count(*) FROM t"]).catch((error: Error) => error.message);
    expect(client).toBe("no such table: t");
    await node.commit("CREATE TABLE t(a)");
    const other = await watch(["SELECT count(*) FROM t"]);
    await other.read();
    await node.commit("DROP TABLE t");
    expect(await other.read(1000)).toMatchObject([{ type: "result", error: "no such table: t" }]);
    await node.load(makeImage(await sqlite(), 4096));
    expect(resultsOf(await other.read(1000))).toEqual([{ columns: ["count(*)"], types: ["integer"], values: [[300]] }]);
  });

  test("a live query detects a change of PRAGMA user_version", async () => {
    const client = await watch(["PRAGMA user_version"]);
    await client.read();
    await node.commit("PRAGMA user_version = 7");
    expect(resultsOf(await client.read(1000))).toMatchObject([{ values: [[7]] }]);
  });

  test("a live query runs once for all its clients, and stops when the last one disconnects", async () => {
    const clients = await Promise.all(Array.from({ length: 20 }, () => watch(["SELECT * FROM foo"])));
    expect(node.runs).toBe(1);
    for (const client of clients) await client.read();
    await node.commit("INSERT INTO foo VALUES(1, 'fiona')");
    for (const client of clients) expect(await client.read(100)).toHaveLength(1);
    expect(node.runs).toBe(2);
    for (const client of clients) await client.leave();
    expect(node.isFollowed).toBe(false);
  });

  test("a live query runs at most once per interval, and ends up with the newest result", async () => {
    const client = await watch(["SELECT max(id) FROM foo"], { intervalMs: 500 });
    await client.read(1000);
    const { runs } = node;
    for (let id = 1; id <= 50; id++) {
      await node.commit(`INSERT INTO foo VALUES(${id}, 'x')`);
      await node.time.pass(20);
    }
    expect(node.runs - runs).toBeLessThanOrEqual(3);
    expect(resultsOf(await client.read(1000)).at(-1)).toMatchObject({ values: [[50]] });
  });

  test("a live query with a refresh interval reruns without a commit", async () => {
    const client = await watch(["SELECT random()"], { refreshMs: 10_000 });
    await client.read();
    expect(await client.read(10_500)).toHaveLength(1);
  });

  test("a live query recovers after log compaction, and after a failed run", async () => {
    const client = await watch(["SELECT * FROM foo"]);
    await client.read();
    await node.node.execute({ sql: ["INSERT INTO foo VALUES(1, 'fiona')"] });
    node.compact();
    expect(resultsOf(await client.read(1000))).toEqual([foo([1, "fiona"])]);
    node.failure = "too many requests";
    await node.commit("DELETE FROM foo");
    expect(await client.read(5000)).toEqual([]);
    node.failure = null;
    expect(resultsOf(await client.read(5000))).toEqual([foo()]);
  });

  test("a resumed live query stream omits the result that Last-Event-ID shows the client already has", async () => {
    const queries = ["SELECT * FROM foo", "SELECT * FROM bar"];
    const [, , last] = await (await watch(queries)).read();
    const again = await watch(queries, { lastEventId: last?.id ?? "" });
    expect(await again.read()).toMatchObject([{ type: "position" }, { query: 0 }]);
  });
});

describe("a live query client", () => {
  test("a slow live query client receives only the newest result", async () => {
    const client = await watch(["SELECT max(id) FROM foo"]);
    await client.read();
    const slow = await watch(["SELECT max(id) FROM foo"]);
    for (let id = 1; id <= 5; id++) {
      await node.commit(`INSERT INTO foo VALUES(${id}, 'x')`);
      expect(resultsOf(await client.read(200))).toMatchObject([{ values: [[id]] }]);
    }
    expect(resultsOf(await slow.read())).toMatchObject([{ values: [[5]] }]);
  });

  test("an idle live query stream sends a heartbeat every 15 seconds", async () => {
    const client = await watch(["SELECT * FROM foo"], { format: "sse" });
    await client.read(31_000);
    expect(client.text).toMatch(
      /^retry: 1000\n\n(event: position\ndata: {"index":\d+}\n\n)event: result\n.*\n.*\n\n\1\1$/,
    );
  });

  test("a live query stream ends with a reason when permission is lost or the node stops", async () => {
    let isAllowed = true;
    const denied = await watch(["SELECT 1"], { isAllowed: async () => isAllowed });
    const stopped = await watch(["SELECT 1"]);
    await denied.read();
    await stopped.read();
    isAllowed = false;
    expect((await denied.read(16_000)).at(-1)).toEqual({ type: "end", reason: "denied" });
    node.streams.stop();
    expect((await stopped.read()).at(-1)).toEqual({ type: "end", reason: "stopping" });
    expect([denied.isEnded, stopped.isEnded]).toEqual([true, true]);
    expect(await node.watch(["SELECT 1"])).toBe("the node is stopping");
  });

  test("a live query that is still waiting for its first result ends when the node stops", async () => {
    node.failure = "too many requests";
    const watching = watch(["SELECT 1"]);
    await node.time.pass(3_000);
    node.streams.stop();
    expect(await (await watching).read()).toMatchObject([{ type: "position" }, { type: "end", reason: "stopping" }]);
  });

  test("a live query beyond the stream limit is rejected, with a busy event for SSE clients", async () => {
    node = await WatchedNode.start({ streamsMax: 1, resultBytesMax: 1 << 20 });
    await watch(["SELECT 1"]);
    expect(await node.watch(["SELECT 1"])).toBe("too many streams");
    const browser = await watch(["SELECT 1"], { format: "sse" });
    await browser.read();
    expect(browser.text).toBe(`retry: 1000\n\nevent: end\ndata: {"reason":"busy"}\n\n`);
  });

  test("a live query with `patch` sends patches that reproduce the current result", async () => {
    await node.commit(
      "WITH n(i) AS (VALUES(1) UNION ALL SELECT i+1 FROM n WHERE i<50) INSERT INTO foo SELECT i, 'a,\"]' FROM n",
    );
    const client = await watch(["SELECT * FROM foo"], { patch: true });
    const [, whole] = await client.read();
    const values: unknown[] = valuesOf(whole?.result);
    await node.commit("DELETE FROM foo WHERE id IN (7, 8)");
    await node.commit("INSERT INTO foo VALUES(7, 'new')");
    for (const { at = 0, remove = 0, insert = [] } of await client.read(1000)) values.splice(at, remove, ...insert);
    expect(values).toEqual(valuesOf(await node.ask("SELECT * FROM foo")));
  });

  test("a live query with rows_max is truncated separately from an unlimited one, and is resent when rows are first omitted", async () => {
    await node.commit("INSERT INTO foo VALUES(1, 'fiona')");
    const whole = await watch(["SELECT * FROM foo"]);
    const cut = await watch(["SELECT * FROM foo"], { patch: true, options: optionsOf({ rowsMax: 1 }) });
    await Promise.all([whole.read(), cut.read()]);
    await node.commit("INSERT INTO foo VALUES(2, 'declan')");
    expect(resultsOf(await cut.read(1000))).toEqual([{ ...foo([1, "fiona"]), more: true }]);
    expect(resultsOf(await whole.read(1000))).toEqual([foo([1, "fiona"], [2, "declan"])]);
  });
});

/** Random statements over a small schema. */
function randomCommit(rng: Prng): string {
  const id = 1 + rng.below(200);
  const statements = [
    `INSERT OR REPLACE INTO orders VALUES(${id}, ${rng.below(20)}, ${rng.below(1000)}, hex(randomblob(${rng.below(200)})))`,
    `UPDATE orders SET total = ${rng.below(1000)} WHERE id = ${id}`,
    `DELETE FROM orders WHERE id BETWEEN ${id} AND ${id + 3}`,
    `INSERT INTO notes(text) VALUES('word${rng.below(30)} other')`,
    `DELETE FROM notes WHERE rowid = ${rng.below(50)}`,
    `INSERT OR IGNORE INTO customers VALUES(${rng.below(20)}, 'name ${rng.below(100)}')`,
    `UPDATE customers SET name = 'name ${rng.below(100)}' WHERE id = ${rng.below(20)}`,
    `PRAGMA user_version = ${rng.below(3)}`,
    "VACUUM",
    `CREATE INDEX IF NOT EXISTS by_total ON orders(total)`,
    "DROP INDEX IF EXISTS by_total",
  ];
  return statements[rng.chance(9, 10) ? rng.below(7) : rng.below(statements.length)] ?? "";
}

const queries = [
  "SELECT * FROM orders WHERE id = 17",
  "SELECT count(*) FROM orders",
  "SELECT sum(total) FROM orders WHERE customer = 3",
  "SELECT id FROM orders ORDER BY total LIMIT 5",
  "SELECT name, count(orders.id) FROM customers LEFT JOIN orders ON customer = customers.id GROUP BY customers.id",
  "SELECT rowid FROM notes WHERE notes MATCH 'word3'",
  "SELECT * FROM rich",
  "PRAGMA user_version",
  "SELECT name FROM sqlite_schema ORDER BY name",
  "WITH t AS (SELECT max(total) m FROM orders) SELECT id FROM orders, t WHERE total = m ORDER BY id",
];

test.each([1, 2, 3])("live queries miss no result change under random commits (seed %i)", async (seed) => {
  const rng = new Prng(seed);
  await node.commit(
    "CREATE TABLE customers(id INTEGER PRIMARY KEY, name TEXT)",
    "CREATE TABLE orders(id INTEGER PRIMARY KEY, customer INT, total INT, note TEXT)",
    "CREATE INDEX by_customer ON orders(customer)",
    "CREATE VIRTUAL TABLE notes USING fts5(text)",
    "CREATE VIEW rich AS SELECT name FROM customers WHERE id IN (SELECT customer FROM orders WHERE total > 900)",
  );
  const client = await watch(queries, { intervalMs: 10 });
  const shown: unknown[] = [];
  for (let commits = 0; commits < 60; commits++) {
    for (const { query, result, error } of await client.read(200))
      if (query !== undefined) shown[query] = result ?? { error };
    for (const [number, sql] of queries.entries())
      expect(shown[number], `${sql} after ${node.node.committed}`).toEqual(await node.ask(sql));
    await node.commit(...Array.from({ length: 1 + rng.below(3) }, () => randomCommit(rng)));
  }
  expect(node.node.committed).toBeGreaterThan(logIndex(60));
  // Far fewer runs than commits times queries.
  expect(node.runs).toBeLessThan(60 * queries.length);
});

test("live query results beyond the memory limit become errors, and their memory is freed on disconnect", async () => {
  node = await WatchedNode.start({ streamsMax: 100, resultBytesMax: 1 << 20 });
  await node.commit("CREATE TABLE bar(x)");
  const queries = Array.from({ length: 12 }, (_, nth) => `SELECT ${nth}, hex(zeroblob(x)) FROM bar`);
  const client = await watch(queries);
  await client.read();
  await node.commit("INSERT INTO bar VALUES(450000)");
  const errors = (await client.read(1000)).flatMap(({ error }) => error ?? []);
  expect(new Set(errors)).toEqual(new Set(["not enough memory for the results of live queries"]));
  expect(errors.length).toBeLessThan(queries.length);
  await client.leave();
  const [, event] = await (await watch(queries.slice(-1))).read();
  expect(event).toHaveProperty("result");
});

test("under memory pressure, large live query results are rejected but small ones are not", async () => {
  node = await WatchedNode.start({ streamsMax: 100, resultBytesMax: 1 << 20 });
  await node.commit("CREATE TABLE bar(x)");
  node.isProcessFull = true;
  const [, large, small] = await (await watch(["SELECT hex(zeroblob(400000))", "SELECT 1"])).read();
  expect(large).toHaveProperty("error", "not enough memory for the results of live queries");
  expect(small).toHaveProperty("result");
});
