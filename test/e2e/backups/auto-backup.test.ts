import { cpSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { eventually, metric, startCluster, threeNodes } from "../../support/cluster-fixture.ts";
import { post, startNode, workspace } from "../../support/node-fixture.ts";
import { longRaftTimeouts } from "../../support/raft-timeouts.ts";
import { ServerProcess } from "../../support/server-process.ts";
import { runtimesFor } from "../../support/tier.ts";
import { variant } from "../../support/variants.ts";
import { type StoreServers, StoreServices } from "../runtimes/store-servers.ts";

/** Writes a configuration file for backups into a directory, and returns both. */
function dirPlan(more: object = {}): { readonly file: string; readonly dir: string } {
  const tempDir = workspace();
  const [file, dir] = [join(tempDir, "backup.json"), join(tempDir, "backups")];
  const plan = { type: "file", interval: "200ms", sub: { dir: dir, name: "db.gz" }, ...more };
  writeFileSync(file, JSON.stringify(plan));
  return { file, dir };
}

const namesIn = (dir: string): readonly string[] => readdirSync(dir).sort();

async function varsOf(url: string): Promise<Readonly<Record<string, number>>> {
  const { uploader } = (await (await fetch(`${url}/debug/vars`)).json()) as { uploader: Record<string, number> };
  return uploader;
}

test.each(runtimesFor("deno"))("-auto-backup writes a changed database to a directory, on %s", async (runtime) => {
  const { file, dir } = dirPlan();
  const server = await startNode(runtime, undefined, ["-auto-backup", file]);
  await eventually(async () => expect((await varsOf(server.url)).num_uploads_skipped).toBeGreaterThan(1));
  expect(namesIn(dir)).toEqual([]);
  await post(server.url, "/db/execute", ["CREATE TABLE t (a)"]);
  await eventually(() => expect(namesIn(dir)).toEqual(["METADATA.json", "db.gz"]));
  const backup = gunzipSync(readFileSync(join(dir, "db.gz")));
  expect(backup.subarray(0, 13).toString()).toBe("SQLite format");
  expect(statSync(join(dir, "db.gz")).mode & 0o777).toBe(0o600);
  await eventually(async () => {
    const status = await (await fetch(`${server.url}/status?key=auto_backups`)).json();
    expect(status).toMatchObject({
      upload_destination: `dir:${dir}, file:db.gz`,
      upload_interval: "200ms",
      last_index: JSON.parse(readFileSync(join(dir, "METADATA.json"), "utf8")).id,
    });
  });
  expect(await varsOf(server.url)).toMatchObject({ num_uploads_ok: 1, num_uploads_fail: 0 });
  expect(server.output).toMatch(/\[uploader\] .* completed auto upload of \d+ B to dir:/);
});

test("/db/backup returns a complete database that another node can load", async () => {
  const { url } = await startNode("bun");
  await post(url, "/db/execute", ["CREATE TABLE t (a)", "INSERT INTO t VALUES (7)"]);
  const backup = await (await fetch(`${url}/db/backup`)).arrayBuffer();
  const other = await startNode("bun");
  expect((await fetch(`${other.url}/db/load`, { method: "POST", body: backup })).status).toBe(200);
  expect(await post(other.url, "/db/query", ["SELECT a FROM t"])).toContain('"values":[[7]]');
});

test("-auto-backup doesn't upload an unchanged database again, even after a restart", async () => {
  const { file, dir } = dirPlan({ no_compress: true, vacuum: true });
  const data = join(workspace(), "data");
  const flags = ["-auto-backup", file];
  const first = await startNode("bun", data, flags);
  await post(first.url, "/db/execute", ["CREATE TABLE t (a)"]);
  await eventually(async () => expect((await varsOf(first.url)).num_uploads_ok).toBe(1));
  await first.end("SIGTERM");
  const second = await startNode("bun", data, flags);
  await eventually(async () => expect((await varsOf(second.url)).num_uploads_skipped_id).toBe(1));
  writeFileSync(join(dir, "db.gz"), "old");
  await post(second.url, "/db/execute", ["INSERT INTO t VALUES (1)"]);
  await eventually(async () => expect((await varsOf(second.url)).num_uploads_ok).toBe(1));
  expect(readFileSync(join(dir, "db.gz")).subarray(0, 13).toString()).toBe("SQLite format");
});

variant("a stale copy of a data directory overwrites no backup until it is recovered with peers.json", async () => {
  const { file, dir } = dirPlan();
  const tempDir = workspace();
  const [data, copy] = [join(tempDir, "data"), join(tempDir, "copy")];
  const flags = ["-node-id", "a", "-auto-backup", file, "-replicate", `file://${tempDir}/replica`];
  const statusOf = async (url: string, key: string): Promise<unknown> =>
    (await fetch(`${url}/status?key=${key}`)).json();
  for (const table of ["old", "new"]) {
    const server = await startNode("bun", data, flags);
    await post(server.url, "/db/execute", [`CREATE TABLE ${table} (a)`]);
    await eventually(async () => expect((await varsOf(server.url)).num_uploads_ok).toBe(1));
    await server.end("SIGTERM");
    if (table === "old") cpSync(data, copy, { recursive: true });
  }
  const stored = (): unknown => [readFileSync(join(dir, "db.gz")), namesIn(join(tempDir, "replica/ltx/0"))];
  const before = stored();
  for (const reason of ["is behind the backup", "has diverged from the backup"]) {
    const server = await startNode("bun", copy, flags);
    for (const key of ["auto_backups", "replication"])
      await eventually(async () =>
        expect(await statusOf(server.url, key)).toMatchObject({ error: expect.stringContaining(reason) }),
      );
    expect(server.output).toContain(reason);
    for (let row = 0; row < 9; row++) await post(server.url, "/db/execute", [`INSERT INTO old VALUES (${row})`]);
    await server.end("SIGTERM");
    expect(stored()).toEqual(before);
  }
  writeFileSync(join(copy, "raft/peers.json"), JSON.stringify([{ id: "a", address: "localhost:4002" }]));
  const { url } = await startNode("bun", copy, flags);
  await eventually(async () => expect((await varsOf(url)).num_uploads_ok).toBe(1));
  await eventually(async () =>
    expect(await statusOf(url, "replication")).toMatchObject({
      error: expect.stringContaining("this recovered cluster continues it"),
    }),
  );
});

test("-auto-backup reports failures and the last success as metrics, and replaces a deleted backup", async () => {
  const { file, dir } = dirPlan();
  const { url } = await startNode("bun", undefined, ["-auto-backup", file]);
  const backupMetric = (name: string): Promise<number> => metric({ url }, `quolite_auto_backup_${name}`);
  await post(url, "/db/execute", ["CREATE TABLE t (a)"]);
  await eventually(async () => expect((await varsOf(url)).num_uploads_ok).toBe(1));
  expect([await backupMetric("failures_total"), await backupMetric("interval_seconds")]).toEqual([0, 0.2]);
  rmSync(join(dir, "db.gz"));
  await eventually(async () => expect((await varsOf(url)).num_uploads_ok).toBe(2));
  rmSync(dir, { recursive: true });
  writeFileSync(dir, "");
  await eventually(async () => expect(await backupMetric("success_age_seconds")).toBeGreaterThan(1));
  expect(await backupMetric("failures_total")).toBeGreaterThan(0);
  rmSync(dir);
  await eventually(async () => expect(await backupMetric("success_age_seconds")).toBeLessThan(1));
  expect(namesIn(dir)).toContain("db.gz");
});

variant("a recovered copy of a cluster uploads no backup while the original cluster is still uploading", async () => {
  const { file } = dirPlan({ interval: "1s" });
  const [data, copy] = [join(workspace(), "data"), join(workspace(), "copy")];
  const flags = ["-node-id", "a", "-auto-backup", file];
  const first = await startNode("bun", data, flags);
  await post(first.url, "/db/execute", ["CREATE TABLE t (a)"]);
  await first.end("SIGTERM");
  cpSync(data, copy, { recursive: true });
  writeFileSync(join(copy, "raft/peers.json"), JSON.stringify([{ id: "a", address: "localhost:4002" }]));
  const production = await startNode("bun", data, flags);
  const drill = await startNode("bun", copy, flags);
  await eventually(async () => {
    for (const { url } of [production, drill]) await post(url, "/db/execute", ["INSERT INTO t VALUES (random())"]);
    expect(drill.output).toContain("is still uploading there");
  });
  const { num_uploads_ok: before = 0 } = await varsOf(drill.url);
  await production.end("SIGTERM");
  await eventually(async () => expect((await varsOf(drill.url)).num_uploads_ok).toBeGreaterThan(before));
});

describe("scheduled backups on an idle leader", () => {
  async function idle(file: string, table = "production", data?: string): Promise<ServerProcess> {
    const server = await startNode("bun", data, ["-auto-backup", file]);
    await post(server.url, "/db/execute", [`CREATE TABLE ${table} (a)`]);
    await eventually(() => expect(server.output).toContain("completed auto upload"));
    return server;
  }
  const textIn = (dir: string): string => gunzipSync(readFileSync(join(dir, "db.gz"))).toString();

  test("an idle leader replaces an empty backup file, and counts failures when the store is unreadable", async () => {
    const { file, dir } = dirPlan();
    const { url } = await idle(file);
    writeFileSync(join(dir, "db.gz"), "");
    await eventually(async () => expect(await varsOf(url)).toMatchObject({ num_uploads_ok: 2, num_uploads_fail: 0 }));
    rmSync(join(dir, "METADATA.json"));
    mkdirSync(join(dir, "METADATA.json"));
    await eventually(async () => expect((await varsOf(url)).num_uploads_fail).toBeGreaterThan(1));
  });

  variant("a cluster never overwrites the backup of one that was restored from it", async () => {
    const { file, dir } = dirPlan();
    const old = await idle(file);
    const successor = await startNode("bun", undefined, ["-auto-backup", file, "-auto-restore", file]);
    await post(successor.url, "/db/execute", ["CREATE TABLE successor (a)"]);
    await eventually(() => expect(old.output).toContain("from which this one does not descend"));
    const { num_uploads_fail: before = 0 } = await varsOf(old.url);
    await post(old.url, "/db/execute", ["CREATE TABLE later (a)"]);
    await eventually(async () => expect((await varsOf(old.url)).num_uploads_fail).toBeGreaterThan(before + 2));
    expect((await varsOf(old.url)).num_uploads_ok).toBe(1);
    expect(textIn(dir)).toContain("successor");
  });

  test("a node that has lost its disk exits beside its backup, and names the flag that restores it", async () => {
    const { file } = dirPlan();
    await (await idle(file)).end("SIGKILL");
    const dir = join(workspace(), "data");
    const empty = await ServerProcess.launch({ runtime: "bun", dir, flags: ["-auto-backup", file] });
    expect(await empty.ended).toBe(1);
    expect(empty.output).toMatch(/holds the backup of another cluster.*-auto-restore/);
    const { url } = await startNode("bun", dir, ["-auto-backup", file, "-auto-restore", file]);
    expect(await post(url, "/db/execute", ["INSERT INTO production VALUES (1)"])).not.toContain("error");
    await eventually(async () => expect((await varsOf(url)).num_uploads_ok).toBe(1));
  });

  test("an idle leader never overwrites a newer backup that records no time", async () => {
    const { file, dir } = dirPlan();
    const { url } = await idle(file);
    const about = join(dir, "METADATA.json");
    const { cluster: _, ...own } = JSON.parse(readFileSync(about, "utf8"));
    writeFileSync(`${about}.new`, JSON.stringify({ ...own, checksum: "1" }));
    renameSync(`${about}.new`, about);
    await eventually(async () => expect((await varsOf(url)).num_uploads_fail).toBeGreaterThan(1));
    expect((await varsOf(url)).num_uploads_ok).toBe(1);
  });

  test("after a restart, -auto-backup derives the backup's age and next due time from the stored backup", async () => {
    const { file, dir } = dirPlan();
    const [data, about] = [join(workspace(), "data"), join(dir, "METADATA.json")];
    let server = await idle(file, "production", data);
    writeFileSync(file, readFileSync(file, "utf8").replace("200ms", "1h"));
    const restart = async (ageMs: number): Promise<void> => {
      await server.end("SIGTERM");
      writeFileSync(
        about,
        JSON.stringify({ ...JSON.parse(readFileSync(about, "utf8")), timestamp: Date.now() - ageMs }),
      );
      server = await startNode("bun", data, ["-auto-backup", file]);
    };
    await restart(1_000_000);
    await post(server.url, "/db/execute", ["CREATE TABLE later (a)"]);
    await eventually(async () =>
      expect(await (await fetch(`${server.url}/metrics`)).text()).toMatch(/backup_success_age_seconds 1\d{3}/),
    );
    expect(textIn(dir)).not.toContain("later");
    await restart(4_000_000);
    await eventually(() => expect(textIn(dir)).toContain("later"));
  });
});

test("-auto-backup with timestamp and keep retains only the newest backups", async () => {
  const { file, dir } = dirPlan({ interval: "1s", timestamp: true, keep: 2 });
  mkdirSync(dir);
  writeFileSync(join(dir, "20200101000000_other.gz"), "");
  writeFileSync(join(dir, "20200101000000_db.gz"), "");
  const { url } = await startNode("bun", undefined, ["-auto-backup", file]);
  for (let uploads = 1; uploads <= 3; uploads++) {
    await post(url, "/db/execute", [`CREATE TABLE t${uploads} (a)`]);
    await eventually(async () => expect((await varsOf(url)).num_uploads_ok).toBe(uploads));
  }
  await eventually(() => {
    const names = namesIn(dir).filter((name) => /^\d{14}_db\.gz$/.test(name));
    expect(names.length).toBe(2);
    expect(names).not.toContain("20200101000000_db.gz");
  });
  expect(namesIn(dir)).toContain("20200101000000_other.gz");
});

test("only the leader uploads scheduled backups", async () => {
  const { file } = dirPlan();
  const cluster = await startCluster(threeNodes, ["-auto-backup", file, ...longRaftTimeouts]);
  const leader = await cluster.leader();
  await post(leader.url, "/db/execute", ["CREATE TABLE t (a)"]);
  await eventually(async () => expect((await varsOf(leader.url)).num_uploads_ok).toBe(1));
  for (const { url } of await cluster.followers())
    expect(await varsOf(url)).toMatchObject({ num_uploads_ok: 0, num_uploads_skipped: 0 });
});

test.each([
  ["", /failed to read auto-backup file: open .*: no such file/],
  ["{", /failed to parse auto-backup file: JSON syntax error in line 1, column 2/],
  ['{"type": "file", "interval": "5s", "sub": {"dir": "/proc/none", "name": "n"}}', /\/proc\/none is not writable/],
])("a node exits with the reason if its -auto-backup file is missing or invalid: %s", async (text, error) => {
  const file = join(workspace(), "backup.json");
  if (text !== "") writeFileSync(file, text);
  const server = await ServerProcess.launch({
    runtime: "bun",
    dir: join(workspace(), "data"),
    flags: ["-auto-backup", file],
  });
  expect(await server.ended).toBe(1);
  expect(server.output).toMatch(error);
  expect(server.output).toContain("failed to start auto-backups: ");
});

describe("scheduled backups to object storage", () => {
  const services = new StoreServices();
  let servers: StoreServers;
  beforeAll(async () => {
    servers = await services.open();
  }, 900_000);
  afterAll(() => services.close());

  test("-auto-backup uploads to S3, with environment variables expanded in its configuration", async ({ skip }) => {
    const { s3, bucket } = servers;
    if (s3 === null) return skip("no S3 server");
    const sub = { endpoint: s3.url, bucket, path: "a/db", force_path_style: true };
    const keys = { access_key_id: "${PWD}", secret_access_key: "$PWD" };
    const { file } = dirPlan({ type: "s3", sub: { ...sub, ...keys } });
    const { url } = await startNode("bun", undefined, ["-auto-backup", file]);
    await post(url, "/db/execute", ["CREATE TABLE t (a)"]);
    await eventually(async () => expect((await varsOf(url)).num_uploads_ok).toBe(1));
    const authorization = `AWS4-HMAC-SHA256 Credential=${s3.keys.accessKeyId}/20260101/us-east-1/s3/aws4_request`;
    const { headers } = await fetch(`${s3.url}/${bucket}/a/db`, { headers: { authorization } });
    expect(headers.get("x-amz-meta-x-rqlite-auto-backup-id")).toMatch(/^\d+$/);
  });
});
