/** Tests both paths of a large import: one request if the node has spare memory, and staging tables otherwise. */
import { expect, onTestFinished, test } from "vitest";
import { open } from "../../../support/this-runtime.ts";

const rowCount = 9000;
const lines = Array.from({ length: rowCount }, (_, at) => `${at + 1},${"x".repeat(1000)}\n`);

test.each([
  { way: "in one request", httpBodyMax: 256_000_000, waitingCount: 0 },
  { way: "through staging tables", httpBodyMax: 16_000_000, waitingCount: 3 },
])(
  "a large import $way reports an invalid line, and stores the corrected file in order",
  async ({ httpBodyMax, waitingCount }) => {
    const db = await open({ memory: true, httpBodyMax });
    onTestFinished(() => db.close());
    const schemaChanges = async (): Promise<number> =>
      Number((await db.query("PRAGMA schema_version"))[0]?.schema_version);
    await db.exec("CREATE TABLE notes(n INTEGER CHECK (n > 0), note TEXT)");
    await expect(db.import("notes", `n,note\n${lines.with(6000, "0,wrong\n").join("")}`)).rejects.toThrow(
      "Line 6002: CHECK constraint failed",
    );
    const before = await schemaChanges();
    await db.import("notes", `n,note\n${lines.join("")}`);
    expect(await schemaChanges()).toBe(before + 2 * waitingCount);
    expect(await db.query("SELECT count(*) AS rows, sum(n = rowid) AS ordered FROM notes")).toEqual([
      { rows: rowCount, ordered: rowCount },
    ]);
    expect(await db.query("SELECT name FROM sqlite_schema")).toEqual([{ name: "notes" }]);
  },
);

test("a large import uses staging tables so that another client's writes can run in between", async () => {
  const db = await open({ memory: true, httpBodyMax: 256_000_000 });
  onTestFinished(() => db.close());
  await db.exec("CREATE TABLE seen(name TEXT)");
  let isOver = false;
  const imported = db
    .import("notes", `n,note\n${"1,a note\n".repeat(100_000)}${lines.slice(0, 4000).join("")}`)
    .finally(() => {
      isOver = true;
    });
  while (!isOver) await db.exec("INSERT INTO seen SELECT name FROM sqlite_schema WHERE name GLOB '_quolite_import_*'");
  await imported;
  expect(await db.query("SELECT 1 FROM seen LIMIT 1")).toHaveLength(1);
});

async function withTables(sql: string) {
  const db = await open({ memory: true });
  onTestFinished(() => db.close());
  await db.exec(`CREATE TABLE users(id INTEGER PRIMARY KEY ON CONFLICT REPLACE); INSERT INTO users VALUES(1); ${sql}`);
  return db;
}

test.each([
  ["", "Line 3: FOREIGN KEY constraint failed: a value of user has no row in users"],
  ["DEFERRABLE INITIALLY DEFERRED", "FOREIGN KEY constraint failed: a value of user has no row in users"],
])("an import names the cause of a missing parent, with the key %j", async (deferral, message) => {
  const db = await withTables(`CREATE TABLE notes(user INTEGER REFERENCES users ${deferral}, note TEXT)`);
  await expect(db.import("notes", "user,note\n1,a\n99,b\n1,c\n")).rejects.toThrow(message);
  expect(await db.query("SELECT * FROM notes")).toEqual([]);
});

test("in a table that refers to itself, an imported row may come long before its parent", async () => {
  const db = await withTables("CREATE TABLE staff(id INTEGER PRIMARY KEY, boss INTEGER REFERENCES staff)");
  const fileWith = (boss: number): string =>
    `id,boss\n${Array.from({ length: 50_000 }, (_, at) => `${at + 1},${boss}\n`).join("")}`;
  await expect(db.import("staff", fileWith(50_001))).rejects.toThrow("a value of boss has no row in staff");
  expect(await db.import("staff", fileWith(50_000))).toMatchObject({ rows: 50_000 });
});

test("an import replaces a row by ON CONFLICT REPLACE only if that can't delete child rows", async () => {
  const db = await withTables("");
  expect(await db.import("users", "id\n1\n")).toMatchObject({ rows: 1 });
  await db.exec("CREATE TABLE notes(user REFERENCES users ON DELETE CASCADE); INSERT INTO notes VALUES(1)");
  await expect(db.import("users", "id\n2\n1\n")).rejects.toThrow("Line 3: UNIQUE constraint failed");
  expect(await db.query("SELECT * FROM notes")).toEqual([{ user: 1 }]);
});
