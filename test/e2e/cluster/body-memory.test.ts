import { Readable } from "node:stream";
import { gzipSync } from "node:zlib";
import { describe, expect, test } from "vitest";
import { ask, eventually, execute, idleCluster, numberOf, startCluster } from "../../support/cluster-fixture.ts";
import type { ClusterProcess } from "../../support/cluster-process.ts";
import { postOf } from "../../support/node-fixture.ts";
import { longRaftTimeouts } from "../../support/raft-timeouts.ts";
import { isFullTier, runtimesFor } from "../../support/tier.ts";

const mebibyte = 1024 * 1024;
/** What a node may need besides one copy of the body. A second copy would exceed it, because an idle node takes 100 MiB, or 210 on Deno. */
const otherBytesMax = (runtime: string, isLeader: boolean): number =>
  (runtime === "deno" && isLeader ? 380 : 250) * mebibyte;
/** Node and Deno allocate with glibc, which keeps freed memory unless it has this setting from docs/limits.md. */
const returningFreedMemory = ["env", "MALLOC_MMAP_THRESHOLD_=131072"];
/** What they may need without that setting. */
const bytesMaxWithoutSetting: typeof otherBytesMax = (_, isLeader) => (isLeader ? 450 : 320) * mebibyte;
/** Long rows load in seconds. */
const rowBytes = 20_000;
const rowCount = Math.floor((200 * mebibyte) / (rowBytes + 30));
const text = "abcdefghij".repeat(rowBytes / 10);

function fileOf(start: string, line: (id: number) => string, end = ""): Buffer {
  const lines = Array.from({ length: rowCount }, (_, at) => Buffer.from(`${line(at + 1)}\n`));
  return Buffer.concat([Buffer.from(start), ...lines, Buffer.from(end)]);
}

const script = (): Buffer =>
  fileOf(
    "BEGIN; CREATE TABLE t(id INTEGER PRIMARY KEY, s TEXT);\n",
    (id) => `INSERT INTO t VALUES(${id},'${text}');`,
    "CREATE INDEX ts ON t(substr(s, 1, 100)); COMMIT;\n",
  );

/** Returns the script's database, as a separate node backs it up. */
async function databaseFile(): Promise<Buffer> {
  const node = (await startCluster(["bun"])).node(1);
  await ask(node, "/db/load", { method: "POST", body: script() } as RequestInit);
  return Buffer.from(await (await fetch(`${node.url}/db/backup`)).arrayBuffer());
}

interface Route {
  readonly via: "leader" | "follower";
  /** Undefined for the default database. */
  readonly database?: string;
  readonly hasLength: boolean;
}

/** Each pair of choices occurs once. */
const routes: readonly Route[] = [
  { via: "follower", database: "a", hasLength: true },
  { via: "leader", hasLength: true },
  { via: "follower", hasLength: false },
  { via: "leader", database: "b", hasLength: false },
];

/** Sends a file, waits until every node has its rows, and checks each node's peak memory. */
async function send(
  cluster: ClusterProcess,
  path: string,
  file: Buffer,
  route: Route,
  plainBytes = file.length,
  allowed = otherBytesMax,
) {
  const node = await (route.via === "leader" ? cluster.leader() : cluster.follower());
  const database = route.database === undefined ? "" : `&db=${route.database}`;
  if (route.database !== undefined) await ask(node, `/databases/${route.database}`, { method: "POST" });
  const dropped = await execute(node, ["DROP TABLE IF EXISTS t"], `?${database}`);
  expect(dropped.text).not.toContain("error");
  const body = route.hasLength ? file : Readable.toWeb(Readable.from([file]));
  const answer = await ask(node, `${path}timeout=280s${database}`, {
    method: "POST",
    body,
    duplex: "half",
  } as RequestInit);
  expect([answer.status, answer.text]).toEqual([200, expect.not.stringContaining("error")]);
  for (const member of cluster.up) {
    const last = `SELECT id FROM t WHERE rowid = ${rowCount} AND s = '${text}'`;
    await eventually(async () => expect(await numberOf(member, last, `?level=none${database}`)).toBe(rowCount));
    const { peakResidentBytes } = member.server.usage();
    expect(peakResidentBytes, `${member.id} after ${JSON.stringify(route)}`).toBeLessThan(
      plainBytes + allowed(member.runtime, member === (await cluster.leader())),
    );
  }
}

describe.each(runtimesFor("bun"))("no node on %s keeps a second copy of a 200 MiB body", (runtime) => {
  async function start(): Promise<ClusterProcess> {
    const under = runtime === "bun" ? [] : returningFreedMemory;
    const cluster = await idleCluster([runtime, runtime, runtime], longRaftTimeouts, under);
    await cluster.formUp();
    return cluster;
  }

  test("loading a 200 MiB SQL script keeps only one copy of it in each node's memory", async () => {
    const [cluster, file] = [await start(), script()];
    for (const route of isFullTier ? routes : routes.filter((_, at) => at % 3 === 0))
      await send(cluster, "/db/load?", file, route);
    // The writer has its usual page cache again.
    const asked = await ask(
      await cluster.leader(),
      "/db/request?db=b",
      postOf(["DELETE FROM t WHERE 0", "PRAGMA cache_size"]),
    );
    expect(asked.text).toContain('"values":[[-16384]]');
  });

  if (!isFullTier) return;

  if (runtime !== "bun")
    test("with glibc's default settings, loading a 200 MiB SQL script keeps only one copy plus freed memory", async () => {
      const [cluster, file] = [await startCluster([runtime, runtime, runtime], longRaftTimeouts), script()];
      for (const route of routes) await send(cluster, "/db/load?", file, route, file.length, bytesMaxWithoutSetting);
    });

  test("loading a gzipped 200 MiB SQL script keeps only one copy of it in each node's memory", async () => {
    const [cluster, file] = [await start(), script()];
    // Level 0 makes the compressed body as long as the script.
    for (const [at, route] of routes.entries())
      await send(cluster, "/db/load?", gzipSync(file, { level: at % 2 }), route, file.length);
  });

  test.each([
    ["CSV", () => fileOf("id,s\n", (id) => `${id},${text}`)],
    ["NDJSON", () => fileOf("", (id) => `{"id":${id},"s":"${text}"}`)],
  ])("importing 200 MiB of %s keeps only one copy of it in each node's memory", async (_, make) => {
    const [cluster, file] = [await start(), make()];
    for (const route of routes) await send(cluster, "/db/import?table=t&", file, route);
  });

  test("loading a 200 MiB SQLite file keeps only one copy of it in each node's memory", async () => {
    const cluster = await start();
    const file = await databaseFile();
    // The default database comes first, because its file would replace the named ones.
    for (const route of routes.toSorted((one, other) => (one.database ?? "").localeCompare(other.database ?? "")))
      await send(cluster, "/db/load?", file, route);
  });
});
