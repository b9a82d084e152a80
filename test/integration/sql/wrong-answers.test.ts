/** Tests every kind of call for the two habits of SQLite that would give a wrong answer without an error. */
import { describe, expect, onTestFinished, test } from "vitest";
import { Pool } from "../../../src/core/client/adapters/connections.ts";
import { type Database, encodeExecution, rowsOf } from "../../../src/core/client/mod.ts";
import { open } from "../../support/this-runtime.ts";

const modes = ["immediate", "deferred", "concurrent", "parallel"] as const;

async function first<T>(values: AsyncIterable<T>): Promise<T | undefined> {
  for await (const value of values) return value;
  return undefined;
}

const inAdapter = async (pool: Pool, sql: string) =>
  rowsOf(await pool.use((connection) => connection.run(encodeExecution(sql, [], true))));

const writes = (db: Database, sql: string): (() => Promise<unknown>)[] => [
  () => db.execute(sql),
  () => db.execute(sql, { key: crypto.randomUUID() }),
  () => db.exec(sql),
  () => db.batch([sql]),
  () => inAdapter(new Pool(db), sql),
  ...modes.map((mode) => () => db.transaction((tx) => tx.execute(sql), mode)),
];

const reads = (db: Database, sql: string): (() => Promise<unknown>)[] => [
  () => db.query(sql),
  async () => (await db.batch([sql]))[0]?.rows,
  ...modes.map((mode) => () => db.transaction((tx) => tx.query(sql), mode)),
];

describe.each(["embedded", "remote", "named"])("the %s client", (way) => {
  async function opened(schema: string): Promise<Database> {
    const node = await open({ memory: true });
    const remote = await open({ url: "http://localhost:4001", fetch: node.fetch });
    onTestFinished(() => remote.close().then(() => node.close()));
    const db = way === "named" ? await node.databases.create("acme") : way === "remote" ? remote : node;
    await db.exec(schema);
    return db;
  }

  test("gets an error for a quoted column that was renamed, also from statements that have run before", async () => {
    const db = await opened("CREATE TABLE users(deleted_at); INSERT INTO users VALUES(NULL)");
    const count = 'select count("deleted_at") from "users"';
    const counts = [
      ...reads(db, count),
      async () => [await first(db.iterate(count))],
      () => first(db.live(count)),
      () => inAdapter(new Pool(db), count),
    ];
    const purges = writes(db, 'delete from "users" where "deleted_at" is not null');
    for (const call of counts) expect(await call()).toEqual([{ 'count("deleted_at")': 0 }]);
    for (const call of purges) await call();
    const live = db.live(count)[Symbol.asyncIterator]();
    await live.next();

    await db.exec('ALTER TABLE "users" RENAME "deleted_at" TO "removed_at"');
    for (const call of [...counts, ...purges, () => live.next()])
      await expect(call()).rejects.toThrow('no such column: "deleted_at" - should this be a string literal');
    expect(await db.query("SELECT * FROM users")).toEqual([{ removed_at: null }]);
  });

  test("gets the column names that SQLite gives the text as it was written", async () => {
    const db = await opened('CREATE TABLE t(a, "x`""y"); INSERT INTO t VALUES(1, 2)');
    for (const call of reads(db, 'select -"a", "a" as "`a`", "x`""y" from t'))
      expect(await call()).toEqual([{ '-"a"': -1, "`a`": 1, 'x`"y': 2 }]);
  });

  test("doesn't take a table for SQLite's own because of its name", async () => {
    const db = await opened("CREATE TABLE pragma_notes(a); INSERT INTO pragma_notes VALUES(1)");
    for (const sql of ['delete from pragma_notes where "b" is not null', 'update pragma_notes set a = "b"'])
      await expect(db.execute(sql)).rejects.toThrow('no such column: "b"');
    expect(await db.query('select name from pragma_table_info("pragma_notes")')).toEqual([{ name: "a" }]);
  });

  test("commits no transaction whose quoted column was renamed in the meantime", async () => {
    const db = await opened("CREATE TABLE users(deleted_at); CREATE TABLE log(a); INSERT INTO users VALUES(NULL)");
    let rename: Promise<void> | null = null;
    const purge = db.transaction(async (tx) => {
      // With the string in place of the column, the replay would have the same result.
      await tx.execute('insert into "log" select "deleted_at" from "users"');
      rename ??= db.exec("ALTER TABLE users RENAME deleted_at TO removed_at");
      await rename;
    }, "concurrent");
    await expect(purge).rejects.toThrow("what this transaction has read was changed");
    expect(await db.query("SELECT * FROM log")).toEqual([]);
  });

  test("runs migrations with strings in double quotes, and can use what they have defined", async () => {
    const db = await opened("SELECT 1");
    await db.migrate([
      `CREATE TABLE t(a CHECK (a <> "bad")); CREATE VIEW v AS SELECT a, "label" AS b FROM t;
       CREATE TRIGGER g AFTER DELETE ON t BEGIN INSERT INTO t VALUES("back"); END; INSERT INTO t VALUES("first")`,
    ]);
    for (const call of writes(db, 'delete from "t"')) await call();
    for (const call of reads(db, 'select "a", "b" from "v"')) expect(await call()).toEqual([{ a: "back", b: "label" }]);
  });

  test("gets last_insert_rowid() only for a row of the same call or transaction", async () => {
    const db = await opened("CREATE TABLE orders(id INTEGER PRIMARY KEY); CREATE TABLE items(order_id)");
    const [order, item] = ["INSERT INTO orders DEFAULT VALUES", "INSERT INTO items VALUES(last_insert_rowid())"];
    await db.execute(order);
    const read = "SELECT last_insert_rowid()";
    for (const call of [...writes(db, item), ...reads(db, read), () => first(db.iterate(read))])
      await expect(call()).rejects.toThrow("lastInsertId");

    await db.exec(`${order}; ${item}`);
    await db.batch([order, item]);
    for (const mode of modes) await db.transaction((tx) => tx.execute(order).then(() => tx.execute(item)), mode);
    const pool = new Pool(db);
    expect(await inAdapter(pool, "SELECT last_insert_rowid() AS id")).toEqual([{ id: 0 }]);
    for (const sql of [order, item]) await inAdapter(pool, sql);
    expect(await db.query("SELECT order_id AS id FROM items")).toEqual(
      await db.query("SELECT id FROM orders WHERE id > 1"),
    );
  });
});

test("a change stream shows a migration's SQL without the mark that keeps its double quotes", async () => {
  const db = await open({ memory: true, schema: "CREATE TABLE t(a)" });
  onTestFinished(() => db.close());
  let migrated: Promise<unknown> | undefined;
  for await (const event of db.changes()) {
    migrated ??= db.migrate(["ALTER TABLE t ADD b"], { baseline: 0 });
    if (event.type !== "commit") continue;
    expect(event.events).toMatchObject([{ op: "SCHEMA", sql: "ALTER TABLE t ADD b" }]);
    break;
  }
  await migrated;
});
