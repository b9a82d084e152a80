/** Tests that cached statements are prepared once, and that sharing them changes no result. */
import * as fc from "fast-check";
import { beforeAll, expect, test } from "vitest";
import type { SqlConnection } from "../../../../src/core/sql/sqlite/mod.ts";
import { Statement } from "../../../../src/core/sql/sqlite/statement.ts";
import { parameterizeSelect } from "../../../../src/core/sql/words/mod.ts";
import { selectSchema, selectWithLiterals } from "../../../support/generated-selects.ts";
import { MemorySnapshots } from "./memory-store.ts";
import { bind, database, prepare, rows, run, startSqlite, stepAll, utf8, type Value } from "./sqlite-fixture.ts";

let writer: SqlConnection;
let reader: SqlConnection;
beforeAll(async () => {
  const opened = database(await startSqlite(), selectSchema);
  [writer, reader] = [opened.writer, opened.reader().connection];
});

/** Runs each text once. Returns how often SQLite has parsed SQL for all but the first. */
function laterPreparations(texts: readonly string[], bindRun = (_: ReturnType<typeof prepare>, _run: number) => {}) {
  const counts = new Map<unknown, number>();
  const totals = texts.map((sql, place) => {
    const statement = prepare(reader, sql);
    bindRun(statement, place);
    expect(stepAll(statement)).toBeInstanceOf(Array);
    counts.set(statement, 1 + statement.preparations);
    statement.release();
    return [...counts.values()].reduce((sum, count) => sum + count);
  });
  return (totals.at(-1) ?? 0) - (totals[0] ?? 0);
}

/** Unlike `run`, this prepares no empty rest, which a connection for short statements would refuse. */
function runOne(connection: SqlConnection, sql: string, ...values: readonly Value[]) {
  const statement = prepare(connection, sql);
  bind(statement, values);
  const found = stepAll(statement);
  statement.release();
  return found;
}

const twenty = (textOf: (id: number) => string) => Array.from({ length: 20 }, (_, place) => textOf(place + 2));
const joinSql = "SELECT * FROM t JOIN u ON u.id = t.a WHERE t.id > ? AND u.name = ? ORDER BY t.a LIMIT ? OFFSET ?";

test.each(["bindInteger", "bindReal"] as const)(
  "a join with a LIMIT is prepared only for its first run (%s)",
  (bindNumber) => {
    const count = laterPreparations(
      twenty(() => joinSql),
      (statement, place) => {
        statement[bindNumber](1, place + 2);
        statement.bindText(2, utf8(`name ${place}`));
        statement[bindNumber](3, 10);
        statement[bindNumber](4, 10 * place);
      },
    );
    expect(count).toBe(0);
  },
);

test("SELECTs that differ only in the literals of their conditions share one prepared statement", () => {
  const texts = twenty(
    (id) => `SELECT * FROM u WHERE id IN (${id + 9}, ${id + 19}) AND name > 'n${id}' ORDER BY 2 LIMIT 3`,
  );
  expect(laterPreparations(texts)).toBe(0);
});

test("a SELECT whose text SQLite compares with a partial index's condition ends up with a statement of its own", () => {
  const texts = twenty(() => "SELECT id FROM t WHERE s = 'b' AND r > 3");
  expect([laterPreparations(texts) > 0, laterPreparations(texts)]).toEqual([true, 0]);
});

test("a SELECT with literals has no parameters, also if it shares its statement with one that has", () => {
  const [withLiteral, withParameter] = ["SELECT id FROM u WHERE id = 9", "SELECT id FROM u WHERE id = ?"];
  const statement = prepare(reader, withLiteral);
  statement.clearBindings();
  expect([statement.parameterCount, stepAll(statement)]).toEqual([0, [[9]]]);
  statement.release();
  expect([rows(reader, withParameter), rows(reader, withParameter, 8)]).toEqual([[], [[8]]]);
});

const value = fc.constantFrom<number | bigint | string | null | undefined>(
  undefined,
  null,
  0,
  7,
  2n ** 60n,
  2.5,
  -2.5,
  "",
  "7",
);

test.each([3, 30, 31, 40])(
  "a run of a statement with %i parameters never sees a value of an earlier run",
  async (count) => {
    const sql = `SELECT ${Array(count).fill("?")}`;
    await fc.assert(
      fc.property(fc.array(value, { minLength: count, maxLength: count }), fc.boolean(), (values, isRun) => {
        const statement = prepare(reader, sql);
        for (const [place, one] of values.entries()) {
          if (one === undefined) continue;
          if (typeof one === "string") statement.bindText(place + 1, utf8(one));
          else if (one === null) statement.bindNull(place + 1);
          else if (typeof one === "number" && !Number.isInteger(one)) statement.bindReal(place + 1, one);
          else statement.bindInteger(place + 1, one);
        }
        if (isRun) expect(stepAll(statement)).toEqual([values.map((one) => one ?? null)]);
        statement.release();
      }),
    );
  },
);

test("a real is bound again after a value for the same parameter was refused", async () => {
  const sqlite = await startSqlite();
  const short = sqlite.openReader(new MemorySnapshots(database(sqlite).store), { foreignKeys: false, isShort: true });
  const answers = [2.5, "x".repeat(70_000), 2.5].map((one) => runOne(short, "SELECT ?", one));
  expect(answers).toEqual([[[2.5]], expect.objectContaining({ message: "string or blob too big" }), [[2.5]]]);
});

test("a cached statement gives the rows of a new one in the same order, whatever its earlier values were", async () => {
  const sql = "SELECT t.id FROM t LEFT JOIN u ON u.id = t.a WHERE t.a = ? AND s = ? AND r > ? ORDER BY b LIMIT ?";
  const values = fc.tuple(
    fc.constantFrom<Value>(0, 1, 5, 2.5, "5", null),
    fc.constantFrom<Value>("a", "b", 5, null),
    fc.constantFrom<Value>(0, 2.5),
    fc.constantFrom<Value>(-1, 0, 1, 3, 2.5, "2", null),
  );
  let runs = 0;
  await fc.assert(
    fc.property(values, (bound) => {
      expect(run(reader, sql, ...bound)).toEqual(run(writer, `${sql} -- ${runs++}`, ...bound));
    }),
    { numRuns: 500 },
  );
});

/** Returns the error, or the columns with the rows in their order. */
function answer(connection: SqlConnection, sql: string) {
  const prepared = connection.prepare(utf8(sql), 0);
  if (!prepared.ok || prepared.value.statement === null) return prepared;
  const { statement, tail } = prepared.value;
  const found = stepAll(statement);
  const columns = Array.from({ length: statement.columnCount() }, (_, at) => [
    statement.columnName(at),
    statement.columnDeclaredType(at),
  ]);
  const { parameterCount } = statement;
  statement.release();
  return { found, columns, parameterCount, rest: sql.slice(tail).trim() };
}

const wideTable = `CREATE TABLE t(id INTEGER PRIMARY KEY, a INTEGER, s TEXT, r INTEGER, padding);
  WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 200)
    INSERT INTO t SELECT i, i % 7, iif(i % 4, char(97 + i % 3), 5), i * 37 % 11, zeroblob(1000) FROM n`;

test.each([
  ["t(a = 5, r)", "a = 5"],
  ["t(a IN (2, 5), r)", "a IN (2, 5)"],
  ["t(a BETWEEN 2 AND 5, r)", "a BETWEEN 2 AND 5"],
  ["t(r) WHERE s IN ('a', 'b')", "s IN ('a', 'b')"],
  ["t(r) WHERE a NOT IN (2, 5)", "a NOT IN (2, 5)"],
  ["t(r) WHERE a > 2", "a > 2"],
  ["t(r) WHERE a > 0x2", "a > 2"],
  ["t(r) WHERE s <> 'A'", "s <> 'A'"],
  ['t(r) WHERE s <> "a"', "s <> 'a'"],
  ["t(r) WHERE s = 5.0", "s = 5 AND r > 0"],
])(
  "after an index on %s is created, a SELECT with %s reads the rows and pages that its own text does",
  async (index, condition) => {
    const opened = database(await startSqlite(), wideTable);
    const sql = `SELECT id, r FROM t WHERE ${condition}`;
    // The literals of a statement of this length stay in place.
    const readers = [sql, `/*${" ".repeat(1024)}*/${sql}`].map((text) => ({ text, ...opened.reader() }));
    for (const { connection, text } of readers) rows(connection, text);
    rows(opened.writer, `CREATE INDEX i ON ${index}`);
    opened.store.publish();
    const [found, expected] = readers.map(({ connection, snapshots, text }) => [
      rows(connection, text),
      snapshots.pagesRead,
    ]);
    expect(found).toEqual(expected);
  },
);

test.each(["DROP COLUMN padding", "RENAME padding TO PADDING"])(
  "after %s, a SELECT with a new literal is described like its own text",
  async (change) => {
    const opened = database(await startSqlite(), wideTable);
    const { connection } = opened.reader();
    rows(connection, "SELECT padding FROM t WHERE id = 5");
    rows(opened.writer, `ALTER TABLE t ${change}`);
    opened.store.publish();
    const described = (by: SqlConnection) => {
      const prepared = by.prepare(utf8("SELECT padding FROM t WHERE id = 6"), 0);
      return prepared.ok ? prepared.value.statement?.columnName(0) : prepared.error;
    };
    expect(described(connection)).toEqual(described(opened.writer));
  },
);

test("looking for the literals of many indexes does not count against a read's time limit", async () => {
  const indexes = Array.from({ length: 400 }, (_, place) => `CREATE INDEX i${place} ON t(a)`);
  const sqlite = await startSqlite();
  const { store } = database(sqlite, `BEGIN; CREATE TABLE t(a); CREATE TABLE u(id); ${indexes.join(";")}; COMMIT`);
  const short = sqlite.openReader(new MemorySnapshots(store), { foreignKeys: false, isShort: true });
  let checks = 0;
  short.setInterrupt(() => ++checks > 10);
  expect(runOne(short, "SELECT * FROM u WHERE id = 5")).toEqual([]);
});

test.each([
  ["one long literal", [`'${"Aa".repeat(100_000)}'`]],
  ["many short ones", Array.from({ length: 5 }, () => `${"77, ".repeat(10_000)}77`)],
])("a SELECT keeps its literals if the indexes are too long to search, with %s", async (_, lists) => {
  const indexes = lists.map((list, place) => `CREATE INDEX i${place} ON t(a) WHERE a NOT IN (${list})`);
  const { connection } = database(await startSqlite(), `CREATE TABLE t(a); ${indexes.join(";")}`).reader();
  expect(prepare(connection, "SELECT * FROM t WHERE a = 5")).toMatchObject({ sql: "SELECT * FROM t WHERE a = 5" });
});

// Only readers replace the literals of a SELECT, so the writer shows what SQLite does with the client's own text.
test("a generated SELECT gives the same answer by the same plan with parameters in place of its literals", async () => {
  let compared = 0;
  await fc.assert(
    fc.property(selectWithLiterals, (sql) => {
      const expected = answer(writer, sql);
      expect(answer(reader, sql)).toEqual(expected);
      const parameterized = parameterizeSelect(utf8(sql));
      if (parameterized === null || "error" in expected) return;
      const decode = (bytes: Uint8Array): string => new TextDecoder().decode(bytes);
      const used = prepare(reader, sql);
      const isShared = used instanceof Statement && used.sql.includes("?");
      used.release();
      if (!isShared) return;
      const statement = prepare(writer, `EXPLAIN QUERY PLAN ${decode(parameterized.text)}`);
      bind(
        statement,
        parameterized.literals.map((one) => (typeof one === "number" ? one : decode(one))),
      );
      const steps = (plan: unknown): unknown => Array.isArray(plan) && plan.map((row) => row[3]);
      expect(steps(stepAll(statement))).toEqual(steps(rows(writer, `EXPLAIN QUERY PLAN ${sql}`)));
      statement.release();
      compared++;
    }),
    { numRuns: 3_000 },
  );
  expect(compared).toBeGreaterThan(400);
});

test("INSERTs that differ only in their literals share one prepared statement, which has no parameters for the client", async () => {
  const connection = database(await startSqlite(), "CREATE TABLE t(a, b)").writer;
  const used = twenty((id) => `INSERT INTO t VALUES(${id}, 'name ${id}')`).map((sql) => {
    const statement = prepare(connection, sql);
    expect([statement.parameterCount, stepAll(statement)]).toEqual([0, []]);
    statement.release();
    return statement;
  });
  expect(new Set(used).size).toBe(1);
  expect(runOne(connection, "INSERT INTO t VALUES(?, ?)", 1)).toEqual([]);
  expect(rows(connection, "SELECT sum(a), count(DISTINCT b), count(b) FROM t")).toEqual([[231, 20, 20]]);
});

test("an INSERT stores the same values and fails in the same way with parameters in place of its literals", async () => {
  const schema = "CREATE TABLE t(id INTEGER PRIMARY KEY, a, b TEXT, c INTEGER, d REAL, e NUMERIC CHECK(e IS NOT 7))";
  const sqlite = await startSqlite();
  const shared = database(sqlite, schema).writer;
  const plain = database(sqlite, schema).writer;
  const literal = fc.oneof(
    fc.stringMatching(/^-?\d{1,15}$/),
    fc.stringMatching(/^-?\d{1,7}\.\d{0,8}$/),
    fc.stringMatching(/^-?0\.\d{0,14}$/),
    fc.stringMatching(/^'[ 0-9.ež]{0,4}'$/),
    fc.constantFrom("NULL", "TRUE", "7", "-0", "-0.0", "unknown"),
  );
  const row = fc.tuple(fc.constantFrom("NULL", "NULL", "1", "'2'", "2.5"), ...Array.from({ length: 5 }, () => literal));
  const stored = "SELECT *, typeof(a), typeof(c), typeof(e) FROM t";
  fc.assert(
    fc.property(fc.array(row, { minLength: 1, maxLength: 3 }), (values) => {
      const sql = `INSERT INTO t VALUES ${values.map((one) => `(${one})`)}`;
      // A second statement keeps the literals in the first.
      expect(run(shared, sql)).toEqual(run(plain, `${sql}; SELECT 1 WHERE 0`));
      expect(rows(shared, stored)).toEqual(rows(plain, stored));
      for (const connection of [shared, plain]) rows(connection, "DELETE FROM t");
    }),
    { numRuns: 1_000 },
  );
});
