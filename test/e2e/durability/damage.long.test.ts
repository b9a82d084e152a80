import { spawnSync } from "node:child_process";
import { closeSync, openSync, readdirSync, readFileSync, readSync, statSync, writeSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import {
  ask,
  eventually,
  expectSame,
  handOver,
  idleCluster,
  numberOf,
  startCluster,
  threeNodes,
  write,
} from "../../support/cluster-fixture.ts";
import type { MemberProcess } from "../../support/cluster-process.ts";
import { raftTimeouts } from "../../support/raft-timeouts.ts";
import { commandFor } from "../../support/server-process.ts";
import { skip } from "../../support/skip.ts";
import { SmallDisk } from "../../support/small-disk.ts";

const count = "SELECT count(*) FROM foo";
/** Some tests wait for an election after a restart. */
const rather = raftTimeouts("2s");
const jsonBody = { "content-type": "application/json" };

function flip(path: string, position: number): void {
  const file = openSync(path, "r+");
  const byte = new Uint8Array(1);
  readSync(file, byte, 0, 1, position);
  byte[0] = (byte[0] ?? 0) ^ 16;
  writeSync(file, byte, 0, 1, position);
  closeSync(file);
}

/** Returns a killed follower that has a checkpoint and later entries. */
async function stoppedFollower() {
  const cluster = await startCluster(threeNodes, rather);
  const leader = await cluster.leader();
  const follower = await cluster.follower();
  await write(leader, "CREATE TABLE foo(id INTEGER PRIMARY KEY, name TEXT)");
  for (let row = 0; row < 20; row++) await write(leader, "INSERT INTO foo(name) VALUES(hex(randomblob(3000)))");
  await expectSame(cluster, ["n1", "n2", "n3"]);
  expect((await ask(follower, "/snapshot", { method: "POST" })).status).toBe(200);
  for (let row = 0; row < 5; row++) await write(leader, "INSERT INTO foo(name) VALUES('more')");
  await expectSame(cluster, ["n1", "n2", "n3"]);
  await follower.kill();
  return { cluster, leader, follower };
}

/** Runs `quolite repair` for a node. */
function repair(node: MemberProcess, join: string): { readonly code: number | null; readonly output: string } {
  const [program = "", ...args] = commandFor("node", "src/runtime/node/main.ts");
  const flags = ["-node-id", node.id, "-raft-addr", node.raftAddress, "-join", join];
  const { status, stderr } = spawnSync(program, [...args, "repair", ...flags, node.dir], { encoding: "utf8" });
  return { code: status, output: stderr };
}

async function replace(leader: MemberProcess, damaged: MemberProcess): Promise<void> {
  const { code, output } = repair(damaged, leader.raftAddress);
  expect([code, output]).toEqual([0, expect.stringMatching(/has left its cluster.*damaged-1/)]);
  expect(readdirSync(damaged.dir).sort()).toEqual(["damaged-1", "lock", "log", "raft"]);
  await damaged.start(["-join", leader.raftAddress]);
}

/** Damages an entry that is in no checkpoint and is not the last. */
function harmLog({ dir }: MemberProcess): void {
  const name = readdirSync(join(dir, "log")).findLast((one) => one.endsWith(".log")) ?? "";
  const path = join(dir, "log", name);
  const bytes = readFileSync(path);
  flip(path, bytes.findLastIndex((byte) => byte !== 0) - 12_000);
}

/** Damages all copies. */
function harmVotes({ dir }: MemberProcess): void {
  const path = join(dir, "hard-state");
  for (let at = 20; at < statSync(path).size; at += 512) flip(path, at);
}

describe("replacing a damaged node", () => {
  test("quolite repair works through a follower, changes nothing without a leader, and is idempotent", async () => {
    const { cluster, leader, follower } = await stoppedFollower();
    const [other] = (await cluster.followers()).filter((node) => node !== follower);
    if (other === undefined) throw new Error("three nodes");
    await leader.kill();
    await eventually(async () => expect((await other.view())?.leader).toBe(""));
    const before = readdirSync(follower.dir);
    const refused = repair(follower, other.raftAddress);
    expect([refused.code, refused.output]).toEqual([1, expect.stringMatching(/nothing was changed: .*no leader/)]);
    expect(readdirSync(follower.dir)).toEqual(before);
    await leader.start();
    await cluster.leader();
    expect(repair(follower, other.raftAddress).code).toBe(0);
    expect(repair(follower, other.raftAddress).output).toMatch("there is nothing to repair");
    await follower.start(["-join", other.raftAddress]);
    await expectSame(cluster, ["n1", "n2", "n3"]);
  });

  test.each<[what: string, harm: (node: MemberProcess) => void, reason: RegExp]>([
    ["Raft log", harmLog, /the log is damaged at byte \d+/],
    ["hard-state file", harmVotes, /hard-state/],
  ])("a node with a corrupt %s exits with the reason, and quolite repair lets it rejoin", async (_, harm, reason) => {
    const { cluster, leader, follower } = await stoppedFollower();
    harm(follower);
    const server = await follower.launch();
    expect(await server.ended).toBe(1);
    expect(server.output).toMatch(reason);
    await replace(leader, follower);
    await expectSame(cluster, ["n1", "n2", "n3"]);
    expect(await numberOf(follower, count, "?level=none")).toBe(25);
  });

  test("a node with corrupt database pages serves none of them and exits, and quolite repair lets it rejoin", async () => {
    const { cluster, leader, follower } = await stoppedFollower();
    const path = join(follower.dir, "db.sqlite");
    for (let page = 2; page <= statSync(path).size / 4096; page++) flip(path, (page - 1) * 4096 + 2_000);
    const server = await follower.launch();
    // It may end before.
    await Promise.race([server.ready("/readyz?sync").catch(() => undefined), server.ended]);
    const shown = await ask(follower, "/db/backup?noleader").then(
      ({ status, text }) => `${status} ${text.length}`,
      () => "nothing",
    );
    expect(shown).toMatch(/^nothing$|^500/);
    expect(await server.ended).toBe(1);
    expect(server.output).toMatch(/page \d+ of db.sqlite is corrupt/);
    await replace(leader, follower);
    await expectSame(cluster, ["n1", "n2", "n3"]);
    expect(await numberOf(follower, count, "?level=none")).toBe(25);
  });
});

test.each(["tmpfs", "btrfs"] as const)(
  "a follower with a full disk (%s) reports it, serves local reads, and catches up once space is freed",
  async (kind) => {
    const cluster = await idleCluster(threeNodes, rather);
    const follower = cluster.node(3);
    const disk = SmallDisk.mount(follower.dir, kind);
    if (disk === null) skip("mounting a disk needs root");
    onTestFinished(() => disk.unmount());
    await cluster.formUp();
    const leader = await cluster.leader(() => [cluster.node(1), cluster.node(2)]);
    await write(leader, "CREATE TABLE foo(id INTEGER PRIMARY KEY, data BLOB)", "INSERT INTO foo VALUES(1, NULL)");
    await expectSame(cluster, ["n1", "n2", "n3"]);
    disk.fill();
    await eventually(async () => {
      await write(leader, "UPDATE foo SET data = randomblob(4000000) WHERE id = 1");
      expect((await ask(follower, "/status?key=store.disk_full")).text).toMatch("no room for the log");
    }, 60_000);
    await write(leader, "INSERT INTO foo VALUES(2, NULL)");
    expect(await ask(follower, "/readyz")).toMatchObject({
      status: 503,
      text: expect.stringContaining("store not ready"),
    });
    expect(await numberOf(follower, count, "?level=none")).toBe(1);
    disk.empty();
    await expectSame(cluster, ["n1", "n2", "n3"]);
    expect((await ask(follower, "/readyz?sync")).status).toBe(200);
  },
);

test("when all disks fill up, the cluster rejects growth but accepts deletes and inserts into the freed space", async () => {
  const cluster = await idleCluster(threeNodes, rather);
  const disks = [1, 2, 3].map((number) => SmallDisk.mount(cluster.node(number).dir));
  onTestFinished(() => {
    for (const disk of disks) disk?.unmount();
  });
  if (disks.includes(null)) return;
  await cluster.formUp();
  const leader = await cluster.leader();
  const send = async (sql: string): Promise<string> =>
    (await ask(leader, "/db/execute", { method: "POST", headers: jsonBody, body: JSON.stringify([sql]) })).text;
  await write(leader, "CREATE TABLE foo(id INTEGER PRIMARY KEY, data BLOB)");
  const insert = "INSERT INTO foo(data) VALUES(randomblob(1000000))";
  for (let refusals = 0; refusals < 4;) {
    const isRefused = (await send(insert)).includes("the disk is full: the database can't grow");
    refusals = isRefused ? refusals + 1 : 0;
    if (isRefused) await new Promise((resolve) => setTimeout(resolve, 1_000));
  }
  expect(await ask(leader, "/readyz")).toMatchObject({ status: 503, text: expect.stringContaining("disk full") });
  expect(cluster.output).not.toContain("hands leadership");
  expect(await send("DELETE FROM foo WHERE id % 2 = 0")).toContain("rows_affected");
  for (let row = 0; row < 10; row++) expect(await send(insert)).toContain("rows_affected");
  await expectSame(cluster, ["n1", "n2", "n3"]);
});

test("a leader with a full disk transfers leadership, so that the database can keep growing", async () => {
  const cluster = await idleCluster(threeNodes, rather);
  const full = cluster.node(1);
  const disk = SmallDisk.mount(full.dir);
  if (disk === null) skip("mounting a disk needs root");
  onTestFinished(() => disk.unmount());
  await cluster.formUp();
  await handOver(cluster, full);
  await write(full, "CREATE TABLE foo(id INTEGER PRIMARY KEY, data BLOB)");
  // The rows are larger than the small disk.
  for (let row = 0; row < 50; row++)
    await eventually(() => write(cluster.node(2), "INSERT INTO foo(data) VALUES(randomblob(4000000))"), 20_000);
  expect(full.server.output).toContain("hands leadership");
  expect((await ask(cluster.node(2), "/readyz")).status).toBe(200);
});
