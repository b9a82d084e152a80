/**
 * Measures guests that hold one named database: the traffic of a real one, its delay while the hub scans a large tenant, and the hub's cost
 * of a lightweight one for each of many tenants.
 * `npm run bench -- tenant-guests [--only traffic|scan|fleet --guests 1000 --megabytes 100 --writes 50 --seconds 20 --runs 3 --runtime compiled]`
 */
import { fork } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { parseArgs } from "node:util";
import { clusterKey } from "../../test/support/cluster-key.ts";
import { ClusterProcess, type MemberProcess } from "../../test/support/cluster-process.ts";
import { compileIfOld } from "../../test/support/compiled-program.ts";
import { queryNumber } from "../../test/support/http-calls.ts";
import { runtimeNamed } from "../../test/support/server-process.ts";
import { SlowLink } from "../../test/support/slow-link.ts";
import { askAsAdmin, guestSecret, shows } from "./edge-data.ts";
import type { FleetCounts, FleetOrder, FleetReport } from "./light-guests.ts";
import { markdown, median, short } from "./report.ts";

const { values } = parseArgs({
  options: {
    only: { type: "string" },
    guests: { type: "string", default: "1000" },
    megabytes: { type: "string", default: "100" },
    writes: { type: "string", default: "50" },
    seconds: { type: "string", default: "20" },
    runs: { type: "string", default: "3" },
    runtime: { type: "string", default: "compiled" },
  },
});
const tenantCount = Number(values.guests);
const writesPerSecond = Number(values.writes);
const runtime = runtimeNamed(values.runtime);
if (runtime === "compiled") compileIfOld();

const tempDir = mkdtempSync(join(tmpdir(), "quolite-tenant-guests-"));
const keyFile = join(tempDir, "cluster.key");
writeFileSync(keyFile, clusterKey);
const cluster = await ClusterProcess.create({ runtimes: [], tempDir });
const link = new SlowLink();
const pricesPerMegabyte = 9_300;

const write = (hub: MemberProcess, database: string, ...statements: readonly string[]): Promise<unknown> =>
  askAsAdmin(hub, `/db/execute?db=${database}&transaction`, statements);
const sale = (item: number): string =>
  `INSERT INTO sales(item, cents, at) VALUES('item ${item}', 250, datetime('now'))`;

async function startHub(): Promise<MemberProcess> {
  const hub = await cluster.add(runtime, ["-cluster-key", keyFile]);
  await hub.start();
  return hub;
}

async function restart(hub: MemberProcess): Promise<void> {
  await hub.stop();
  await hub.start();
}

async function createShop(hub: MemberProcess, name: string, megabytes: number): Promise<void> {
  await askAsAdmin(hub, `/databases/${name}`, {});
  await write(
    hub,
    name,
    "CREATE TABLE prices(id INTEGER PRIMARY KEY, item TEXT, cents INTEGER)",
    "CREATE TABLE sales(id INTEGER PRIMARY KEY, item TEXT, cents INTEGER, at TEXT)",
  );
  const prices = `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${pricesPerMegabyte})
    INSERT INTO prices(item, cents) SELECT hex(randomblob(20)) || printf('%.50c', 'x'), i FROM n`;
  for (let left = megabytes; left > 0; left--) await write(hub, name, prices);
}

async function idleDevice(hub: MemberProcess, hubUrl: string, database: string): Promise<MemberProcess> {
  const tokenFile = join(tempDir, `${database}.token`);
  writeFileSync(tokenFile, await guestSecret(hub, database, database));
  return cluster.add(runtime, ["-hub", hubUrl, "-hub-token", tokenFile]);
}

const socketUrlOf = (hub: MemberProcess): string => hub.url.replace("http", "ws");

/** Lightweight guests in a process of their own, which take their first copies without asking for the pages. */
class LightFleet {
  readonly #child = fork(join(import.meta.dirname, "light-guests.ts"));

  /** Resolves once each guest has its first copy. */
  async connect(hub: MemberProcess, secrets: readonly string[]): Promise<void> {
    this.#child.send({ urls: [socketUrlOf(hub)], secrets, skipsPages: true } satisfies FleetOrder);
    while ((await this.counts()).copies < secrets.length) await pause(20);
  }

  async counts(): Promise<FleetCounts> {
    this.#child.send("count");
    for (;;) {
      const [message]: (FleetCounts | FleetReport)[] = await once(this.#child, "message");
      if (message !== undefined && "copies" in message) return message;
    }
  }

  end(): void {
    this.#child.kill();
  }
}

/** Returns one column of the table of traffic. */
async function measureTraffic(hub: MemberProcess, hubUrl: string, megabytes: number): Promise<readonly string[]> {
  const name = `shop-${megabytes}`;
  await createShop(hub, name, megabytes);
  const device = await idleDevice(hub, hubUrl, name);
  let sales = 0;
  const bytesOf = async (work: () => Promise<unknown>): Promise<number> => {
    const { bytes } = link;
    await work();
    if (!(await shows(device, "SELECT count(*) FROM sales", sales, 300_000)))
      throw new Error(`the guest is behind:\n${device.server.output}`);
    await pause(200);
    return link.bytes - bytes;
  };
  const firstBytes = await bytesOf(() => device.start([], 300_000));
  const saleBytes: number[] = [];
  while (saleBytes.length < 31) saleBytes.push(await bytesOf(() => write(hub, name, sale(++sales))));
  const { cpuMs } = hub.server.usage();
  for (let left = 300; left > 0; left--) await Promise.all([write(hub, name, sale(++sales)), pause(20)]);
  const writeCpuMs = (hub.server.usage().cpuMs - cpuMs) / 300;
  await device.stop();
  for (let nth = 0; nth < 200; nth++) {
    const change = `UPDATE prices SET cents = 5 WHERE id = ${1 + ((nth * 104_729) % (megabytes * pricesPerMegabyte))}`;
    await write(hub, name, change, ...Array.from({ length: 10 }, () => sale(++sales)));
  }
  await restart(hub);
  const awayBytes = await bytesOf(() => device.start());
  await device.stop();
  const returnBytes = await bytesOf(() => device.start());
  await device.stop();
  const kilobytes = [firstBytes, awayBytes, returnBytes].map((bytes) => `${short(bytes / 1000)} kB`);
  return [`${median(saleBytes)} B`, ...kilobytes, `${short(writeCpuMs)} ms`];
}

async function trafficTable(): Promise<string> {
  const hub = await startHub();
  const hubUrl = `ws://${await link.addressOf(hub.ports.http, "outside")}`;
  const sizes = [1, Number(values.megabytes)];
  const columns: (readonly string[])[] = [];
  for (const megabytes of sizes) columns.push(await measureTraffic(hub, hubUrl, megabytes));
  await hub.stop();
  const names = ["one new row", "the first copy", "a day away", "a restart", "the hub's CPU time for one new row"];
  const rows = names.map((name, row) => [name, ...columns.map((column) => column[row] ?? "")]);
  return markdown(["one guest of a database with", ...sizes.map((size) => `${size} MB`)], rows);
}

/** Measures the time from the start of a small tenant's write until its guest shows it, before and while a large tenant is scanned. */
async function scanTable(): Promise<string> {
  const hub = await startHub();
  await createShop(hub, "small", 1);
  await createShop(hub, "large", Number(values.megabytes));
  const secret = await guestSecret(hub, "large", "large");
  const device = await idleDevice(hub, socketUrlOf(hub), "small");
  await restart(hub);
  await device.start();
  const fleet = new LightFleet();
  let sales = 0;
  const measure = async (name: string, work: Promise<unknown>): Promise<readonly string[]> => {
    const startedMs = performance.now();
    const delays: number[] = [];
    let isDone = false;
    void work.then(() => {
      isDone = true;
    });
    while (!isDone) {
      const sentMs = performance.now();
      await write(hub, "small", sale(++sales));
      while ((await queryNumber(device.url, "SELECT count(*) FROM sales", "?level=none")) !== sales) await pause(1);
      delays.push(performance.now() - sentMs);
    }
    const times = [performance.now() - startedMs, median(delays), Math.max(...delays)];
    return [name, ...times.map((ms) => `${short(ms)} ms`)];
  };
  try {
    await measure("warming up", pause(3_000));
    const rows = [
      await measure("nothing else", pause(2_000)),
      await measure(`the first scan of ${short(Number(values.megabytes))} MB`, fleet.connect(hub, [secret])),
    ];
    return markdown(["a small tenant's writes during", "duration", "median delay", "longest delay"], rows);
  } finally {
    fleet.end();
    await device.stop();
    await hub.stop();
  }
}

/** Writes to one tenant after another at a fixed rate. Returns the hub's share of one core in percent, and the median latency. */
async function writeSteadily(hub: MemberProcess, seconds: number) {
  const { cpuMs } = hub.server.usage();
  const startedMs = performance.now();
  const writes: Promise<number>[] = [];
  for (let nth = 0; nth < seconds * writesPerSecond; nth++) {
    await pause(Math.max(0, startedMs + (1000 * nth) / writesPerSecond - performance.now()));
    const sentMs = performance.now();
    writes.push(write(hub, `t${(nth * 7_919) % tenantCount}`, sale(nth)).then(() => performance.now() - sentMs));
  }
  const latencyMs = median(await Promise.all(writes));
  return { percent: (100 * (hub.server.usage().cpuMs - cpuMs)) / (performance.now() - startedMs), latencyMs };
}

/** Returns the figures of a restarted hub with these guests, in the order of the table's rows. */
async function measureFleet(hub: MemberProcess, secrets: readonly string[]): Promise<readonly number[]> {
  await restart(hub);
  const fleet = new LightFleet();
  try {
    const { cpuMs } = hub.server.usage();
    await fleet.connect(hub, secrets);
    const admissionMs = hub.server.usage().cpuMs - cpuMs;
    await writeSteadily(hub, Number(values.seconds));
    const before = await fleet.counts();
    const { percent, latencyMs } = await writeSteadily(hub, Number(values.seconds));
    const { residentBytes } = hub.server.usage();
    const after = await fleet.counts();
    if (after.copies > secrets.length)
      throw new Error("some guests have needed another copy, so these figures are void");
    const entryBytes = (after.entryBytes - before.entryBytes) / Math.max(1, secrets.length);
    return [percent, latencyMs, residentBytes / 1e6, entryBytes / 1000, admissionMs / 1000];
  } finally {
    fleet.end();
  }
}

async function fleetTable(): Promise<string> {
  const hub = await startHub();
  await createShop(hub, "template", 1);
  const fleets = { none: [] as string[], bound: [] as string[], unbound: [] as string[] };
  for (let nth = 0; nth < tenantCount; nth++) {
    await askAsAdmin(hub, `/databases/t${nth}?from=template`, {});
    await write(hub, `t${nth}`, ...Array.from({ length: 100 }, (_, item) => sale(item)));
    fleets.bound.push(await guestSecret(hub, `bound-${nth}`, `t${nth}`));
    fleets.unbound.push(await guestSecret(hub, `unbound-${nth}`));
  }
  const columns = Object.entries(fleets).map(([name, secrets]) => ({
    name,
    secrets,
    runs: [] as (readonly number[])[],
  }));
  for (let run = 0; run < Number(values.runs); run++) {
    for (const { name, secrets, runs } of columns) {
      runs.push(await measureFleet(hub, secrets));
      console.error(`${name}: ${runs.at(-1)?.map(short).join(", ")}`);
    }
  }
  const rows = [
    ["the hub's share of one core", "%"],
    ["a write's median latency", "ms"],
    ["the hub's memory", "MB"],
    ["entries for each guest", "kB"],
    ["the hub's CPU time to admit all", "s"],
  ].map(([name = "", unit], row) => [
    name,
    ...columns.map(({ runs }) => `${short(median(runs.map((figures) => figures[row] ?? 0)))} ${unit}`),
  ]);
  return markdown(
    [`${short(tenantCount)} tenants`, "no guests", "guests of one database", "guests of everything"],
    rows,
  );
}

try {
  const tables = { traffic: trafficTable, scan: scanTable, fleet: fleetTable };
  for (const [name, table] of Object.entries(tables))
    if ((values.only ?? name) === name) console.log(`${await table()}\n`);
} finally {
  link.close();
  await cluster.end();
  rmSync(tempDir, { recursive: true, force: true });
}
