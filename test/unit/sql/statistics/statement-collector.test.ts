import * as fc from "fast-check";
import { expect, onTestFinished, test } from "vitest";
import { StatementRunner } from "../../../../src/core/sql/executor/mod.ts";
import { kinds } from "../../../../src/core/sql/kinds/mod.ts";
import { parseBody, sqlSummary } from "../../../../src/core/sql/request/mod.ts";
import { asOwnSql, plainOptions } from "../../../../src/core/sql/results/mod.ts";
import {
  SlowLog,
  StatementCollector,
  type StatementRow,
  StatementTable,
} from "../../../../src/core/sql/statistics/mod.ts";
import { startSqlite } from "../executor/database.ts";
import { MemoryStore } from "../sqlite/memory-store.ts";

const sqlite = await startSqlite();
const unlimited = { stopReason: () => null };

function bodyOf(statements: readonly string[]) {
  const parsed = parseBody("json", new TextEncoder().encode(JSON.stringify(statements)));
  if (!parsed.ok) throw new Error(parsed.error);
  return parsed.value;
}

/** A connection to the database `shop`, on which each statement or chunk takes `stepMs`. */
class Thread {
  stepMs = 0;
  nowMs = 0;
  readonly lines: string[] = [];
  readonly reported: StatementRow[] = [];
  readonly timers = new Set<() => void>();
  readonly table = new StatementTable(50);
  readonly connection = sqlite.openWriter(new MemoryStore(), { foreignKeys: false, tenant: () => ({ name: "shop" }) });
  readonly collector: StatementCollector;
  readonly runner: StatementRunner;

  constructor() {
    const monotonicMs = (): number => {
      this.nowMs += this.stepMs;
      return this.nowMs;
    };
    const after = (_ms: number, run: () => void): (() => void) => {
      this.timers.add(run);
      return () => void this.timers.delete(run);
    };
    const clock = { nowMs: () => 0, monotonicMs };
    const slowLog = new SlowLog(10, clock);
    const report = (rows: readonly StatementRow[]): void => {
      this.reported.push(...rows);
      this.table.add(rows);
    };
    this.collector = new StatementCollector({ clock, timers: { after } }, report, slowLog, (_request, note) => {
      if (note.type === "slow") this.lines.push(note.text + (note.skipped === 0 ? "" : ` skipped=${note.skipped}`));
    });
    this.runner = new StatementRunner(this.connection, clock, undefined, this.collector);
    this.connection.run(
      "CREATE TABLE t(a, b); INSERT INTO t(a) VALUES (1), (2), (3); CREATE VIEW v AS SELECT * FROM t",
    );
    onTestFinished(() => this.connection.close());
  }

  run(...statements: string[]): void {
    this.runner.runWrite(kinds.request.json, bodyOf(statements), plainOptions, "alone", unlimited);
  }

  rows(): StatementRow[] {
    for (const run of this.timers) run();
    return this.table.rows({ sort: "total_ms", byDatabase: false, limit: 1000 });
  }

  /** Runs a statement, checks that its summary can be explained, and returns the summary. */
  summaryOf(statement: string): string {
    this.table.reset();
    this.run(statement);
    const sql = this.rows()[0]?.sql ?? "";
    expect(
      this.connection.read(`EXPLAIN QUERY PLAN ${sql}`, () => undefined),
      sql,
    ).toMatchObject({ ok: true });
    return sql;
  }
}

test("a quiet thread counts exactly, omits the node's own SQL, and has no timer once it has reported", () => {
  const thread = new Thread();
  thread.run(asOwnSql("SELECT 1"));
  expect(thread.timers.size).toBe(0);
  thread.run(...["1", "1", "2, 3"].map((list) => `SELECT "a" FROM "v" WHERE "a" IN (${list})`));
  const sql = 'SELECT "a" FROM "v" WHERE "a" IN (?)';
  expect(thread.rows()).toMatchObject([
    { sql, db: "shop", calls: 3, rowsReturned: 4, rowsScanned: 6, isEstimated: false },
  ]);
  expect(thread.timers.size).toBe(0);
});

test("a busy thread samples new texts, and still counts a repeated text exactly", () => {
  const thread = new Thread();
  for (let count = 0; count < 15_000; count++) thread.run("SELECT NULL", `SELECT ${count}`);
  const [repeated, sampled] = thread.rows();
  expect(repeated).toMatchObject({ calls: 15_000, isEstimated: false });
  expect(sampled?.isEstimated).toBe(true);
  expect(Math.abs((sampled?.calls ?? 0) - 15_000)).toBeLessThan(2000);
});

test("a flood of new shapes makes few rows, while a known shape with new literals stays exact", () => {
  const thread = new Thread();
  for (let count = 0; count < 1200; count++) thread.run(`SELECT ${count}`, `SELECT 1 AS a${count}`);
  thread.collector.flush();
  const known = thread.reported.filter(({ sql }) => sql === "SELECT ?");
  expect(known.reduce((sum, { calls }) => sum + calls, 0)).toBe(1200);
  expect(known.some(({ isEstimated }) => isEstimated)).toBe(false);
  expect(thread.reported.length).toBeLessThan(650);
});

test("a cached summary is never that of another statement", () => {
  const thread = new Thread();
  const ends = ["1", "'1'", "-1", "-'1'", "1e+5", "1+5", "1 + 5", "1.5", "x'31'", "'a' 'b'", "'a''b'", "1 /* c */"];
  const keys = ["1", "2", "1, 2", "1, 1", "'1'", "a, 2 DESC", "a, 1 DESC"];
  const long = `'${"x".repeat(70_000)}'`;
  for (const sql of [
    ...[...ends, long, `${long}, 1`, "'x', 1"].map((end) => `SELECT ${end}`),
    ...keys.map((key) => `SELECT a, b FROM t ORDER BY ${key}`),
    ...["a", "b"].map((c) => `CREATE TRIGGER IF NOT EXISTS r DELETE ON t BEGIN SELECT 1; SELECT old.${c}; END`),
  ]) {
    thread.table.reset();
    thread.run(sql);
    expect(thread.rows()[0]?.sql).toBe(sqlSummary(new TextEncoder().encode(sql)));
  }
});

test("a cached summary follows the schema, which tells names in double quotes from values", () => {
  const thread = new Thread();
  expect(thread.summaryOf('SELECT "c", 1 FROM t')).toBe("SELECT ?, ? FROM t");
  thread.connection.run("ALTER TABLE t ADD c");
  expect(thread.summaryOf('SELECT "c", 2 FROM t')).toBe('SELECT "c", ? FROM t');
  thread.connection.run("ALTER TABLE t DROP c");
  expect(thread.summaryOf('SELECT "c", 3 FROM t')).toBe("SELECT ?, ? FROM t");
});

test("an abandoned attempt adds time but no call, even if it has been reported", () => {
  const thread = new Thread();
  thread.stepMs = 1;
  thread.collector.begin();
  thread.run("SELECT a FROM t");
  thread.collector.flush();
  thread.collector.retract();
  thread.run("SELECT a FROM t");
  expect(thread.rows()).toMatchObject([{ calls: 1, rowsReturned: 3, totalMs: 2, maxMs: 1 }]);
});

test("a full table keeps expensive statements and all sums", () => {
  const thread = new Thread();
  thread.stepMs = 5;
  thread.run("SELECT a FROM t");
  thread.stepMs = 0;
  for (let count = 0; count < 600; count++) thread.run(`SELECT a AS a${count} FROM t`);
  const rows = thread.rows();
  expect(rows.length).toBeLessThanOrEqual(50);
  expect(rows[0]?.sql).toBe("SELECT a FROM t");
  expect(rows.reduce((sum, { calls }) => sum + calls, 0)).toBe(601);
  thread.table.forget("shop");
  expect(thread.rows().map(({ db }) => db)).not.toContain("shop");
});

test("the slow log times all chunks of a result, but not the pauses between them", () => {
  const thread = new Thread();
  thread.stepMs = 4;
  const run = thread.runner.startRead(kinds.query.json, bodyOf(["SELECT a FROM t"]), plainOptions, unlimited);
  if ("to" in run) throw new Error("expected a read");
  for (let chunks = 0; chunks < 10 && thread.lines.length === 0; chunks++) {
    run.next(1);
    thread.nowMs += 60_000;
  }
  run.close();
  expect(thread.lines).toEqual(["16ms: SELECT a FROM t db=shop scanned=2"]);
});

test("the slow log has a line for many quick statements, and counts the lines that it skips", () => {
  const thread = new Thread();
  thread.stepMs = 4;
  thread.collector.begin();
  thread.run("SELECT 1", "SELECT 2", "SELECT 3");
  thread.collector.end();
  expect(thread.lines).toEqual(["12ms: SELECT ?, slowest of 3 statements db=shop"]);
  thread.stepMs = 10;
  thread.run(...Array<string>(11).fill("SELECT 1"));
  thread.nowMs += 1000;
  thread.run("SELECT 1");
  expect(thread.lines.slice(10)).toEqual(["10ms: SELECT ? db=shop scanned=0 skipped=2"]);
});

test("an ORM's long query keeps its conditions and the aliases that they use", () => {
  const columns = Array.from({ length: 200 }, (_, at) => `"t"."a" AS "t_${at}"`);
  const rest = 'FROM "t" WHERE "b" IS NULL ORDER BY "t_99"';
  expect(new Thread().summaryOf(`SELECT ${columns.join(", ")} ${rest}`)).toBe(
    `SELECT ${columns.slice(0, 3).join(", ")}, ${columns[99]} /* … */ ${rest}`,
  );
});

test("no value or comment survives in a summary, which remains valid SQL", async () => {
  const thread = new Thread();
  thread.stepMs = 10;
  const text = fc.string({ unit: fc.constantFrom(..."7'\"`[]-*(.;\n") }).map((noise) => `7${noise}7`);
  const value = fc.oneof(
    text.map((secret) => `'${secret.replaceAll("'", "''")}'`),
    text.map((secret) => `"${secret.replaceAll('"', '""')}"`),
    text.map((secret) => `/*${secret}*/ 7 --${secret.replaceAll("\n", "")}\n`),
    fc.constantFrom("7", "-7", ".7e-7", "0x7", "7_7", "x'77'"),
  );
  const template = fc.constantFrom(
    'SELECT #, # AS "x", # "y" FROM "t" WHERE "a" IS NOT DISTINCT FROM # OR "t"."b" IN (#, #, #)',
    "SELECT CASE # WHEN # THEN # ELSE # END FROM v JOIN t ON # GROUP BY t.a = # HAVING # ORDER BY max(#, #)",
    'INSERT INTO "t" ("a", "b") VALUES (#, #), (#, #) RETURNING #',
    'UPDATE "t" SET "a" = #, "b" = # WHERE a BETWEEN # AND # OR b LIKE #',
    'DELETE FROM "t" WHERE (a, b) IN (VALUES (#, #), (#, #)) OR # COLLATE nocase',
    'WITH "c" AS (SELECT #) SELECT * FROM "c", (SELECT #) UNION SELECT #, CAST(# AS TEXT)',
  );
  await fc.assert(
    fc.property(template, fc.iterator(value, { minLength: Number.POSITIVE_INFINITY }), (sql, values) => {
      expect(thread.summaryOf(sql.replaceAll("#", () => values.next().value ?? ""))).not.toContain("7");
    }),
    { seed: 1, numRuns: 500 },
  );
});
