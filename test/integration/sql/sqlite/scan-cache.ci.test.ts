/** Tests the scan cache in a reader thread, by counting the pages that SQLite fetches. */
import * as fc from "fast-check";
import { expect, onTestFinished, test } from "vitest";
import { present } from "../../../../src/core/base/mod.ts";
import { open } from "../../../support/this-runtime.ts";
import { fill } from "../../../unit/storage/databases/databases-fixture.ts";
import { countReads } from "../../../unit/storage/files/count-reads.ts";
import { SmallNode } from "../../../unit/storage/workers/small-node.ts";
import { resultText } from "../../../unit/storage/writer/group-fixture.ts";

const mib = 1 << 20;
const scanSql = "SELECT count(*) FROM t WHERE v LIKE 'y%'";

async function started(rows: number) {
  const node = await SmallNode.start();
  onTestFinished(() => node.remove());
  await node.execute({ sql: ["CREATE TABLE t(v)", fill(rows)] });
  const reader = await node.reader();
  const query = async (sql: string[], at = node.committed): Promise<string> =>
    resultText(present((await node.read(reader, [node.request({ endpoint: "query", sql })], at))[0], "a read ran"));
  return { node, reader, query };
}

test("a repeated scan of 43 MB fetches only the pages that have changed", async () => {
  const { node, reader, query } = await started(42_000);
  const reads = countReads();
  // Short reads get no more than the ordinary 16 MiB.
  const slices = Array.from(
    { length: 11 },
    (_, at) => `${scanSql} AND rowid BETWEEN ${at * 4000} AND ${at * 4000 + 3999}`,
  );
  for (let round = 0; round < 3; round++) await query(slices);
  reads();
  await query([scanSql]);
  expect(reads()).toBeGreaterThan(6_000);
  // These were evicted before the cache grew.
  await query([scanSql]);
  expect(reads()).toBeLessThan(2_000);
  await query([scanSql]);
  expect(reads()).toBe(0);
  for (const row of [1, 2]) {
    await node.execute({ sql: [`UPDATE t SET v = 'y' WHERE rowid = ${row}000`] });
    expect(await query([scanSql])).toContain(`[[${row}]]`);
    expect(reads()).toBeLessThan(5);
    await node.checkpoint([reader]);
  }
});

test("a table scan fills a reader thread's page cache only when it is repeated", async () => {
  const { query } = await started(42_000);
  await query([scanSql]);
  const reads = countReads();
  await query([scanSql]);
  expect(reads()).toBeGreaterThan(9_000);
  await query([scanSql]);
  expect(reads()).toBe(0);
});

test("backups don't fill a reader thread's page cache, but the next table scan does", async () => {
  const { node, reader, query } = await started(42_000);
  for (let round = 0; round < 3; round++) await node.backup(reader, { format: "sql" });
  const reads = countReads();
  await query([scanSql]);
  expect(reads()).toBeGreaterThan(6_000);
  // These were evicted before the cache grew.
  await query([scanSql]);
  expect(reads()).toBeLessThan(2_000);
  await query([scanSql]);
  expect(reads()).toBe(0);
});

test("a reader with a warm cache agrees with the writer across writes, checkpoints and older snapshots", async () => {
  const { node, reader, query } = await started(300);
  const sql = ["SELECT count(*), sum(length(v) * rowid), sum(unicode(v)) FROM t", "PRAGMA integrity_check"];
  const writes = (n: number) => [
    fill(n, "z"),
    `UPDATE t SET v = hex(randomblob(${n}00)) WHERE rowid % 60 = ${n}`,
    `DELETE FROM t WHERE rowid % 9 = ${n % 9}`,
    n % 2 === 0 ? "CREATE INDEX IF NOT EXISTS i ON t(v)" : "DROP INDEX IF EXISTS i",
    "VACUUM",
  ];
  let last = { at: node.committed, text: await query(sql) };
  const steps = await fc.sample(fc.tuple(fc.nat(4), fc.integer({ min: 1, max: 59 }), fc.nat(5)), {
    seed: 1,
    numRuns: 120,
  });
  for (const [kind, n, next] of steps) {
    await node.execute({ sql: writes(n).slice(kind, kind + 1) });
    if (next === 0) await node.checkpoint([reader]);
    if (next === 1) continue;
    const text = resultText(present((await node.execute({ endpoint: "request", sql }))[0], "a request ran"));
    expect(await query(sql)).toBe(text);
    if (next === 2) expect(await query(sql, last.at)).toBe(last.text);
    last = { at: node.committed, text };
  }
});

/** Opens a node whose workers run in this thread, and twice scans a table that nearly fills the cache. */
async function warm(memoryMax: number, name?: string) {
  const node = await open({ memory: true, memoryMax, sqlMemoryMax: 16 * mib, readers: 1 });
  onTestFinished(() => node.close());
  const db = name === undefined ? node : await node.databases.create(name);
  await db.exec(`CREATE TABLE t(v); ${fill(name === undefined ? 48_000 : 30_000)}`);
  // `db.query` would be a direct read, which doesn't use the reader.
  const search = new URLSearchParams({ q: scanSql, ...(name !== undefined && { db: name }) });
  const scan = async () => expect(await (await node.fetch(`/db/query?${search}`)).text()).toContain("[[0]]");
  await scan();
  await scan();
  return { db, scan, reads: countReads() };
}

test.each([
  [1024, undefined, false],
  [2048, "tenant", true],
])(
  "whether a scanned table stays in the page cache depends on memory (%i MiB, named database: %s, cached: %s)",
  async (size, name, isCached) => {
    const { scan, reads } = await warm(size * mib, name);
    await scan();
    expect(reads() < 1000).toBe(isCached);
  },
);

test("a reader's large page cache shrinks for open transactions, and doesn't reduce the memory limit of statements", async () => {
  const { db, scan, reads } = await warm(2048 * mib);
  const build = (size: number) => db.query(`SELECT length(randomblob(${size * mib})) AS n`);
  await db.transaction(async (first) => {
    await first.query(scanSql);
    await db.transaction((second) => second.query(scanSql), "readonly");
  }, "readonly");
  reads();
  await scan();
  expect(reads()).toBeGreaterThan(10_000);
  expect(await db.query("SELECT length(v) FROM t GROUP BY v LIMIT 1")).toHaveLength(1);
  expect(await build(60)).toEqual([{ n: 60 * mib }]);
  await expect(build(150)).rejects.toThrow("out of memory");
});
