import { expect, test } from "vitest";
import { metric } from "../../support/cluster-fixture.ts";
import { execute, queryNumber } from "../../support/http-calls.ts";
import { startNode } from "../../support/node-fixture.ts";
import { runtimesFor } from "../../support/tier.ts";

/** Makes a table of 51 MB, which just fits into the scan cache. */
const numbers = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 50000)";

test.each(runtimesFor("bun"))(
  "an idle node on %s releases its caches' memory, and keeps serving requests",
  async (runtime) => {
    const server = await startNode(runtime);
    const { url } = server;
    const sum = (): Promise<number> => queryNumber(url, "SELECT sum(n) FROM t");
    const useMainThread = async (): Promise<void> => {
      for (let id = 1; id <= 100; id++) await execute(url, [`UPDATE t SET n = n + 1 WHERE rowid = ${id}`]);
      for (let id = 1; id <= 100; id++) await queryNumber(url, `SELECT n FROM t WHERE rowid = ${id}`);
    };
    const inlineReads = (): Promise<number> => metric(server, 'quolite_reads_total{thread="main"}');
    const readerBytes = async (): Promise<number> => {
      const response = await fetch(`${url}/status?key=memory.threads`);
      const threads = (await response.json()) as { role: string; sqlite_bytes: number[] }[];
      return Math.max(0, ...threads.filter(({ role }) => role === "reader").flatMap((thread) => thread.sqlite_bytes));
    };
    await execute(url, [`CREATE TABLE t AS ${numbers} SELECT 0 AS n, randomblob(900) AS bytes FROM n`]);
    await useMainThread();
    // A cache grows only when its pages are read again.
    for (let scan = 0; scan < 4; scan++) expect(await sum()).toBe(100);
    // An instance also has a stack of 16 MiB.
    await expect.poll(readerBytes, { timeout: 10_000 }).toBeGreaterThan(65e6);

    // Measure from the peak, because memory can still rise after the last request.
    let peakBytes = 0;
    const releasedBytes = (): number => {
      const { residentBytes } = server.usage();
      peakBytes = Math.max(peakBytes, residentBytes);
      return peakBytes - residentBytes;
    };
    await expect.poll(releasedBytes, { timeout: 120_000 }).toBeGreaterThan(45e6);
    await expect.poll(readerBytes, { timeout: 120_000 }).toBeLessThan(30e6);

    const before = await inlineReads();
    await useMainThread();
    expect(await sum()).toBe(200);
    expect(await inlineReads()).toBeGreaterThan(before);
  },
);
