import { describe, expect, onTestFinished, test } from "vitest";
import { type OptimizedDatabase, refreshStatistics } from "../../../../src/core/sql/request/mod.ts";
import type { SqlConnection } from "../../../../src/core/sql/sqlite/mod.ts";
import { noneInCi } from "../../../support/variants.ts";
import { database, prepare, rows, startSqlite, stepAll } from "../sqlite/sqlite-fixture.ts";
import { type Workload, type WorkloadTable, workloads } from "./planner-workloads.ts";

const sqlite = await startSqlite();

function connect(sql: string): SqlConnection {
  const { writer } = database(sqlite, sql);
  onTestFinished(() => writer.close());
  return writer;
}

/** Runs a pass, and returns the number of its requests that write. `beforeWrite` runs as another client's request. */
async function pass(
  connection: SqlConnection,
  kind: "default" | "named" = "default",
  beforeWrite = "",
): Promise<number> {
  let writes = 0;
  const db: OptimizedDatabase = {
    query: async (sql) => rows(connection, sql),
    execute: async (statements) => {
      if (statements.some((sql) => !sql.startsWith("PRAGMA"))) {
        writes++;
        rows(connection, beforeWrite);
      }
      return statements.flatMap((sql) => rows(connection, sql));
    },
  };
  connection.forgetSchema();
  await refreshStatistics(db, kind);
  return writes;
}

const series = (from: number, to: number): string =>
  `WITH RECURSIVE n(i) AS (SELECT ${from} WHERE ${from} <= ${to} UNION ALL SELECT i + 1 FROM n WHERE i < ${to})`;

describe("the statistics that a pass leaves", () => {
  const indexed = "CREATE TABLE t(v); CREATE INDEX i ON t(v)";
  const plain = "CREATE TABLE t(v)";
  const sized = (count: number): string => `DELETE FROM t; ${series(1, count)} INSERT INTO t SELECT i FROM n`;
  const analyzed = (count: number): string => `${indexed}; ${sized(count)}; ANALYZE`;
  const counted = (count: number, table = "t"): string =>
    `${indexed}; ANALYZE; INSERT INTO sqlite_stat1 VALUES('${table}', NULL, '${count}')`;
  const large = `CREATE TABLE big(v); ${series(1, 10_000)} INSERT INTO big SELECT i FROM n; ANALYZE big`;

  function statistics(connection: SqlConnection): string {
    if (!connection.hasTable("sqlite_stat1")) return "";
    return rows(connection, "SELECT concat_ws(' ', tbl, idx, stat) FROM sqlite_stat1 WHERE tbl <> 'big'").join(", ");
  }

  // The last two columns are the results in a default database with a large table, and in any other.
  test.each([
    ["an empty table", indexed, 0, "", ""],
    ["a tiny table", indexed, 1, "t 100", ""],
    ["a small table", indexed, 9999, "t 9999", ""],
    ["a small table without an index", plain, 101, "t 101", ""],
    ["a table without row IDs", "CREATE TABLE t(v PRIMARY KEY) WITHOUT ROWID", 500, "t 500", ""],
    ["a large table", indexed, 10_000, "t i 10000 1", "same"],
    ["deleted statistics", `${analyzed(5)}; DELETE FROM sqlite_stat1 WHERE tbl = 't'`, 5, "t 100", ""],
    ["an analyzed table", analyzed(5), 5, "t i 5 1", "same"],
    ["an analyzed table with a new index", `${analyzed(5)}; CREATE INDEX j ON t(-v)`, 5, "t i 5 1", "same"],
    ["an analyzed table that has grown tenfold", analyzed(5), 50, "t i 5 1", "same"],
    ["an analyzed table that has grown further", analyzed(5), 90, "t 100", ""],
    ["an analyzed table that has shrunk tenfold", analyzed(5000), 500, "t i 5000 1", "same"],
    ["an analyzed table that has shrunk further", analyzed(5000), 200, "t 200", ""],
    ["a large table that was emptied", analyzed(20_000), 0, "", ""],
    ["an empty table with a count", counted(100), 0, "t 100", "same"],
    ["a counted table that has grown tenfold", counted(100), 1000, "t 100", "same"],
    ["a counted table that has grown further", counted(100), 1001, "t 1001", ""],
    ["a counted table that has become large", counted(9000), 10_000, "t i 10000 1", "same"],
    ["a counted table that was nearly emptied", counted(9000), 1, "t 100", ""],
    ["a table with a user's count in another case", counted(7, "T"), 7, "T 7", "same"],
  ])("%s", async (_title, schema, count, withCounts, withoutCounts) => {
    const otherwise = withoutCounts === "same" ? withCounts : withoutCounts;
    for (const [kind, other, expected] of [
      ["default", large, withCounts],
      ["default", "", otherwise],
      ["named", large, otherwise],
    ] as const) {
      const connection = connect(`${other}; ${schema}; ${sized(count)}`);
      const before = statistics(connection);
      expect(await pass(connection, kind)).toBe(before === expected ? 0 : 1);
      expect(statistics(connection)).toBe(expected);
      expect(await pass(connection, kind)).toBe(0);
    }
  });

  test("a database without a large table gets no table of statistics, which its dumps would contain", async () => {
    const connection = connect(`${indexed}; ${sized(9999)}`);
    await pass(connection);
    expect(connection.hasTable("sqlite_stat1")).toBe(false);
  });

  test.each([
    ["a database that was small", sized(30)],
    ["a table that was empty", large],
  ])("a join without an index stays linear in %s at the last pass", async (_title, state) => {
    const connection = connect(`${indexed}; CREATE TABLE u(v); ${state}`);
    await pass(connection);
    const plan = rows(
      connection,
      "EXPLAIN QUERY PLAN SELECT * FROM t LEFT JOIN u USING(v) WHERE t.v BETWEEN 1 AND 9000",
    );
    expect(plan.join()).toContain("AUTOMATIC");
  });

  test.each([indexed, analyzed(1)])("a user's analysis during the pass is kept after %s", async (schema) => {
    const connection = connect(`${large}; ${schema}; ${sized(50)}`);
    expect(await pass(connection, "default", "ANALYZE")).toBe(1);
    expect(statistics(connection)).toBe("t i 50 1");
  });
});

describe("the cost of ordinary queries, in VM steps", () => {
  const runawaySteps = 5_000_000;
  const isMuchSlower = (steps: number, others: number): boolean => steps >= 10 * others && steps - others >= 20_000;

  /** The queries that stay much slower than they could be, with the statistics that would be better for them. */
  const slowerThan: Readonly<Record<string, string>> = {
    "status lookup 1": "full",
    "blog comments 1": "none",
  };
  /** The queries that may be much slower than without statistics between a table's growth and the next pass. */
  const slowerAfterGrowth: readonly string[] = ["blog comments 1", "ledger 2", "ORM preloads 1", "ORM preloads 3"];

  function fill(connection: SqlConnection, { tables }: Workload, rowsOf: (table: WorkloadTable) => number): void {
    const pick = (_: string, other: string): string => `(1 + i % ${tables.find(({ name }) => name === other)?.rows})`;
    for (const table of tables) {
      const present = Number(rows(connection, `SELECT count(*) FROM ${table.name}`)[0]?.[0]);
      const values = table.values.replace(/@(\w+)/g, pick);
      rows(
        connection,
        `${series(present + 1, rowsOf(table))} INSERT OR IGNORE INTO ${table.name} SELECT ${values} FROM n`,
      );
    }
  }

  function stepsOf(connection: SqlConnection, { queries }: Workload): readonly number[] {
    connection.forgetSchema();
    return queries.map((sql) => {
      const statement = prepare(connection, sql);
      statement.takeWork();
      expect(stepAll(statement)).toBeInstanceOf(Array);
      const { vmSteps } = statement.takeWork();
      statement.release();
      return vmSteps;
    });
  }

  const definitionsOf = ({ name, columns, indexes = [] }: WorkloadTable): readonly string[] => [
    `CREATE TABLE ${name}(${columns})`,
    ...indexes.map((keys, at) => `CREATE INDEX ${name}_${at} ON ${name}(${keys})`),
  ];

  /** The first pass sees the tables that grow, or only one of them, with few rows. */
  const cases = workloads.flatMap((workload) => {
    const growing = workload.tables.filter(({ isFixed }) => !isFixed).map(({ name }) => name);
    const groups = growing.length > 1 ? [growing, ...growing.map((name) => [name])] : [growing];
    const all = groups.flatMap((late) => [1, 30, 300].map((few) => [workload.title, late, few, workload] as const));
    return [...all.slice(0, 1), ...noneInCi(all.slice(1))];
  });

  test.each(cases)("%s, after %j grew from %i rows", async (title, late, few, workload) => {
    const connection = connect(workload.tables.flatMap(definitionsOf).join(";"));
    fill(connection, workload, (table) => (late.includes(table.name) ? Math.min(few, table.rows) : table.rows));
    await pass(connection);
    fill(connection, workload, (table) => table.rows);
    const grown = stepsOf(connection, workload);
    await pass(connection);
    const settled = stepsOf(connection, workload);
    rows(connection, "ANALYZE sqlite_schema; DELETE FROM sqlite_stat1");
    const none = stepsOf(connection, workload);
    rows(connection, "PRAGMA optimize=0x10012");
    const full = stepsOf(connection, workload);
    for (const [at, steps] of settled.entries()) {
      const query = `${title} ${at + 1}`;
      const better = Object.entries({ none, full }).filter(([, others]) => isMuchSlower(steps, others[at] ?? 0));
      expect.soft(better.map(([name]) => name).join(), query).toBeOneOf(["", slowerThan[query]]);
      expect.soft(grown[at], query).toBeLessThan(runawaySteps);
      if (isMuchSlower(grown[at] ?? 0, none[at] ?? 0))
        expect.soft(slowerAfterGrowth, `grown ${query}`).toContain(query);
    }
  });
});
