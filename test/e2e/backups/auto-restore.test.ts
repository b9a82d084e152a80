import { existsSync, mkdirSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type ServerResponse } from "node:http";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { beforeEach, expect, onTestFinished, test } from "vitest";
import { eventually, idleCluster, numberOf, threeNodes, write } from "../../support/cluster-fixture.ts";
import { freePort } from "../../support/free-port.ts";
import { post, startNode, workspace } from "../../support/node-fixture.ts";
import { ServerProcess } from "../../support/server-process.ts";
import { anyRuntime, runtimesFor } from "../../support/tier.ts";
import { variant } from "../../support/variants.ts";
import { fileOf } from "../files/application-files.ts";

const makeBackup = (): Uint8Array<ArrayBuffer> =>
  fileOf(`CREATE TABLE t (a INTEGER PRIMARY KEY, b);
  WITH r(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM r WHERE i < 5000) INSERT INTO t SELECT i, hex(i) FROM r`);
let backup: Uint8Array<ArrayBuffer>;
beforeEach(() => {
  backup ??= makeBackup();
});

/** Writes backups into a directory, and a configuration file that names `db`. Returns the flags for it. */
function restoring(files: Readonly<Record<string, Uint8Array>>, more: object = {}): readonly string[] {
  const tempDir = workspace();
  const dir = join(tempDir, "backups");
  mkdirSync(dir);
  for (const [name, bytes] of Object.entries(files)) writeFileSync(join(dir, name), bytes);
  const file = join(tempDir, "restore.json");
  writeFileSync(file, JSON.stringify({ type: "file", sub: { dir, name: "db" }, ...more }));
  return ["-auto-restore", file];
}

const countOf = (url: string, table = "t"): Promise<string> =>
  post(url, "/db/query", [`SELECT count(*) FROM ${table}`]);
const allRows = '"values":[[5000]]';

/** Starts a node that must not start. Returns its output. */
async function refusedStart(directory: string, flags: readonly string[]): Promise<string> {
  const server = await ServerProcess.launch({ runtime: anyRuntime, dir: directory, flags });
  expect(await server.ended).toBe(1);
  return server.output;
}

test.each(runtimesFor("bun"))(
  "-auto-restore loads a backup into a new node on %s, and is skipped once the node has data",
  async (runtime) => {
    const directory = join(workspace(), "data");
    const flags = restoring({ db: gzipSync(backup) });
    const server = await startNode(runtime, directory, flags);
    expect(await countOf(server.url)).toContain(allRows);
    const vars = await (await fetch(`${server.url}/debug/vars`)).json();
    expect(vars).toMatchObject({ downloader: { num_downloads_ok: 1 }, store: { num_auto_restores: 1 } });
    await post(server.url, "/db/execute", ["DELETE FROM t WHERE a > 7"]);
    await server.end("SIGKILL");
    const again = await startNode(runtime, directory, flags);
    expect(await countOf(again.url)).toContain('"values":[[7]]');
    expect(again.output).toContain("this node has data already: skipped");
  },
);

variant("-auto-restore picks the newest timestamped backup if timestamp is set or no plain backup exists", async () => {
  const older = fileOf("CREATE TABLE old (a)");
  const files = { "20250101000000_db": older, "20260101000000_db": backup, "20270101000000_other": older };
  for (const flags of [restoring(files), restoring({ ...files, db: older }, { timestamp: true })]) {
    const { url } = await startNode(anyRuntime, undefined, flags);
    expect(await countOf(url)).toContain(allRows);
  }
});

test("-auto-restore rejects a corrupt backup before it bootstraps a cluster", async () => {
  const damaged = backup.slice();
  damaged.fill(7, 8192, 20_000);
  const packed = gzipSync(backup);
  for (const [db, reason] of [
    [damaged, /failed to preload auto-restore data: dir:.*, file:db: /],
    [new TextEncoder().encode("no database at all, but long enough to be one"), /failed to preload auto-restore data/],
    [packed.subarray(0, packed.length - 1000), /the gzip data is damaged/],
  ] as const) {
    const directory = join(workspace(), "data");
    expect(await refusedStart(directory, restoring({ db }, { continue_on_failure: true }))).toMatch(reason);
    const server = await startNode(anyRuntime, directory, restoring({ db: backup }));
    expect(await countOf(server.url)).toContain(allRows);
    await server.end("SIGKILL");
  }
});

test("-auto-restore stops the node if the backup is missing, unless continue_on_failure is set", async () => {
  const directory = join(workspace(), "data");
  expect(await refusedStart(directory, restoring({}))).toMatch(
    /failed to download auto-restore file: .*: there is no such/,
  );
  const server = await startNode(anyRuntime, directory, restoring({}, { continue_on_failure: true }));
  expect(server.output).toContain("continuing with node startup anyway");
  expect(await post(server.url, "/db/execute", ["CREATE TABLE t (a)"])).not.toContain("error");
});

test("a node exits with the reason if its -auto-restore file is missing or invalid", async () => {
  const directory = join(workspace(), "data");
  expect(await refusedStart(directory, restoring({}, { timeout: "0s" }))).toContain(
    "failed to download auto-restore file: failed to parse auto-restore file: invalid interval",
  );
  expect(await refusedStart(directory, ["-auto-restore", "/none"])).toContain(
    "failed to download auto-restore file: failed to read auto-restore file: open /none: no such file or directory",
  );
  expect(existsSync(directory)).toBe(false);
});

test("three new nodes with -auto-restore bootstrap one cluster from the backup", async () => {
  const cluster = await idleCluster(threeNodes, restoring({ db: backup }));
  const join = cluster.nodes.map(({ raftAddress }) => raftAddress).join(",");
  await Promise.all(cluster.nodes.map((node) => node.start(["-bootstrap-expect=3", "-join", join])));
  for (const node of cluster.nodes)
    await eventually(async () => expect(await numberOf(node, "SELECT count(*) FROM t", "?level=none")).toBe(5000));
  // The followers have removed their own copies, and fetched the leader's.
  for (const { dir: directory } of cluster.nodes)
    await eventually(() =>
      expect(readdirSync(directory).filter((name) => /^upload|^image.*sqlite$/.test(name)).length).toBeLessThan(2),
    );
});

test("a node rejects writes until -auto-restore has finished", async () => {
  const port = await freePort();
  const waiting = Promise.withResolvers<ServerResponse>();
  const store = createServer((_, response) => waiting.resolve(response));
  await new Promise<void>((resolve) => store.listen(port, "127.0.0.1", resolve));
  onTestFinished(() => void store.close());
  const sub = {
    endpoint: `http://127.0.0.1:${port}`,
    bucket: "b",
    path: "db",
    access_key_id: "a",
    secret_access_key: "s",
  };
  const flags = restoring({}, { type: "s3", sub });
  const server = await ServerProcess.launch({ runtime: anyRuntime, dir: join(workspace(), "data"), flags });
  onTestFinished(async () => void (await server.end("SIGKILL")));
  const response = await waiting.promise;
  response.setHeader("content-length", backup.length);
  response.write(backup.subarray(0, 5000));
  expect((await fetch(`${server.url}/readyz`)).status).toBe(503);
  expect(await post(server.url, "/db/execute", ["CREATE TABLE early (a)"])).toContain("store not open");
  response.end(backup.subarray(5000));
  await server.ready("/readyz");
  expect(await countOf(server.url)).toContain(allRows);
});

variant("after a single node and its disk are lost under load, -auto-restore recovers its last backup", async () => {
  const tempDir = workspace();
  const [dir, data, plan] = [join(tempDir, "backups"), join(tempDir, "data"), join(tempDir, "backup.json")];
  writeFileSync(plan, JSON.stringify({ type: "file", interval: "500ms", sub: { dir, name: "db" } }));
  const first = await startNode(anyRuntime, data, ["-auto-backup", plan]);
  await post(first.url, "/db/execute", ["CREATE TABLE t (a INTEGER PRIMARY KEY)"]);
  let written = 0;
  let isOver = false;
  const load = (async () => {
    for (; !isOver; written++) await post(first.url, "/db/execute", [`INSERT INTO t VALUES (${written})`]);
  })().catch(() => undefined);
  const uploads = async (): Promise<number> => {
    const { uploader } = (await (await fetch(`${first.url}/debug/vars`)).json()) as {
      uploader: Record<string, number>;
    };
    return uploader.num_uploads_ok ?? 0;
  };
  await eventually(async () => expect(await uploads()).toBeGreaterThan(0));
  const [before, writtenBefore] = [await uploads(), written];
  // The second upload from now on began after those writes.
  await eventually(async () => expect(await uploads()).toBeGreaterThan(before + 1));
  await first.end("SIGKILL");
  isOver = true;
  await load;
  rmSync(data, { recursive: true });
  const restored = await startNode(anyRuntime, data, ["-auto-backup", plan, "-auto-restore", plan]);
  const [, rows = "0"] = /"values":\[\[(\d+)\]\]/.exec(await countOf(restored.url)) ?? [];
  expect(Number(rows)).toBeGreaterThanOrEqual(writtenBefore);
  expect(Number(rows)).toBeLessThanOrEqual(written + 1);
  expect(await post(restored.url, "/db/query", ["SELECT max(a) + 1 = count(*) FROM t"])).toContain('"values":[[1]]');
});

variant("wiped nodes recover their data with their original flags, including -join, plus -auto-restore", async () => {
  const tempDir = workspace();
  const plan = join(tempDir, "backup.json");
  const text = JSON.stringify({ type: "file", interval: "200ms", sub: { dir: tempDir, name: "db" } });
  // PowerShell writes files in UTF-16.
  writeFileSync(plan, `\ufeff${text}`, "utf16le");
  const cluster = await idleCluster([anyRuntime, anyRuntime], ["-auto-backup", plan]);
  await cluster.formUp();
  const first = cluster.node(1);
  await write(first, "CREATE TABLE t AS SELECT 7 AS a");
  await eventually(() => expect(existsSync(join(tempDir, "db"))).toBe(true));
  await cluster.end();
  for (const node of cluster.nodes) node.wipe();
  await Promise.all(
    cluster.nodes.map(async (node) => {
      await node.start([...(node === first ? [] : ["-join", first.raftAddress]), "-auto-restore", plan]);
      expect(await numberOf(node, "SELECT a FROM t", "?level=none")).toBe(7);
    }),
  );
});
