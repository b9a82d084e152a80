import { afterAll, beforeEach, expect, test } from "vitest";
import { adminSecret, keyFile } from "../../support/fixed-key.ts";
import { open } from "../../support/this-runtime.ts";

const lines: string[] = [];
const node = await open({ memory: true, clusterKey: keyFile, log: (line) => lines.push(line) });
afterAll(() => node.close());
await node.databases.create("acme");
await node.databases.create("other");
const perms = ["query", "execute"];
const { secret: bot = "" } = await node.tokens.create("bot", { perms });

beforeEach(async () => {
  for (const db of [node, node.database("acme")]) await db.exec("CREATE TABLE IF NOT EXISTS kept(a UNIQUE)");
  lines.length = 0;
});

async function post(path: string, body: unknown, secret = bot): Promise<string> {
  const headers = { authorization: `Bearer ${secret}`, "content-type": "application/json" };
  return (await node.fetch(path, { method: "POST", headers, body: JSON.stringify(body) })).text();
}

/** Sends each statement as a request of one libSQL stream. */
async function stream(query: string, statements: readonly string[], secret = bot): Promise<void> {
  let baton: unknown = null;
  for (const sql of statements)
    ({ baton } = JSON.parse(
      await post(`/v2/pipeline${query}`, { baton, requests: [{ type: "execute", stmt: { sql } }] }, secret),
    ));
}

const audited = (): string[] =>
  lines.filter((line) => line.startsWith("[audit]")).map((line) => line.replace(/^\S+ | (?:client|before)=\S+/g, ""));

const routes: Record<string, (query: string, statements: readonly string[]) => Promise<unknown>> = {
  execute: (query, statements) => post(`/db/execute${query}`, statements),
  script: (query, statements) => post(`/db/request${query}`, [statements.join(";")]),
  queue: (query, statements) => post(`/db/execute${query}&queue&wait`, statements),
  pipeline: (query, statements) =>
    post(`/v2/pipeline${query}`, { requests: statements.map((sql) => ({ type: "execute", stmt: { sql } })) }),
  stream,
};

test.each(Object.entries(routes))("only committed schema changes are logged: %s", async (name, send) => {
  for (const db of ["", "db=acme"]) {
    lines.length = 0;
    const drop = "DROP TABLE kept";
    await send(`?${db}`, ["BEGIN", drop, "ROLLBACK"]);
    await send(`?${db}`, ["BEGIN", "CREATE TABLE no(a)", "INSERT OR ROLLBACK INTO kept VALUES(1), (1)"]);
    await send(`?${db}`, [
      "CREATE TABLE IF NOT EXISTS kept(a)",
      "DROP TABLE IF EXISTS no",
      `EXPLAIN ${drop}`,
      "DROP TABLE no",
    ]);
    await send(`?${db}`, [
      "BEGIN",
      `CREATE TABLE ${name}("a" DEFAULT "secret")`,
      "SAVEPOINT s",
      drop,
      "ROLLBACK TO S",
      "COMMIT",
    ]);
    // The second statement makes a group run the first again.
    await send(`?${db}`, [`/*quolite*/DROP TABLE '${name}'`, "VACUUM"]);
    const start = `schema change user=bot ${db}`.trim();
    expect(audited()).toEqual([
      `${start} outcome=ok sql="CREATE TABLE ${name}(\\"a\\" DEFAULT ?)"`,
      `${start} outcome=ok sql="DROP TABLE '${name}'"`,
    ]);
  }
});

test("an optimistic transaction is logged once, and a failed one never", async () => {
  await post("/db/execute?transaction", ["DROP TABLE kept", "nonsense"]);
  await post("/db/execute", ["BEGIN", "DROP TABLE kept"]);
  await stream("", ["BEGIN CONCURRENT", "CREATE TABLE [a\n\u001bb](a)", "COMMIT"]);
  expect(audited()).toEqual(['schema change user=bot outcome=ok sql="CREATE TABLE [a  b](a)"']);
});

test("a drop among many changes has its own line", async () => {
  const views = Array.from({ length: 60 }, (_, at) => `CREATE VIEW v${at} AS SELECT 1`);
  await post("/db/execute", [...views, "DROP TABLE kept"]);
  expect(audited().slice(49)).toEqual([
    'schema change user=bot outcome=ok more=10 sql="CREATE VIEW v49 AS SELECT ?"',
    'schema change user=bot outcome=ok sql="DROP TABLE kept"',
  ]);
});

test("a change to an attached database is logged under that database", async () => {
  const changes = ["CREATE TABLE o.x(a, b)", "ALTER TABLE 'x' DROP b", "CREATE TABLE y(a)", "DROP TABLE o.'x'"];
  await post("/db/execute?db=acme", ["ATTACH 'other' AS o", ...changes, "DROP TABLE y"]);
  expect(audited().map((line) => /db=(\w+)/.exec(line)?.[1])).toEqual(["other", "other", "acme", "other", "acme"]);
  expect(audited().join()).not.toContain("?");
});

test("each write of a batch has its own user", async () => {
  await post("/db/execute?queue", ["CREATE TABLE q(a)"], adminSecret);
  await post("/db/execute?queue&wait", ["DROP TABLE q"]);
  expect(audited().join()).toMatch(/user=admin \S+ sql="CREATE.*user=bot \S+ sql="DROP/);
});

test("refusals by table rules and uses of a withdrawn token are logged once", async () => {
  const { secret } = await node.tokens.create("analyst", { perms, tables: { other: ["read"] } });
  for (let round = 0; round < 20; round++) {
    await post("/db/query", ["SELECT a FROM kept"], secret);
    await post("/db/execute", ["INSERT INTO kept VALUES('secret')"], secret);
  }
  await stream("?db=acme", ["BEGIN", "DROP TABLE kept", "ROLLBACK"], secret);
  await node.tokens.drop("analyst");
  for (let round = 0; round < 3; round++) await post("/db/query", ["SELECT 1"], secret);
  expect(audited().filter((line) => line.startsWith("refused"))).toEqual([
    'refused a statement user=analyst reason="not authorized: this token may not read table kept"',
    'refused a statement user=analyst reason="not authorized: this token may not insert into table kept"',
    expect.stringMatching(/user=analyst db=acme .*this token may not/),
    'refused a token user=analyst reason="withdrawn or unknown"',
  ]);
});

test("the embedding application's own changes are not logged", async () => {
  await node.exec("CREATE TABLE own(a)");
  await node.transaction((tx) => tx.execute("DROP TABLE own"));
  expect(audited()).toEqual([]);
});
