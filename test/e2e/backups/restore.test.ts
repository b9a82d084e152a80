import { createHash } from "node:crypto";
import { mkdirSync, readdirSync, readFileSync, statSync, symlinkSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { gunzipSync, gzipSync } from "node:zlib";
import { expect, onTestFinished, test, vi } from "vitest";
import { parse } from "yaml";
import { runRestore } from "../../../src/core/cli/restore/mod.ts";
import { txid } from "../../../src/core/storage/ltx/mod.ts";
import { ports } from "../../../src/runtime/node/ports.ts";
import { eventually, idleCluster, numberOf, threeNodes } from "../../support/cluster-fixture.ts";
import { ltxFiles, replicas, writeLtx } from "../../support/ltx-fixtures.ts";
import { post, startNode, workspace } from "../../support/node-fixture.ts";
import { ServerProcess } from "../../support/server-process.ts";
import { anyRuntime, runtimesFor } from "../../support/tier.ts";
import { variant } from "../../support/variants.ts";
import { expectedStates } from "../../unit/backup/log/replica-harness.ts";
import { restore } from "./restore-command.ts";

const name = "litestream-blocks";
const url = `file://${replicas}/${name}`;
const states = [...expectedStates(name)];
const [newest = "", newestState] = states.at(-1) ?? [];

const sha256 = (path: string): string => createHash("sha256").update(readFileSync(path)).digest("hex");

test.each(runtimesFor("node"))("quolite restore writes the same file as litestream restore, on %s", (runtime) => {
  const output = join(workspace(), "out.db");
  expect(restore(runtime, "-o", output, url)).toMatchObject({
    status: 0,
    stdout: expect.stringMatching(`^restored ${output}: state ${newest} of .*Z, 4.1 kB\n$`),
    stderr: "checking the database\n",
  });
  expect(sha256(output)).toBe(newestState?.sha256);
});

/** Returns the URL of a replica with one snapshot of a file that libSQL has written. */
function libsqlReplica(fixture: string, change = (_file: Buffer): void => {}): { url: string; file: Buffer } {
  const file = gunzipSync(readFileSync(join(replicas, `../libsql/${fixture}.db.gz`)));
  change(file);
  const pageSize = file.readUInt16BE(16);
  const pages = new Map<number, Uint8Array>();
  for (let at = 0; at < file.length; at += pageSize) pages.set(pages.size + 1, file.subarray(at, at + pageSize));
  const dir = workspace();
  mkdirSync(join(dir, "ltx/9"), { recursive: true });
  const range = { first: txid(1), last: txid(1) };
  const times = { timeMs: 1e12, secondOpinionMs: null };
  const header = { ...range, ...times, pageSize, pageCount: pages.size, entry: null };
  writeFileSync(join(dir, "ltx/9/0000000000000001-0000000000000001.ltx"), writeLtx(header, pages));
  return { url: `file://${dir}`, file };
}

test.each([
  ["vectors", "checking the database\n", /^verified /],
  ["random-rowid", expect.stringMatching(/warning: .* not checked: .*RANDOM ROWID/), /can't be loaded: .*RANDOM ROWID/],
])("quolite restore writes libSQL's file %s unchanged, and doesn't call it damaged", (fixture, stderr, verdict) => {
  const { url, file } = libsqlReplica(fixture);
  const output = join(workspace(), "out.db");
  expect(restore(anyRuntime, "-o", output, url)).toMatchObject({ status: 0, stderr });
  expect(readFileSync(output).equals(file)).toBe(true);
  const verified = restore(anyRuntime, "-verify", url);
  expect(verified.stdout || verified.stderr).toMatch(verdict);
});

test("quolite restore still finds damage in a file with libSQL's vector index", () => {
  const { url } = libsqlReplica("vectors", (file) => void file.fill(0xff, file.readUInt16BE(16)));
  expect(restore(anyRuntime, "-o", join(workspace(), "out.db"), url)).toMatchObject({
    status: 1,
    stderr: expect.stringContaining("the database is damaged"),
  });
});

test("quolite restore lists restore points, and restores one by -txid or -timestamp", () => {
  const tempDir = workspace();
  const { stdout } = restore(anyRuntime, "-list", url);
  expect(stdout.split("\n").slice(1, -1)).toEqual(states.map(([txid, { timestamp }]) => `${txid}  ${timestamp}`));
  const [txid, state] = states[4] ?? ["", null];
  expect(restore(anyRuntime, "-txid", txid, "-o", join(tempDir, "a"), url).status).toBe(0);
  expect(restore(anyRuntime, "-timestamp", states[5]?.[1].timestamp ?? "", "-o", join(tempDir, "b"), url).status).toBe(
    0,
  );
  expect([sha256(join(tempDir, "a")), sha256(join(tempDir, "b"))]).toEqual([state?.sha256, state?.sha256]);
});

test("quolite restore overwrites a database and its -wal and -shm files only with -force", () => {
  const tempDir = workspace();
  const output = join(tempDir, "out.db");
  writeFileSync(`${output}-wal`, "of another database");
  expect(restore(anyRuntime, "-o", output, url)).toMatchObject({
    status: 1,
    stderr: `fatal: ${output}-wal exists; -force replaces it\n`,
  });
  symlinkSync("missing", `${output}-shm`);
  expect(restore(anyRuntime, "-force", "-o", output, url).status).toBe(0);
  expect(readdirSync(tempDir)).toEqual(["out.db"]);
  expect(restore(anyRuntime, "-o", join(tempDir, "none/out.db"), url)).toMatchObject({
    status: 1,
    stderr: `fatal: there is no directory ${tempDir}/none\n`,
  });
});

test("quolite restore keeps the write-ahead log of a database that it can't replace", () => {
  const tempDir = workspace();
  const output = join(tempDir, "out.db");
  // A directory makes the rename fail, as an open file does on Windows.
  mkdirSync(output);
  writeFileSync(`${output}-wal`, "the newest commits");
  const { status, stderr } = restore(anyRuntime, "-force", "-o", output, url);
  expect([status, stderr]).toEqual([1, expect.stringContaining("rename")]);
  expect(readdirSync(tempDir)).toEqual(["out.db", "out.db-wal"]);
  expect(readFileSync(`${output}-wal`, "utf8")).toBe("the newest commits");
});

test("quolite restore refuses to replace the database of a node, running or stopped", async () => {
  const dir = join(workspace(), "data");
  const server = await startNode(anyRuntime, dir);
  const output = join(dir, "db.sqlite");
  const { status, stderr } = restore(anyRuntime, "-force", "-o", output, url);
  expect([status, stderr]).toEqual([1, expect.stringContaining(`${output} belongs to a node's data directory`)]);
  expect(restore(anyRuntime, "-o", join(dir, "other.db"), url).status).toBe(0);
  await server.end("SIGKILL");
  expect(restore(anyRuntime, "-force", "-o", output, url).status).toBe(1);
});

test("quolite restore -if-db-not-exists leaves an existing file alone, without opening the replica", () => {
  const output = join(workspace(), "out.db");
  expect(restore("bun", "-if-db-not-exists", "-if-replica-exists", "-o", output, url).status).toBe(0);
  expect(sha256(output)).toBe(newestState?.sha256);
  writeFileSync(output, "mine");
  expect(restore("bun", "-if-db-not-exists", "-force", "-o", output, "unknown://store")).toMatchObject({
    status: 0,
    stdout: "database already exists, skipping\n",
  });
  expect(readFileSync(output, "utf8")).toBe("mine");
});

test.each(["before", "during"])(
  "quolite restore -if-db-not-exists skips a file that another one creates %s the download",
  async (when) => {
    const output = join(workspace(), "out.db");
    const outputs = await ports.loadOutputs();
    const overtake = (now: string): void => (now === when ? writeFileSync(output, "theirs") : undefined);
    const replaceDatabase: typeof outputs.replaceDatabase = (path) => {
      overtake("during");
      return outputs.replaceDatabase(path);
    };
    const loadOutputs = async (): Promise<typeof outputs> => {
      overtake("before");
      return { ...outputs, replaceDatabase };
    };
    const system = { ...ports.process, onSignal: vi.fn(), writeOut: vi.fn(), writeError: vi.fn() };
    expect(await runRestore({ ...ports, loadOutputs, process: system }, ["-if-db-not-exists", "-o", output, url])).toBe(
      0,
    );
    expect(system.writeOut).toHaveBeenCalledWith("database already exists, skipping\n");
    expect(readFileSync(output, "utf8")).toBe("theirs");
  },
);

test("quolite restore -if-replica-exists ignores a missing replica, but fails on an unusable one", () => {
  const tempDir = workspace();
  for (const dir of ["empty/ltx/0", "old/generations/1", "gap/ltx/0", "cut/ltx/9"])
    mkdirSync(join(tempDir, dir), { recursive: true });
  writeFileSync(join(tempDir, "gap/ltx/0/0000000000000002-0000000000000002.ltx"), "");
  writeFileSync(join(tempDir, "cut/ltx/9/0000000000000001-0000000000000001.ltx"), "");
  writeFileSync(join(tempDir, "file"), "");
  const run = (name: string) =>
    restore("bun", "-if-replica-exists", "-o", `${tempDir}/out.db`, `file://${tempDir}/${name}`);
  for (const name of ["none", "empty"])
    expect(run(name)).toMatchObject({ status: 0, stdout: "no matching backups found\n", stderr: "" });
  for (const name of ["old", "gap", "cut", "file"]) expect(run(name), name).toMatchObject({ status: 1, stdout: "" });
  expect(readdirSync(tempDir)).toEqual(["cut", "empty", "file", "gap", "old"]);
});

test("quolite restore creates a private file", () => {
  const tempDir = workspace();
  restore("bun", "-o", join(tempDir, "out.db"), url);
  expect(statSync(join(tempDir, "out.db")).mode & 0o777).toBe(0o600);
});

test("quolite restore leaves no file behind if the replica is damaged or missing", () => {
  const tempDir = workspace();
  const level = join(tempDir, "replica/ltx/9");
  mkdirSync(level, { recursive: true });
  const file = readFileSync(join(replicas, name, "ltx/9", `0000000000000001-${newest}.ltx`));
  file.writeUInt8(file.readUInt8(300) ^ 1, 300);
  writeFileSync(join(level, `0000000000000001-${newest}.ltx`), file);
  const damaged = restore(anyRuntime, "-o", join(tempDir, "out.db"), `file://${tempDir}/replica`);
  expect(damaged).toMatchObject({
    status: 1,
    stderr: expect.stringMatching(/: the file ltx\/9\/.* has a /),
  });
  const missing = restore(anyRuntime, "-o", join(tempDir, "out.db"), `file://${tempDir}/none`);
  expect(missing).toMatchObject({
    status: 1,
    stderr: `fatal: file://${tempDir}/none: no LTX files were found\n`,
  });
  expect(restore(anyRuntime, "-verify", `file://${tempDir}/replica`)).toMatchObject({
    status: 1,
    stderr: damaged.stderr,
  });
  expect(restore(anyRuntime, "-verify", `file://${tempDir}/none`)).toMatchObject({ status: 1, stderr: missing.stderr });
  expect(readdirSync(tempDir)).toEqual(["replica"]);
});

test.each(runtimesFor("bun"))("the command in the backup drill CronJob verifies a replica, on %s", (runtime) => {
  const { spec } = parse(readFileSync(join(import.meta.dirname, "../../../deploy/backup-drill.yaml"), "utf8"));
  const { command }: { command: string[] } = spec.jobTemplate.spec.template.spec.containers[0];
  expect(command.slice(0, 2)).toEqual(["quolite", "restore"]);
  expect(restore(runtime, ...command.slice(2, -1), url)).toMatchObject({
    status: 0,
    stdout: expect.stringMatching(`state ${newest}.: 4.1 kB, 0 named databases, restore point .*Z, age -?\\d.*s\n$`),
    stderr: "",
  });
});

test("quolite restore -verify checks the named databases in backups and replicas, and leaves no temporary file", async () => {
  const [tempDir, scratch] = [workspace(), workspace()];
  const [plan, dir, replica] = [join(tempDir, "backup.json"), join(tempDir, "backups"), `file://${tempDir}/replica`];
  const sub = { dir: dir, name: "db.gz" };
  writeFileSync(plan, JSON.stringify({ type: "file", interval: "200ms", timestamp: true, sub }));
  const server = await startNode("bun", undefined, ["-auto-backup", plan, "-replicate", replica]);
  vi.stubEnv("TMPDIR", scratch);
  onTestFinished(() => void vi.unstubAllEnvs());
  const verify = (source: string) => restore(anyRuntime, "-verify", source);
  expect(verify(plan)).toMatchObject({ status: 1, stderr: expect.stringContaining("there is no such backup") });
  for (const database of ["acme", "zeta"]) {
    expect((await fetch(`${server.url}/databases/${database}`, { method: "POST" })).ok).toBe(true);
    await post(server.url, `/db/execute?db=${database}`, ["CREATE TABLE t (a)", "INSERT INTO t VALUES (1)"]);
  }
  const whole = Buffer.from(await (await fetch(`${server.url}/db/backup`)).arrayBuffer());
  const newestPath = (): string => join(dir, readdirSync(dir).findLast((one) => one.endsWith("_db.gz")) ?? "");
  await eventually(() => expect(gunzipSync(readFileSync(newestPath())).equals(whole)).toBe(true));
  await server.end("SIGTERM");
  for (const source of [plan, replica])
    expect(verify(source)).toMatchObject({
      status: 0,
      stdout: expect.stringMatching(/^verified .*, 2 named databases, restore point .*Z, age \d+s\n$/),
    });

  // The rows that hold a named database's pages are intact for SQLite, whatever they contain.
  const copy = join(tempDir, "copy.db");
  writeFileSync(copy, whole);
  const database = new DatabaseSync(copy, { defensive: false });
  database.exec(`PRAGMA writable_schema=ON;
    UPDATE sqlite_pages SET data = x'000100086f' WHERE id = (SELECT max(id) FROM sqlite_pages)`);
  database.close();
  for (const [bytes, reason] of [
    [gzipSync(readFileSync(copy)), "in the database zeta: "],
    [gzipSync(whole).subarray(0, -4), "its gzip data is corrupt or incomplete"],
    [whole.subarray(0, -100), ""],
    [Buffer.alloc(0), "the file is shorter than a database header"],
  ] as const) {
    writeFileSync(join(dir, "29990101000000_db.gz"), bytes);
    const stderr = expect.stringContaining(`(29990101000000_db.gz) is damaged: ${reason}`);
    expect(verify(plan)).toMatchObject({ status: 1, stdout: "", stderr });
  }
  expect(verify(copy)).toMatchObject({
    status: 1,
    stderr: expect.stringContaining("is a backup itself"),
  });
  expect(verify(dir)).toMatchObject({ status: 1, stderr: expect.stringContaining("file:///DIR") });
  expect(readdirSync(scratch).filter((one) => one.startsWith("quolite"))).toEqual([]);
});

test("-restore-from with -restore-at initializes a new node, and is skipped once the node has data", async () => {
  const dir = join(workspace(), "data");
  const [, second] = states;
  const flags = ["-restore-from", url, "-restore-at", second?.[0] ?? ""];
  const server = await startNode("bun", dir, flags);
  expect(server.output).toContain(`downloaded the state ${second?.[0]}`);
  expect(server.output).not.toContain("may lack its newest changes");
  await post(server.url, "/db/execute", ["CREATE TABLE more (a)"]);
  await server.end("SIGKILL");
  const again = await startNode("bun", dir, flags);
  expect(await post(again.url, "/db/query", ["SELECT count(*) FROM more"])).toContain('"values":[[0]]');
  expect(again.output).toContain("restore-from requested, but this node has data already: skipped");
});

test("after the loss of all nodes, a new cluster restores every shipped write and continues the same replica", async () => {
  const tempDir = workspace();
  const replica = `file://${tempDir}/replica`;
  const shipping = ["-replicate", replica, "-replicate-interval", "100ms"];
  const first = await startNode("bun", join(tempDir, "first"), shipping);
  await post(first.url, "/db/execute", ["CREATE TABLE t (a)", "INSERT INTO t VALUES (1)"]);
  await eventually(() =>
    expect(readdirSync(join(tempDir, "replica/ltx/9"))).toEqual([expect.stringMatching(/\.ltx$/)]),
  );
  await first.end("SIGTERM");
  // Otherwise the new cluster waits for a minute, as the first one may still be there.
  const past = new Date(Date.now() - 120_000);
  for (const path of ltxFiles(join(tempDir, "replica"))) utimesSync(path, past, past);
  const second = await startNode("bun", join(tempDir, "second"), [...shipping, "-restore-from", replica]);
  await post(second.url, "/db/execute", ["INSERT INTO t VALUES (2)"]);
  const { stdout: before } = restore(anyRuntime, "-list", replica);
  await second.end("SIGTERM");
  const output = join(tempDir, "out.db");
  expect(restore(anyRuntime, "-o", output, replica).status).toBe(0);
  const database = new DatabaseSync(output);
  expect(database.prepare("SELECT group_concat(a) AS all_rows FROM t").get()).toEqual({ all_rows: "1,2" });
  database.close();
  expect(restore(anyRuntime, "-list", replica).stdout).toContain(before.trimEnd().split("\n").at(1));
  // The new cluster has shipped its changes alone, and not the whole database.
  expect(readdirSync(join(tempDir, "replica/ltx/9"))).toHaveLength(1);
});

variant("three new nodes with -restore-from bootstrap one cluster from a replica", async () => {
  const cluster = await idleCluster(threeNodes, ["-restore-from", url]);
  const join = cluster.nodes.map(({ raftAddress }) => raftAddress).join(",");
  await Promise.all(cluster.nodes.map((node) => node.start(["-bootstrap-expect=3", "-join", join])));
  for (const node of cluster.nodes)
    await eventually(async () => expect(await numberOf(node, "SELECT count(*) FROM t", "?level=none")).toBe(21));
});

test("a node exits with the reason if its -restore-from replica can't be restored", async () => {
  const dir = join(workspace(), "data");
  for (const [flags, reason] of [
    [["-restore-from", "file:///none"], "failed to preload restore-from data: file:///none: no LTX files were found"],
    [["-restore-from", "x://y"], "failed to open the replica of -restore-from: the URL must be "],
    [["-restore-from", url, "-restore-at", "now"], "of -restore-from: expected a time like "],
  ] as const) {
    const server = await ServerProcess.launch({ runtime: "bun", dir, flags });
    expect(await server.ended).toBe(1);
    expect(server.output).toContain(reason);
  }
});
