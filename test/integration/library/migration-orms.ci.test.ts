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
const withJournal: Layout = ({ sql, createdMs }, at) => Object.assign({ name: `000${at}.sql`, sql }, { createdMs });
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

/** All baselines but the accepted ones are refused with the advice. */
type Case = [title: string, rows: string, files: string, accepted: number[], advice: RegExp];

const verdictIn =
  (journal: Journal, layout: Layout) =>
  async (...[, rows, files, accepted, advice]: Case): Promise<void> => {
    const db = await migratedBy([journal, rows]);
    const steps = stepsOf(files, layout);
    for (const other of [undefined, ...steps.keys(), steps.length].filter((one) => !accepted.includes(one ?? -1)))
      await expect(db.migrate(steps, { baseline: other }), `baseline ${other}`).rejects.toThrow(advice);
    for (const baseline of accepted) {
      const adopted = await migratedBy([journal, rows]);
      await adopted.migrate(steps, { baseline });
      expect(await adopted.query("SELECT * FROM ran")).toHaveLength(steps.length - baseline);
    }
  };

const noNumber = /which no step matches, .*: pass -repair with the number of steps /;

const always: Case[] = [
  ["a pending file", "a b", "a b c", [2], /-baseline 2 to adopt the database$/],
  ["no pending file", "a b", "a b", [2], /-baseline 2 /],
  ["no applied file", "", "a b", [0], /records no step: pass -baseline 0$/],
  ["a file that was recorded twice", "a b b", "a b c", [2], /-baseline 2 to adopt the database$/],
  ["a checkout with CRLF", "a b", "a^ b^ c^", [2], /-baseline 2 to adopt the database$/],
  ["rows from a checkout with CRLF", "a^ b^", "a b c", [2], /-baseline 2 to adopt the database$/],
  ["a new file with the SQL of an old one", "a b", "a b c=a", [2], /-baseline 2 /],
  ["a merged file that was skipped", "a c", "a b c", [], /but not the earlier .* -repair 3$/],
  ["a skipped first file", "b", "a b", [], /but not the earlier .* -repair 2$/],
  ["a merged file that was applied late", "a c b", "a b c d", [3], /-baseline 3 /],
  ["a squash that the tool has recorded", "a b c s", "s t u v w", [1], /-baseline 1 to adopt the database$/],
  ["a squash of the last files", "a b c", "a s", [2], noNumber],
  ["a last file that was generated again with other SQL", "a b", "a c d", [2], noNumber],
  ["a file that was removed, or replaced in its position", "a x c", "a b c d", [3], noNumber],
  ["a file that was removed, or replaced at the end", "a b c", "a c d", [3], noNumber],
  ["a removed file and no other", "a b c", "a c", [2], /-baseline 2 to adopt the database$/],
  ["more skipped files than removed ones", "a x d", "a b c d", [], noNumber],
];
const withTimes: Case[] = [
  ["an edited file", "a b", "a b' c", [2], /-baseline 2 /],
  ["only edited files", "a b", "a' b' c", [2], /-baseline 2 to adopt the database$/],
  ["a skipped file before an edited one", "a c", "a b c'", [], /but not the earlier/],
  ["a file that was generated again", "a b", "a c=b d", [2], /-baseline 2 to adopt the database$/],
  ["a squash, or only new files", "a b c", "s t u v", [1, 2, 3], noNumber],
  ["a squash of the first files", "a b c", "s c t u", [2, 3], noNumber],
  ["a squash of the last files before new ones", "a b c", "a s t u", [2, 3], noNumber],
];
const withoutTimes: Case[] = [
  ["an edited file", "a b", "a b' c", [2], noNumber],
  ["only edited files, or a squash", "a b", "a' b' c", [2], noNumber],
];
const failures: Case[] = [
  ["a failed file", "a b!", "a b c", [1], /failed, perhaps halfway: .* -repair 2, or undo it and pass -baseline 1$/],
  ["a failed first file", "a!", "a b", [0], /failed, perhaps halfway/],
  ["a file that was rolled back", "a b-", "a b c", [1], /-baseline 1 to adopt the database$/],
  ["a failed file that was resolved", "a b- b", "a b c", [2], /-baseline 2 to adopt the database$/],
  ["a gap from a rollback", "a b- c", "a b c", [], /but not the earlier/],
];

describe.each([
  ["Drizzle 0.x", drizzle0, withJournal, withTimes],
  ["Drizzle 0.x, with the directories of 1.0", drizzle0, inDirectories, withTimes],
  ["Drizzle 0.x, with a program's named steps", drizzle0, numbered, withoutTimes],
  ["Drizzle 1.0", drizzle1, inDirectories, withTimes],
  ["Prisma", prisma, inDirectories, [...withTimes, ...failures]],
  ["Prisma, with steps without names", prisma, unnamed, [...withoutTimes, ...failures]],
])("a takeover from %s", (_, journal, layout, cases) => {
  test.each([...always, ...cases])("with %s", verdictIn(journal, layout));
});

test("the journal that names the later step decides, if a project has changed tools", async () => {
  const db = await migratedBy([drizzle1, "x y z"], [prisma, "a"]);
  await expect(db.migrate(stepsOf("a b", inDirectories))).rejects.toThrow(/^_prisma_migrations .* -baseline 1 /);
});

test("a user_version doesn't hide a gap, and a repair passes over it", async () => {
  const db = await migratedBy([drizzle0, "a c"]);
  const steps = stepsOf("a b c d", withJournal);
  await db.exec("PRAGMA user_version=1");
  await expect(db.migrate(steps)).rejects.toThrow(/not the earlier 0001.sql: .* -repair 3$/);
  await db.migrate(steps, { repair: 3, onWarning: () => {} });
  expect(await db.query("SELECT * FROM ran")).toEqual([{ letter: "d" }]);
});

test.each([0, 1])("the rows and the steps without a match are named at version %i", async (version) => {
  const db = await migratedBy([prisma, "a b c d"]);
  const steps = stepsOf("a b s", inDirectories);
  await db.exec(`PRAGMA user_version=${version}`);
  await expect(db.migrate(steps)).rejects.toThrow(
    /records \d+_C, \d+_D, which no step matches, but not \d+_S\/migration.sql/,
  );
});

test("a repair of 0 runs a directory of only new steps", async () => {
  const db = await migratedBy([drizzle0, "a b"]);
  const steps = stepsOf("c d", withJournal);
  await expect(db.migrate(steps)).rejects.toThrow("or 0 if these steps are all new");
  await db.migrate(steps, { repair: 0 });
  expect(await db.query("SELECT * FROM ran")).toEqual([{ letter: "c" }, { letter: "d" }]);
});

test("a user_version may stand in for the baseline", async () => {
  const db = await migratedBy([prisma, "a b c-"]);
  await db.exec("PRAGMA user_version=2");
  expect(await db.migrate(stepsOf("a b c", inDirectories))).toEqual({ from: 2, to: 3 });
});
