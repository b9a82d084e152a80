/**
 * Measures `open()` beside `node:sqlite` and, if it is installed, `better-sqlite3`, on one file system and with a sync for each
 * commit. The databases take turns of a fraction of a second, so that a busy machine slows all of them down.
 * `npm run bench -- library [--seconds N] [--dir DIR] [--better-sqlite3 DIR]`
 */
import { mkdtempSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { parseArgs } from "node:util";
import { present } from "../../src/core/base/mod.ts";
import { open } from "../../src/runtime/node/library.ts";
import { short } from "./report.ts";

interface Subject {
  readonly name: string;
  insert(name: string): unknown;
  read(id: number): unknown;
  readAll(): unknown;
  close(): unknown;
}

/** The common part of `node:sqlite` and `better-sqlite3`. */
interface SyncDatabase {
  exec(sql: string): unknown;
  prepare(sql: string): { run(value: string): unknown; get(id: number): unknown; all(): unknown };
  close(): unknown;
}

const { values } = parseArgs({
  options: {
    seconds: { type: "string", default: "3" },
    dir: { type: "string", default: tmpdir() },
    "better-sqlite3": { type: "string", default: "better-sqlite3" },
  },
});
const turnMs = 200;
const rowsMax = 10_000;
const callers = 64;
const createSql = "CREATE TABLE foo(id INTEGER PRIMARY KEY, name TEXT, weight REAL)";
const fillSql = `WITH RECURSIVE n(id) AS (SELECT 1 UNION ALL SELECT id + 1 FROM n WHERE id < ${rowsMax})
  INSERT INTO foo SELECT id, 'name ' || id, id / 7.0 FROM n`;
const insertSql = "INSERT INTO foo(name) VALUES(?)";
const readSql = "SELECT * FROM foo WHERE id = ?";
const readAllSql = `SELECT * FROM foo LIMIT ${rowsMax}`;

const dir = mkdtempSync(join(values.dir, "quolite-bench-"));

function syncSubject(name: string, database: SyncDatabase): Subject {
  database.exec("PRAGMA journal_mode=WAL");
  database.exec("PRAGMA synchronous=FULL");
  database.exec(createSql);
  database.exec(fillSql);
  const [insert, read, readAll] = [insertSql, readSql, readAllSql].map((sql) => database.prepare(sql));
  return {
    name,
    insert: (value) => insert?.run(value),
    read: (id) => read?.get(id),
    readAll: () => readAll?.all(),
    close: () => database.close(),
  };
}

async function ownSubject(name: string, database?: string): Promise<Subject> {
  const node = await open({ dir: join(dir, database ?? "default") });
  const db = database === undefined ? node : await node.databases.create(database);
  await db.execute(createSql);
  await db.execute(fillSql);
  return {
    name,
    insert: (value) => db.execute(insertSql, value),
    read: (id) => db.query(readSql, id),
    readAll: () => db.query(readAllSql),
    close: () => node.close(),
  };
}

function betterSqlite3(): readonly Subject[] {
  try {
    const Database: new (path: string) => SyncDatabase = createRequire(import.meta.url)(values["better-sqlite3"]);
    return [syncSubject("better-sqlite3", new Database(join(dir, "better-sqlite3.db")))];
  } catch (error) {
    console.error(`without better-sqlite3: ${error instanceof Error ? error.message.split("\n")[0] : String(error)}`);
    return [];
  }
}

const loads: readonly { readonly name: string; readonly callers: number; run(subject: Subject): unknown }[] = [
  { name: "inserts, 1 caller", callers: 1, run: (subject) => subject.insert("fiona") },
  { name: `inserts, ${callers} callers`, callers, run: (subject) => subject.insert("fiona") },
  { name: "point reads", callers: 1, run: (subject) => subject.read(1 + Math.floor(Math.random() * rowsMax)) },
  { name: "10,000 rows in one SELECT", callers: 1, run: (subject) => subject.readAll() },
];

/** Counts what each of the callers gets done in one turn, and adds the time that it took. */
async function turn(load: (typeof loads)[number], subject: Subject, sum: { count: number; ms: number }): Promise<void> {
  const startedMs = performance.now();
  const call = async (): Promise<void> => {
    while (performance.now() - startedMs < turnMs) {
      const result = load.run(subject);
      if (result instanceof Promise) await result;
      sum.count++;
    }
  };
  await Promise.all(Array.from({ length: load.callers }, call));
  sum.ms += performance.now() - startedMs;
}

const subjects = [
  await ownSubject("quolite"),
  await ownSubject("a named database", "tenant"),
  syncSubject("node:sqlite", new DatabaseSync(join(dir, "node.db"))),
  ...betterSqlite3(),
];
console.log(`| per second | ${subjects.map(({ name }) => name).join(" | ")} |`);
console.log(`|---|${subjects.map(() => "---:|").join("")}`);
for (const load of loads) {
  const sums = new Map(subjects.map((subject) => [subject, { count: 0, ms: 0 }]));
  for (const subject of subjects) await turn(load, subject, { count: 0, ms: 0 });
  for (let passedMs = 0; passedMs < Number(values.seconds) * 1000; passedMs += turnMs)
    for (const [subject, sum] of sums) await turn(load, subject, sum);
  const rates = [...sums.values()].map(({ count, ms }) => (count / ms) * 1000);
  const own = present(rates[0], "quolite is the first");
  const cells = rates.map((rate, place) => (place === 0 ? short(rate) : `${short(rate)} (${short(own / rate)})`));
  console.log(`| ${load.name} | ${cells.join(" | ")} |`);
}
for (const subject of subjects) await subject.close();
rmSync(dir, { recursive: true });
