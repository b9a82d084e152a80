/** Tests where foreign keys are on, on one node. `test/simulation/foreign-key-cases.ts` has the cases with several. */
import { afterAll, expect, test } from "vitest";
import { open } from "../../support/this-runtime.ts";

const db = await open({ memory: true });
afterAll(() => db.close());

async function post(path: string, body: unknown = null): Promise<string> {
  const headers = { "content-type": "application/json" };
  return (await db.fetch(path, { method: "POST", headers, body: body === null ? null : JSON.stringify(body) })).text();
}

let databaseCount = 0;

/** Creates a named database in which a note refers to a user. Returns its name, and functions that use it. */
async function family(action = "CASCADE") {
  const name = `family${++databaseCount}`;
  await post(`/databases/${name}`);
  const send = (route: string, ...sqls: string[]) =>
    post(`/db/${route}${route.includes("?") ? "&" : "?"}db=${name}`, sqls);
  await send(
    "execute",
    "CREATE TABLE Users(id INTEGER PRIMARY KEY)",
    `CREATE TABLE notes(user REFERENCES users ON DELETE ${action})`,
    "INSERT INTO users VALUES(1)",
    "INSERT INTO notes VALUES(1)",
  );
  const notes = async () => (await db.database(name).query("SELECT user FROM notes")).map(({ user }) => user);
  const areOn = async () => (await send("execute", "INSERT INTO notes VALUES(99)")).includes("FOREIGN KEY");
  return { name, send, notes, areOn };
}

const refusal = /dropping users would delete or change rows of notes.* PRAGMA foreign_keys=OFF/;

test.each([
  ["CASCADE", "execute?strict", ["DROP TABLE users"]],
  ["SET NULL", "request?strict&transaction", ['/* old */ drop table if exists main."USERS"']],
  ["SET DEFAULT", "execute?strict", ["PRAGMA foreign_keys=OFF", "PRAGMA foreign_keys=ON; DROP TABLE [users]"]],
  ["CASCADE", "execute?strict&queue&wait", ["DROP TABLE users"]],
])("with ON DELETE %s, %s refuses %j", async (action, route, sqls) => {
  const { send, notes } = await family(action);
  expect(await send(route, ...sqls)).toMatch(refusal);
  expect(await notes()).toEqual([1]);
});

test.each([
  [["PRAGMA foreign_keys=OFF", "DROP TABLE users"], [1]],
  [["BEGIN", "PRAGMA foreign_keys=OFF", "DROP TABLE users", "COMMIT"], [1]],
  [["DELETE FROM users", "DROP TABLE users"], []],
  [["UPDATE notes SET user = NULL", "DROP TABLE users"], [null]],
  [["DROP TABLE IF EXISTS missing"], [1]],
  [
    [
      "CREATE TABLE tree(id INTEGER PRIMARY KEY, up REFERENCES tree ON DELETE CASCADE)",
      "INSERT INTO tree VALUES(1, 1)",
      "DROP TABLE tree",
    ],
    [1],
  ],
])("a strict request runs %j", async (sqls, left) => {
  const { send, notes } = await family();
  expect(await send("execute?strict", ...sqls)).not.toContain('"error"');
  expect(await notes()).toEqual(left);
});

test("a strict request refuses to drop a parent in an attached database", async () => {
  const [{ send }, other] = [await family(), await family()];
  expect(await send("execute?strict", `ATTACH '${other.name}' AS other`, "DROP TABLE other.users")).toMatch(refusal);
  expect(await other.notes()).toEqual([1]);
});

test("the library's DROP TABLE cascades, as in SQLite", async () => {
  const { name, notes } = await family();
  await db.database(name).exec("DROP TABLE users");
  expect(await notes()).toEqual([]);
});

test("a transaction enforces foreign keys if it begins as strict", async () => {
  const { send } = await family();
  for (const strict of ["&strict", ""]) {
    const { tx } = JSON.parse(await send(`transaction?mode=immediate${strict}`));
    const text = await send(`execute?tx=${tx}&seq=1${strict}`, "INSERT INTO notes VALUES(99)");
    expect(text).toContain(strict === "" ? "rows_affected" : "FOREIGN KEY");
    expect(refusal.test(await send(`execute?tx=${tx}&seq=2${strict}`, "DROP TABLE users"))).toBe(strict !== "");
    await send(`transaction/rollback?tx=${tx}&seq=3`);
  }
});

test("a standalone ON lasts in its database and in its copies, until an OFF", async () => {
  const [{ name, send, areOn }, other] = [await family(), await family()];
  await send("execute", "PRAGMA foreign_keys=ON");
  expect([await areOn(), await other.areOn()]).toEqual([true, false]);
  expect(await send("query", "PRAGMA foreign_keys")).toContain("[[1]]");
  const { tx } = JSON.parse(await send("transaction"));
  expect(await send(`execute?tx=${tx}&seq=1`, "INSERT INTO notes VALUES(99)")).toContain("FOREIGN KEY");
  await send(`transaction/rollback?tx=${tx}&seq=2`);
  await post(`/databases/copy?from=${name}`);
  await send("request", "PRAGMA foreign_keys=OFF");
  expect(await areOn()).toBe(false);
  expect(await post("/db/execute?db=copy", ["INSERT INTO notes VALUES(99)"])).toContain("FOREIGN KEY");
});

test("/status reports the standalone PRAGMA of the default database", async () => {
  for (const areOn of [true, false]) {
    await post("/db/execute", [`PRAGMA foreign_keys=${areOn}`]);
    expect(await (await db.fetch("/status")).text()).toContain(`"fk_constraints":${areOn}`);
  }
});

test("the PRAGMAs of the library, of strict requests and of longer requests don't change rqlite's routes", async () => {
  const { name, send, areOn } = await family();
  for (const value of [true, false]) {
    const pragma = `PRAGMA foreign_keys=${value}`;
    await db.database(name).exec(pragma);
    await send("execute?strict", pragma);
    await send("execute", pragma, "SELECT 1");
    for (const route of ["execute", "request", "execute?queue&wait"])
      await send(route, `${pragma}; BEGIN; DELETE FROM notes; COMMIT;`);
    expect(await areOn()).toBe(!value);
    await send("execute", pragma);
  }
});

test.each([
  ["request", ["PRAGMA foreign_keys=VALUE", "PRAGMA foreign_keys"]],
  ["execute", ["PRAGMA busy_timeout=5; PRAGMA foreign_keys=VALUE;"]],
  ["execute?queue", [...Array<string>(12).fill("PRAGMA busy_timeout=5"), "PRAGMA foreign_keys=VALUE"]],
])("the setting lasts if %s has other PRAGMAs too", async (route, sqls) => {
  const { send, areOn } = await family();
  for (const value of [true, false]) {
    await send(route, ...sqls.map((sql) => sql.replace("VALUE", `${value}`)));
    expect(await areOn()).toBe(value);
  }
});

test("a DROP TABLE keeps the child rows if an earlier script has begun with an OFF", async () => {
  const { send, notes } = await family();
  await send("execute", "PRAGMA foreign_keys=ON");
  await send("execute", "PRAGMA foreign_keys=OFF; CREATE TABLE copy AS SELECT * FROM users");
  expect(await send("execute", "DROP TABLE users")).not.toContain('"error"');
  expect(await notes()).toEqual([1]);
});

test("a rebuild keeps the child rows although another application turns foreign keys on in its middle", async () => {
  const { send, notes, areOn } = await family();
  const steps = [
    "PRAGMA foreign_keys=ON",
    "PRAGMA foreign_keys=OFF",
    "CREATE TABLE copy(id INTEGER PRIMARY KEY, name)",
    "INSERT INTO copy SELECT id, NULL FROM users",
    "PRAGMA foreign_keys=ON",
    "DROP TABLE users",
    "ALTER TABLE copy RENAME TO users",
    "PRAGMA foreign_keys=ON",
  ];
  for (const sql of steps) expect(await send("execute", sql)).not.toContain('"error"');
  expect([await notes(), await areOn()]).toEqual([[1], true]);
});
