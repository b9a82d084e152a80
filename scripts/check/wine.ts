/**
 * Tests the built package on Node for Windows, under Wine. Without Wine 10 it says so, and does nothing. `node scripts/check/wine.ts`
 *
 *   --only a,b,…    these checks
 *   --wine FILE     another `wine`, with its `wineserver` beside it
 *   --node FILE     another `node.exe`
 *   --binary FILE   an executable for Windows, which runs the servers and the shell instead of the package
 */
import { strict as assert } from "node:assert";
import { spawnSync } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { parseArgs } from "node:util";
import { killUnderLoad } from "../../test/e2e/durability/kills.ts";
import { type Cases, judge, readVerdicts } from "../../test/e2e/runtimes/verdicts.ts";
import { ClusterProcess, MemberProcess } from "../../test/support/cluster-process.ts";
import { execute, postFile, query, queryNumber } from "../../test/support/http-calls.ts";
import { replicas } from "../../test/support/ltx-fixtures.ts";
import { longRaftTimeouts } from "../../test/support/raft-timeouts.ts";
import { ServerProcess } from "../../test/support/server-process.ts";
import { installWindowsNode, Wine, windowsPath } from "../../test/support/wine.ts";
import { chosenNames, root, skip } from "./steps.ts";

const { values } = parseArgs({
  options: {
    only: { type: "string" },
    wine: { type: "string", default: "wine" },
    node: { type: "string" },
    binary: { type: "string" },
  },
});
const version = spawnSync(values.wine, ["--version"], { encoding: "utf8" });
if (version.error !== undefined) skip(`windows: nothing was tested, because ${values.wine} is missing`);
if (Number(/\d+/.exec(version.stdout)?.[0]) < 10)
  skip(
    `windows: nothing was tested, because Node 26 needs Wine 10, as in Debian 13, and this is ${version.stdout.trim()}`,
  );
const main = join(root, "dist/npm/main.js");
assert.ok(existsSync(main), `expected the package in ${main}; run npm run build first`);
// For the contract, and for the member on Linux. Wine's drive Z: is the current one, so the path is valid there too.
process.env.QUOLITE_NODE_PROGRAM = main;
const node = values.node === undefined ? await installWindowsNode() : resolve(values.node);
const [launcher, binary] = values.binary === undefined ? [[node], windowsPath(main)] : [[], resolve(values.binary)];

async function contract(place: "embedded" | "remote"): Promise<void> {
  const fixture = windowsPath(join(root, "test/e2e/runtimes/library-fixture.ts"));
  const { code, out, error } = await wine.run([node, fixture, "node", place]);
  assert.notEqual(out, "", error);
  const verdicts = readVerdicts(out);
  const failures = verdicts.filter(({ error }) => error !== null).map(({ name, error }) => `${name}: ${error}`);
  assert.ok(failures.length === 0, failures.join("\n"));
  assert.equal(code, 0, error);
  console.log(`${verdicts.length} cases have passed`);
}

async function withServer(dir: string, use: (server: ServerProcess) => Promise<void>): Promise<void> {
  const server = await ServerProcess.start({ ...onWindows, dir, workingDir: wine.driveC });
  try {
    await use(server);
  } finally {
    await server.end("SIGKILL");
  }
}

async function checkPaths(): Promise<void> {
  await withServer("C:\\Zoë's files\\данные 数据 #1\\", async (server) => {
    await execute(server.url, ["CREATE TABLE foo(name TEXT)", "INSERT INTO foo VALUES('fiona')"]);
    assert.ok(existsSync(join(wine.driveC, "Zoë's files/данные 数据 #1")));
    const second = withServer("c:/ZOË'S FILES/данные 数据 #1", async () => undefined);
    await assert.rejects(second, /ended before it was ready.*each node needs its own data directory/s);
    await execute(server.url, ["INSERT INTO foo VALUES('declan')"]);
    assert.equal(await server.end("SIGINT"), 0, `Ctrl-C must end it with 0; it said:\n${server.output}`);
  });
  await withServer(".\\Zoë's files\\other\\..\\данные 数据 #1", async ({ url }) => {
    assert.equal(await queryNumber(url, "SELECT count(*) FROM foo"), 2);
  });
}

const checkShell = (): Promise<void> =>
  withServer("C:\\shell", async ({ port, url }) => {
    writeFileSync(join(wine.driveC, "more.sql"), "INSERT INTO foo\r\nVALUES('declan');\r\n");
    const lines = [
      "CREATE TABLE foo(name TEXT);",
      "INSERT INTO foo VALUES('Zoë');",
      ".read C:\\more.sql",
      ".backup C:\\backup.sqlite",
      ".dump C:\\dümp.sql",
      "DROP TABLE foo;",
      ".restore C:\\backup.sqlite",
      "SELECT group_concat(name) FROM foo;",
    ];
    const input = lines.map((line) => `${line}\r\n`).join("");
    const { code, out, error } = await wine.run([...launcher, binary, "sql", "-p", String(port)], input);
    assert.deepEqual({ code, error }, { code: 0, error: "1 row affected\n".repeat(2) }, out + error);
    assert.match(out, /Zoë,declan/);
    assert.match(readFileSync(join(wine.driveC, "dümp.sql"), "utf8"), /'Zoë'/);
    assert.equal(await queryNumber(url, "SELECT count(*) FROM foo"), 2);
  });

/** A console decodes plain bytes in its own code page, which would garble UTF-8. */
async function checkConsole(): Promise<void> {
  const shown = await wine.runInConsole([...launcher, binary, "restore", "-o", "C:\\Zoë\\a.db", "file:///C:/replica"]);
  assert.match(shown, /there is no directory C:\/Zoë/);
}

/** Windows refuses to replace an open file, and the old database must then keep its write-ahead log. */
async function checkRestore(): Promise<void> {
  const log = join(wine.driveC, "held.db-wal");
  writeFileSync(log, "the newest commits");
  const replica = `file:///Z:${pathToFileURL(join(replicas, "litestream-blocks")).pathname}`;
  const restore = [...launcher, binary, "restore", "-force", "-o", "C:\\held.db", replica];
  const holdAndRun = `fs.openSync("C:/held.db", "w");
    child_process.spawnSync(process.argv[1], process.argv.slice(2), { stdio: "inherit" })`;
  const refused = await wine.run([node, "-e", holdAndRun, ...restore]);
  assert.match(refused.error, /close any program that has the file open/);
  assert.equal(readFileSync(log, "utf8"), "the newest commits");
  const { code, error } = await wine.run(restore);
  assert.deepEqual([code, existsSync(log)], [0, false], error);
}

async function post(url: string): Promise<void> {
  const response = await fetch(url, { method: "POST" });
  assert.ok(response.ok, `${url}: ${response.status} ${await response.text()}`);
}

async function backUp({ url }: MemberProcess, parameters = ""): Promise<Uint8Array> {
  const response = await fetch(`${url}/db/backup${parameters}`);
  assert.equal(response.status, 200);
  return response.bytes();
}

/** Two members run on Windows and one on Linux. */
async function checkCluster(): Promise<void> {
  const flags = [...longRaftTimeouts, "-raft-log-segment", String(1024 * 1024)];
  const cluster = await ClusterProcess.create({ ...onWindows, runtimes: ["compiled", "compiled"], tempDir, flags });
  const linux = await MemberProcess.create({ id: "n3", runtime: "node", tempDir, flags });
  cluster.nodes.push(linux);
  const [first, second] = [cluster.node(1), cluster.node(2)];
  const insert = `INSERT INTO foo SELECT randomblob(1000) FROM (WITH RECURSIVE t(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM t WHERE n < 1000) SELECT n FROM t)`;
  const expectRows = async (count: number): Promise<void> => {
    for (const { url } of cluster.up) {
      assert.equal(await queryNumber(url, "SELECT count(*) FROM foo", "?level=linearizable"), count);
      assert.ok((await fetch(`${url}/readyz?sync&timeout=60s`)).ok);
      assert.equal(await queryNumber(url, "SELECT count(*) FROM foo", "?level=none"), count);
      assert.match(await query(url, "PRAGMA integrity_check", "?level=none"), /"values":\[\["ok"\]\]/);
    }
  };
  try {
    await first.start();
    await execute(first.url, ["CREATE TABLE foo(bytes BLOB)"]);
    // More than the four segments that the log keeps, so that new members need a snapshot.
    for (let megabyte = 0; megabyte < 10; megabyte++) await execute(first.url, [insert]);
    await post(`${first.url}/snapshot`);
    for (const joiner of [second, linux]) await joiner.start(["-join", first.raftAddress]);
    await expectRows(10_000);
    for (const joiner of [second, linux]) assert.match(joiner.server.output, /snapshot at index \d+ fetched/);

    const backup = join(tempDir, "backup.sqlite");
    writeFileSync(backup, await backUp(first));
    assert.equal(await cluster.leader(), first);
    await first.kill();
    await cluster.leader();
    await execute(second.url, [insert]);
    await first.start();
    await expectRows(11_000);

    await postFile(`${first.url}/db/load`, backup);
    await execute(linux.url, ["INSERT INTO foo VALUES(x'00')"]);
    await expectRows(10_001);
    for (const { url } of cluster.nodes) await post(`${url}/snapshot`);
    const copies = await Promise.all(cluster.nodes.map((member) => backUp(member, "?noleader")));
    for (const copy of copies) assert.ok(Buffer.from(copy).equals(copies[0] ?? Buffer.alloc(0)), "backups differ");
    for (const { server } of cluster.nodes) assert.equal(await server.end("SIGINT"), 0, server.output);
  } catch (error) {
    console.log(cluster.output);
    throw error;
  } finally {
    await cluster.end();
  }
}

/** Ends a check that hangs. It is longer than the limit for one case of the contract, which names the case. */
const checkTimeoutMs = 600_000;
const checks: Cases = {
  "embedded library": () => contract("embedded"),
  "remote library": () => contract("remote"),
  async kills() {
    const kept = await killUnderLoad({ ...onWindows, dir: "C:\\kills" }, 5, "SIGINT");
    console.log(`${kept} writes have survived 5 kills`);
  },
  cluster: checkCluster,
  "paths and lock": checkPaths,
  shell: checkShell,
  console: checkConsole,
  restore: checkRestore,
};
const chosen = chosenNames(
  Object.keys(checks).map((name) => ({ name })),
  values.only,
);

const tempDir = mkdtempSync(join(tmpdir(), "quolite-wine-"));
process.on("exit", () => rmSync(tempDir, { recursive: true, force: true }));
const wine = await Wine.start(values.wine, join(tempDir, "prefix"));
for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => wine.end().then(() => process.exit(1)));
const onWindows = { runtime: "compiled", binary, under: [...wine.under, ...launcher] } as const;
try {
  console.log(`${version.stdout.trim()} runs Node ${(await wine.run([node, "--version"])).out.trim()}`);
  for (const [name, check] of Object.entries(checks).filter(([name]) => chosen.has(name))) {
    const startedMs = performance.now();
    const [verdict] = await judge({ [name]: check }, checkTimeoutMs);
    const seconds = ((performance.now() - startedMs) / 1000).toFixed(1);
    console.log(`windows: ${name}: ${verdict?.error === null ? "ok" : `FAILED\n${verdict?.error}\n`} in ${seconds} s`);
    if (verdict?.error !== null) process.exitCode = 1;
  }
} finally {
  await wine.end();
}
