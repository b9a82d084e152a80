/** Every way into and out of a database, with more data than all buffers and credits hold. */
import { createReadStream, existsSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Readable } from "node:stream";
import { setTimeout } from "node:timers/promises";
import { createGunzip } from "node:zlib";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { ask, eventually } from "../../support/cluster-fixture.ts";
import { execute, postFile } from "../../support/http-calls.ts";
import { open } from "../../support/packaged-library.ts";
import { commandFor, ServerProcess } from "../../support/server-process.ts";
import { isFullTier } from "../../support/tier.ts";
import { LargeCluster, roles } from "./large-cluster.ts";
import { Digest, digestOfFile, digestOfText, LargeTable, type Row, schema, selectAll } from "./large-table.ts";
import { PeakMemory } from "./peak-memory.ts";

type Runtime = "node" | "bun" | "deno";

/** The runtimes of the leader, the follower and a node that joins later. The leader's also runs the commands. */
type Runtimes = readonly [Runtime, Runtime, Runtime];

const sizes = [64, ...(process.env.QUOLITE_MEGABYTES === undefined ? [] : [Number(process.env.QUOLITE_MEGABYTES)])];
/** SQL text must fit into `-http-body-max`. */
const sqlMegabytesMax = 200;
const waitMsMax = 1_800_000;

/** What the tests of one size share. They run in order, and each leaves the table in the database. */
class Sweep {
  readonly runtimes: Runtimes;
  readonly peaks: PeakMemory;
  cluster!: LargeCluster;
  table!: LargeTable;

  constructor(runtimes: Runtimes, peaks: PeakMemory) {
    this.runtimes = runtimes;
    this.peaks = peaks;
  }

  path(name: string): string {
    return join(this.cluster.processes.tempDir, name);
  }

  /** Declares a test whose memory must not depend on the size, and during which no election may happen. */
  stream(title: string, work: () => Promise<void>): void {
    test(title, async () => {
      const { leader, follower } = this.cluster;
      const term = await this.#term();
      await this.peaks.during(title, [leader.server, follower.server], work);
      expect(await this.#term(), "the Raft term").toBe(term);
    });
  }

  async #term(): Promise<number> {
    return JSON.parse((await ask(this.cluster.leader, "/status")).text).store.raft.term;
  }

  /** Runs the shell through the follower, and returns its peak memory. */
  shell(...lines: readonly string[]): Promise<number> {
    const { follower, database } = this.cluster;
    return this.command("sql", "-p", String(follower.ports.http), ...(database ? ["-d", database] : []), ...lines);
  }

  /** Runs a subcommand of quolite, and returns its peak memory. */
  async command(...args: readonly string[]): Promise<number> {
    const [runtime] = this.runtimes;
    const command = () => [...commandFor(runtime, `src/runtime/${runtime}/main.ts`), ...args];
    const child = await ServerProcess.launch({ runtime, dir: "", command });
    let peakBytes = 0;
    for (; !child.isOver; await setTimeout(50)) peakBytes = Math.max(peakBytes, child.usage().peakResidentBytes);
    expect(await child.ended, child.output).toBe(0);
    return peakBytes;
  }
}

/** Declares all tests for the database with this name, or for the default one. */
export function describeWaysInAndOut(database: string | null, runtimes: Runtimes): void {
  const peaks = new PeakMemory();
  describe.each(sizes)("a table of %d MB", { timeout: 2 * waitMsMax }, (megabytes) => {
    const sweep = new Sweep(runtimes, peaks);
    beforeAll(async () => {
      sweep.cluster = await LargeCluster.create(runtimes.slice(0, 2), database);
      await sweep.cluster.start();
      if (database !== null) await sweep.cluster.manage("leader", "POST", `/databases/${database}`);
      sweep.table = new LargeTable(sweep.cluster.processes.tempDir, megabytes);
    }, waitMsMax);
    afterAll(() => sweep.cluster.end());

    fileLoads(sweep);
    for (const role of roles) downloads(sweep, role);
    restores(sweep);
    snapshotTransfer(sweep);
    if (database !== null) copyAndErasure(sweep);
    if (isFullTier) clients(sweep);
    textLoads(sweep, megabytes);
  });
}

/** For the slowest operations, CI goes only through the follower, which also runs the leader's part. */
const slowRoles = isFullTier ? roles : (["follower"] as const);

function fileLoads(sweep: Sweep): void {
  for (const role of roles)
    for (const format of slowRoles.some((one) => one === role)
      ? (["sqlite", "sqlite.gz"] as const)
      : (["sqlite"] as const))
      sweep.stream(`a large ${format} file is loaded through the ${role}`, async () => {
        const { cluster, table } = sweep;
        await cluster.clear();
        await cluster.upload(role, "load", await table.file(format));
        await cluster.expectEverywhere(table.digest);
      });
}

function downloads(sweep: Sweep, role: (typeof roles)[number]): void {
  for (const parameters of ["fmt=binary", "fmt=delete", "vacuum", "compress", "noleader", "fmt=sql"])
    sweep.stream(`a large backup with ${parameters} from the ${role} is complete`, async () => {
      const { cluster, table } = sweep;
      const body = await cluster.get(cluster[role], "backup", parameters);
      const plain = parameters === "compress" ? Readable.from(body).compose(createGunzip()) : body;
      const digest = parameters === "fmt=sql" ? digestOfText(plain, "sql") : cluster.digestOfDownload(plain);
      expect(await digest).toBe(table.digest);
    });

  for (const format of ["csv", "ndjson", "json"] as const)
    sweep.stream(`a large ${format} export from the ${role} is complete`, async () => {
      const { cluster, table } = sweep;
      const parameters = `q=${encodeURIComponent(selectAll)}${format === "json" ? "" : `&fmt=${format}`}`;
      expect(await digestOfText(await cluster.get(cluster[role], "query", parameters), format)).toBe(table.digest);
    });
}

function restores(sweep: Sweep): void {
  const replica = (): string => `file://${sweep.path("replica")}`;
  const plan = (): string => sweep.path("backup.json");

  test("a large database is uploaded as a scheduled backup and as a replica", async () => {
    const { cluster, peaks } = sweep;
    const sub = { dir: sweep.path("scheduled"), name: "db.gz" };
    writeFileSync(plan(), JSON.stringify({ version: 1, type: "file", interval: "1s", timeout: "30m", sub }));
    await cluster.processes.end();
    await cluster.start(["-auto-backup", plan(), "-replicate", replica()]);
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
    sweep.peaks.check("restore", await sweep.command("restore", ...flags, replica()));
    expect(digestOfFile(path)).toBe(sweep.table.digest);
  });

  for (const [flag, source] of [
    ["-auto-restore", plan],
    ["-restore-from", replica],
  ] as const)
    test(`${flag} starts a new cluster from a large backup`, async () => {
      const restored = await LargeCluster.create(sweep.runtimes.slice(0, 2), sweep.cluster.database);
      onTestFinished(() => restored.end());
      await restored.start([flag, source()]);
      await restored.expectEverywhere(sweep.table.digest);
      for (const role of roles) sweep.peaks.check(`${flag}, ${role}`, restored[role].server.usage().peakResidentBytes);
    });

  test("/boot replaces a single node's data with a backup of all databases", async () => {
    const single = await LargeCluster.create(sweep.runtimes.slice(1, 2), sweep.cluster.database);
    onTestFinished(() => single.end());
    await single.leader.start();
    await postFile(`${single.leader.url}/boot`, sweep.path("scheduled/db.gz"));
    await single.expectEverywhere(sweep.table.digest);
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
    await cluster.expectEverywhere(table.digest);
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

function copyAndErasure(sweep: Sweep): void {
  for (const role of slowRoles)
    test(`a large database is copied, rewritten and erased through the ${role}`, async () => {
      const { cluster, table } = sweep;
      await cluster.manage(role, "POST", `/databases/copy?from=${cluster.database}&timeout=30m`);
      await cluster.expectEverywhere(table.digest, "copy");
      // Every row gets the word, so the copy no longer shares its pages.
      const rewrite = "UPDATE t SET s = 'SECRET' || 'WORD' || substr(s, 11)";
      await execute(cluster[role].url, [rewrite], cluster.search("", "copy"));
      expect(await isStoredIn(cluster.leader.dir, "SECRETWORD")).toBe(true);
      await cluster.manage(role, "DELETE", "/databases/copy");
      await cluster.manage(role, "POST", "/erase?timeout=30m");
      for (const { id, dir: directory } of cluster.processes.up)
        expect(await isStoredIn(directory, "SECRETWORD"), id).toBe(false);
      await cluster.expectEverywhere(table.digest);
    });
}

/** The manual's advice for large imports, because Node's `fetch` waits only five minutes for a response. */
function fetchWithoutTimeout(url: string, init: RequestInit): Promise<Response> {
  const dispatch = (options: object, handler: object): boolean =>
    Reflect.get(globalThis, Symbol.for("undici.globalDispatcher.1")).dispatch(
      { ...options, headersTimeout: 0, bodyTimeout: 0 },
      handler,
    );
  return fetch(url, { ...init, dispatcher: { dispatch } } as RequestInit);
}

function clients(sweep: Sweep): void {
  test("the shell restores, backs up, dumps and imports a large table", async () => {
    const { cluster, table } = sweep;
    const shell = async (name: string, rest: string) => sweep.peaks.check(name, await sweep.shell(`${name} ${rest}`));
    const path = sweep.path("shell.out");
    onTestFinished(() => rmSync(path, { force: true }));
    await cluster.clear();
    await shell(".restore", await table.file("sqlite"));
    await shell(".backup", path);
    expect(digestOfFile(path)).toBe(table.digest);
    await shell(".dump", path);
    expect(await digestOfText(createReadStream(path), "sql")).toBe(table.digest);
    await cluster.clear(...schema);
    await shell(".import", `${await table.file("csv")} t`);
    await cluster.expectEverywhere(table.digest);
  });

  test.each(["embedded", "remote"])(
    "the %s library imports, streams the changes of, iterates over and backs up a large table",
    async (kind) => {
      const { cluster, table } = sweep;
      const dir = sweep.path("embedded");
      const root = await (kind === "remote"
        ? open({ url: cluster.follower.url, fetch: fetchWithoutTimeout })
        : open({ dir, changesKeep: 4e9 }));
      onTestFinished(async () => {
        await root.close();
        rmSync(dir, { recursive: true, force: true });
      });
      if (kind === "embedded" && cluster.database !== null) await root.databases.create(cluster.database);
      const db = cluster.database === null ? root : root.database(cluster.database);
      await db.batch(["DROP TABLE IF EXISTS t", ...schema]);
      const changes = db.changes({ tables: ["t"] })[Symbol.asyncIterator]();
      await changes.next();
      await db.import("t", Readable.toWeb(createReadStream(await table.file("csv"))) as ReadableStream<Uint8Array>);

      const [changed, iterated] = [new Digest(), new Digest()];
      for await (const event of { [Symbol.asyncIterator]: () => changes }) {
        expect(event.type).not.toBe("reset");
        if (event.type === "commit")
          for (const one of event.events) if ("after" in one) changed.add(one.after as unknown as Row);
        if (changed.rows >= table.rows) break;
      }
      for await (const row of db.iterate<Row>(selectAll)) iterated.add(row);
      expect([changed.text, iterated.text]).toEqual([table.digest, table.digest]);
      const { body } = await root.fetch(`/db/backup${cluster.search()}`);
      expect(body && (await cluster.digestOfDownload(body))).toBe(table.digest);
    },
  );
}

/** These come last, because they need more memory than streams, and a process keeps it for a while. */
function textLoads(sweep: Sweep, megabytes: number): void {
  for (const [role, format] of [
    ["leader", "ndjson"],
    ["follower", "csv"],
  ] as const)
    test(`a ${format} file is imported through the ${role}, and both nodes stream its rows as changes`, async () => {
      const { cluster, table, peaks } = sweep;
      await cluster.clear(...schema);
      // An open stream keeps the recording on.
      const recording = (await cluster.get(cluster.leader, "changes", "tables=none"))[Symbol.asyncIterator]();
      const since = /"index":(\d+)/.exec(Buffer.from((await recording.next()).value).toString())?.[1];
      await cluster.upload(role, "import", await table.file(format));
      await cluster.expectEverywhere(table.digest);
      for (const node of cluster.processes.up)
        await peaks.during(`changes of ${format} on ${node.id}`, [node.server], async () => {
          const changes = await cluster.get(node, "changes", `tables=t&since=${since}`);
          expect(await digestOfText(changes, "changes", table.rows), node.id).toBe(table.digest);
        });
      await recording.return?.();
    });

  test.each(slowRoles)("a large SQL dump is loaded through the %s", async (role) => {
    const { cluster } = sweep;
    const size = Math.min(megabytes, sqlMegabytesMax);
    if (sweep.table.rows > size * 2_000) sweep.table = new LargeTable(cluster.processes.tempDir, size);
    await cluster.clear();
    await cluster.upload(role, "load", await sweep.table.file("sql"));
    await cluster.expectEverywhere(sweep.table.digest);
  });

  // The shell holds a whole result in memory, so it gets the table of the SQL loads.
  if (isFullTier)
    test("the shell exports a large result to a CSV file", async () => {
      const path = sweep.path("export.csv");
      await sweep.shell(".mode csv", `.once ${path}`, selectAll);
      expect(await digestOfText(createReadStream(path), "csv")).toBe(sweep.table.digest);
    });
}
