/** Short histories in which a node's connections once disagreed. `test/simulation/sql` searches for more. */

import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { keyFile } from "../../support/fixed-key.ts";
import { postOf, workspace } from "../../support/node-fixture.ts";
import { open } from "../../support/this-runtime.ts";
import { firstInCi } from "../../support/variants.ts";

type Result = { error?: { message: string }; response: { result: { rows: { value?: string }[][] } } };

async function start(name: string | null, options = {}) {
  const root = await open({ dir: join(workspace(), "data"), txIdleMax: "5m", ...options });
  onTestFinished(() => root.close());
  const db = name === null ? root : await root.databases.create(name);
  /** Returns a libSQL stream. It sends a request for each statement, throws at the first error, and returns the last one's values. */
  const newStream = (headers = {}) => {
    let baton: unknown = null;
    return async (...sqls: string[]) => {
      let values: unknown[] = [];
      for (const sql of sqls) {
        const body = JSON.stringify({ baton, requests: [{ type: "execute", stmt: { sql } }] });
        const response = await root.fetch(`${name === null ? "" : `/dev/${name}`}/v3/pipeline`, {
          method: "POST",
          body,
          headers,
        });
        if (!response.ok) throw new Error(await response.text());
        const answer = (await response.json()) as { baton: unknown; results: [Result] };
        baton = answer.baton;
        const [result] = answer.results;
        if (result.error) throw new Error(result.error.message);
        values = result.response.result.rows.flat().map(({ value }) => value);
      }
      return values;
    };
  };
  return { db, newStream };
}

const temporary = "CREATE TEMP TABLE staging(id)";
const people = "CREATE TABLE person(fax, name, email); CREATE INDEX by_email ON person(email)";
const insertAda = "INSERT INTO person(name, email) VALUES('Ada', 'ada@example.com')";
const ada = { fax: null, name: "Ada", email: "ada@example.com" };

describe.each(firstInCi(["acme", null]))("in the database %s", (name) => {
  test("a failed DROP COLUMN doesn't move the values of a later insert", async () => {
    const { db, newStream } = await start(name);
    await db.exec(`${people}; CREATE VIEW faxes AS SELECT fax FROM person`);
    const execute = async (sql: string) => (await db.fetch("/db/execute", postOf([sql]))).text();
    expect(await execute("ALTER TABLE person DROP COLUMN fax")).toContain("error in view faxes");
    await newStream()("BEGIN IMMEDIATE", "DROP VIEW faxes", "COMMIT");
    await execute(insertAda);
    expect(await db.query("SELECT * FROM person, pragma_integrity_check")).toEqual([{ ...ada, integrity_check: "ok" }]);
  });

  test("a schema change whose commit conflicts doesn't move the values of a later insert", async () => {
    const { db, newStream } = await start(name);
    const stream = newStream();
    await db.exec(people);
    await stream(temporary, "BEGIN CONCURRENT", "ALTER TABLE person DROP COLUMN fax");
    await db.exec("CREATE TABLE other(id)");
    await expect(stream("COMMIT")).rejects.toThrow("database is locked");
    await stream(insertAda);
    expect(await db.query("SELECT * FROM person")).toEqual([ada]);
  });

  test("a conflict also undoes a schema change that a failed one and a write to a temporary table have followed", async () => {
    const { db, newStream } = await start(name);
    const stream = newStream();
    await db.exec(people);
    await stream(temporary, "BEGIN CONCURRENT", "ALTER TABLE person DROP COLUMN fax");
    await expect(stream("ALTER TABLE person DROP COLUMN email")).rejects.toThrow("error in index");
    await db.exec("CREATE TABLE other(id)");
    await expect(stream("INSERT INTO staging VALUES(1)", "COMMIT")).rejects.toThrow("database is locked");
    await stream(insertAda);
    expect(await db.query("SELECT * FROM person")).toEqual([ada]);
  });

  test("a transaction that conflicts also undoes its changes of temporary tables, so that its retry loses no rows", async () => {
    const { db, newStream } = await start(name);
    const stream = newStream();
    await db.exec(people);
    const changes = db.changes()[Symbol.asyncIterator]();
    await changes.next();
    const move = ["BEGIN CONCURRENT", "INSERT INTO person(name) SELECT id FROM staging", "DELETE FROM staging"];
    await stream(temporary, "INSERT INTO staging VALUES('Bob')", ...move);
    await db.execute(insertAda);
    await expect(stream("COMMIT")).rejects.toThrow("database is locked");
    expect(await stream(...move, "COMMIT", "SELECT name FROM person ORDER BY name")).toEqual(["Ada", "Bob"]);
    for (const name of ["Ada", "Bob"])
      expect((await changes.next()).value).toMatchObject({ events: [{ after: { name } }] });
  });

  test("a stream with a temporary table stores its schema changes while changes are recorded", async () => {
    const { db, newStream } = await start(name);
    await db.exec(`${people}; ${insertAda}`);
    const changes = db.changes()[Symbol.asyncIterator]();
    await changes.next();
    await newStream()(temporary, "CREATE TABLE archive AS SELECT * FROM person", "PRAGMA user_version = 7");
    expect(await db.query("SELECT * FROM archive, pragma_user_version")).toEqual([{ ...ada, user_version: 7 }]);
    expect((await changes.next()).value).toMatchObject({ events: [{ op: "SCHEMA" }, { after: ada }] });
  });

  test("a temporary view of all columns follows the changes of its table", async () => {
    const { db, newStream } = await start(name);
    const stream = newStream();
    await db.exec("CREATE TABLE t(a, b); INSERT INTO t VALUES('a', 'b')");
    expect(await stream("CREATE TEMP VIEW latest AS SELECT * FROM t", "SELECT * FROM latest")).toEqual(["a", "b"]);
    await db.exec("ALTER TABLE t ADD COLUMN c DEFAULT 'c'");
    expect(await stream("SELECT * FROM latest")).toEqual(["a", "b", "c"]);
    await db.exec("ALTER TABLE t DROP COLUMN a; ALTER TABLE t RENAME COLUMN b TO renamed");
    expect(await stream("SELECT renamed, * FROM latest")).toEqual(["b", "b", "c"]);
    expect(await stream("BEGIN", "ALTER TABLE t DROP COLUMN c", "SELECT * FROM latest")).toEqual(["b"]);
    expect(await stream("ROLLBACK", "SELECT * FROM latest")).toEqual(["b", "c"]);
    await expect(stream("ALTER TABLE t RENAME COLUMN c TO renamed")).rejects.toThrow("duplicate column name");
    expect(await stream("SELECT c FROM latest")).toEqual(["c"]);
    await newStream()("DROP TABLE t", "CREATE TABLE t(d)", "INSERT INTO t VALUES('d')");
    expect(await stream("SELECT * FROM latest")).toEqual(["d"]);
  });

  test.each(["ANALYZE", "PRAGMA optimize = 0x10002", "SELECT * FROM pragma_optimize(0x10002)"])(
    "a stream with a temporary table stores the statistics of %s",
    async (sql) => {
      const { db, newStream } = await start(name);
      await db.exec(`${people}; ${insertAda}`);
      await newStream()("CREATE TEMP VIEW one AS SELECT 1", sql, "SELECT * FROM one");
      expect(await db.query("SELECT idx FROM sqlite_stat1")).toEqual([{ idx: "by_email" }]);
    },
  );

  test("PRAGMA optimize analyzes a single table, although SQLite calls it a read", async () => {
    const { db, newStream } = await start(name);
    await db.exec(`${people}; ${insertAda}`);
    const requests = [
      () => newStream()("PRAGMA optimize"),
      () => db.exec("BEGIN; PRAGMA main.optimize(0x10002); COMMIT"),
      () => db.fetch("/db/request", postOf(["PRAGMA optimize"])),
    ];
    for (const [at, send] of requests.entries()) {
      await db.exec(`CREATE INDEX by_name_${at} ON person(name)`);
      await send();
      expect(await db.query("SELECT idx FROM sqlite_stat1")).toContainEqual({ idx: `by_name_${at}` });
    }
  });

  test("a stream goes on after a failed ALTER COLUMN, and after it has set auto_vacuum", async () => {
    const { db, newStream } = await start(name);
    const stream = newStream();
    await stream("PRAGMA auto_vacuum = FULL", "VACUUM", "PRAGMA auto_vacuum = INCREMENTAL");
    await db.exec(`${people}; ${insertAda}; PRAGMA auto_vacuum = FULL`);
    await stream("BEGIN", temporary, "COMMIT");
    await expect(stream("ALTER TABLE person ALTER COLUMN fax TO fax NOT NULL")).rejects.toThrow("can't be altered");
    expect(await stream(insertAda, "SELECT count(*) FROM person")).toEqual(["2"]);
  });

  test("a view of constants has its new rows once it is replaced, and none once it is dropped", async () => {
    const { db, newStream } = await start(name);
    const resting = newStream();
    await resting(temporary);
    const readers = [resting, newStream()];
    for (const percent of ["19", "21"]) {
      await db.exec(
        `DROP VIEW IF EXISTS tax; CREATE VIEW tax AS WITH rates AS (VALUES(${percent})) SELECT * FROM rates`,
      );
      for (const read of readers) expect(await read("SELECT * FROM tax")).toEqual([percent]);
    }
    await db.exec("DROP VIEW tax");
    for (const read of readers) await expect(read("SELECT * FROM tax")).rejects.toThrow("no such table: tax");
  });

  test("a failed write to an R-Tree leaves no snapshot behind for later transactions", async () => {
    const { db, newStream } = await start(name);
    await db.exec("CREATE VIRTUAL TABLE box USING rtree(id, low, high)");
    const failing = newStream()("BEGIN", "INSERT OR ROLLBACK INTO box VALUES(1, 1, 2), (2, 7, 6)");
    await expect(failing).rejects.toThrow("rtree constraint failed");
    await db.execute("INSERT INTO box VALUES(3, 1, 2)");
    expect(await newStream()("BEGIN", "SELECT id FROM box")).toEqual(["3"]);
  });

  test("a parallel transaction commits after a write that can't be prepared, although the writer has cached it", async () => {
    const { db, newStream } = await start(name);
    const orphan = "INSERT INTO child VALUES(1)";
    await db.exec(`${people}; CREATE TABLE child(parent REFERENCES missing)`);
    await db.fetch("/db/execute?db_timeout=1m", postOf([orphan]));
    const stream = newStream();
    await expect(stream("BEGIN PARALLEL", orphan)).rejects.toThrow("no such table: main.missing");
    expect(await stream(insertAda, "COMMIT", "SELECT name FROM person")).toEqual(["Ada"]);
  });

  test("a stream with a temporary table keeps defer_foreign_keys for its next transaction", async () => {
    const { db, newStream } = await start(name);
    await db.exec("CREATE TABLE node(id INTEGER PRIMARY KEY, next REFERENCES node)");
    const cycle = ["BEGIN", "INSERT INTO node VALUES(1, 2)", "INSERT INTO node VALUES(2, 1)", "COMMIT"];
    expect(await newStream()(temporary, "PRAGMA defer_foreign_keys = ON", ...cycle, "SELECT id FROM node")).toEqual([
      "1",
      "2",
    ]);
  });

  test("a change stream doesn't report a schema change whose failure has rolled back an earlier one", async () => {
    const { db } = await start(name);
    await db.exec(people);
    const changes = db.changes()[Symbol.asyncIterator]();
    await changes.next();
    const endless = "CREATE TABLE n AS WITH n(i) AS (SELECT 1 UNION ALL SELECT i FROM n) SELECT max(i) FROM n";
    await db.fetch("/db/execute?db_timeout=1s", postOf([insertAda, "BEGIN", "DROP INDEX by_email", endless]));
    expect((await changes.next()).value).toMatchObject({ events: [{ after: ada }] });
  });

  test("a transaction that has changed a temporary table conflicts with growth only if it has grown too", async () => {
    const { db, newStream } = await start(name);
    await db.exec(`${people}; ${insertAda}; CREATE TABLE file(content)`);
    const stream = newStream();
    const commitAfterGrowth = async (fax: string) => {
      await stream("BEGIN CONCURRENT", `UPDATE person SET fax = ${fax}`, "INSERT INTO staging VALUES(1)");
      await db.execute("INSERT INTO file VALUES(zeroblob(20000))");
      await stream("COMMIT");
    };
    await stream(temporary);
    await commitAfterGrowth("5");
    await expect(commitAfterGrowth("zeroblob(20000)")).rejects.toThrow("database is locked");
    expect(await stream("SELECT fax, integrity_check FROM person, staging, pragma_integrity_check")).toEqual([
      "5",
      "ok",
    ]);
  });

  test("a parallel transaction commits after it has failed to create a temporary table", async () => {
    const { db, newStream } = await start(name);
    await db.exec(people);
    const stream = newStream();
    await expect(stream("BEGIN PARALLEL", "CREATE TEMP TABLE copy AS SELECT * FROM missing")).rejects.toThrow(
      "no such table",
    );
    expect(await stream(insertAda, "COMMIT", "SELECT name FROM person")).toEqual(["Ada"]);
  });

  test("an upsert that moves a row to its reserved ID doesn't give that ID to the next row", async () => {
    const { db, newStream } = await start(name);
    await db.exec("CREATE TABLE tag(id INTEGER PRIMARY KEY, text UNIQUE); INSERT INTO tag VALUES(1, 'a')");
    const upsert =
      "INSERT INTO tag(text) VALUES('a'), ('b') ON CONFLICT DO UPDATE SET id = excluded.id, text = excluded.text";
    expect(await newStream()("BEGIN PARALLEL", upsert, "COMMIT", "SELECT * FROM tag")).toEqual(["2", "a", "3", "b"]);
  });

  test("a change stream reports the schema change that follows a conflicting one", async () => {
    const { db, newStream } = await start(name);
    const stream = newStream();
    await db.exec(people);
    await stream(temporary, insertAda, "BEGIN CONCURRENT", "CREATE TABLE lost(id)", insertAda);
    await db.execute(insertAda);
    await expect(stream("COMMIT")).rejects.toThrow("database is locked");
    const changes = db.changes()[Symbol.asyncIterator]();
    await changes.next();
    await stream("BEGIN CONCURRENT", "DROP INDEX by_email", insertAda, "COMMIT");
    expect((await changes.next()).value).toMatchObject({ events: [{ sql: "DROP INDEX by_email" }, { after: ada }] });
  });

  test("internal tables stay hidden right after an ANALYZE", async () => {
    const { db } = await start(name);
    await db.exec(people);
    await db.execute(insertAda, { key: "ada" });
    const [, listed] = await db.batch(["ANALYZE", "SELECT name FROM sqlite_schema ORDER BY name"]);
    expect(listed?.rows.map(({ name }) => name)).toEqual(["by_email", "person", "sqlite_stat1"]);
  });

  test("a write with RETURNING that violates a deferred key counts no changes", async () => {
    const { db } = await start(name, { fk: true });
    await db.exec("CREATE TABLE node(id INTEGER PRIMARY KEY, next REFERENCES node DEFERRABLE INITIALLY DEFERRED)");
    const response = await db.fetch(
      "/db/request",
      postOf(["INSERT INTO node VALUES(1, 2) RETURNING id", "SELECT changes()"]),
    );
    expect(await response.json()).toMatchObject({
      results: [{ error: "FOREIGN KEY constraint failed" }, { values: [[0]] }],
    });
  });

  test("a subscriber keeps a row whose REPLACE has failed on a STRICT table's type", async () => {
    const { db, newStream } = await start(name);
    await db.exec("CREATE TABLE part(id INTEGER PRIMARY KEY, n INT) STRICT");
    await db.exec("INSERT INTO part VALUES(1, 5)");
    const changes = db.changes()[Symbol.asyncIterator]();
    await changes.next();
    const stream = newStream();
    await expect(stream("BEGIN", "REPLACE INTO part VALUES(1, 'x')")).rejects.toThrow("cannot store TEXT");
    await stream("INSERT INTO part VALUES(2, 6)", "COMMIT");
    const kept = { id: 1, n: 5 };
    expect((await changes.next()).value).toMatchObject({
      events: [{ before: kept }, { after: kept }, { after: { id: 2 } }],
    });
  });

  test("a table whose creation has conflicted doesn't stand for the table that has taken its page", async () => {
    const { db, newStream } = await start(name);
    const stream = newStream();
    await db.exec(people);
    await stream(temporary, "BEGIN CONCURRENT", "CREATE TABLE lost(id)");
    await db.exec("CREATE TABLE other(id)");
    await expect(stream("COMMIT")).rejects.toThrow("database is locked");
    await expect(stream("INSERT INTO lost VALUES(1)")).rejects.toThrow("no such table: lost");
  });

  test("a parallel transaction reports the errors of an insert's rows in their order", async () => {
    const { db, newStream } = await start(name);
    await db.exec("CREATE TABLE item(id INTEGER PRIMARY KEY); INSERT INTO item VALUES(1)");
    const stream = newStream();
    await expect(stream("BEGIN PARALLEL", "INSERT INTO item VALUES(1), ('x') RETURNING id")).rejects.toThrow("UNIQUE");
    await expect(stream("INSERT INTO item VALUES(2), ('x') RETURNING id")).rejects.toThrow("datatype mismatch");
  });
});

test("a token that may only read can't store statistics from a transaction", async () => {
  const { db, newStream } = await start(null, { clusterKey: keyFile });
  await db.exec(`${people}; ${insertAda}`);
  const { secret } = await db.tokens.create("reader", { perms: ["query"] });
  const stream = newStream({ authorization: `Bearer ${secret}` });
  await expect(stream("BEGIN", "SELECT * FROM pragma_optimize(0x10002)")).rejects.toThrow("not authorized");
  await stream("PRAGMA optimize");
  await expect(stream("COMMIT", "SELECT * FROM sqlite_stat1")).rejects.toThrow("no such table");

  await db.exec("ANALYZE; CREATE INDEX by_name ON person(name)");
  const state = "SELECT * FROM sqlite_stat1, pragma_schema_version";
  const before = await db.query(state);
  await stream("BEGIN", "PRAGMA optimize", "COMMIT");
  expect(await db.query(state)).toEqual(before);
});
