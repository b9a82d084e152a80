/** Tests migrations whose `PRAGMA foreign_keys=OFF` is a request of its own, on a whole node in this process. */
import { expect, onTestFinished, test } from "vitest";
import { close, execute, StreamClient, script } from "../../requests/local/stream-client.ts";
import { open } from "../../this-runtime.ts";
import { startSqlite, TestDatabase } from "./database.ts";

const schema = [
  "CREATE TABLE parents(id INTEGER PRIMARY KEY AUTOINCREMENT, name DEFAULT 'a')",
  "CREATE TABLE kids(parent REFERENCES parents(id) ON DELETE CASCADE)",
  "INSERT INTO parents(id) VALUES(1)",
  "INSERT INTO kids VALUES(1)",
];
const rebuild = (copy: string): readonly string[] => [
  `CREATE TABLE ${copy}(id INTEGER PRIMARY KEY AUTOINCREMENT, name DEFAULT 'z')`,
  `INSERT INTO ${copy} SELECT * FROM parents`,
  "DROP TABLE `Parents`;",
  `ALTER TABLE ${copy} RENAME TO parents`,
];

async function start() {
  const db = await open({ memory: true });
  onTestFinished(() => db.close());
  await db.batch(schema);
  const send = (...requests: readonly object[]) => new StreamClient(db.fetch).send(...requests, close);
  const kids = async (): Promise<number> => (await db.query("SELECT * FROM kids")).length;
  return { db, send, kids };
}

test.each(["__new_parents", "new_parents", "_alembic_tmp_parents", "parents_new"])(
  "a table that is rebuilt through %s keeps its children, and their foreign key",
  async (copy) => {
    const { send, kids } = await start();
    for (const sql of ["PRAGMA foreign_keys=OFF;", ...rebuild(copy), "PRAGMA foreign_keys=ON;"])
      expect(await send(execute(sql))).toEqual([]);
    expect(await kids()).toBe(1);
    expect(await send(script([...rebuild(copy), "INSERT INTO kids VALUES(7)"].join(";")))).toEqual([
      "SQLite error: FOREIGN KEY constraint failed",
    ]);
    expect(await kids()).toBe(1);
    await send(execute("DELETE FROM parents"));
    expect(await kids()).toBe(0);
  },
);

test("any other DROP TABLE deletes the children, as in SQLite", async () => {
  const { send, kids } = await start();
  await send(script("CREATE TABLE new_parents(x); CREATE TABLE step_parents(x); DROP TABLE parents"));
  expect(await kids()).toBe(0);
});

test("a rebuild in a transaction fails before anything is lost, and names the way out", async () => {
  const { db, send, kids } = await start();
  await expect(db.batch(rebuild("new_parents"))).rejects.toThrow(/rows of kids: send PRAGMA foreign_keys=OFF before/);
  expect(await send(script(`PRAGMA foreign_keys=OFF; BEGIN; ${rebuild("new_parents").join(";")}; COMMIT`))).toEqual([]);
  expect(await kids()).toBe(1);
  await db.execute("DELETE FROM kids");
  await db.batch(rebuild("new_parents"));
});

test("the same holds for rqlite's API with foreign keys", async () => {
  const database = new TestDatabase(await startSqlite(), true);
  database.execute(schema);
  expect(database.execute(rebuild("new_parents"), { transaction: true })).toContain("rows of kids");
  expect(database.inGroup("execute", rebuild("new_parents"))).toBe("alone, touched");
  expect(database.execute([rebuild("new_parents").join(";")])).not.toContain("error");
  expect(database.execute(["INSERT INTO kids VALUES(7)"])).toContain("FOREIGN KEY");
  expect(database.query(["SELECT count(*) FROM kids"])).toContain("[[1]]");
  database.close();
});
