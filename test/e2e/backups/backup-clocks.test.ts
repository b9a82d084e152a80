import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { gunzipSync } from "node:zlib";
import { expect, onTestFinished, test } from "vitest";
import { eventually } from "../../support/cluster-fixture.ts";
import { post, startNode, workspace } from "../../support/node-fixture.ts";
import { ServerProcess } from "../../support/server-process.ts";
import { firstInCi, noneInCi, variant } from "../../support/variants.ts";
import { WrongClock } from "../../support/wrong-clock.ts";
import { restore } from "./restore-command.ts";

const dayMs = 86_400_000;

/** Runs a node whose time of day can be set wrong, and inserts numbered rows. */
class NodeWithClock {
  readonly tempDir = workspace();
  readonly clock = new WrongClock(this.tempDir);
  server!: ServerProcess;
  rows = 0;

  async restart(flags: readonly string[], errorMs: number): Promise<void> {
    await this.server?.end("SIGTERM");
    this.clock.set(errorMs);
    const { under } = this.clock;
    const dir = join(this.tempDir, "data");
    const server = await ServerProcess.start({ runtime: "node", dir, flags: ["-node-id", "a", ...flags], under });
    onTestFinished(async () => void (await server.end("SIGKILL")));
    this.server = server;
  }

  async insert(): Promise<void> {
    const statements = ["CREATE TABLE IF NOT EXISTS t (a)", `INSERT INTO t VALUES (${++this.rows})`];
    expect(await post(this.server.url, "/db/execute?transaction", statements)).not.toContain("error");
  }

  async status(key: string) {
    return (await (await fetch(`${this.server.url}/status?key=${key}`)).json()) as object;
  }
}

const rowsIn = (file: string): number => Number(execFileSync("sqlite3", [file, "SELECT count(*) FROM t"]));

test.each(firstInCi([4 * dayMs, -4 * dayMs]))(
  "point-in-time restores return the right rows although the leader's clock was off by %i ms for a while",
  async (errorMs) => {
    const node = new NodeWithClock();
    const replica = `file://${node.tempDir}/replica`;
    const schedule = ["-replicate-interval", "100ms", "-replicate-snapshot-interval", "200ms"];
    await node.restart(["-replicate", replica, "-replicate-retention", "72h", ...schedule], 0);
    const times: string[] = [];
    for (const phaseMs of [0, errorMs, errorMs, 0, 0]) {
      node.clock.set(phaseMs);
      await node.insert();
      await eventually(async () => expect(await node.status("replication")).not.toHaveProperty("lacks_since"));
      expect("clock_warning" in (await node.status("replication"))).toBe(phaseMs !== 0);
      times.push(new Date().toISOString());
      await sleep(300);
    }
    expect(node.server.output).toMatch(/this node's clock is 96h0m0s (ahead of|behind) the others/);
    const output = join(node.tempDir, "out.db");
    for (const at of [0, 1, 3]) {
      expect(restore("bun", "-force", "-timestamp", times[at] ?? "", "-o", output, replica).status).toBe(0);
      expect(rowsIn(output)).toBe(at + 1);
    }
    expect(restore("bun", "-verify", replica).stdout).toMatch(/age \d/);
  },
);

test.each(
  firstInCi([
    ["running", { status: 0, stderr: expect.not.stringContaining("warning") }, "has jumped ahead by 5s"],
    ["frozen", { status: 0, stderr: expect.stringContaining("the clocks disagreed") }, "s behind that of the store"],
  ] as const),
)(
  "a restore by time is right or warned of after a suspension with the wall clock %s",
  async (wallClock, result, logged) => {
    const node = new NodeWithClock();
    const replica = `file://${node.tempDir}/replica`;
    const output = join(node.tempDir, "out.db");
    async function ship(): Promise<void> {
      await node.insert();
      await eventually(async () => expect(await node.status("replication")).toHaveProperty("last_txid", node.rows));
    }
    await node.restart(["-replicate", replica, "-replicate-interval", "100ms"], 0);
    await ship();
    await node.clock.suspend(node.server.pid, 5_000, wallClock);
    await ship();
    const time = new Date().toISOString();
    // A directory's dates lag by some milliseconds.
    await eventually(() => expect(Date.now()).toBeGreaterThan(Date.parse(time) + 1_000));
    await ship();
    expect(node.server.output).toContain(logged);
    expect(restore("bun", "-timestamp", time, "-o", output, replica)).toMatchObject(result);
    if (wallClock === "running") expect(rowsIn(output)).toBe(2);
  },
);

variant(
  "a restore by time warns of a steady skew of seconds, which the metrics show, and a crash doesn't redate a write",
  async () => {
    const node = new NodeWithClock();
    const [replica, output] = [`file://${node.tempDir}/replica`, join(node.tempDir, "out.db")];
    const shipped = () =>
      eventually(async () => expect(await node.status("replication")).toHaveProperty("last_txid", node.rows));
    await node.restart(["-replicate", replica], -20_000);
    await node.insert();
    await shipped();
    expect(await (await fetch(`${node.server.url}/metrics`)).text()).toMatch(
      /^quolite_shipping_clock_doubt_seconds (19|20)/m,
    );
    await node.restart(["-replicate", replica, "-replicate-interval", "1h"], -20_000);
    await shipped();
    await node.insert();
    await node.server.end("SIGKILL");
    const time = new Date(Date.now() - 19_000).toISOString();
    await sleep(4_000);
    await node.restart(["-replicate", replica], -20_000);
    await shipped();
    const warning = expect.stringMatching(
      /warning: the clocks disagreed, so the state may be that of up to 2[01]s before or after/,
    );
    expect(restore("bun", "-timestamp", time, "-o", output, replica)).toMatchObject({ status: 0, stderr: warning });
    expect(rowsIn(output)).toBe(2);
  },
);

test.each(noneInCi([dayMs, -dayMs]))(
  "backup retention and restores follow upload order after a node starts with its clock off by %i ms",
  async (errorMs) => {
    const node = new NodeWithClock();
    const [file, dir] = [join(node.tempDir, "backup.json"), join(node.tempDir, "backups")];
    const plan = { type: "file", interval: "1s", timestamp: true, keep: 2, sub: { dir: dir, name: "db.gz" } };
    writeFileSync(file, JSON.stringify(plan));
    const keptRows = (): readonly number[] =>
      readdirSync(dir)
        .filter((name) => name.endsWith("_db.gz"))
        .map((name) => {
          // The directory shares the node's clock.
          const dated = new Date(name.replace(/^(....)(..)(..)(..)(..)(..).*/, "$1-$2-$3T$4:$5:$6Z"));
          utimesSync(join(dir, name), dated, dated);
          writeFileSync(join(node.tempDir, "kept.db"), gunzipSync(readFileSync(join(dir, name))));
          return rowsIn(join(node.tempDir, "kept.db"));
        })
        .sort();
    for (const phaseMs of [0, errorMs, 0]) {
      await node.restart(["-auto-backup", file], phaseMs);
      for (let upload = 0; upload < 2; upload++) {
        await sleep(1_000);
        await node.insert();
        await eventually(() => expect(keptRows()).toEqual([node.rows - 1, node.rows].filter(Boolean)));
      }
      const verified = restore("bun", "-verify", file);
      expect(verified.stdout + verified.stderr).toMatch(phaseMs > 0 ? /is in the future: check the clocks/ : /age \d/);
      expect(verified.status).toBe(phaseMs > 0 ? 1 : 0);
    }
    await node.restart(["-auto-backup", file], -2 * dayMs);
    await node.insert();
    await eventually(() => expect(keptRows()).toEqual([6, 7]));
    const { url } = await startNode("bun", undefined, ["-auto-restore", file]);
    expect(await post(url, "/db/query", ["SELECT count(*) FROM t"])).toContain("[[7]]");
  },
);

test("quolite restore -verify dates a scheduled backup by its last change, not by its upload", async () => {
  const tempDir = workspace();
  const [file, backup] = [join(tempDir, "backup.json"), join(tempDir, "backups/db.gz")];
  writeFileSync(
    file,
    JSON.stringify({ type: "file", interval: "2s", sub: { dir: `${tempDir}/backups`, name: "db.gz" } }),
  );
  const server = await startNode("bun", undefined, ["-auto-backup", file]);
  const beforeMs = Date.now();
  await post(server.url, "/db/execute", ["CREATE TABLE t (a)"]);
  const afterMs = Date.now();
  await eventually(() => expect(server.output).toContain("completed auto upload"));
  utimesSync(backup, new Date(), new Date());
  const pointMs = Date.parse(/restore point (\S+),/.exec(restore("bun", "-verify", file).stdout)?.[1] ?? "");
  expect(pointMs).toBeGreaterThanOrEqual(beforeMs);
  expect(pointMs).toBeLessThanOrEqual(afterMs);
});

test.each([0, 9])(
  "quolite restore -verify fails if a new replica's first LTX file at level %i is corrupt",
  async (level) => {
    const dir = join(workspace(), "replica");
    const server = await startNode("bun", undefined, ["-replicate", `file://${dir}`]);
    await post(server.url, "/db/execute", ["CREATE TABLE t (a)"]);
    await eventually(() => expect(readdirSync(`${dir}/ltx/9`)).toEqual([expect.stringMatching(/\.ltx$/)]));
    await server.end("SIGTERM");
    const key = `ltx/${level}/0000000000000001-0000000000000001.ltx`;
    writeFileSync(join(dir, key), readFileSync(join(dir, key)).fill(7, 120, 130));
    expect(restore("bun", "-verify", `file://${dir}`)).toMatchObject({
      status: 1,
      stderr: expect.stringContaining(key),
    });
  },
);
