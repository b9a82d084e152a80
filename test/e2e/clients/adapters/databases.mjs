import assert from "node:assert/strict";
import { open } from "quolite";
import { open as connect } from "quolite/client";

/** @param {import("quolite").Database} db */
const withNamed = async (db, use, isRemote) => {
  const named = await db.databases.create("named");
  for (const each of [named, db]) await use(each, isRemote);
};

/**
 * Runs `use` with new databases: embedded and remote, the first one and a named one. The program's argument is a free port.
 * @param {(db: import("quolite").Database, isRemote: boolean) => Promise<void>} use
 */
export async function withEach(use) {
  const embedded = await open({ memory: true });
  await withNamed(embedded, use, false).finally(() => embedded.close());
  const httpAddr = `127.0.0.1:${process.argv[2]}`;
  const node = await open({ memory: true, httpAddr });
  const remote = await connect({ url: `http://${httpAddr}` });
  await withNamed(remote, use, true).finally(() => remote.close().then(() => node.close()));
  console.log("done");
}

export const family = `CREATE TABLE author(id INTEGER PRIMARY KEY, name TEXT UNIQUE ON CONFLICT ROLLBACK);
  CREATE TABLE book(author INTEGER REFERENCES author ON DELETE CASCADE);
  INSERT INTO author VALUES(1, 'a'); INSERT INTO book VALUES(1), (1)`;

/** SQLite's own recipe for changing a table. */
export const rebuild = [
  "PRAGMA foreign_keys = OFF",
  "CREATE TABLE author_v2(id INTEGER PRIMARY KEY, name TEXT NOT NULL UNIQUE ON CONFLICT ROLLBACK)",
  "INSERT INTO author_v2 SELECT * FROM author",
  "DROP TABLE author",
  "ALTER TABLE author_v2 RENAME TO author",
  "PRAGMA foreign_keys = ON",
];

/**
 * Checks that an ORM keeps its state as a SQLite connection does. The database has the tables of `family`. `run` returns the rows
 * of a statement, and `transaction` calls its argument with such a function.
 */
export async function checkConnection(db, run, transaction) {
  const value = async (sql, on = run) => Number(Object.values((await on(sql))[0])[0]);
  for (const step of rebuild) await run(step);
  await transaction(async (inside) => {
    for (const step of rebuild) await inside(step);
  });
  assert.equal(await value("SELECT count(*) FROM book"), 2);
  await assert.rejects(run("INSERT INTO book VALUES(9)"));

  await run("INSERT INTO author VALUES(5, 'b'), (7, 'c')");
  await db.execute("INSERT INTO author VALUES(8, 'of another connection')");
  assert.equal(await value("SELECT last_insert_rowid() * 10 + changes()"), 72);
  const total = await value("SELECT total_changes()");
  await run("UPDATE book SET author = 1");
  assert.equal(await value("SELECT total_changes()"), total + 2);
  await transaction(async (inside) => {
    assert.equal(await value("SELECT last_insert_rowid()", inside), 7);
    await inside("INSERT INTO author VALUES(9, 'd')");
  });
  assert.equal(await value("SELECT last_insert_rowid()"), 9);

  await run("CREATE TEMP TABLE scratch AS SELECT 1 AS n");
  await run("PRAGMA case_sensitive_like = ON");
  await transaction(async (inside) => {
    await inside("INSERT INTO scratch VALUES(2)");
    await inside("CREATE TEMP VIEW total AS SELECT sum(n) FROM scratch");
    // A read that needs no temporary table does not wait for the transaction.
    assert.equal(await value("SELECT 'a' LIKE 'A'"), 0);
  });
  await assert.rejects(transaction((inside) => inside("DELETE FROM scratch").then(() => assert.fail())));
  await Promise.all([3, 4].map((n) => run(`INSERT INTO scratch VALUES(${n})`)));
  await assert.rejects(run("BEGIN"), /use transaction/);
  assert.equal(await value("SELECT * FROM total"), 10);
  await assert.rejects(db.query("SELECT * FROM scratch"), /no such table/);
  for (const sql of ["DROP VIEW total", "DROP TABLE scratch"]) await run(sql);
  for (const name of ['"Ärger"', '"a""b"']) {
    await run(`CREATE TABLE ${name} AS SELECT 1`);
    await run(`CREATE TEMP TABLE ${name} AS SELECT 2`);
    assert.equal(await value(`SELECT * FROM ${name}`), 2);
    for (const schema of ["temp", "main"]) await run(`DROP TABLE ${schema}.${name}`);
  }
  assert.equal(await value("SELECT 'a' LIKE 'A'"), 0);
  assert.equal(await value("SELECT 'a' LIKE 'A'", (sql) => db.query(sql)), 1);

  const rolledBack = transaction(async (inside) => {
    await inside("DELETE FROM book");
    await inside("INSERT INTO author(name) VALUES('a')").catch(() => undefined);
  });
  await assert.rejects(rolledBack, { code: "TRANSACTION_CLOSED" });
  assert.equal(await value("SELECT count(*) FROM book"), 2);
}

/** Checks an ORM's ways to choose a mode. Each way calls its argument in a transaction, with a function that runs SQL. */
export async function checkModes(db, { locking, parallel, reading }) {
  await db.exec("CREATE TABLE counter(n); INSERT INTO counter VALUES(0)");
  const read = async (run) => Number((await run("SELECT n FROM counter"))[0].n);
  const interfere = () => db.execute("UPDATE counter SET n = n + 1");
  for (const transaction of reading)
    await transaction(async (run) => {
      const before = await read(run);
      await interfere();
      assert.equal(await read(run), before);
    });
  for (const transaction of parallel) {
    let [runs, other] = [0, null];
    const result = await transaction(async (run) => {
      await read(run);
      other = interfere();
      // The fourth run holds the lock, so the other write comes after it.
      if (++runs < 4) await other;
      await run("UPDATE counter SET n = -1 RETURNING n");
      return runs;
    });
    await other;
    assert.deepEqual([result, await db.query("SELECT n FROM counter")], [4, [{ n: 0 }]]);
  }
  const increment = async (run) => run(`UPDATE counter SET n = ${(await read(run)) + 1} RETURNING n`);
  for (const transaction of [locking, parallel[0]])
    await Promise.all(Array.from({ length: 50 }, () => transaction(increment)));
  assert.deepEqual(await db.query("SELECT n FROM counter"), [{ n: 100 }]);
}

/** Checks that concurrent transactions which read and then write all commit, each in a single run. Follows `checkModes`. */
export async function checkAllCommit(db, transaction) {
  let runs = 0;
  const increment = async (run) => {
    runs++;
    await run(`UPDATE counter SET n = ${Number((await run("SELECT n FROM counter"))[0].n) + 1} RETURNING n`);
  };
  await db.execute("UPDATE counter SET n = 0");
  await Promise.all(Array.from({ length: 20 }, () => transaction(increment)));
  assert.deepEqual([runs, await db.query("SELECT n FROM counter")], [20, [{ n: 20 }]]);
}

/** Checks that a parallel transaction outlasts a failover in any of its runs. `transactionOn` returns a way as in `checkModes`. */
export async function checkFailovers(transactionOn) {
  const node = await open({ memory: true, schema: "CREATE TABLE counter(n); INSERT INTO counter VALUES(0)" });
  const interfere = () => node.execute("UPDATE counter SET n = n + 1");
  let losesCommit = false;
  /** Responds to a COMMIT as a new leader does, after another write has changed the counter. */
  const fetch = async (url, init) => {
    if (!losesCommit || !String(init.body).includes("COMMIT")) return node.fetch(url, init);
    losesCommit = false;
    await node.fetch(url, { ...init, body: init.body.replace("COMMIT", "ROLLBACK") });
    await interfere();
    const message = "transaction rolled back: the leader has changed";
    return Response.json({ message, error: message, code: "STREAM_EXPIRED" }, { status: 400 });
  };
  const db = await connect({ url: "http://localhost:4001", fetch });
  const transaction = transactionOn(db);
  let runs = 0;
  await transaction(async (run) => {
    await run("SELECT n FROM counter");
    await run("UPDATE counter SET n = -1 RETURNING n");
    losesCommit = ++runs < 6;
  });
  assert.deepEqual([runs, await db.query("SELECT n FROM counter")], [6, [{ n: -1 }]]);
  await db.close();
  await node.close();
}
