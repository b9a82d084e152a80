/**
 * Measures how fast an embedded guest fills its outbox, and drains it over a link with delay, and how much memory that takes.
 * `npm run bench -- outbox [--writes 100000 --delay 100 --voters 3 --runtime compiled]`
 * `--delay`: milliseconds in each direction. One write in a thousand is rejected. The guest runs in this process.
 */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { open } from "../../src/runtime/node/library.ts";
import { adminToken, clusterKey } from "../../test/support/cluster-key.ts";
import { ClusterProcess } from "../../test/support/cluster-process.ts";
import { compileIfOld } from "../../test/support/compiled-program.ts";
import { runtimeNamed } from "../../test/support/server-process.ts";
import { linkOf, SlowLink } from "../../test/support/slow-link.ts";
import { markdown, short } from "./report.ts";

const { values } = parseArgs({
  options: {
    writes: { type: "string", default: "100000" },
    delay: { type: "string", default: "100" },
    voters: { type: "string", default: "3" },
    runtime: { type: "string", default: "compiled" },
  },
});
const writeCount = Number(values.writes);
const singleCount = Math.min(1_000, writeCount);
const concurrency = 100;
const runtime = runtimeNamed(values.runtime);
if (runtime === "compiled") compileIfOld();

const tempDir = mkdtempSync(join(tmpdir(), "quolite-outbox-"));
const keyFile = join(tempDir, "cluster.key");
const hubToken = join(tempDir, "till.token");
writeFileSync(keyFile, clusterKey);
const runtimes = Array.from({ length: Number(values.voters) }, () => runtime);
const cluster = await ClusterProcess.form({ runtimes, tempDir, flags: ["-cluster-key", keyFile] });
const link = new SlowLink(linkOf(Number.POSITIVE_INFINITY, 2 * Number(values.delay)));
const rows: string[][] = [];

/** Runs a phase, and notes its time and the process's largest resident memory. */
async function measure(name: string, count: number, run: () => Promise<unknown>): Promise<void> {
  let peakBytes = process.memoryUsage.rss();
  const sampler = setInterval(() => {
    peakBytes = Math.max(peakBytes, process.memoryUsage.rss());
  }, 50);
  link.bytes = 0;
  const startedMs = performance.now();
  await run();
  const seconds = (performance.now() - startedMs) / 1000;
  clearInterval(sampler);
  const traffic = `${short(link.bytes / count)} B`;
  rows.push([
    name,
    short(count),
    `${seconds.toFixed(1)} s`,
    short(count / seconds),
    traffic,
    `${short(peakBytes / 1e6)} MB`,
  ]);
}

try {
  const hub = await open({ url: cluster.node(1).url, auth: adminToken });
  await hub.exec("CREATE TABLE sales(nth INTEGER CHECK(nth % 1000 <> 999), item TEXT, at TEXT)");
  writeFileSync(hubToken, (await hub.tokens.create("till", { perms: ["replicate", "execute"] })).secret ?? "");
  const hubUrl = `ws://${await link.addressOf(cluster.node(1).ports.http, "outside")}`;
  const options = { dir: join(tempDir, "till"), hub: hubUrl, hubToken, level: "none" } as const;
  let till = await open(options);
  const sell = (nth: number): Promise<unknown> =>
    till.outbox.add([
      ["INSERT INTO sales VALUES(?, ?, ?)", nth, `item-${(nth * 7919) % 500}`, new Date().toISOString()],
    ]);

  link.goOffline();
  await measure("add, one at a time", singleCount, async () => {
    for (let nth = 0; nth < singleCount; nth++) await sell(nth);
  });
  await measure(`add, ${concurrency} at a time`, writeCount - singleCount, async () => {
    for (let first = singleCount; first < writeCount; first += concurrency)
      await Promise.all(
        Array.from({ length: Math.min(concurrency, writeCount - first) }, (_, nth) => sell(first + nth)),
      );
  });
  await till.close();
  link.goOnline();
  await measure("start, connect and drain", writeCount, async () => {
    till = await open(options);
    await till.outbox.flush({ timeoutMs: 3_600_000 });
  });

  const { rejectedCount } = await till.outbox.status();
  const ascending = "SELECT nth > lag(nth, 1, -1) OVER (ORDER BY rowid) AS ascends FROM sales";
  const [found] = await till.query(`SELECT count(*) AS applied, sum(ascends) AS ordered FROM (${ascending})`);
  if (found?.applied !== writeCount - rejectedCount || found.ordered !== found.applied)
    throw new Error(
      `expected each write once and in order, found ${JSON.stringify(found)} and ${rejectedCount} rejected`,
    );
  await Promise.all([till.close(), hub.close()]);
  console.log(markdown(["", "writes", "time", "a second", "traffic for each", "peak memory"], rows));
} finally {
  link.close();
  await cluster.end();
  rmSync(tempDir, { recursive: true, force: true });
}
