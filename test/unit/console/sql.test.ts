import { DatabaseSync } from "node:sqlite";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { placesOf, ticksFor } from "../../../src/console/query/series.ts";
import { contains } from "../../../src/console/sql/quoting.ts";
import { isRead, lossOf, splitStatements, statementAt } from "../../../src/console/sql/statements.ts";
import { reverseOf } from "../../../src/console/sql/undo.ts";
import { typedValue } from "../../../src/console/sql/values.ts";
import { literal, parseExact, quoted } from "../../../src/core/tabular/writing/mod.ts";

const database = new DatabaseSync(":memory:");
const hostile = fc.string({ unit: fc.constantFrom(..."a'\"`[]%_\\;- \n\0é😀") });

describe("the console's SQL quoting", () => {
  test("SQLite reads back any string that the console quotes as a literal", async () => {
    await fc.assert(
      fc.property(hostile, (text) => {
        expect(database.prepare(`SELECT hex(${literal(text)}) AS a`).get()?.a).toBe(
          Buffer.from(text).toString("hex").toUpperCase(),
        );
      }),
    );
  });

  test("SQLite accepts any column name that the console quotes, and the console's search filter matches it", async () => {
    const words = fc.constantFrom("order", "Group", "current_date", "left", "key", "1a");
    await fc.assert(
      fc.property(fc.oneof(hostile, words), (text) => {
        const name = text.replaceAll("\0", "");
        const from = `FROM (SELECT ${literal(name)} AS ${quoted(name)})`;
        expect(database.prepare(`SELECT ${quoted(name)} AS a ${from} WHERE ${contains(name, name)}`).get()?.a).toBe(
          name,
        );
      }),
    );
  });
});

test("the console converts result values to SQL literals of the same storage class", () => {
  const values = parseExact<never[]>('[1,1.0,1e+21,-0.5,"1.0]",{"real":"-Infinity"},{"blob":"AP8="}]');
  expect(values.map(literal)).toEqual(["1", "1.0", "1e+21", "-0.5", "'1.0]'", "-9e999", "x'00ff'"]);
});

test.each([
  ["007", "TEXT", null, "'007'"],
  ["", "VARCHAR(9)", "a", "''"],
  ["", "INTEGER", 1, "NULL"],
  [" 9007199254740993", "INTEGER", 1, "9007199254740993"],
  ["2.0", "", 1, "2.0"],
  ["2", "", "1", "'2'"],
  ["007", "", null, "'007'"],
  ["1; DROP TABLE t", "REAL", 1, "'1; DROP TABLE t'"],
  ["12,5", "REAL", null, "12.5"],
  ["-0,125", "DECIMAL(9,3)", null, "-0.125"],
  ["+1.234,50", "INTEGER", null, "1234.5"],
  ["1,234.50", "", 1, "1234.5"],
  ["1,234", "REAL", null, "'1,234'"],
  ["12,5", "TEXT", null, "'12,5'"],
  ["12,5", "", null, "'12,5'"],
  ["2026-01-31", "DATE", null, "'2026-01-31'"],
])("typing %j into a console cell of type %j with the old value %j produces the literal %s", (text, type, old, sql) => {
  expect(literal(typedValue(text, type, old))).toBe(sql);
});

test("undo in the console doesn't change a different row that has reused the rowid", () => {
  const plain = { type: "", isRequired: false, defaultSql: null, isKey: false, isGenerated: false, reference: null };
  const columns = ["who", "paid"].map((name) => ({ ...plain, name }));
  const undo = reverseOf(
    { name: "visit", type: "table", columns, rowid: "rowid", definitions: [], cascadesTo: [] },
    { op: "UPDATE", new_row_id: 1, before: { who: "Ada", paid: 0 }, after: { who: "Ada", paid: 1 } },
    [],
  );
  database.exec("CREATE TABLE visit (who, paid); INSERT INTO visit VALUES ('Ben', 1)");
  expect(database.prepare(undo ?? "").run().changes).toBe(0);
  database.exec("UPDATE visit SET who = 'Ada'");
  expect(database.prepare(undo ?? "").run().changes).toBe(1);
});

test("undo in the console leaves an inserted row alone while other rows refer to it", () => {
  const plain = { type: "", isRequired: false, defaultSql: null, isKey: false, isGenerated: false, reference: null };
  const table = { type: "table", rowid: "rowid", definitions: [], cascadesTo: [] } as const;
  const homes = { ...table, name: "homes", rowid: "id", columns: [{ ...plain, name: "id", isKey: true }] };
  const cats = {
    ...table,
    name: "cats",
    columns: [{ ...plain, name: "home", reference: { table: "homes", column: "id" } }],
  };
  const undo = reverseOf(homes, { op: "INSERT", new_row_id: 1, after: { id: 1 } }, [homes, cats]);
  database.exec(`CREATE TABLE homes(id INTEGER PRIMARY KEY); CREATE TABLE cats(home REFERENCES homes ON DELETE CASCADE);
    INSERT INTO homes VALUES(1); INSERT INTO cats VALUES(1)`);
  expect(database.prepare(undo ?? "").run().changes).toBe(0);
  database.exec("DELETE FROM cats");
  expect(database.prepare(undo ?? "").run().changes).toBe(1);
});

describe("SQL scripts in the console", () => {
  const statements = [
    'SELECT \';\', "a;""", [b;], `c;` /* ; */ FROM t',
    "CREATE TEMP TRIGGER a AFTER INSERT ON t BEGIN SELECT CASE 1 WHEN 1 THEN 2 END; DELETE FROM u; END",
    "BEGIN",
    "END",
    "WITH a(b) AS (SELECT 1), replace AS (SELECT 2) DELETE FROM t -- ;\nWHERE 1",
  ];

  test("the console splits a script at statement boundaries, ignoring semicolons in quotes, comments and triggers", async () => {
    await fc.assert(
      fc.property(
        fc.array(fc.constantFrom(...statements)),
        fc.constantFrom(";", " ;;\n", "; -- it's\n", "/**/;"),
        (chosen, between) => {
          expect(splitStatements(chosen.join(between)).map(({ sql }) => sql)).toEqual(chosen);
        },
      ),
    );
  });

  test("the console finds the statement at each cursor position of a script", () => {
    const script = "SELECT 1; -- one\n\nSELECT 2;\n";
    expect([0, 9, 16, 17, 28].map((place) => statementAt(script, place)?.sql.at(-1))).toEqual([
      "1",
      "1",
      "1",
      "2",
      "2",
    ]);
  });

  test.each([
    [statements[4] ?? "", "delete rows t"],
    ['/* a */ update or ignore main."a ""b" set c = 1', 'change rows a "b'],
    ["DROP TABLE IF EXISTS t", "drop table t"],
    ["\ufeffDELETE FROM t", "delete rows t"],
    ["ALTER TABLE t DROP COLUMN c", "drop column c"],
    ["ALTER TABLE t ADD c", ""],
    ["INSERT INTO t SELECT 'DELETE'", ""],
  ])("the console classifies %j as a write with the data loss warning %j", (sql, loss) => {
    const found = splitStatements(sql).map((statement) => [
      isRead(statement),
      Object.values(lossOf(statement) ?? {}).join(" "),
    ]);
    expect(found).toEqual([[false, loss]]);
  });
});

describe("charts in the console", () => {
  test("a console chart has round axis ticks that include zero and all values", () => {
    expect(ticksFor([-3, 17])).toEqual([-5, 0, 5, 10, 15, 20]);
    expect(ticksFor([0.3])).toEqual([0, 0.1, 0.2, 0.3]);
    expect(ticksFor([0])).toEqual([0, 1]);
  });

  test("a console chart uses a time axis only for dates in ascending order", () => {
    expect(placesOf([["1970-01"], ["1970-01-02 00:01"]])).toEqual([0, 86_460_000]);
    expect(placesOf([["2026-02"], ["2026-01"], ["2026-03"]])).toBe(null);
    expect(placesOf([["Japan"], ["India"]])).toBe(null);
  });
});
