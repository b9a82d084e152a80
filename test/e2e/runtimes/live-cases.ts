import { strict as assert } from "node:assert";
import { sql } from "../../../src/core/client/mod.ts";
import type { Open, SqlParameters } from "../../../src/core/library/mod.ts";
import { withDatabase } from "./library-cases.ts";
import type { Cases } from "./verdicts.ts";

/** Returns the first value, and leaves the loop. */
async function first<T>(values: AsyncIterable<T>): Promise<T> {
  for await (const value of values) return value;
  return assert.fail("nothing has come");
}

/** Cases of live queries, imports and the template, for a database anywhere. */
export const liveCases = (open: Open): Cases => ({
  "db.live yields a new result after each commit, until the database is closed": () =>
    withDatabase(open, async (db) => {
      await db.exec("CREATE TABLE foo(id INTEGER PRIMARY KEY, name)");
      const seen: unknown[] = [];
      for await (const rows of db.live(sql<{ name: string }>`SELECT name FROM foo WHERE id > ${1} ORDER BY id`)) {
        seen.push(rows.map(({ name }) => name).join());
        if (seen.length === 1) await db.execute("INSERT INTO foo(name) VALUES('a'), ('b')");
        else if (seen.length === 2) await db.execute("INSERT INTO foo(name) VALUES('c')");
        else {
          const late = db.changes()[Symbol.asyncIterator]().next();
          await Promise.all([late, db.close()]);
        }
      }
      assert.deepEqual(seen, ["", "b", "b,c"]);
      await assert.rejects(first(db.live("SELECT 1")), { code: "CLOSED" });
    }),
  "db.live returns the same values and errors as db.query": () =>
    withDatabase(open, async (db) => {
      await db.exec("CREATE TABLE foo(at DATETIME, is_on BOOLEAN); INSERT INTO foo VALUES(2, 1), (1, 0)");
      const values = [null, -7, 0.1, 2 ** 53, -(2n ** 63n), "'); --\u0000é\\?", new Uint8Array([0, 255]), true];
      const reads: readonly (readonly [string, ...SqlParameters])[] = [
        [`SELECT ${values.map((_, n) => `? AS v${n}, typeof(?${n + 1}) AS t${n}`).join()}`, ...values],
        ["SELECT :a AS a, '?:a' AS \"?\", /* ? */ $b-:a AS b, 9e999 AS a$b -- @c", { a: -1, $b: 2 }],
        ["SELECT * FROM foo ORDER BY ?, rowid", 1],
      ];
      for (const [text, ...given] of reads)
        assert.deepEqual(await first(db.live(text, ...given)), await db.query(text, ...given), text);
      await assert.rejects(first(db.live("SELECT * FROM bar")), {
        code: "SQLITE_UNKNOWN",
        message: "no such table: bar",
      });
      await assert.rejects(first(db.live("SELECT ?")), { code: "ARGS_INVALID" });
      await assert.rejects(first(db.live("SELECT 1; SELECT 2")), { code: "SQL_MANY_STATEMENTS" });
      await assert.rejects(first(db.live("DELETE FROM foo")), { code: "FAILED" });
      const follow = async (then: () => unknown, signal?: AbortSignal): Promise<void> => {
        for await (const rows of db.live("SELECT * FROM foo", { signal })) if (rows.length === 2) await then();
      };
      const stop = new AbortController();
      await assert.rejects(
        follow(() => stop.abort(), stop.signal),
        { name: "AbortError" },
      );
      await assert.rejects(
        follow(() => db.execute("DROP TABLE foo")),
        { code: "SQLITE_UNKNOWN", message: "no such table: foo" },
      );
    }),
  "the sql template tag binds values as parameters, so that they can't inject SQL": () =>
    withDatabase(open, async (db) => {
      const evil = "x'`\"); DROP TABLE foo; --";
      const table = sql.identifier(evil);
      await db.execute(sql`CREATE TABLE ${table}(a, b)`);
      const rows = sql.join([
        [evil, 1],
        ["other", 2],
      ]);
      await db.batch([sql`INSERT INTO ${table} VALUES ${rows}`]);
      const condition = sql.join([sql`a = ${evil}`, sql`b IN ${[1, 2]}`, sql`b NOT IN ${[]}`], sql` AND `);
      const read = sql<{ a: string }>`SELECT a FROM ${table} WHERE ${condition}`;
      assert.deepEqual(await db.query(read, { signal: undefined }), [{ a: evil }]);
      assert.deepEqual(await db.transaction((tx) => tx.query(read)), [{ a: evil }]);
      assert.equal((await first(db.iterate(read))).a, evil);
      await assert.rejects(db.query(sql`SELECT ${sql.identifier("c")} FROM ${table}`), {
        message: "no such column: c",
      });
      await assert.rejects(db.execute(sql`INSERT INTO ${table} VALUES(${[1, 2]})`), {
        message: /2 columns but 1 values/,
      });
      // `Object` returns `any`, as parsed JSON is.
      const forged = Object({ text: "1", values: [] });
      for (const call of [
        async () => db.query(sql`SELECT ${forged}`),
        async () => db.query(sql(Object("SELECT 1"))),
        async () => db.query(sql(Object(["SELECT 1"]))),
        async () => db.query(sql.join([1, 2], Object(" OR "))),
        () => db.query(forged),
        () => db.query(read, 1),
        () => db.query(sql`SELECT '${evil}'`),
      ])
        await assert.rejects(call, { code: "ARGS_INVALID" });
    }),
  "db.import stores nothing if its stream fails or yields a chunk that isn't bytes": () =>
    withDatabase(open, async (db) => {
      for (const last of [new Error("the source has failed"), "3,4\n"]) {
        const pull = (controller: ReadableStreamDefaultController): void => {
          controller.enqueue(new TextEncoder().encode("a,b\n1,2\n"));
          if (last instanceof Error) throw last;
          controller.enqueue(last);
          controller.close();
        };
        await assert.rejects(db.import("foo", new ReadableStream({ pull })), { code: "FILE_INVALID" });
      }
      assert.deepEqual(await db.query("SELECT name FROM sqlite_schema"), []);
    }),
  "open() runs the schema option, and rejects if its SQL is invalid": async () => {
    const db = await open({ memory: true, schema: "CREATE TABLE foo(x); INSERT INTO foo VALUES(1)" });
    assert.deepEqual(await db.query("SELECT x FROM foo"), [{ x: 1 }]);
    await db.close();
    await assert.rejects(open({ memory: true, schema: "CREATE TABEL foo(x)" }), { code: "SQL_INPUT_ERROR" });
  },
});
