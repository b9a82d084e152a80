/** Bodies of 200 MiB, and the memory that a node may need for one. */
import { Readable } from "node:stream";
import { expect } from "vitest";
import { ask, eventually, execute, idleCluster, numberOf } from "../../support/cluster-fixture.ts";
import type { ClusterProcess } from "../../support/cluster-process.ts";
import { longRaftTimeouts } from "../../support/raft-timeouts.ts";
import type { RuntimeName } from "../../support/server-process.ts";

const mebibyte = 1024 * 1024;
/** What a node may need besides one copy of the body. A second copy would exceed it, because an idle node takes 100 MiB, or 210 on Deno. */
const otherBytesMax = (runtime: string, isLeader: boolean): number =>
  (runtime === "deno" && isLeader ? 380 : 250) * mebibyte;
/** Node and Deno keep freed memory unless they have these settings from docs/reference/limits.md. */
const returningFreedMemory = (runtime: RuntimeName): readonly string[] => [
  "env",
  "MALLOC_MMAP_THRESHOLD_=131072",
  ...(runtime === "node" ? ["NODE_OPTIONS=--max-semi-space-size=8"] : []),
];
/** What they may need without those settings. */
export const bytesMaxWithoutSetting: typeof otherBytesMax = (_, isLeader) => (isLeader ? 450 : 320) * mebibyte;
/** Long rows load in seconds. */
const rowBytes = 20_000;
const rowCount = Math.floor((200 * mebibyte) / (rowBytes + 30));
export const text = "abcdefghij".repeat(rowBytes / 10);

export function fileOf(start: string, line: (id: number) => string, end = ""): Buffer {
  const lines = Array.from({ length: rowCount }, (_, at) => Buffer.from(`${line(at + 1)}\n`));
  return Buffer.concat([Buffer.from(start), ...lines, Buffer.from(end)]);
}

export const script = (): Buffer =>
  fileOf(
    "BEGIN; CREATE TABLE t(id INTEGER PRIMARY KEY, s TEXT);\n",
    (id) => `INSERT INTO t VALUES(${id},'${text}');`,
    "CREATE INDEX ts ON t(substr(s, 1, 100)); COMMIT;\n",
  );

interface Route {
  readonly via: "leader" | "follower";
  /** Undefined for the default database. */
  readonly database?: string;
  readonly hasLength: boolean;
}

/** Each pair of choices occurs once. */
export const routes: readonly Route[] = [
  { via: "follower", database: "a", hasLength: true },
  { via: "leader", hasLength: true },
  { via: "follower", hasLength: false },
  { via: "leader", database: "b", hasLength: false },
];

/** Sending a file on every route takes minutes of CPU time, and the full tier runs four test files at a time. */
export const timeout = 900_000;

/** Sends a file, waits until every node has its rows, and checks each node's peak memory. */
export async function send(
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

/** Starts three nodes whose allocators return freed memory. */
export async function startThree(runtime: RuntimeName): Promise<ClusterProcess> {
  const under = runtime === "bun" ? [] : returningFreedMemory(runtime);
  const cluster = await idleCluster([runtime, runtime, runtime], longRaftTimeouts, under);
  await cluster.formUp();
  return cluster;
}
