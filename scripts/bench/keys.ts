/**
 * Measures the processor time that idempotency keys add to the inserts of `quolite/client`. The baseline is the same client, with the
 * key removed from each request. `npm run bench -- keys PATTERN` measures only the rows that match.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { open } from "../../src/runtime/node/library.ts";
import { ClusterProcess } from "../../test/support/cluster-process.ts";
import { median } from "./report.ts";

const rows = [
  { name: "1 node, 1 writer", nodes: 1, writers: 1, tenants: 0 },
  { name: "1 node, 16 writers", nodes: 1, writers: 16, tenants: 0 },
  { name: "3 nodes, 16 writers through a follower", nodes: 3, writers: 16, tenants: 0 },
  { name: "200 tenants, created by the client", nodes: 1, writers: 16, tenants: 200 },
  { name: "200 tenants that had data before their first key", nodes: 1, writers: 16, tenants: 200, isLate: true },
];
const [warmUpTurns, turns, writesPerTurn] = [5, 9, 1000];

let hasKeys = false;
let keyedCount = 0;
const send = globalThis.fetch;
globalThis.fetch = (url, init) => {
  const inner = typeof init?.body === "string" ? /^\{"once":.*?"request":(.*)\}$/s.exec(init.body)?.[1] : undefined;
  if (hasKeys && inner !== undefined) keyedCount++;
  return send(url, hasKeys || inner === undefined ? init : { ...init, body: inner });
};

/** Starts a cluster, and returns a function that measures the milliseconds per write of its nodes, and of nodes and client. */
async function prepare(
  { nodes, writers, tenants, isLate = false }: (typeof rows)[number],
  withKeys: boolean,
  stack: AsyncDisposableStack,
) {
  const tempDir = stack.adopt(mkdtempSync(join(tmpdir(), "quolite-bench-")), (made) =>
    rmSync(made, { recursive: true }),
  );
  const cluster = await ClusterProcess.form({ runtimes: Array(nodes).fill("node"), tempDir });
  stack.defer(() => cluster.end());
  const db = await open({ url: (nodes === 1 ? await cluster.leader() : await cluster.follower()).url });
  stack.defer(() => db.close());
  const names = Array.from({ length: tenants }, (_, at) => `t${at}`);
  for (const name of names) await db.databases.create(name);
  const databases = tenants === 0 ? [db] : names.map((name) => db.database(name));
  for (const [at, database] of databases.entries()) {
    hasKeys = withKeys && !isLate;
    await database.execute("CREATE TABLE events(id INTEGER PRIMARY KEY, name)");
    await database.execute(`INSERT INTO events VALUES(1, zeroblob(${at * 1000}))`);
    hasKeys = withKeys;
    await database.execute("INSERT INTO events(name) VALUES('first')");
  }
  const nodesMs = (): number => cluster.up.reduce((sum, { server }) => sum + server.usage().cpuMs, 0);
  return async () => {
    hasKeys = withKeys;
    const [beforeMs, before, keyedBefore] = [nodesMs(), process.cpuUsage(), keyedCount];
    let next = 0;
    const writer = async (): Promise<void> => {
      while (next++ < writesPerTurn)
        await databases[(next * 37) % databases.length]?.execute("INSERT INTO events(name) VALUES(?)", "fiona");
    };
    await Promise.all(Array.from({ length: writers }, writer));
    const [usedMs, { user, system }] = [nodesMs() - beforeMs, process.cpuUsage(before)];
    if (keyedCount - keyedBefore !== (withKeys ? writesPerTurn : 0))
      throw new Error("expected keys on exactly one side");
    return { nodes: usedMs / writesPerTurn, all: (usedMs + (user + system) / 1000) / writesPerTurn };
  };
}

for (const row of rows.filter(({ name }) => new RegExp(process.argv[2] ?? "").test(name))) {
  await using stack = new AsyncDisposableStack();
  const [plain, keyed] = [await prepare(row, false, stack), await prepare(row, true, stack)];
  const pairs = [];
  for (let turn = 0; turn < warmUpTurns + turns; turn++) pairs.push([await plain(), await keyed()] as const);
  const counted = pairs.slice(warmUpTurns);
  const figure = (part: "nodes" | "all"): string =>
    `${median(counted.map(([a, b]) => b[part] / a[part])).toFixed(2)} of ${median(counted.map(([a]) => a[part])).toFixed(2)} ms`;
  console.log(`${row.name}: nodes ${figure("nodes")}, nodes and client ${figure("all")}`);
}
