/** Every way into and out of a database, with more data than all buffers and credits hold. */
import { createReadStream, existsSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Readable } from "node:stream";
import { createGunzip } from "node:zlib";
import { expect, onTestFinished, test } from "vitest";
import { ask, eventually } from "../../support/cluster-fixture.ts";
import { postFile, requestWithoutTimeout } from "../../support/http-calls.ts";
import { isFullTier } from "../../support/tier.ts";
import { firstInCi, noneInCi } from "../../support/variants.ts";
import { LargeCluster, roles } from "./large-cluster.ts";
import { schema, selectAll } from "./large-table.ts";
import { describeSizes, type Runtimes, type Sweep, waitMsMax } from "./sweep.ts";

type Role = (typeof roles)[number];

/** Declares the tests for the database with this name, or for the default one. Each test leaves the table in the database. */
export function describeWaysInAndOut(database: string | null, runtimes: Runtimes): void {
  describeSizes(database, runtimes, (sweep) => {
    // CI goes through the leader for the default database, and through the follower for the named one.
    const ownRoles: readonly Role[] = isFullTier ? roles : [database === null ? "leader" : "follower"];
    // CI tries compression and loads of text only on the longer way, through the follower.
    const hasAllFormats = database !== null || isFullTier;
    fileLoads(sweep, ownRoles, firstInCi(database === null ? ["sqlite", "sqlite.gz"] : ["sqlite.gz", "sqlite"]));
    for (const role of ownRoles) downloads(sweep, role, hasAllFormats);
    // These move the whole file, whichever database has the table, so CI runs them only once.
    if (database === null || isFullTier) {
      backups(sweep);
      clusterRestores(sweep);
      snapshotTransfer(sweep);
    }
    if (database !== null) copyAndErasure(sweep, noneInCi(ownRoles));
    if (hasAllFormats) textLoads(sweep, ownRoles);
  });
}

function fileLoads(sweep: Sweep, ownRoles: readonly Role[], formats: readonly ("sqlite" | "sqlite.gz")[]): void {
  for (const role of ownRoles)
    for (const format of formats)
      sweep.stream(`a large ${format} file is loaded through the ${role}`, async () => {
        const { cluster, table } = sweep;
        await cluster.clear();
        await cluster.upload(role, "load", await table.file(format));
        await cluster.expectEverywhere(table);
      });
}

function downloads(sweep: Sweep, role: Role, compresses: boolean): void {
  for (const parameters of [
    "fmt=binary",
    "vacuum",
    ...(compresses ? ["compress"] : []),
    ...noneInCi(["fmt=delete", "noleader"]),
    "fmt=sql",
  ])
    sweep.stream(`a large backup with ${parameters} from the ${role} is complete`, async () => {
      const { cluster, table } = sweep;
      const body = await cluster.get(cluster[role], "backup", parameters);
      const plain = parameters === "compress" ? Readable.from(body).compose(createGunzip()) : body;
      if (parameters === "fmt=sql") await table.expectInText(plain, "sql");
      else table.expectInFile(await cluster.save(plain));
    });

  for (const format of firstInCi(["csv", "ndjson", "json"] as const))
    sweep.stream(`a large ${format} export from the ${role} is complete`, async () => {
      const { cluster, table } = sweep;
      const parameters = `q=${encodeURIComponent(selectAll)}${format === "json" ? "" : `&fmt=${format}`}`;
      await table.expectInText(await cluster.get(cluster[role], "query", parameters), format);
    });
}

const replicaOf = (sweep: Sweep): string => `file://${sweep.path("replica")}`;
const planOf = (sweep: Sweep): string => sweep.path("backup.json");

function backups(sweep: Sweep): void {
  test("a large database is uploaded as a scheduled backup and as a replica", async () => {
    const { cluster, peaks } = sweep;
    const sub = { dir: sweep.path("scheduled"), name: "db.gz" };
    writeFileSync(planOf(sweep), JSON.stringify({ version: 1, type: "file", interval: "1s", timeout: "30m", sub }));
    await cluster.processes.end();
    await cluster.start(["-auto-backup", planOf(sweep), "-replicate", replicaOf(sweep)]);
    const hasSnapshot = (): boolean => readdirSync(sweep.path("replica/ltx/9")).some((name) => name.endsWith(".ltx"));
    await eventually(
      () => expect([existsSync(join(sub.dir, sub.name)), hasSnapshot()]).toEqual([true, true]),
      waitMsMax,
    );
    peaks.check("uploads", cluster.leader.server.usage().peakResidentBytes);
    await cluster.processes.end();
    await cluster.start();
  });

  test("quolite restore writes a large database to a file", async () => {
    const { database } = sweep.cluster;
    const path = sweep.path("restored.sqlite");
    onTestFinished(() => rmSync(path, { force: true }));
    const flags = [...(database === null ? [] : ["-d", database]), "-o", path];
    sweep.peaks.check("restore", await sweep.command("restore", ...flags, replicaOf(sweep)));
    sweep.table.expectInFile(path);
  });
}

function clusterRestores(sweep: Sweep): void {
  for (const [flag, sourceOf] of firstInCi([
    ["-restore-from", replicaOf],
    ["-auto-restore", planOf],
  ] as const))
    test(`${flag} starts a new cluster from a large backup`, async () => {
      const restored = await LargeCluster.create(sweep.runtimes.slice(0, 2), sweep.cluster.database);
      onTestFinished(() => restored.end());
      await restored.start([flag, sourceOf(sweep)]);
      await restored.expectEverywhere(sweep.table);
      for (const role of roles) sweep.peaks.check(`${flag}, ${role}`, restored[role].server.usage().peakResidentBytes);
    });

  test("/boot replaces a single node's data with a backup of all databases", async () => {
    const single = await LargeCluster.create(sweep.runtimes.slice(1, 2), sweep.cluster.database);
    onTestFinished(() => single.end());
    await single.leader.start();
    await postFile(`${single.leader.url}/boot`, sweep.path("scheduled/db.gz"));
    await single.expectEverywhere(sweep.table);
    sweep.peaks.check("/boot", single.leader.server.usage().peakResidentBytes);
  });
}

function snapshotTransfer(sweep: Sweep): void {
  sweep.stream("a new node receives a large snapshot", async () => {
    const { cluster, table, runtimes, peaks } = sweep;
    await cluster.manage("leader", "POST", "/snapshot");
    const joiner = await cluster.processes.add(runtimes[2], ["-raft-non-voter"]);
    onTestFinished(async () => {
      await joiner.kill();
      joiner.wipe();
      await ask(cluster.leader, "/remove", { method: "DELETE", body: JSON.stringify({ id: joiner.id }) });
    });
    await joiner.start(["-join", cluster.follower.raftAddress], waitMsMax);
    await cluster.expectEverywhere(table);
    expect(joiner.server.output).toMatch(/snapshot at index \d+ fetched/);
    peaks.check("the new node", joiner.server.usage().peakResidentBytes);
  });
}

/** Returns whether a file of the directory contains the text. */
async function isStoredIn(directory: string, text: string): Promise<boolean> {
  for (const entry of readdirSync(directory, { recursive: true, withFileTypes: true })) {
    if (!entry.isFile()) continue;
    let tail = "";
    for await (const chunk of createReadStream(join(entry.parentPath, entry.name), "latin1")) {
      tail = tail.slice(-text.length) + chunk;
      if (tail.includes(text)) return true;
    }
  }
  return false;
}

function copyAndErasure(sweep: Sweep, ownRoles: readonly Role[]): void {
  for (const role of ownRoles)
    test(`a large database is copied, rewritten and erased through the ${role}`, async () => {
      const { cluster, table } = sweep;
      await cluster.manage(role, "POST", `/databases/copy?from=${cluster.database}&timeout=30m`);
      await cluster.expectEverywhere(table, "copy");
      // Every row gets the word, so the copy no longer shares its pages.
      const rewrite = "UPDATE t SET s = 'SECRET' || 'WORD' || substr(s, 11)";
      const url = `${cluster[role].url}/db/execute${cluster.search("", "copy")}`;
      const { status, text } = await requestWithoutTimeout("POST", url, [rewrite]);
      expect(status, text).toBe(200);
      expect(text).toContain("rows_affected");
      expect(text).not.toContain(`"error"`);
      expect(await isStoredIn(cluster.leader.dir, "SECRETWORD")).toBe(true);
      await cluster.manage(role, "DELETE", "/databases/copy");
      await cluster.manage(role, "POST", "/erase?timeout=30m");
      for (const { id, dir: directory } of cluster.processes.up)
        expect(await isStoredIn(directory, "SECRETWORD"), id).toBe(false);
      await cluster.expectEverywhere(table);
    });
}

const imports = [
  { role: "leader", format: "ndjson" },
  { role: "follower", format: "csv" },
] as const;

/** These come last, because they need more memory than streams, and a process keeps it for a while. */
function textLoads(sweep: Sweep, ownRoles: readonly Role[]): void {
  for (const { role, format } of imports.filter(({ role }) => ownRoles.includes(role)))
    test(`a ${format} file is imported through the ${role}, and both nodes stream its rows as changes`, async () => {
      const { cluster, table, peaks } = sweep;
      await cluster.clear(...schema);
      // An open stream keeps the recording on.
      const recording = (await cluster.get(cluster.leader, "changes", "tables=none"))[Symbol.asyncIterator]();
      const since = /"index":(\d+)/.exec(Buffer.from((await recording.next()).value).toString())?.[1];
      await cluster.upload(role, "import", await table.file(format));
      await cluster.expectEverywhere(table);
      for (const node of cluster.processes.up)
        await peaks.during(`changes of ${format} on ${node.id}`, [node.server], async () => {
          const changes = await cluster.get(node, "changes", `tables=t&since=${since}`);
          await table.expectInText(changes, "changes");
        });
      await recording.return?.();
    });

  // In CI, `body-memory.test.ts` loads a larger script.
  test.each(noneInCi(ownRoles))("a large SQL dump is loaded through the %s", async (role) => {
    const { cluster, tableInMemory } = sweep;
    await cluster.clear();
    await cluster.upload(role, "load", await tableInMemory.file("sql"));
    await cluster.expectEverywhere(tableInMemory);
  });
}
