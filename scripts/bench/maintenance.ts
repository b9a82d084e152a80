/** Runs large maintenance statements on a new node and in the `sqlite3` shell, and compares their CPU time and peak disk use. */

import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { copyFileSync, existsSync, mkdirSync, mkdtempSync, readdirSync, readlinkSync, rmSync, statSync } from "node:fs";
import { request } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { setTimeout as pause } from "node:timers/promises";
import { parseArgs } from "node:util";
import { messageOf } from "../../src/core/base/mod.ts";
import { postFile, queryNumber } from "../../test/support/http-calls.ts";
import { runtimeNamed, ServerProcess } from "../../test/support/server-process.ts";
import { median, short } from "./report.ts";

const usage = `npm run bench -- maintenance OPTIONS
  --megabytes N   size of the table (500); an empty node already takes about 50 MB of disk
  --turns N       turns for each statement (3)
  --only PATTERN  run only the statements that match this regular expression, such as "vacuum"
  --runtime NAME  compiled (the default), node, bun or deno
  --program PATH  the executable (dist/quolite, from npm run compile)
Needs Linux, bash, sqlite3, and five times the size as free space in TMPDIR.
`;

// A mistake in the options needs no stack trace.
process.setUncaughtExceptionCaptureCallback((error) => {
  console.error(`${messageOf(error)}\n\n${usage}`);
  process.exit(2);
});
const { values } = parseArgs({
  options: {
    megabytes: { type: "string", default: "500" },
    turns: { type: "string", default: "3" },
    only: { type: "string" },
    runtime: { type: "string", default: "compiled" },
    program: { type: "string", default: "dist/quolite" },
    help: { type: "boolean", default: false },
  },
});
if (values.help) {
  process.stdout.write(usage);
  process.exit(0);
}
for (const option of ["megabytes", "turns"] as const)
  if (!/^[1-9]\d*$/.test(values[option]))
    throw new Error(`--${option}: expected a positive whole number, found "${values[option]}"`);
if (runtimeNamed(values.runtime) === "compiled" && !existsSync(values.program))
  throw new Error(`--program: expected an executable, but ${values.program} is missing`);

const rowBytes = 200;
const rowCount = 10 * Math.round((Number(values.megabytes) * 1e6) / rowBytes / 10);
const sampleMs = 20;

/**
 * The owners are in random order, so that an index on them has to be sorted. The dropped table leaves a gap, so that `VACUUM` moves
 * every page: a node doesn't log pages that stay the same.
 */
const fill = `CREATE TABLE gap AS SELECT zeroblob(100000);
  CREATE TABLE t(id INTEGER PRIMARY KEY, owner INTEGER, name TEXT, legacy TEXT, note TEXT);
  INSERT INTO t SELECT value, value * 2654435761 % 1000003, printf('customer %08d', value), printf('%020d', value),
    printf('%.143c', char(97 + value % 26)) FROM generate_series(1, ${rowCount});
  DROP TABLE gap`;

interface Statement {
  readonly sql: string;
  /** A query that returns 1 once the statement has had its effect. */
  readonly check: string;
}

const statements: readonly Statement[] = [
  { sql: "ALTER TABLE t DROP COLUMN legacy", check: "SELECT count(*) = 4 FROM pragma_table_info('t')" },
  { sql: "DELETE FROM t WHERE id % 10 > 0", check: `SELECT count(*) = ${rowCount / 10} FROM t` },
  { sql: "CREATE INDEX by_owner ON t(owner)", check: `SELECT count(owner) = ${rowCount} FROM t INDEXED BY by_owner` },
  { sql: "VACUUM", check: `SELECT count(*) = ${rowCount} FROM t` },
];

const chosen = statements.filter(({ sql }) => new RegExp(values.only ?? "", "i").test(sql));
if (chosen.length === 0) throw new Error(`--only: "${values.only}" matches none of the statements`);
process.setUncaughtExceptionCaptureCallback(null);

interface Cost {
  readonly cpuMs: number;
  /** Time until the statement has returned, during which other writes wait. */
  readonly wallMs: number;
  readonly peakBytes: number;
}

/** Returns `undefined` if a file or the process disappears during `look`. */
function unlessGone<T>(look: () => T): T | undefined {
  try {
    return look();
  } catch {
    return undefined;
  }
}

/** Returns the disk space of a directory, including the temporary files that a process has unlinked but still holds open. */
function diskBytes(dir: string, pid: number): number {
  const pathsIn = (parent: string, recursive: boolean): readonly string[] =>
    (unlessGone(() => readdirSync(parent, { recursive, encoding: "utf8" })) ?? []).map((name) => join(parent, name));
  const open = pathsIn(`/proc/${pid}/fd`, false).filter((link) => unlessGone(() => readlinkSync(link).startsWith(dir)));
  const files = [...pathsIn(dir, true), ...open].flatMap((path) => unlessGone(() => statSync(path)) ?? []);
  return [...new Map(files.map(({ ino, blocks }) => [ino, blocks * 512])).values()].reduce((sum, one) => sum + one, 0);
}

async function withPeak(dir: string, pid: number, work: () => Promise<Omit<Cost, "peakBytes">>): Promise<Cost> {
  let peakBytes = 0;
  const sample = (): void => {
    peakBytes = Math.max(peakBytes, diskBytes(dir, pid));
  };
  const timer = setInterval(sample, sampleMs);
  const times = await work().finally(() => clearInterval(timer));
  sample();
  return { ...times, peakBytes };
}

async function runInShell(file: string, dir: string, { sql }: Statement): Promise<Cost> {
  const database = join(dir, "db.sqlite");
  mkdirSync(dir);
  copyFileSync(file, database);
  // Otherwise the statement's sync would pay for writing the copy.
  execFileSync("sync", [database]);
  const script = `TIMEFORMAT="%R %U %S"; time sh -c 'echo $$; exec sqlite3 "$@"' - "$@"`;
  const env = { ...process.env, LC_ALL: "C", SQLITE_TMPDIR: dir };
  const shell = spawn("bash", ["-c", script, "-", database, sql], { env });
  const [pid] = await once(shell.stdout, "data");
  return withPeak(dir, Number(pid), async () => {
    const output = await text(shell.stderr);
    const [wallMs = 0, userMs = 0, systemMs = 0] = output.split(" ").map((seconds) => Number(seconds) * 1000);
    if (!(wallMs > 0)) throw new Error(`expected three times from sqlite3, found ${output}`);
    return { cpuMs: userMs + systemMs, wallMs };
  });
}

/** Does not use `fetch`, which gives up after five minutes. */
async function post(url: string, body = ""): Promise<void> {
  const sent = request(url, { method: "POST", agent: false, headers: { "content-type": "application/json" } });
  const [response] = await once(sent.end(body), "response");
  const answer = await text(response);
  if (response.statusCode >= 300 || answer.includes(`"error"`))
    throw new Error(`expected success from ${url}, found ${response.statusCode} ${answer}`);
}

/** Runs a checkpoint and waits until the node is idle, so that copying the log into the database file counts too. */
async function settledCpuMs(server: ServerProcess): Promise<number> {
  await post(`${server.url}/snapshot`);
  for (;;) {
    const before = server.usage().cpuMs;
    await pause(500);
    if (server.usage().cpuMs - before <= 10) return before;
  }
}

async function runOnNode(file: string, dir: string, { sql, check }: Statement): Promise<Cost> {
  const server = await ServerProcess.start({ runtime: runtimeNamed(values.runtime), dir, binary: values.program });
  try {
    await postFile(`${server.url}/boot`, file);
    const beforeMs = await settledCpuMs(server);
    const cost = await withPeak(dir, server.pid, async () => {
      const startMs = performance.now();
      await post(`${server.url}/db/execute`, JSON.stringify([sql]));
      return { wallMs: performance.now() - startMs, cpuMs: (await settledCpuMs(server)) - beforeMs };
    });
    if ((await queryNumber(server.url, check)) !== 1) throw new Error(`expected 1 from ${check}`);
    return cost;
  } finally {
    await server.end("SIGKILL");
  }
}

type Pair = readonly [node: Cost, shell: Cost];

function compare(pairs: readonly Pair[], key: keyof Cost, divisor: number, unit: string): string {
  const [node, shell] = ([0, 1] as const).map((side) => short(median(pairs.map((pair) => pair[side][key])) / divisor));
  const ratio = median(pairs.map(([one, other]) => one[key] / other[key]));
  return `quolite ${node}${unit}, sqlite3 ${shell}${unit} (ratio ${ratio.toFixed(2)})`;
}

const tempDir = mkdtempSync(join(tmpdir(), "quolite-maintenance-"));
try {
  const [file, dir] = [join(tempDir, "rows.sqlite"), join(tempDir, "data")];
  execFileSync("sqlite3", [file, fill]);
  const dataBytes = statSync(file).size;
  console.log(`${rowCount} rows in ${short(dataBytes / 1e6)} MB`);
  for (const statement of chosen) {
    const measure = (run: typeof runOnNode): Promise<Cost> =>
      run(file, dir, statement).finally(() => rmSync(dir, { recursive: true, force: true }));
    const pairs: Pair[] = [];
    while (pairs.length < Number(values.turns)) pairs.push([await measure(runOnNode), await measure(runInShell)]);
    console.log(statement.sql);
    console.log(`  CPU time: ${compare(pairs, "cpuMs", 1000, " s")}`);
    console.log(`  peak disk use: ${compare(pairs, "peakBytes", dataBytes, " times the data")}`);
    console.log(`  wall clock: ${compare(pairs, "wallMs", 1000, " s")}`);
  }
} finally {
  rmSync(tempDir, { recursive: true, force: true });
}
