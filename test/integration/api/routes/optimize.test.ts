import { expect, onTestFinished, test } from "vitest";
import { open } from "../../../support/this-runtime.ts";

/** With a sample of the index, SQLite underestimates how often its one value occurs. */
const filling = `CREATE TABLE t(a); CREATE INDEX t_a ON t(a);
  WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 10000) INSERT INTO t SELECT 7 FROM n`;

async function startNode() {
  const db = await open({ memory: true });
  onTestFinished(() => db.close());
  const optimize = async (query: string): Promise<string> => {
    const response = await db.fetch(`/db/optimize?${query}`, { method: "POST" });
    return `${response.status} ${await response.text()}`;
  };
  return { db, optimize };
}

test("/db/optimize analyzes the tables of one database that need it, as far as the limit says", async () => {
  const { db, optimize } = await startNode();
  await db.databases.create("acme");
  const acme = db.database("acme");
  for (const one of [db, acme]) await one.exec(filling);
  expect(await optimize("limit=0")).toBe('200 {"tables_optimized":1}\n');
  expect(await db.query("SELECT stat FROM sqlite_stat1")).toEqual([{ stat: "10000 10000" }]);
  expect(await optimize("")).toBe('200 {"tables_optimized":0}\n');
  expect(await optimize("db=acme&limit=100")).toBe('200 {"tables_optimized":1}\n');
  expect(await acme.query("SELECT stat FROM sqlite_stat1")).toEqual([{ stat: expect.stringMatching(/^\d+ 101$/) }]);
});

test("/db/optimize analyzes small tables too, and counts each table once", async () => {
  const { db, optimize } = await startNode();
  const statistics = () => db.query("SELECT stat FROM sqlite_stat1 WHERE idx = 'tags_name'");
  await db.exec(
    "CREATE TABLE tags(name); CREATE INDEX tags_name ON tags(name); INSERT INTO tags VALUES (7), (7), (7), (7), (7)",
  );
  expect(await optimize("limit=1")).toBe('200 {"tables_optimized":1}\n');
  expect(await statistics()).toEqual([{ stat: "5 2" }]);
  await db.exec(`CREATE INDEX tags_again ON tags(name); CREATE TABLE "a""b"(x UNIQUE); INSERT INTO "a""b" VALUES (1)`);
  expect(await optimize("limit=0")).toBe('200 {"tables_optimized":2}\n');
  expect(await optimize("")).toBe('200 {"tables_optimized":0}\n');
  expect(await statistics()).toEqual([{ stat: "5 5" }]);
});

test("/db/optimize refuses a bad limit or a missing database", async () => {
  const { optimize } = await startNode();
  for (const limit of ["", "xyz", "1.5"])
    expect(await optimize(`limit=${limit}`)).toBe("400 limit is not a valid integer\n");
  for (const limit of [-1, 2 ** 31])
    expect(await optimize(`limit=${limit}`)).toMatch(`400 invalid analysis limit: ${limit}:`);
  expect(await optimize("db=missing")).toMatch(/^404 no such database/);
});
