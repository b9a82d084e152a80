/**
 * Compares the CPU time of a repeated table scan in an embedded node with that of the same WASM build on an in-memory database.
 * The two take turns, so that a busy machine slows both down. `npm run bench -- scan [--rounds N] [--rows N] [--memory MIB]`
 */
import { strictEqual } from "node:assert";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import sqlite3InitModule from "@sqlite.org/sqlite-wasm";
import { open } from "../../src/runtime/node/library.ts";
import { median, short } from "./report.ts";

const { values } = parseArgs({
  options: {
    rounds: { type: "string", default: "15" },
    rows: { type: "string", default: "500000" },
    memory: { type: "string", default: "4096" },
  },
});
const warmUpRounds = 4;
const fillSql = `CREATE TABLE notes(id INTEGER PRIMARY KEY, views INTEGER, body TEXT);
  WITH RECURSIVE n(id) AS (SELECT 1 UNION ALL SELECT id + 1 FROM n WHERE id < ${Number(values.rows)})
  INSERT INTO notes SELECT id, 0, printf('note %07d: the quick brown fox jumps over the lazy dog, ticket %09d', id, id * 7919) FROM n`;
const scanSql = "SELECT count(*) AS found FROM notes WHERE body LIKE '%4242%'";

const plain = new (await sqlite3InitModule()).oo1.DB(":memory:");
plain.exec(fillSql);
const found = plain.selectValue(scanSql);

/** Returns the CPU time of all threads during one scan. */
async function cpuMs(scan: () => unknown): Promise<number> {
  const before = process.cpuUsage();
  strictEqual(await scan(), found);
  const { user, system } = process.cpuUsage(before);
  return (user + system) / 1000;
}

async function compare(name: string, database: ReturnType<typeof db.database>, hasWrites = false): Promise<void> {
  const pairs: { own: number; inMemory: number }[] = [];
  for (let round = -warmUpRounds; round < Number(values.rounds); round++) {
    if (hasWrites) await database.execute("UPDATE notes SET views = views + 1 WHERE id = ?", 1 + 997 * Math.abs(round));
    const inMemory = await cpuMs(() => plain.selectValue(scanSql));
    const own = await cpuMs(async () => (await database.query<{ found: number }>(scanSql))[0]?.found);
    if (round >= 0) pairs.push({ own, inMemory });
  }
  const times = (["own", "inMemory"] as const).map((key) => `${short(median(pairs.map((pair) => pair[key])))} ms`);
  const ratio = median(pairs.map(({ own, inMemory }) => own / inMemory));
  console.log(`| ${name} | ${times.join(" | ")} | ${ratio.toFixed(2)} |`);
}

const options = { dir: mkdtempSync(join(tmpdir(), "quolite-bench-")), memoryMax: Number(values.memory) * 2 ** 20 };
let db = await open({ ...options, raftSnapInt: "1h" });
try {
  console.log("| Repeated scan | quolite | In memory | Ratio |\n|---|---:|---:|---:|");
  await db.exec(fillSql);
  await compare("Pages still in the log", db);
  await db.close();
  db = await open({ ...options, raftSnapInt: "200ms" });
  await sleep(1000);
  await compare("After a restart and a checkpoint", db);
  await compare("A small write before each scan", db, true);
  const named = await db.databases.create("tenant");
  await named.exec(fillSql);
  await compare("Named database", named);
  await compare("Named database, a small write before each scan", named, true);
} finally {
  await db.close();
  rmSync(options.dir, { recursive: true });
}
