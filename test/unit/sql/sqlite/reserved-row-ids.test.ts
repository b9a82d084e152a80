import * as fc from "fast-check";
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

test("an INSERT rewritten to use reserved row IDs behaves as in plain SQLite when no other transaction runs", async () => {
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
  await fc.assert(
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

/** Takes so many steps that SQLite calls the interrupt handler. */
const slowly = (value: number): string =>
  `(WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 3000) SELECT ${value} + 0 * max(i) FROM n)`;
const unique = "CREATE TABLE t(id INTEGER PRIMARY KEY, a UNIQUE)";
const triggered = `${unique}; CREATE TABLE log(id); CREATE TRIGGER g AFTER INSERT ON t BEGIN INSERT INTO log VALUES(new.id); END`;
const counting = "CREATE TABLE t(id INTEGER PRIMARY KEY AUTOINCREMENT, a UNIQUE)";

test("INSERTs that share a prepared statement keep their own values when they are rewritten", async () => {
  const connection = database(await startSqlite(), unique).writer;
  connection.rowIds.source = "reserved";
  for (const value of [10, 20]) rows(connection, `INSERT INTO t VALUES(NULL, ${value})`);
  rows(connection, "INSERT INTO t VALUES(NULL, ?)", 30);
  expect(rows(connection, "SELECT a FROM t ORDER BY id")).toEqual([[10], [20], [30]]);
});

test.each(["reserved", "shared"] as const)(
  "no other thread gets an ID between those of one INSERT (%s)",
  async (source) => {
    const sequences = new SharedArrayBuffer(1024);
    const [ours, theirs] = await Promise.all([startSqlite({ sequences }), startSqlite({ sequences })]);
    const values = `VALUES(NULL, 1), (NULL, ${slowly(2)}), (?, ${slowly(3)})`;
    for (const schema of [unique, triggered, counting])
      for (const ending of ["", "RETURNING id", "ON CONFLICT DO UPDATE SET a = 0"]) {
        const connection = database(ours, schema).writer;
        const rival = database(theirs, schema).writer;
        connection.rowIds.release();
        connection.rowIds.source = source;
        rival.rowIds.source = "reserved";
        const rivalIds: number[] = [];
        const compete = (): boolean => {
          rivalIds.push(Number(rows(rival, "INSERT INTO t DEFAULT VALUES RETURNING id")));
          return false;
        };
        compete();
        connection.setInterrupt(compete);
        rows(connection, `INSERT INTO t ${values} ${ending}`);
        connection.setInterrupt(null);
        const ids = rows(connection, "SELECT id FROM t ORDER BY a").map(Number);
        const last = Math.max(...ids);
        expect(ids).toEqual([last - 2, last - 1, last]);
        expect(rivalIds.filter((id) => ids.includes(id))).toEqual([]);
        expect(rivalIds).toContain(last + 1);
        connection.close();
        rival.close();
      }
  },
);

test("rows that an INSERT skips or numbers itself leave the same gaps as in plain SQLite", async () => {
  const row = fc.tuple(fc.constantFrom("NULL", "NULL", "NULL", "NULL", "1", "3", "9", "5000"), fc.nat(4));
  const form = fc.constantFrom(
    "INSERT OR IGNORE INTO t $",
    "INSERT OR FAIL INTO t $",
    "REPLACE INTO t $",
    "INSERT INTO t $",
    "INSERT INTO t $ ON CONFLICT DO NOTHING",
    "INSERT INTO t $ ON CONFLICT(a) DO UPDATE SET a = a + 10",
  );
  const schema = fc.constantFrom(unique, counting, unique.replace("UNIQUE", "UNIQUE ON CONFLICT IGNORE"));
  await fc.assert(
    fc.property(schema, form, fc.array(row, { minLength: 2, maxLength: 6 }), (tables, text, all) => {
      // An explicit ID may replace the newest row. SQLite then uses that row's ID again, but a sequence never does.
      fc.pre(!text.startsWith("REPLACE") || all.every(([id]) => id === "NULL"));
      const [plain, rewritten] = [database(sqlite, tables).writer, reserving(tables)].map((connection) => {
        const result = run(connection, text.replace("$", `VALUES${all.map((values) => `(${values})`)}`));
        const stored = rows(connection, "SELECT *, last_insert_rowid(), changes() FROM t");
        connection.close();
        return { result, stored };
      });
      expect(rewritten).toEqual(plain);
    }),
    { numRuns: 200 },
  );
});

test.each([
  [triggered, "(3)"],
  [unique, "(3) RETURNING id"],
  [unique, "((SELECT count(*) + 3 FROM t))"],
])("no row is lost if SQLite computes all IDs before it inserts the first: %s, %s", (schema, ending) => {
  const connection = reserving(schema);
  rows(connection, `INSERT OR IGNORE INTO t(a) VALUES(1), (1), (2), ${ending}`);
  expect(rows(connection, "SELECT a FROM t ORDER BY id").flat()).toEqual([1, 2, 3]);
  connection.close();
});

test("an INSERT gives back the IDs that it has not needed", () => {
  const connection = reserving(unique);
  rows(connection, "INSERT INTO t VALUES(NULL, 1), (-1, 2), (2, 3), (-2, 4)");
  rows(connection, "INSERT OR IGNORE INTO t(a) VALUES(1), (2), (3), (5)");
  expect(rows(connection, "INSERT INTO t(a) VALUES(6) RETURNING id")).toEqual([[4]]);
  connection.close();
});
