/** Tests migrations that turn foreign keys off in order to rebuild a table, on a whole node in this process. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { close, execute, StreamClient, script } from "../../requests/local/stream-client.ts";
import { open } from "../../this-runtime.ts";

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

const [off, on] = ["PRAGMA foreign_keys=OFF;", "PRAGMA foreign_keys=ON;"];

test.each(["__new_parents", "parents_v2"])(
  "a table that is rebuilt through %s in separate requests keeps its children, and their foreign key",
  async (copy) => {
    const { send, kids } = await start();
    const [create = "", ...rest] = rebuild(copy);
    // The first ON is that of another program, which connects meanwhile.
    for (const sql of [off, create, on, ...rest]) expect(await send(execute(sql))).toEqual([]);
    expect(await send(execute("INSERT INTO kids VALUES(7)"))).toEqual(["SQLite error: FOREIGN KEY constraint failed"]);
    expect(await kids()).toBe(1);
    await send(execute(on));
    await send(execute("DROP TABLE parents"));
    expect(await kids()).toBe(0);
  },
);

test("any other DROP TABLE deletes the children, whatever the tables are called", async () => {
  const plain = await start();
  await plain.send(script(rebuild("__new_parents").join(";")));
  expect(await plain.kids()).toBe(0);

  const { db, send, kids } = await start();
  const other = await db.databases.create("other");
  await other.batch(schema);
  await send(execute(off));
  await other.execute("DROP TABLE parents");
  expect(await other.query("SELECT * FROM kids")).toEqual([]);
  await send(execute(on), execute("DROP TABLE parents"));
  expect(await kids()).toBe(0);
});

const refusal = "send PRAGMA foreign_keys=OFF";

test("a rebuild is refused instead of losing rows if a restart has made the node forget the OFF", async () => {
  const dir = mkdtempSync(join(tmpdir(), "quolite-"));
  onTestFinished(() => rmSync(dir, { recursive: true, force: true }));
  const [create = "", copy = "", drop = ""] = rebuild("parents_v2");
  const first = await open({ dir });
  await first.batch(schema);
  for (const sql of [off, create, copy]) await first.execute(sql);
  await first.close();

  const db = await open({ dir });
  onTestFinished(() => db.close());
  await expect(db.execute(drop)).rejects.toThrow(refusal);
  await expect(db.batch([drop])).rejects.toThrow(refusal);
  await expect(db.transaction((tx) => tx.execute(drop))).rejects.toThrow(refusal);
  for (const sql of [off, drop]) await db.execute(sql);
  expect(await db.query("SELECT * FROM kids")).toHaveLength(1);
});

test.each([
  ["all rows, with other values", "(id, name, extra); INSERT INTO copy SELECT id, 'b', 0 FROM parents"],
  ["some of the rows", " AS SELECT * FROM parents LIMIT 1"],
])("after another program's ON, a table is not dropped with its children if a copy has %s", async (_, copy) => {
  const { db, send, kids } = await start();
  await db.execute("INSERT INTO parents(id) VALUES(2)");
  for (const sql of [off, on, `CREATE TABLE copy${copy}`]) await db.exec(sql);
  expect(await send(execute("DROP TABLE IF EXISTS main.Parents"))).toEqual([expect.stringContaining(refusal)]);
  expect(await kids()).toBe(1);
  await db.exec(`${on} DROP TABLE parents`);
  expect(await kids()).toBe(0);
});

test("after such an ON, tables that are merely similar don't keep a table from being dropped", async () => {
  const { db, kids } = await start();
  await db.exec(`CREATE TABLE tags(id, name); INSERT INTO tags VALUES(1, 'x'), (2, 'y');
    CREATE TABLE notes(id, text); INSERT INTO notes VALUES(1, 'a');
    CREATE TABLE pets(id, name, parent REFERENCES parents); INSERT INTO pets VALUES(1, 'a', NULL)`);
  for (const sql of [off, on, "DROP TABLE parents"]) await db.execute(sql);
  expect(await kids()).toBe(0);
});

test("an earlier request turns foreign keys off for a rebuild in a transaction, too", async () => {
  const { db, kids } = await start();
  // This is how the request arrives over a WebSocket.
  await new StreamClient(db.fetch).send(execute(off));
  await db.batch([on, ...rebuild("copy")]);
  await db.transaction((tx) => tx.exec(rebuild("copy").join(";")));
  expect(await kids()).toBe(1);
});

test("foreign keys can be turned off inside a transaction, until its end", async () => {
  const { db, kids } = await start();
  const named = await db.databases.create("named");
  await named.batch(schema);
  const orphan = "INSERT INTO kids VALUES(7)";
  for (const each of [db, named]) {
    await each.batch([off, ...rebuild("copy")]);
    await each.transaction(async (tx) => {
      for (const sql of [off, ...rebuild("copy"), on]) await tx.execute(sql);
      await expect(tx.execute(orphan)).rejects.toThrow("FOREIGN KEY");
    });
    for (const end of ["COMMIT", "ROLLBACK"])
      await expect(each.exec(`BEGIN; ${off} ${end}; ${orphan}`)).rejects.toThrow("FOREIGN KEY");
    // Drizzle's migrations have an ON between their rebuilds.
    await each.exec(`${off} BEGIN; ${off} ${on} ${rebuild("copy").join(";")}; COMMIT`);
    expect(await each.query("SELECT * FROM kids")).toHaveLength(1);
  }
  await db.execute("DELETE FROM parents");
  expect(await kids()).toBe(0);
});

test("the same holds for rqlite's API with foreign keys", async () => {
  const db = await open({ memory: true, fk: true });
  onTestFinished(() => db.close());
  await db.batch(schema);
  const post = async (statements: readonly string[], query = ""): Promise<string> => {
    const init = { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify(statements) };
    return (await db.fetch(`/db/execute${query}`, init)).text();
  };
  expect(await post([off, ...rebuild("copy")], "?transaction")).not.toContain("error");
  for (const sql of [off, ...rebuild("copy"), on]) expect(await post([sql])).not.toContain("error");
  expect(await post(["INSERT INTO kids VALUES(7)"])).toContain("FOREIGN KEY");
  expect(await db.query("SELECT * FROM kids")).toHaveLength(1);
});
