/**
 * Runs a node in little memory: 300,000 rows, 32 clients that insert, 32 that read, a GROUP BY without an index, a backup.
 * `npm run stress -- small-machine [--runtime compiled] [--memory 96] [--seconds 3] [--program dist/quolite] [--encrypted]`
 * With `--encrypted`, the node also makes both kinds of encrypted backup of more data than it has memory, and they are restored.
 * Exits with 1 if the system kills the node, or an answer is wrong. Needs Linux with cgroups, and root.
 */
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { generateX25519Identity, identityToRecipient } from "age-encryption";
import { countBytes, execute, queryNumber } from "../../test/support/http-calls.ts";
import { MemoryGroup } from "../../test/support/memory-group.ts";
import { runtimeNamed, ServerProcess } from "../../test/support/server-process.ts";
import { drive } from "../bench/load.ts";
import { skip } from "../check/steps.ts";

const { values } = parseArgs({
  options: {
    runtime: { type: "string", default: "compiled" },
    memory: { type: "string", default: "96" },
    seconds: { type: "string", default: "3" },
    encrypted: { type: "boolean", default: false },
    program: { type: "string", default: "dist/quolite" },
  },
});
const runtime = runtimeNamed(values.runtime);
const seconds = Number(values.seconds);
const rows = 300_000;
const insertRows = `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${rows}) INSERT INTO small(id, text) SELECT i, printf('%0100d', i) FROM n`;

const group = MemoryGroup.create(Number(values.memory) * 1024 * 1024);
if (group === null) skip("this machine can't limit a group's memory, so nothing was tried");
const tempDir = mkdtempSync(join(tmpdir(), "quolite-small-"));
const [replica, plan, identity] = [`file://${tempDir}/replica`, join(tempDir, "backup.json"), join(tempDir, "key.txt")];

async function encryptionFlags(): Promise<string[]> {
  const [key, recipients] = [await generateX25519Identity(), join(tempDir, "recipients.txt")];
  writeFileSync(identity, key);
  writeFileSync(recipients, await identityToRecipient(key));
  writeFileSync(plan, JSON.stringify({ type: "file", interval: "5s", sub: { dir: tempDir, name: "db.age" } }));
  const snapshots = "-replicate-snapshot-interval=10s";
  return ["-replicate", replica, snapshots, "-auto-backup", plan, "-backup-recipients", recipients];
}

const server = await ServerProcess.start({
  runtime,
  dir: join(tempDir, "data"),
  binary: values.program,
  under: group.under,
  flags: values.encrypted ? await encryptionFlags() : [],
});
const { url } = server;

async function phase(name: string, run: () => Promise<string>): Promise<void> {
  let mostBytes = 0;
  const watch = setInterval(() => {
    mostBytes = Math.max(mostBytes, group?.privateBytes ?? 0);
  }, 20);
  try {
    const result = await run();
    console.log(`${name.padEnd(10)}${(mostBytes / 2 ** 20).toFixed(0).padStart(4)} MB  ${result}`);
  } finally {
    clearInterval(watch);
  }
}

const load = async (path: string, body: string): Promise<string> => {
  // The first requests take several times as long, because the runtime compiles the program meanwhile.
  const warmUp = await drive(url, { path, body, clients: 32, seconds });
  const cpuMsBefore = server.usage().cpuMs;
  const result = await drive(url, { path, body, clients: 32, seconds });
  const cpuMs = server.usage().cpuMs - cpuMsBefore;
  const errors = warmUp.errors + result.errors;
  if (errors > 0) throw new Error(`${errors} requests failed`);
  // On a busy machine only the processor time can be compared.
  const eachUs = Math.round((cpuMs * 1000) / result.requests);
  return `${Math.round(result.requests / result.seconds)} per second, ${eachUs} µs of processor each`;
};

async function encryptMore(): Promise<string> {
  for (let batch = 0; batch < 150; batch++)
    await execute(url, ["INSERT INTO small(text) SELECT randomblob(10000) FROM small LIMIT 100"]);
  for (let waitedSeconds = 0; waitedSeconds < 300 && !server.isOver; waitedSeconds++) {
    const upload = /completed auto upload of 1[5-9]\d[\d.]* MB/.exec(server.output);
    if (upload !== null) return upload[0];
    await new Promise((resolve) => setTimeout(resolve, 1_000));
  }
  throw new Error("no backup has all the data");
}

try {
  console.log(`${runtime} with ${values.memory} MB`);
  await phase("start", async () => {
    await new Promise((resolve) => setTimeout(resolve, 1_000));
    return `ready after ${Math.round(server.readyMs)} ms`;
  });
  await phase("rows", async () => {
    await execute(url, ["CREATE TABLE small(id INTEGER PRIMARY KEY, text TEXT)", insertRows]);
    return `${rows} rows`;
  });
  await phase("inserts", () => load("/db/execute", `["INSERT INTO small(text) VALUES('0123456789')"]`));
  await phase("reads", () => load("/db/query", `["SELECT text FROM small WHERE id = 1234"]`));
  await phase("sort", async () => {
    const groups = await queryNumber(url, "SELECT count(*) FROM (SELECT text, count(*) FROM small GROUP BY text)");
    if (groups <= rows) throw new Error(`${groups} groups of ${rows} different rows and more`);
    return `${groups} groups`;
  });
  await phase("backup", async () => `${Math.round((await countBytes(`${url}/db/backup`)) / 1e6)} MB`);
  if (values.encrypted) {
    await phase("encrypt", encryptMore);
    await server.end("SIGTERM");
    const [shell = "", ...words] = [...group.under, values.program, "restore", "-verify", "-identity", identity];
    for (const source of [replica, plan]) execFileSync(shell, [...words, source], { stdio: "inherit" });
  }
  console.log("it lived");
} catch (error) {
  console.log(`failed: ${error instanceof Error ? error.message : error}`);
  // The system may still be ending it.
  await new Promise((resolve) => setTimeout(resolve, 500));
  console.log(server.isOver ? `the node has ended:\n${server.output}` : "the node lives");
  process.exitCode = 1;
} finally {
  await server.end("SIGKILL");
  rmSync(tempDir, { recursive: true, force: true });
  group.remove();
}
