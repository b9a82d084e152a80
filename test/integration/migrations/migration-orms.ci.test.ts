/** Freezes what a takeover from Drizzle or Prisma accepts and advises. The journals are as these tools write them. */
import { createHash } from "node:crypto";
import { afterAll, describe, expect, test } from "vitest";
import type { Database, MigrationStep } from "../../../src/core/client/mod.ts";
import { open } from "../../support/this-runtime.ts";

const node = await open({ memory: true });
afterAll(() => node.close());

/** A file is a letter. With a `'` it was edited, with a `^` it has CRLF, and `c=a` has the SQL of a. */
function fileOf(word: string) {
  const [letter = ""] = word;
  const createdMs = 1_790_000_000_123 + letter.charCodeAt(0) * 1_000;
  const text = `INSERT INTO ran VALUES('${word.split("=")[1] ?? letter}');\n${word.includes("'") ? "-- edited\n" : ""}`;
  const sql = word.includes("^") ? text.replaceAll("\n", "\r\n") : text;
  const directory = `${new Date(createdMs).toISOString().replace(/\D/g, "").slice(0, 14)}_${letter.toUpperCase()}`;
  return { letter, createdMs, sql, directory, hash: createHash("sha256").update(sql).digest("hex") };
}
type File = ReturnType<typeof fileOf>;

interface Journal {
  readonly table: string;
  readonly columns: string;
  /** In Prisma's journal, a word with `!` has failed, and one with `-` was rolled back. */
  row(file: File, word: string): string;
}

const drizzle0: Journal = {
  table: "__drizzle_migrations",
  columns: "id SERIAL PRIMARY KEY, hash text NOT NULL, created_at numeric",
  row: ({ hash, createdMs }) => `NULL, '${hash}', ${createdMs}`,
};
const drizzle1: Journal = {
  table: "__drizzle_migrations",
  columns: "id INTEGER PRIMARY KEY, hash text NOT NULL, created_at numeric, name text, applied_at TEXT",
  row: ({ hash, createdMs, directory }) => `NULL, '${hash}', ${createdMs - 123}, '${directory}', datetime()`,
};
const prisma: Journal = {
  table: "_prisma_migrations",
  columns: "id TEXT PRIMARY KEY, checksum, finished_at DATETIME, migration_name, logs, rolled_back_at DATETIME",
  row: ({ hash, directory }, word) =>
    `random(), '${hash}', ${/[!-]/.test(word) ? "NULL" : 1}, '${directory}', NULL, ${word.includes("-") ? 1 : "NULL"}`,
};

type Layout = (file: File, at: number) => MigrationStep;
const inDirectories: Layout = ({ sql, directory }) => ({ name: `${directory}/migration.sql`, sql });
const numbered: Layout = ({ sql }, at) => ({ name: `000${at}.sql`, sql });
const unnamed: Layout = ({ sql }) => sql;

const wordsOf = (text: string): string[] => text.match(/\S+/g) ?? [];
const stepsOf = (files: string, layout: Layout): MigrationStep[] => wordsOf(files).map(fileOf).map(layout);

let count = 0;
async function migratedBy(...journals: readonly [Journal, string][]): Promise<Database> {
  const db = await node.databases.create(`d${count++}`);
  await db.exec("CREATE TABLE ran(letter)");
  for (const [{ table, columns, row }, rows] of journals) {
    const inserts = wordsOf(rows).map((word) => `INSERT INTO ${table} VALUES(${row(fileOf(word), word)});`);
    await db.exec(`CREATE TABLE ${table}(${columns}); ${inserts.join("")}`);
  }
  return db;
}

/** `advice` is null if the database is adopted without a baseline. All baselines but the accepted ones are refused. */
type Case = [title: string, rows: string, files: string, accepted: number[], advice: RegExp | null];

const verdictIn =
  (journal: Journal, layout: Layout) =>
  async (...[, rows, files, accepted, advice]: Case): Promise<void> => {
    const db = await migratedBy([journal, rows]);
    const steps = stepsOf(files, layout);
    for (const baseline of [...steps.keys(), steps.length].filter((one) => !accepted.includes(one)))
      await expect(db.migrate(steps, { baseline }), `baseline ${baseline}`).rejects.toThrow("can't be right");
    if (advice !== null) await expect(db.migrate(steps)).rejects.toThrow(advice);
    const [count] = accepted;
    if (count === undefined) return;
    await db.migrate(steps, advice === null ? { onWarning: () => {} } : { baseline: count });
    expect(await db.query("SELECT * FROM ran")).toHaveLength(steps.length - count);
  };

const noNumber = /pass -baseline N /;

const always: Case[] = [
  ["a pending file", "a b", "a b c", [2], null],
  ["no pending file", "a b", "a b", [2], null],
  ["no applied file", "", "a b", [0], noNumber],
  ["a file that was recorded twice", "a b b", "a b c", [2], null],
  ["a checkout with CRLF", "a b", "a^ b^ c^", [2], null],
  ["rows from a checkout with CRLF", "a^ b^", "a b c", [2], null],
  ["a new file with the SQL of an old one", "a b", "a b c=a", [2], null],
  ["a file that was generated again", "a b", "a c=b d", [2], null],
  ["a merged file that was applied late", "a c b", "a b c d", [3], null],
  ["a merged file that was skipped", "a c", "a b c", [], /except for .* -repair 3$/],
  ["a skipped first file", "b", "a b", [], /except for .* -repair 2$/],
  ["a squash that the tool has recorded", "a b c s", "s t", [1, 2], noNumber],
  ["a squash of the last files", "a b c", "a s t", [2, 1, 3], noNumber],
  ["a removed file", "a b c", "a c", [2], noNumber],
  ["only new files", "a b", "s t", [0, 1, 2], noNumber],
];
const withTimes: Case[] = [
  ["an edited file", "a b", "a b' c", [2], /-baseline 2 if that is what the database has had$/],
  ["only edited files", "a b", "a' b' c", [2], /-baseline 2 if that is what the database has had$/],
  ["a skipped file before an edited one", "a c", "a b c'", [], /except for/],
];
const withoutTimes: Case[] = [["an edited file", "a b", "a b' c", [2, 1, 3], noNumber]];
const failures: Case[] = [
  ["a failed file", "a b!", "a b c", [1], /failed, perhaps halfway: undo it and pass -baseline 1, .* -repair 2$/],
  ["a failed first file", "a!", "a b", [0], /failed, perhaps halfway/],
  ["a file that was rolled back", "a b-", "a b c", [1], null],
  ["a failed file that was resolved", "a b- b", "a b c", [2], null],
  ["a gap from a rollback", "a b- c", "a b c", [], /except for/],
];

describe.each([
  ["Drizzle 0.x", drizzle0, numbered, withoutTimes],
  ["Drizzle 1.0", drizzle1, inDirectories, withTimes],
  ["Prisma", prisma, inDirectories, [...withTimes, ...failures]],
  ["Prisma, with steps without names", prisma, unnamed, [...withoutTimes, ...failures]],
])("a takeover from %s", (_, journal, layout, cases) => {
  test.each([...always, ...cases])("with %s", verdictIn(journal, layout));
});

test("the journal that names the later step gives the advice, if a project has changed tools", async () => {
  const db = await migratedBy([drizzle1, "x y z"], [prisma, "a"]);
  await expect(db.migrate(stepsOf("a b", inDirectories))).rejects.toThrow(/^_prisma_migrations .* -baseline 1 /);
});

test("a repair passes over a gap", async () => {
  const db = await migratedBy([drizzle0, "a c"]);
  await db.migrate(stepsOf("a b c d", numbered), { repair: 3 });
  expect(await db.query("SELECT * FROM ran")).toEqual([{ letter: "d" }]);
});
