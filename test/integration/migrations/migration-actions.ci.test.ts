/** Freezes which foreign key actions a step runs, and compares them with plain SQLite. */
import { DatabaseSync } from "node:sqlite";
import { afterAll, describe, expect, test } from "vitest";
import { open } from "../../support/this-runtime.ts";

const lax = await open({ memory: true });
const strict = await open({ memory: true, fk: true });
afterAll(() => Promise.all([lax.close(), strict.close()]));

const role = "(id INTEGER PRIMARY KEY, name TEXT UNIQUE)";
const setupWith = (action: string): string => `CREATE TABLE role${role}; CREATE TABLE job(id);
  CREATE TABLE "grant"(role DEFAULT 1 REFERENCES role ${action});
  INSERT INTO role VALUES(1, 'member'), (2, 'root'); INSERT INTO "grant" VALUES(1), (2);`;
const cascade = "ON DELETE CASCADE ON UPDATE CASCADE";
const grants = `SELECT group_concat(ifnull(role, 'null'), ' ') AS roles FROM "grant"`;
const on = "PRAGMA foreign_keys=ON;";
const off = "PRAGMA foreign_keys=OFF;";
const remove = "DELETE FROM role WHERE id = 2;";
const move = "UPDATE role SET id = 7 WHERE id = 2;";
/** Takes over the ID, so that a skipped action leaves no orphan. */
const guest = "INSERT INTO role VALUES(2, 'guest');";
const replace = "REPLACE INTO role VALUES(2, 'admin');";
const rebuild = `CREATE TABLE new_role${role}; INSERT INTO new_role SELECT * FROM role; DROP TABLE role;
  ALTER TABLE new_role RENAME TO role;`;
const onJob = (sql: string): string =>
  `CREATE TRIGGER t AFTER INSERT ON job BEGIN ${sql} END; INSERT INTO job VALUES(1);`;

const refusedOr = (error: Error): string => (/FOREIGN KEY constraint/.test(error.message) ? "refused" : error.message);

function inSqlite(setup: string, step: string): unknown {
  const db = new DatabaseSync(":memory:", { enableForeignKeyConstraints: false });
  try {
    db.exec(setup + step);
    return db.prepare(grants).get()?.roles;
  } catch (error) {
    return refusedOr(error as Error);
  } finally {
    db.close();
  }
}

let count = 0;
async function migrated(steps: readonly string[], node = lax): Promise<unknown> {
  const db = await node.databases.create(`d${count++}`);
  return db.migrate(steps).then(async () => (await db.query(grants))[0]?.roles, refusedOr);
}

describe.each([
  ["CASCADE", "1", "1 7"],
  ["SET NULL", "1 null", "1 null"],
  ["SET DEFAULT", "1 1", "1 1"],
  ["RESTRICT", "refused", "refused"],
  ["RESTRICT DEFERRABLE INITIALLY DEFERRED", "refused", "refused"],
])("%s acts as in SQLite", (action, afterDelete, afterUpdate) => {
  test.each([
    ["DELETE", remove],
    ["DELETE", "WITH old AS (SELECT 2) DELETE FROM main.[ROLE] WHERE id IN old RETURNING id;"],
    ["DELETE", onJob(remove)],
    ["DELETE", onJob(remove).replace("INSERT INTO", "REPLACE INTO")],
    ["UPDATE", move],
    ["UPDATE", "UPDATE OR REPLACE role SET rowid = 7 WHERE id = 2;"],
    ["UPDATE", "INSERT INTO role(name) VALUES('root') ON CONFLICT(name) DO UPDATE SET id = 7;"],
    ["UPDATE", onJob(move)],
  ])("ON %s, for %s", async (event, sql) => {
    const setup = setupWith(`ON ${event} ${action}`);
    const roles = event === "DELETE" ? afterDelete : afterUpdate;
    expect(inSqlite(setup, on + sql + guest)).toBe(roles);
    for (const node of [lax, strict]) expect(await migrated([setup, on + sql + guest], node)).toBe(roles);
  });
});

const touch = "CREATE TRIGGER t AFTER INSERT ON role BEGIN UPDATE role SET id = id, name = upper(name); END;";
const deferred = "DEFERRABLE INITIALLY DEFERRED";
const spelled = (pragma: string): string => `PRAGMA ${pragma}; ${remove}${guest}`;

test.each([
  [cascade, remove + guest, "1 2"],
  [cascade, spelled("FOREIGN_KEYS = true"), "1"],
  [cascade, spelled("main.foreign_keys(1)"), "1"],
  [cascade, spelled(`"foreign_keys" = 'yes'`), "1"],
  [cascade, spelled("foreign_keys = /* on */ 0"), "1 2"],
  [cascade, spelled("foreign_keys"), "1 2"],
  [cascade, on + off + remove + guest, "1 2"],
  [cascade, `${remove}${guest}${on}${move}${off}`, "1 7"],
  [cascade, `${on}BEGIN;${remove}${guest}COMMIT`, "1"],
  [cascade, `${on}${remove}${guest}DROP TABLE job`, "1"],
  [cascade, `${on}ALTER TABLE role RENAME TO r; DELETE FROM r WHERE id = 2; INSERT INTO r VALUES(2, '')`, "1"],
  [cascade, off + rebuild + on + remove + guest, "1"],
  [cascade, on + remove + guest + off + rebuild, "1"],
  [cascade, `PRAGMA defer_foreign_keys=ON;${off}${rebuild}${on}PRAGMA defer_foreign_keys=OFF`, "1 2"],
  [cascade, `${on}INSERT INTO role VALUES(2, 'admin') ON CONFLICT DO UPDATE SET name = 'admin'`, "1 2"],
  [cascade, `${on}REPLACE INTO role VALUES(3, 'a'), (3, 'b')`, "1 2"],
  [cascade, `${on}DELETE FROM "grant" WHERE role = 2;${replace}`, "1"],
  [cascade, `${on}${touch}REPLACE INTO role VALUES(3, 'a')`, "1 2"],
  [cascade, replace, "1 2"],
  ["ON DELETE RESTRICT", on + replace, "refused"],
  ["ON DELETE RESTRICT", `${on}DELETE FROM "grant" WHERE role = 2;${remove}`, "1"],
  ["ON DELETE RESTRICT", `${on}${remove}DELETE FROM "grant" WHERE role = 2`, "refused"],
  ["ON DELETE RESTRICT", `${on}BEGIN; PRAGMA defer_foreign_keys=ON;${remove}${guest}COMMIT`, "1 2"],
  [
    `ON DELETE RESTRICT, x REFERENCES role ${deferred}`,
    `${on}BEGIN; UPDATE "grant" SET role = 1, x = 2;${remove}${guest}COMMIT`,
    "1 1",
  ],
  [
    `ON DELETE CASCADE, x REFERENCES role ${deferred}`,
    `${on}BEGIN; UPDATE "grant" SET x = 2;${remove}${guest}COMMIT`,
    "1",
  ],
])("a step acts as in SQLite: %s, %s", async (action, step, roles) => {
  const setup = setupWith(action).replace('"grant" VALUES', '"grant"(role) VALUES');
  expect(inSqlite(setup, step)).toBe(roles);
  expect(await migrated([setup, step])).toBe(roles);
});

test.each([
  ["alone", cascade, `${on}\n${replace}`],
  ["by a unique column", cascade, `${on}\nREPLACE INTO role VALUES(7, 'root')`],
  ["in a trigger", cascade, `${on}\n${onJob(replace)}`],
  ["that fires a trigger", cascade, `${touch}${on}\n${replace}`],
  ["beside a DELETE", cascade, `${on}DELETE FROM role WHERE id = 1;\n${replace}`],
  ["after one without children", cascade, `${on}REPLACE INTO role(id) VALUES(3);\n${replace}`],
  ["before a failure", cascade, `${on}\n${replace}\nINSERT INTO role VALUES(2, '')`],
  ["that sets NULL", "ON DELETE SET NULL", `${on}\n${replace}`],
])("a REPLACE whose actions would change rows is refused: %s", async (_, action, step) => {
  const db = await lax.databases.create(`d${count++}`);
  await expect(db.migrate([setupWith(action), step])).rejects.toMatchObject({
    step: 2,
    stepLine: 2,
    message: expect.stringMatching(/REPLACE would delete .* ON CONFLICT DO UPDATE/),
  });
  expect(await db.query(grants)).toEqual([{ roles: "1 2" }]);
});

test.each([
  ["a rebuild keeps its children", cascade, on + rebuild],
  ["a key without an action is checked at the end", "", on + remove + guest],
])("unlike in SQLite, %s", async (_, action, step) => {
  expect(inSqlite(setupWith(action), step)).not.toBe("1 2");
  expect(await migrated([setupWith(action), step])).toBe("1 2");
});

test("the PRAGMA ends with its step, also on a node with -fk", async () => {
  for (const node of [lax, strict]) expect(await migrated([setupWith(cascade) + on, remove + guest], node)).toBe("1 2");
});

test("the default database runs actions as a tenant does", async () => {
  for (const node of [lax, strict]) {
    await node.migrate([setupWith(cascade), on + remove + guest]);
    expect(await node.query(grants)).toEqual([{ roles: "1" }]);
  }
});
