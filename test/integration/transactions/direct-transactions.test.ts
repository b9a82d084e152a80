import * as fc from "fast-check";
import { expect, onTestFinished, test, vi } from "vitest";
import { DirectRunner } from "../../../src/core/sql/executor/mod.ts";
import { open } from "../../support/this-runtime.ts";

const statement = fc.constantFrom(
  "INSERT INTO t(v) VALUES(?) RETURNING v, typeof(v)",
  "INSERT OR FAIL INTO t(v) VALUES(?), ('taken')",
  "UPDATE t SET n = n + 1 WHERE v IS NOT ?",
  "DELETE FROM t WHERE v = ?",
  "SELECT v, n, ? AS given FROM t ORDER BY v, n",
  "SELECT count(*), ? FROM t, t AS other",
  "SELECT missing(?)",
  "SELECT ?, ?",
);
const value = fc.constantFrom(null, 1, 1.5, 2n ** 60n, "", "é\0", Uint8Array.of(0, 255), true);

test("an embedded transaction has the same results and effects whether or not its statements bypass JSON encoding", async () => {
  const db = await open({ memory: true });
  onTestFinished(() => db.close());
  const moved = await db.databases.create("moved");
  const databases = [moved, db, await db.databases.create("named")];
  for (const one of databases)
    await one.exec("CREATE TABLE t(v UNIQUE, n DEFAULT 0); INSERT INTO t(v) VALUES('taken')");
  const steps = fc.array(fc.tuple(fc.constantFrom("query", "execute"), statement, value), { maxLength: 6 });
  const property = fc.property(
    fc.constantFrom("immediate", "deferred", "concurrent", "readonly"),
    steps,
    async (mode, all) => {
      const seen: unknown[][] = [];
      for (const one of databases) {
        const results: unknown[] = [];
        await one.transaction(async (tx) => {
          // A join moves the transaction to a reader, which has no direct statements.
          if (one === moved) await tx.query("SELECT 1 FROM t, t AS other LIMIT 0");
          for (const [call, sql, given] of all) results.push(await tx[call](sql, given).catch(String));
        }, mode);
        seen.push([...results, await one.query("SELECT rowid, * FROM t")]);
      }
      expect(seen).toEqual(databases.map(() => seen[0]));
    },
  );
  await fc.assert(property, { numRuns: 100 });
});

test("a PRAGMA that takes effect despite a syntax error doesn't leak into other parallel transactions", async () => {
  const db = await open({ memory: true });
  onTestFinished(() => db.close());
  await db.exec("CREATE TABLE t(v)");
  const insert = () =>
    db.transaction(async (tx) => {
      await tx.execute("INSERT INTO t VALUES('a' LIKE 'A')");
      await expect(tx.execute("PRAGMA case_sensitive_like=1 x")).rejects.toThrow("syntax error");
    }, "parallel");
  await Promise.all(Array.from({ length: 16 }, insert));
  expect(await db.query("SELECT sum(v) AS n FROM t")).toEqual([{ n: 16 }]);
});

// The main thread would keep the text in its cache, and its WASM memory would never shrink again.
test("a large statement or parameter in an embedded transaction skips the fast path, and still returns its result", async () => {
  const db = await open({ memory: true });
  const runIn = vi.spyOn(DirectRunner.prototype, "runIn");
  onTestFinished(() => {
    runIn.mockRestore();
    return db.close();
  });
  await db.query("SELECT 1");
  const text = "x".repeat(10_000);
  const statements = [[`SELECT '${text}' AS v`], ["SELECT ? AS v", text], ["SELECT :text AS v", { text }]] as const;
  for (const [sql, ...values] of statements)
    await db.transaction(async (tx) => {
      await tx.query("SELECT 1");
      expect(await tx.query(sql, ...values)).toEqual([{ v: text }]);
    });
  expect(new Set(runIn.mock.calls.map(([, { sql }]) => sql))).toEqual(new Set(["SELECT 1"]));
});
