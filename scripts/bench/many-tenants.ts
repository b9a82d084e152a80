/**
 * Measures what many tenants cost a node: its processor time and the bytes that it writes, for each operation on all of them. Compare two
 * sizes to find what grows faster than the number of tenants. Needs Linux.
 * `npm run bench -- many-tenants [--tenants 100000 --runtime node|bun|deno|compiled --prefix t]`
 * `--prefix`: the tenants to migrate. `t-0` selects a sixteenth of them.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { open } from "../../src/runtime/node/library.ts";
import { ClusterProcess, type MemberProcess } from "../../test/support/cluster-process.ts";
import { runtimeNamed } from "../../test/support/server-process.ts";

const { values } = parseArgs({
  options: {
    tenants: { type: "string", default: "100000" },
    runtime: { type: "string", default: "bun" },
    prefix: { type: "string", default: "t" },
  },
});
const [tenantCount, runtime] = [Number(values.tenants), runtimeNamed(values.runtime)];
const clientCount = 64;
const steps = [
  `CREATE TABLE users(id INTEGER PRIMARY KEY, name TEXT);
   CREATE TABLE orders(id INTEGER PRIMARY KEY, user_id REFERENCES users, total REAL);
   CREATE INDEX orders_by_user ON orders(user_id)`,
  "ALTER TABLE users ADD COLUMN email TEXT; CREATE TABLE notes(body TEXT)",
];

async function measure(title: string, node: MemberProcess, run: () => Promise<unknown>): Promise<void> {
  const [before, startedMs] = [node.isUp ? node.server.usage() : { cpuMs: 0, writtenBytes: 0 }, performance.now()];
  const note = await run();
  const { cpuMs, writtenBytes, peakResidentBytes } = node.server.usage();
  const cells = [
    `${((cpuMs - before.cpuMs) / 1000).toFixed(2)} s of CPU`,
    `${((performance.now() - startedMs) / 1000).toFixed(1)} s elapsed`,
    `${((writtenBytes - before.writtenBytes) / 1e6).toFixed(1)} MB written`,
    `${Math.round(peakResidentBytes / 1e6)} MB peak RSS`,
  ];
  console.log(title.padEnd(20) + cells.map((cell) => cell.padStart(20)).join(""), note ?? "");
}

async function ask(node: MemberProcess, method: string, path: string, body?: object): Promise<string> {
  const init = { method, headers: { "content-type": "application/json" }, body: JSON.stringify(body) ?? null };
  const response = await fetch(node.url + path, init);
  const text = await response.text();
  if (!response.ok || text.includes('"error"')) throw new Error(`${method} ${path}: ${text}`);
  return text;
}

/** Real names don't arrive in alphabetical order. */
const nameOf = (nth: number): string => `t-${(Math.imul(nth, 0x9e3779b1) >>> 0).toString(16).padStart(8, "0")}`;

/** Returns the node's processor time for each fifth of the tenants, which shows whether the cost grows with their number. */
async function forAll(node: MemberProcess, run: (name: string) => Promise<unknown>): Promise<string> {
  const fifthsMs: number[] = [];
  for (let fifth = 1, next = 0; fifth <= 5; fifth++) {
    const { cpuMs } = node.server.usage();
    const client = async (): Promise<void> => {
      while (next < (tenantCount * fifth) / 5) await run(nameOf(next++));
    };
    await Promise.all(Array.from({ length: clientCount }, client));
    fifthsMs.push(node.server.usage().cpuMs - cpuMs);
  }
  return `ms for each fifth: ${fifthsMs.join(", ")}`;
}

const tempDir = mkdtempSync(join(tmpdir(), "quolite-many-tenants-"));
const cluster = await ClusterProcess.form({ runtimes: [runtime], tempDir });
try {
  const node = cluster.node(1);
  const db = await open({ url: node.url });
  await db.databases.create("template");
  await db.database("template").migrate(steps.slice(0, 1));
  await measure("create", node, () => forAll(node, (name) => ask(node, "POST", `/databases/${name}?from=template`)));
  await measure("insert a row", node, () =>
    forAll(node, (name) => ask(node, "POST", `/db/execute?db=${name}`, [`INSERT INTO users(name) VALUES('${name}')`])),
  );
  await measure("list", node, async () => {
    let count = 0;
    for (let after = ""; after !== null;) {
      const page = JSON.parse(await ask(node, "GET", `/databases?after=${after}`));
      [count, after] = [count + page.databases.length, page.next];
    }
    return `${count} databases`;
  });
  await measure("back up", node, async () => {
    let bytes = 0;
    for await (const chunk of (await fetch(`${node.url}/db/backup`)).body ?? []) bytes += chunk.length;
    return `${(bytes / 1e6).toFixed(1)} MB`;
  });
  const readLast = async (from: MemberProcess): Promise<void> => {
    await ask(from, "POST", `/db/query?level=none&db=${nameOf(tenantCount - 1)}`, ["SELECT name FROM users"]);
  };
  await node.stop();
  await measure("restart", node, () => node.start().then(() => readLast(node)));
  await ask(node, "POST", "/erase?timeout=10m");
  await measure("drop and erase one", node, async () => {
    await ask(node, "DELETE", `/databases/${nameOf(0)}`);
    await ask(node, "POST", "/erase?timeout=10m");
  });
  const joiner = await cluster.add(runtime);
  await measure("its leader", node, () =>
    measure("a new node", joiner, async () => {
      await joiner.start(["-join", node.raftAddress, "-raft-non-voter"], 600_000);
      await joiner.server.ready("/readyz?sync&timeout=10m", 600_000);
      await readLast(joiner);
    }),
  );
  await ask(node, "DELETE", "/remove", { id: joiner.id });
  await joiner.kill();
  await measure("migrate", node, async () => {
    const { migrated, failed } = await db.databases.migrate(steps, { prefix: values.prefix });
    for (const error of failed.values()) throw error;
    return `${migrated} databases`;
  });
  await measure("check migrations", node, async () => {
    const { migrated, failed } = await db.databases.migrate(steps, { prefix: values.prefix });
    return `${migrated + failed.size} databases were not up to date`;
  });
  await db.close();
} finally {
  await cluster.end();
  rmSync(tempDir, { recursive: true, force: true });
}
