import fc from "fast-check";
import { expect, test } from "vitest";
import { databaseIdentity } from "../../../../src/core/base/mod.ts";
import { database, rows, run, startSqlite } from "./sqlite-fixture.ts";

const sqlite = await startSqlite();
let databases = 0;

/** Opens a database whose sequences are new. */
function reserving(schema: string) {
  const { writer } = database(sqlite, schema);
  writer.settings.identity = databaseIdentity(++databases);
  writer.rowIds.source = "reserved";
  return writer;
}

const schemas = [
  "CREATE TABLE t(id INTEGER PRIMARY KEY, a)",
  'CREATE TABLE "T"("ID" INTEGER PRIMARY KEY AUTOINCREMENT, g AS (id + 1), a DEFAULT 7)',
  "CREATE TABLE t(id, a)",
  "CREATE TABLE t(id TEXT PRIMARY KEY, a)",
  "CREATE TABLE t(id INTEGER PRIMARY KEY DESC, a)",
  "CREATE TABLE t(id INTEGER, a, PRIMARY KEY(id DESC))",
];
const otherSchemas = [
  "CREATE TABLE t(id, a, rowid)",
  "CREATE TABLE t(id, a, _rowid_)",
  "CREATE TABLE t(id INTEGER PRIMARY KEY, a) WITHOUT ROWID",
  "CREATE VIRTUAL TABLE t USING fts5(id, a)",
  `${schemas[0]}; CREATE TRIGGER own BEFORE INSERT ON t BEGIN INSERT INTO t(a) VALUES('own'); END`,
];

test("an INSERT rewritten to use reserved row IDs behaves as in plain SQLite when no other transaction runs", () => {
  const value = fc.constantFrom(
    "NULL",
    "NULL",
    "2",
    "'3'",
    "4.0",
    "1.5",
    "'a,)''('",
    "?",
    "max(1, (2))",
    "$p(')",
    "/*,*/NULL--)\n",
  );
  const row = fc.tuple(value, value).map((values) => `(${values})`);
  const statement = fc.tuple(
    fc.constantFrom("INSERT INTO", "/**/ replace into", "INSERT OR REPLACE INTO"),
    fc.constantFrom("t", "main.[T]", '"main"."t" AS x', "'t'"),
    fc.constantFrom("", "(id, a)", '(`A`,"id" )', "(a, rowid)", "(oid, id)", "(a, a)"),
    fc.oneof(
      { weight: 6, arbitrary: fc.array(row, { minLength: 1, maxLength: 3 }).map((all) => `VALUES${all}`) },
      fc.constantFrom("DEFAULT VALUES", "SELECT NULL, 1", "VALUES(1, 2) UNION SELECT 3, 4"),
    ),
    fc.constantFrom("", ";", "RETURNING id, a", "ON CONFLICT DO UPDATE SET a = 0 -- end"),
  );
  fc.assert(
    fc.property(fc.constantFrom(...schemas, ...otherSchemas), statement, (schema, parts) => {
      const [plain, rewritten] = [database(sqlite, schema).writer, reserving(schema)].map((connection) => {
        const result = run(connection, parts.join(" "));
        const stored = run(connection, "SELECT * FROM t");
        connection.close();
        return { result, stored };
      });
      expect(rewritten).toEqual(plain);
    }),
    { numRuns: 500 },
  );
});

test.each(schemas)("a reserved row ID is never reused, even after a rollback: %s", (schema) => {
  const connection = reserving(schema);
  const inserts = ["DEFAULT VALUES", "(a) VALUES(1)", "VALUES(NULL, 1)", "(a, id) VALUES(1, NULL), (2, NULL)"];
  const ids = inserts.flatMap((rest) =>
    rows(connection, `BEGIN`).concat(
      rows(connection, `INSERT INTO t ${rest} RETURNING _rowid_`),
      rows(connection, "ROLLBACK"),
    ),
  );
  expect(ids.flat().map(Number)).toEqual([1, 2, 3, 4, 5]);
  connection.close();
});

test("an INSERT with 120,000 parameter prefixes in a string is rewritten for reserved row IDs in linear time", () => {
  const connection = reserving("CREATE TABLE t(a)");
  const beganMs = performance.now();
  rows(connection, `INSERT INTO t VALUES('${"#".repeat(120_000)}')`);
  expect(performance.now() - beganMs).toBeLessThan(3_000);
  connection.close();
});
