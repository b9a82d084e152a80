/**
 * Measures the bytes that a node writes to its disk, including the file system's journal and metadata.
 * `npm run bench -- wear [--seconds 600 --runtime compiled --checkout DIR]`
 * Each workload gets a new ext4 file system on a loop device, whose written sectors the kernel counts. This needs root on Linux.
 */
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { parseArgs } from "node:util";
import { MemberProcess } from "../../test/support/cluster-process.ts";
import { compileIfOld } from "../../test/support/compiled-program.ts";
import { execute, queryNumber } from "../../test/support/http-calls.ts";
import { runtimeNamed } from "../../test/support/server-process.ts";
import { markdown } from "./report.ts";

interface Workload {
  readonly name: string;
  /** Rows arrive at one a second, and a transaction has this many. 0 means that there are none. */
  readonly batchRows: number;
  /** Null without a backup. */
  readonly replicateInterval: string | null;
}

const workloads: readonly Workload[] = [
  { name: "idle, with `-replicate`", batchRows: 0, replicateInterval: "1s" },
  { name: "one insert a second", batchRows: 1, replicateInterval: null },
  { name: "the same with `-replicate`", batchRows: 1, replicateInterval: "1s" },
  { name: "the same with `-replicate-interval 1m`", batchRows: 1, replicateInterval: "1m" },
  { name: "60 rows in one insert a minute, with `-replicate`", batchRows: 60, replicateInterval: "1s" },
];
const sectorBytes = 512;
const daySeconds = 86_400;
/** A new node allocates its log and uploads its first snapshot in this time. */
const settleMs = 20_000;

const { values } = parseArgs({
  options: {
    seconds: { type: "string", default: "600" },
    runtime: { type: "string", default: "compiled" },
    checkout: { type: "string" },
  },
});
const seconds = Number(values.seconds);
if (!(seconds > 0 && seconds % 60 === 0))
  throw new Error(`--seconds: expected a multiple of 60, found ${values.seconds}`);
if (process.platform !== "linux" || process.getuid?.() !== 0) throw new Error("run this benchmark as root on Linux");
const runtime = runtimeNamed(values.runtime);
if (runtime === "compiled") compileIfOld();

const run = (program: string, ...args: string[]): string => execFileSync(program, args, { encoding: "utf8" }).trim();

function writtenBytes(mountDir: string): number {
  run("sync", "--file-system", mountDir);
  const counters = readFileSync(`/sys/dev/block/${run("mountpoint", "--fs-devno", mountDir)}/stat`, "utf8");
  return sectorBytes * Number(counters.trim().split(/\s+/)[6]);
}

async function withFileSystem<T>(use: (mountDir: string) => Promise<T>): Promise<T> {
  const dir = mkdtempSync(join(tmpdir(), "quolite-wear-"));
  const image = join(dir, "image");
  const mountDir = join(dir, "mount");
  try {
    mkdirSync(mountDir);
    // Lazy initialization would write during the measurement.
    run("mkfs.ext4", "-q", "-E", "lazy_itable_init=0,lazy_journal_init=0", image, "8G");
    run("mount", "-o", "loop,noatime", image, mountDir);
    return await use(mountDir).finally(() => run("umount", mountDir));
  } finally {
    rmSync(dir, { recursive: true });
  }
}

async function measure({ name, batchRows, replicateInterval }: Workload, mountDir: string): Promise<string[]> {
  const node = await MemberProcess.create({ id: "node", runtime, tempDir: mountDir });
  node.checkout = values.checkout;
  const url = `file://${mountDir}/backup`;
  const insert = `INSERT INTO readings(note) VALUES ${Array(batchRows).fill("(hex(randomblob(50)))").join()}`;
  try {
    await node.start(replicateInterval === null ? [] : ["-replicate", url, "-replicate-interval", replicateInterval]);
    await execute(node.url, ["CREATE TABLE readings(id INTEGER PRIMARY KEY, note TEXT)"]);
    await pause(settleMs);
    const beforeBytes = writtenBytes(mountDir);
    const startedMs = performance.now();
    for (let second = 0; second < seconds; second++) {
      if (batchRows > 0 && second % batchRows === 0) await execute(node.url, [insert]);
      await pause(Math.max(0, startedMs + 1000 * (second + 1) - performance.now()));
    }
    const bytes = writtenBytes(mountDir) - beforeBytes;
    const rows = await queryNumber(node.url, "SELECT count(*) FROM readings");
    return [name, String(rows), (bytes / 1e6).toFixed(2), ((bytes / 1e9 / seconds) * daySeconds).toFixed(2)];
  } finally {
    await node.kill();
  }
}

// Every file system has to be unmounted before a failure ends the process.
const runs = workloads.map((workload) => withFileSystem((mountDir) => measure(workload, mountDir)));
await Promise.allSettled(runs);
console.log(markdown(["workload", "rows", `MB in ${seconds} s`, "GB a day"], await Promise.all(runs)));
