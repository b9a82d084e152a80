/**
 * Measures the reads of an embedded guest that sees its pending writes: offline, after a restart, and while they drain over a thin link.
 * `npm run bench -- outbox-view [--writes 10000 --kbits 1000 --delay 100 --hidden --runtime compiled]`
 * A sale is one insert, whose trigger updates the stock and an FTS5 table. `--hidden` leaves `outboxVisible` off. The guest runs in this
 * process, and every read must count each sale exactly once.
 */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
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
    writes: { type: "string", default: "10000" },
    kbits: { type: "string", default: "1000" },
    delay: { type: "string", default: "100" },
    hidden: { type: "boolean", default: false },
    runtime: { type: "string", default: "compiled" },
  },
});
const concurrency = 100;
const singleCount = 100;
const readPauseMs = 20;
const stock = 10_000_000;
const runtime = runtimeNamed(values.runtime);
if (runtime === "compiled") compileIfOld();

const schema = `
  CREATE TABLE products(sku TEXT PRIMARY KEY, stock INTEGER NOT NULL);
  CREATE TABLE sales(uid TEXT UNIQUE, sku TEXT REFERENCES products, note TEXT);
  CREATE VIRTUAL TABLE notes USING fts5(note);
  CREATE TRIGGER sold AFTER INSERT ON sales BEGIN
    UPDATE products SET stock = stock - 1 WHERE sku = new.sku;
    INSERT INTO notes VALUES(new.note);
  END;
  INSERT INTO products VALUES('tea', ${stock})`;

const tempDir = mkdtempSync(join(tmpdir(), "quolite-outbox-view-"));
const keyFile = join(tempDir, "cluster.key");
const hubToken = join(tempDir, "till.token");
writeFileSync(keyFile, clusterKey);
const cluster = await ClusterProcess.form({ runtimes: [runtime], tempDir, flags: ["-cluster-key", keyFile] });
const link = new SlowLink(linkOf(1000 * Number(values.kbits), 2 * Number(values.delay)));
const rows: string[][] = [];

try {
  const hub = await open({ url: cluster.node(1).url, auth: adminToken });
  await (await hub.databases.create("shop")).exec(schema);
  const token = await hub.tokens.create("till", { perms: ["replicate", "execute"], db: "shop" });
  writeFileSync(hubToken, token.secret ?? "");
  const hubUrl = `ws://${await link.addressOf(cluster.node(1).ports.http, "outside")}`;
  const dir = join(tempDir, "till");
  const options = { dir, hub: hubUrl, hubToken, level: "none", outboxVisible: !values.hidden } as const;
  let till = await open(options);
  const sales = { begun: 0, added: 0 };

  const sell = async (): Promise<void> => {
    const uid = crypto.randomUUID();
    sales.begun++;
    await till.outbox.add([["INSERT INTO sales VALUES(?, 'tea', ?)", uid, `receipt ${uid} at table seven`]]);
    sales.added++;
  };

  /** Resolves to the time that the read took. */
  const read = async (): Promise<number> => {
    const least = values.hidden ? 0 : sales.added;
    const startedMs = performance.now();
    const sold = stock - Number((await till.query("SELECT stock FROM products"))[0]?.stock);
    if (sold < least || sold > sales.begun) throw new Error(`expected ${least} to ${sales.begun} sales, found ${sold}`);
    return performance.now() - startedMs;
  };

  /** Runs a phase, and reads all the while. */
  const measure = async (name: string, run: () => Promise<unknown>, before?: () => Promise<void>): Promise<void> => {
    const startedMs = performance.now();
    const startedCpu = process.cpuUsage();
    await before?.();
    const readMs: number[] = [];
    let peakBytes = 0;
    let isOver = false;
    const keepReading = async (): Promise<void> => {
      do {
        readMs.push(await read());
        peakBytes = Math.max(peakBytes, process.memoryUsage.rss());
        await sleep(readPauseMs);
      } while (!isOver);
    };
    const end = (): void => {
      isOver = true;
    };
    await Promise.all([keepReading(), run().finally(end)]);
    const { user, system } = process.cpuUsage(startedCpu);
    const seconds = [performance.now() - startedMs, (user + system) / 1000].map((ms) => `${(ms / 1000).toFixed(1)} s`);
    readMs.sort((left, right) => left - right);
    const reads = [readMs[readMs.length >> 1], readMs.at(-1)].map((ms) => `${short(ms ?? 0)} ms`);
    rows.push([name, ...seconds, ...reads, `${short(peakBytes / 1e6)} MB`]);
  };

  link.goOffline();
  await measure(`add ${values.writes} sales, ${concurrency} at a time`, async () => {
    while (sales.begun < Number(values.writes)) await Promise.all(Array.from({ length: concurrency }, sell));
  });
  await measure(`add ${singleCount} more, one at a time`, async () => {
    for (let nth = 0; nth < singleCount; nth++) await sell();
  });
  await till.close();
  link.goOnline();
  const start = async (): Promise<void> => {
    till = await open(options);
  };
  await measure("start", async () => undefined, start);
  await measure(`drain at ${values.kbits} kbit/s`, () => till.outbox.flush({ timeoutMs: 3_600_000 }));
  await read();
  await Promise.all([till.close(), hub.close()]);
  console.log(markdown(["", "time", "CPU time", "median read", "longest read", "peak memory"], rows));
} finally {
  link.close();
  await cluster.end();
  rmSync(tempDir, { recursive: true, force: true });
}
