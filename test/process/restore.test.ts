import { createHash } from "node:crypto";
import { mkdirSync, readdirSync, readFileSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { expect, test } from "vitest";
import { eventually, idleCluster, numberOf, threeNodes } from "../cluster/cluster-fixture.ts";
import { expectedStates } from "../core/backup/log/replica-world.ts";
import { ltxFiles, replicas } from "../core/storage/ltx/ltx-fixtures.ts";
import { ServerProcess } from "../support/server-process.ts";
import { runtimesFor } from "../support/tier.ts";
import { post, startNode, workspace } from "./node-fixture.ts";
import { restore } from "./restore-command.ts";

const name = "litestream-blocks";
const url = `file://${replicas}/${name}`;
const states = [...expectedStates(name)];
const [newest = "", newestState] = states.at(-1) ?? [];

const sha256 = (path: string): string => createHash("sha256").update(readFileSync(path)).digest("hex");

test.each(runtimesFor("node"))(
  "restoring a replica into a file: the same as litestream restore writes, on %s",
  { tags: "gate" },
  (runtime) => {
    const output = join(workspace(), "out.db");
    expect(restore(runtime, "-o", output, url)).toMatchObject({
      status: 0,
      stdout: expect.stringMatching(`^restored ${output}: state ${newest} of .*Z, 4.1 kB\n$`),
      stderr: "checking the database\n",
    });
    expect(sha256(output)).toBe(newestState?.sha256);
  },
);

test("quolite restore lists states, and restores each", () => {
  const home = workspace();
  const { stdout } = restore("node", "-list", url);
  expect(stdout.split("\n").slice(1, -1)).toEqual(states.map(([txid, { timestamp }]) => `${txid}  ${timestamp}`));
  const [txid, state] = states[4] ?? ["", null];
  expect(restore("node", "-txid", txid, "-o", join(home, "a"), url).status).toBe(0);
  expect(restore("node", "-timestamp", states[5]?.[1].timestamp ?? "", "-o", join(home, "b"), url).status).toBe(0);
  expect([sha256(join(home, "a")), sha256(join(home, "b"))]).toEqual([state?.sha256, state?.sha256]);
});

test("quolite restore replaces a file only if asked, with all that belongs to it", () => {
  const home = workspace();
  const output = join(home, "out.db");
  writeFileSync(`${output}-wal`, "of another database");
  expect(restore("node", "-o", output, url)).toMatchObject({
    status: 1,
    stderr: `fatal: ${output}-wal exists; -force replaces it\n`,
  });
  expect(restore("node", "-force", "-o", output, url).status).toBe(0);
  expect(readdirSync(home)).toEqual(["out.db"]);
  expect(restore("node", "-o", join(home, "none/out.db"), url)).toMatchObject({
    status: 1,
    stderr: `fatal: there is no folder ${home}/none\n`,
  });
});

test("quolite restore leaves no file behind if the replica is damaged or missing", () => {
  const home = workspace();
  const level = join(home, "replica/ltx/9");
  mkdirSync(level, { recursive: true });
  const file = readFileSync(join(replicas, name, "ltx/9", `0000000000000001-${newest}.ltx`));
  file.writeUInt8(file.readUInt8(300) ^ 1, 300);
  writeFileSync(join(level, `0000000000000001-${newest}.ltx`), file);
  const damaged = restore("node", "-o", join(home, "out.db"), `file://${home}/replica`);
  expect(damaged).toMatchObject({
    status: 1,
    stderr: expect.stringMatching(/: the file ltx\/9\/.* has a /),
  });
  const missing = restore("node", "-o", join(home, "out.db"), `file://${home}/none`);
  expect(missing).toMatchObject({
    status: 1,
    stderr: `fatal: file://${home}/none: no LTX files were found\n`,
  });
  expect(readdirSync(home)).toEqual(["replica"]);
});

test("restoring a replica into a new cluster: a new node has the state, and keeps its data later", async () => {
  const folder = join(workspace(), "data");
  const [, second] = states;
  const flags = ["-restore-from", url, "-restore-at", second?.[0] ?? ""];
  const server = await startNode("bun", folder, flags);
  expect(server.said).toContain(`downloaded the state ${second?.[0]}`);
  expect(server.said).not.toContain("may lack its newest changes");
  await post(server.url, "/db/execute", ["CREATE TABLE more (a)"]);
  await server.end("SIGKILL");
  const again = await startNode("bun", folder, flags);
  expect(await post(again.url, "/db/query", ["SELECT count(*) FROM more"])).toContain('"values":[[0]]');
  expect(again.said).toContain("restore-from requested, but this node has data already: skipped");
});

test("after the loss of all nodes a new cluster has every shipped write, and goes on with the replica", async () => {
  const home = workspace();
  const replica = `file://${home}/replica`;
  const shipping = ["-replicate", replica, "-replicate-interval", "100ms"];
  const first = await startNode("bun", join(home, "first"), shipping);
  await post(first.url, "/db/execute", ["CREATE TABLE t (a)", "INSERT INTO t VALUES (1)"]);
  await eventually(() => expect(readdirSync(join(home, "replica/ltx/0")).length).toBeGreaterThan(0));
  await first.end("SIGTERM");
  // Otherwise the new cluster waits for a minute, as the first one may still be there.
  const past = new Date(Date.now() - 120_000);
  for (const path of ltxFiles(join(home, "replica"))) utimesSync(path, past, past);
  const second = await startNode("bun", join(home, "second"), [...shipping, "-restore-from", replica]);
  await post(second.url, "/db/execute", ["INSERT INTO t VALUES (2)"]);
  const { stdout: before } = restore("node", "-list", replica);
  await second.end("SIGTERM");
  const output = join(home, "out.db");
  expect(restore("node", "-o", output, replica).status).toBe(0);
  const database = new DatabaseSync(output);
  expect(database.prepare("SELECT group_concat(a) AS all_rows FROM t").get()).toEqual({ all_rows: "1,2" });
  database.close();
  expect(restore("node", "-list", replica).stdout).toContain(before.trimEnd().split("\n").at(1));
  // The new cluster has shipped its changes alone, and not the whole database.
  expect(readdirSync(join(home, "replica/ltx/9"))).toHaveLength(1);
});

test("three new nodes found one cluster with a replica", async () => {
  const cluster = await idleCluster(threeNodes, ["-restore-from", url]);
  const join = cluster.nodes.map(({ raftAddress }) => raftAddress).join(",");
  await Promise.all(cluster.nodes.map((node) => node.start(["-bootstrap-expect=3", "-join", join])));
  for (const node of cluster.nodes)
    await eventually(async () => expect(await numberOf(node, "SELECT count(*) FROM t", "?level=none")).toBe(21));
});

test("a replica that can't be restored ends the start", async () => {
  const folder = join(workspace(), "data");
  for (const [flags, reason] of [
    [["-restore-from", "file:///none"], "failed to preload restore-from data: file:///none: no LTX files were found"],
    [["-restore-from", "x://y"], "failed to open the replica of -restore-from: the URL must be "],
    [["-restore-from", url, "-restore-at", "now"], "of -restore-from: expected a time like "],
  ] as const) {
    const server = await ServerProcess.launch({ runtime: "bun", folder, flags });
    expect(await server.ended).toBe(1);
    expect(server.said).toContain(reason);
  }
});
