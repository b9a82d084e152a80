/** The copies that a node saves before it gives up its data, and what an erasure does to them. */
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { expect, test, vi } from "vitest";
import type { Database } from "../../../src/core/client/mod.ts";
import { repairNode } from "../../../src/core/server/mod.ts";
import { ports } from "../../../src/runtime/node/ports.ts";
import { adminToken } from "../../support/cluster-key.ts";
import { configOf } from "../../support/config-fixture.ts";
import { administer, allRows, EmbeddedFleet, freeAddress, shows } from "../../support/embedded-fleet.ts";
import { isKnownPath } from "../../support/known-path.ts";
import { valueInFile } from "../../support/saved-file.ts";

vi.setConfig({ testTimeout: 120_000 });

const numbers = "WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < 3000)";
const allNames = "SELECT group_concat(name, ' ' ORDER BY name) FROM sqlite_databases";

/** A voter with a read replica. Each tenant has a table `t` with rows that contain its secret. */
async function startSite() {
  const hubOptions = { raftAddr: await freeAddress() };
  const started = await EmbeddedFleet.start(hubOptions);
  const { fleet } = started;
  let { hub } = started;
  const member = {
    nodeId: "till",
    raftAddr: await freeAddress(),
    join: [hubOptions.raftAddr],
    clusterKey: fleet.path("key"),
    level: "none",
    raftNonVoter: true,
  };
  let replica = await fleet.node("till", member);
  const path = (name: string): string => fleet.path(`till/${name}`);
  const execute = async (name: string, sql: string): Promise<void> => {
    // Bun's `Request` gives a string no Content-Type.
    const response = await administer(hub, `/db/execute?db=${name}`, new Blob([sql], { type: "text/plain" }));
    expect(await response.text()).not.toContain("error");
  };
  // Bun's recursive `readdirSync` fails at a link to itself.
  const files = (dir = ""): readonly string[] =>
    readdirSync(path(dir), { withFileTypes: true }).flatMap((entry) => {
      if (entry.isDirectory()) return files(`${dir}${entry.name}/`);
      return entry.isFile() ? [`${dir}${entry.name}`] : [];
    });
  return {
    fleet,
    files,
    execute,
    path,
    hub: (): Database => hub,
    replica: (): Database => replica,
    async startReplica(): Promise<void> {
      replica = await fleet.node("till", member);
    },
    async create(name: string, secret = `SECRET-${name}`): Promise<void> {
      await administer(hub, `/databases/${name}`, "{}");
      await execute(name, `CREATE TABLE t AS ${numbers} SELECT '${secret}' AS x FROM s`);
    },
    async erase(name: string): Promise<void> {
      await administer(hub, `/databases/${name}`, "", "DELETE");
      await administer(hub, "/erase", "");
    },
    /** Like `erase`, for an erasure that must end with a doubt. */
    async eraseInDoubt(name: string, doubt: RegExp): Promise<void> {
      await administer(hub, `/databases/${name}`, "", "DELETE");
      const response = await hub.fetch("/erase", {
        method: "POST",
        headers: { Authorization: `Bearer ${adminToken}` },
      });
      expect([response.status, await response.text()]).toEqual([409, expect.stringMatching(doubt)]);
    },
    /** Writes a row to the default database, and waits until the replica has exactly these rows. */
    async write(rows: string): Promise<void> {
      await hub.execute("INSERT INTO t VALUES(?)", rows.split(" ").at(-1) ?? "");
      await shows(replica, rows);
    },
    repair(dir = fleet.path("till")) {
      const flags = ["-node-id", "till", "-raft-addr", member.raftAddr, "-join", hubOptions.raftAddr];
      const config = configOf([...flags, "-cluster-key", member.clusterKey], dir);
      return repairNode(ports, config, { log: () => undefined }, new AbortController().signal);
    },
    valueIn: (name: string, sql: string): unknown => valueInFile(path(name), sql),
    async savedCopies(): Promise<unknown> {
      return JSON.parse(await (await administer(replica, "/status")).text()).store.saved_copies;
    },
    takeImage: (): void => fleet.copy("hub", "image"),
    async restoreHub(replicaState: "running" | "stopped" = "running"): Promise<void> {
      await hub.close();
      // No real restore is over before the replica has missed its leader.
      if (replicaState === "running")
        await expect.poll(async () => (await replica.copyStatus()).hasLeader, { timeout: 30_000 }).toBe(false);
      rmSync(fleet.path("hub"), { recursive: true });
      fleet.copy("image", "hub");
      hub = await fleet.hub("hub", hubOptions);
    },
    /** Restores the hub twice, with one write after each restore, so that the replica saves two copies. */
    async restoreHubTwice(): Promise<void> {
      for (const row of ["first", "second"]) {
        await this.restoreHub();
        // The second hub reuses the term of the first, so its write could overwrite the lost one before the replica notices.
        await shows(replica, "old");
        await this.write(`old ${row}`);
      }
    },
    /** Restores the hub and forces both nodes into a recovered cluster, which makes the replica a survivor. It comes back after `hubWrites`. */
    async recover(hubWrites: number): Promise<void> {
      await replica.close();
      const peers = JSON.stringify([
        { id: "hub", address: hubOptions.raftAddr },
        { id: "till", address: member.raftAddr, non_voter: true },
      ]);
      for (const dir of ["image", "till"]) fleet.write(`${dir}/raft/peers.json`, peers);
      await this.restoreHub("stopped");
      for (let count = 0; count < hubWrites; count++) await hub.execute("UPDATE t SET x = x || ''");
      await this.startReplica();
    },
    /** Returns the replica's files that contain a text. */
    holders(text: string): readonly string[] {
      expect(files().filter((name) => !isKnownPath(name))).toEqual([]);
      // Reading the lock file would release the lock.
      return files().filter((name) => name !== "lock/held" && readFileSync(path(name)).includes(text));
    },
  };
}

test("an erasure in the lost history doesn't count for the new one", async () => {
  const site = await startSite();
  for (const name of ["a", "b"]) await site.create(name);
  site.takeImage();
  for (let count = 0; count < 60; count++) await site.hub().execute("UPDATE t SET x = x || ''");
  await site.erase("a");
  await site.restoreHub();
  await site.write("old new");
  expect(site.holders("SECRET-b")).toContain("replaced.sqlite");
  await site.erase("b");
  expect(site.holders("SECRET-b")).toEqual([]);
});

test("repair creates nothing at a mistyped path", async () => {
  const site = await startSite();
  const typo = site.fleet.path("tlil");
  expect(await site.repair(typo)).toEqual({ ok: false, error: `there is nothing to repair in ${typo}` });
  expect(existsSync(typo)).toBe(false);
});

test("repair moves all of a node's files, but no saved copy and no file of the operator", async () => {
  const site = await startSite();
  await site.replica().close();
  mkdirSync(site.path("changes"), { recursive: true });
  const rows = "changes/0000000000000001.rows";
  for (const name of [rows, "replaced.sqlite", "notes.txt"]) writeFileSync(site.path(name), "");
  expect(await site.repair()).toMatchObject({ ok: true });
  expect(existsSync(site.path(`damaged-1/${rows}`))).toBe(true);
  const left = site.files().filter((name) => !name.startsWith("damaged-1/"));
  expect(left.sort()).toEqual(["lock/held", "notes.txt", "replaced.sqlite"]);
  expect(await site.repair()).toMatchObject({ error: expect.stringContaining("nothing to repair") });
});

test("a second restore keeps the first copy, and /status lists both", async () => {
  const site = await startSite();
  site.takeImage();
  await site.write("old lost");
  await site.restoreHubTwice();
  expect(site.valueIn("replaced-1.sqlite", allRows)).toBe("old lost");
  expect(site.valueIn("replaced.sqlite", allRows)).toBe("old first");
  const listed = (name: string): object => ({
    path: expect.stringContaining(name),
    cause: "replacement",
    size: readFileSync(site.path(name)).length,
  });
  await expect.poll(() => site.savedCopies()).toEqual([listed("replaced-1.sqlite"), listed("replaced.sqlite")]);
});

test("an erasure takes only the dropped databases out of each copy", async () => {
  const site = await startSite();
  for (const name of ["early", "dropped", "renamed", "reused", "template"]) await site.create(name);
  await administer(site.hub(), "/databases/clone?from=template", "{}");
  await site.execute("clone", "UPDATE t SET x = 'SECRET-clone' WHERE rowid % 2");
  await site.erase("early");
  site.takeImage();
  await site.create("lost");
  await site.create("brief");
  await site.erase("brief");
  await site.write("old lost");
  await site.restoreHubTwice();
  await administer(site.hub(), "/databases/renamed", '{"name": "moved"}', "PATCH");
  for (const name of ["reused", "clone", "dropped"]) await administer(site.hub(), `/databases/${name}`, "", "DELETE");
  await site.create("reused", "NEW-TENANT");
  await site.create("renamed", "NEW-TENANT");
  await site.eraseInDoubt("renamed", /on node till, .*replaced-1.sqlite .* either lost or dropped: lost\./);
  for (const name of ["dropped", "reused", "clone"]) expect(site.holders(`SECRET-${name}`), name).toEqual([]);
  expect(site.valueIn("replaced-1.sqlite", allNames)).toBe("lost renamed template");
  expect(site.valueIn("replaced.sqlite", allNames)).toBe("renamed template");
  expect(site.valueIn("replaced-1.sqlite", allRows)).toBe("old lost");
  await administer(site.hub(), "/db/load", new Blob([readFileSync(site.path("replaced-1.sqlite"))]));
  const query = encodeURIComponent("SELECT x, count(*) FROM t GROUP BY x");
  for (const name of ["lost", "template"]) {
    const rows = await administer(site.hub(), `/db/query?db=${name}&q=${query}`);
    expect(await rows.text()).toContain(`[["SECRET-${name}",3000]]`);
  }
});

test("of the databases that a returning replica misses, only the dropped one is erased from the copy that it saves", async () => {
  const site = await startSite();
  for (const name of ["a", "b"]) await site.create(name);
  site.takeImage();
  await site.create("lost");
  await site.write("old lost");
  await site.replica().close();
  await site.restoreHub("stopped");
  await administer(site.hub(), "/databases/b", "", "DELETE");
  await site.startReplica();
  await site.write("old new");
  await site.eraseInDoubt("a", /either lost or dropped: lost\./);
  expect(site.holders("SECRET-b")).toEqual([]);
  expect(site.valueIn("replaced.sqlite", allNames)).toBe("lost");
  rmSync(site.path("replaced.sqlite"));
  await administer(site.hub(), "/erase", "");
});

test.for([
  ["shorter", 40],
  ["longer", 0],
] as const)("an erasure spares the lost databases of a survivor with a %s log", async ([, hubWrites]) => {
  const site = await startSite();
  for (const name of ["a", "b"]) await site.create(name);
  site.takeImage();
  await site.create("lost");
  await site.write("old lost");
  await site.recover(hubWrites);
  await site.write("old new");
  await site.eraseInDoubt("b", /either lost or dropped: lost\./);
  expect(site.holders("SECRET-b")).toEqual([]);
  const [copy = ""] = site.holders("SECRET-lost").filter((name) => name.startsWith("before-recovery-"));
  expect(site.valueIn(copy, allNames)).toBe("a lost");
});

test("an erasure reports a copy that is corrupt, and keeps it", async () => {
  const site = await startSite();
  await site.create("a");
  const backup = Buffer.from(await (await administer(site.hub(), "/db/backup")).arrayBuffer());
  writeFileSync(site.path("replaced.sqlite"), backup.fill(7, 100, 4096));
  await site.eraseInDoubt("a", /replaced.sqlite is corrupt/);
  expect(site.holders("SECRET-a")).toEqual(["replaced.sqlite"]);
});

test("the files of a repaired node stay, and are a doubt from the first erasure that they lack", async () => {
  const site = await startSite();
  for (const name of ["a", "b"]) await site.create(name);
  await site.erase("a");
  await site.replica().close();
  await site.repair();
  site.fleet.lines.length = 0;
  await site.startReplica();
  await expect.poll(() => site.fleet.lines.join("\n"), { timeout: 30_000 }).toMatch(/^till .* are erased/m);
  await expect.poll(() => site.savedCopies()).toMatchObject([{ cause: "repair" }]);
  expect(site.holders("SECRET-b")).toContain("damaged-1/db.sqlite");
  await site.eraseInDoubt("b", /damaged-1 has the files of a damaged node/);
  expect(site.holders("SECRET-b")).toContain("damaged-1/db.sqlite");
  rmSync(site.path("damaged-1"), { recursive: true });
  await administer(site.hub(), "/erase", "");
  expect(site.holders("SECRET-b")).toEqual([]);
});

/** A link to itself can't be opened by any user, so it stands for a file that belongs to another one. */
const makeInaccessible = (path: string): void => symlinkSync(path, path);

test.skipIf(process.platform === "win32")(
  "an inaccessible copy stops neither the node nor its other erasures",
  async () => {
    const site = await startSite();
    for (const name of ["a", "b"]) await site.create(name);
    await site.replica().close();
    mkdirSync(site.path("damaged-1"));
    for (const name of ["damaged-1/log", "replaced.sqlite"]) makeInaccessible(site.path(name));
    await site.startReplica();
    await expect.poll(() => site.savedCopies()).toMatchObject([{ cause: "replacement" }, { cause: "repair" }]);
    for (const name of ["a", "b"]) {
      await administer(site.hub(), `/databases/${name}`, "", "DELETE");
      await expect(administer(site.hub(), "/erase?timeout=1s", "")).rejects.toThrow();
      await expect.poll(() => site.holders(`SECRET-${name}`), { timeout: 30_000 }).toEqual([]);
    }
    expect(site.fleet.lines.join()).toContain("erasures wait until the saved copies can be checked or are deleted");
    for (const name of ["damaged-1/log", "replaced.sqlite"]) rmSync(site.path(name));
    await administer(site.hub(), "/erase", "");
  },
);

test("a file or a directory that only has the name of the other form is no saved copy", async () => {
  const site = await startSite();
  await site.create("a");
  writeFileSync(site.path("damaged-1"), "notes");
  mkdirSync(site.path("replaced.sqlite"));
  writeFileSync(site.path("replaced.sqlite/db.sqlite"), "");
  await administer(site.hub(), "/databases/a", "", "DELETE");
  await administer(site.hub(), "/erase", "");
  expect(await site.savedCopies()).toBeUndefined();
});

test("a lost database that was loaded back and then dropped is erased from the copy", async () => {
  const site = await startSite();
  await site.create("a");
  site.takeImage();
  await site.create("lost");
  await site.write("old lost");
  await site.restoreHub();
  await site.write("old new");
  await administer(site.hub(), "/db/load", new Blob([readFileSync(site.path("replaced.sqlite"))]));
  await site.erase("lost");
  expect(site.holders("SECRET-lost")).toEqual([]);
  expect(site.valueIn("replaced.sqlite", allNames)).toBe("a");
});
