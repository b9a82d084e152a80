import * as fc from "fast-check";
import { expect, test } from "vitest";
import { type RequestSummary, summaryOf } from "../../../../src/core/sql/request/mod.ts";

const encoder = new TextEncoder();
const pipeline = (body: object): RequestSummary => summaryOf("pipeline", encoder.encode(JSON.stringify(body)));
const summary = (...requests: readonly object[]): RequestSummary => pipeline({ baton: null, requests });
const leavesOpen = (...requests: readonly object[]): boolean => summary(...requests).leavesOpen !== null;
const execute = (sql: string): object => ({ type: "execute", stmt: { sql } });
const script = (sql: string): object => ({ sql, type: "sequence" });
const batch = (...texts: readonly string[]): object => ({
  type: "batch",
  batch: { steps: texts.map((sql) => ({ stmt: { sql } })) },
});
const baton = `1.${"a1".repeat(16)}.3.17`;

test.each(["BEGIN", " begin immediate; ", "\n\tBEGIN TRANSACTION READONLY", 'BEGIN -- a "quote"', "/* x */ BEGIN"])(
  "the request pre-scan detects that %j leaves a transaction open until COMMIT or ROLLBACK",
  (sql) => {
    expect(leavesOpen(execute(sql))).toBe(true);
    expect(leavesOpen(batch(sql, "INSERT INTO foo VALUES ('please commit')", "ROLLBACK TO a"))).toBe(true);
    expect(leavesOpen(batch(sql, "DELETE FROM foo", "COMMIT"))).toBe(false);
    expect(leavesOpen(batch(sql, "ROLLBACK"))).toBe(false);
    expect(leavesOpen(batch(sql, "END", sql))).toBe(true);
    expect(leavesOpen({ type: "describe", sql }, { type: "store_sql", sql_id: 1, sql })).toBe(false);
  },
);

test("the request pre-scan treats an outermost SAVEPOINT as an open transaction until its RELEASE", () => {
  expect(leavesOpen(execute("SAVEPOINT a"))).toBe(true);
  expect(leavesOpen(batch("savepoint 'A'", "SAVEPOINT b", "RELEASE b"))).toBe(true);
  expect(leavesOpen(batch("SAVEPOINT a", "DELETE FROM foo", "ROLLBACK TO a", "release savepoint A;"))).toBe(false);
  expect(leavesOpen(batch("SAVEPOINT a", "COMMIT"))).toBe(false);
  expect(leavesOpen(batch("BEGIN", "SAVEPOINT a", "RELEASE a"))).toBe(true);
});

test("the request pre-scan looks for BEGIN in every statement of a script, but not in trigger bodies or strings", () => {
  expect(leavesOpen(script("BEGIN; DELETE FROM foo; COMMIT"))).toBe(false);
  expect(leavesOpen(script("CREATE TRIGGER a DELETE ON t BEGIN SELECT 1; END; SELECT '; BEGIN;'"))).toBe(false);
  expect(summary(script("DELETE FROM t;\nBEGIN EXCLUSIVE; SELECT 1"))).toMatchObject({
    leavesOpen: "exclusive",
    commits: "implicitly",
  });
  expect(summary(script("SELECT 1; CREATE /* */ TEMP TABLE t(x)")).isTemporary).toBe(true);
});

test("the request pre-scan detects that a request which only stores SQL and begins a transaction commits nothing", () => {
  const stored = { type: "store_sql", sql_id: 1, sql: "DELETE FROM foo" };
  const steps = [{ stmt: { sql: "BEGIN", sql_id: null } }, { stmt: { sql_id: 1 } }];
  const begin = { type: "batch", batch: { steps } };
  expect(summary(stored, execute("PRAGMA foreign_keys=0"), begin)).toMatchObject({ commits: "never", writes: true });
  expect(summary({ type: "execute", stmt: { sql_id: 1 } }, begin).commits).toBe("implicitly");
  expect(summary(execute("PRAGMA user_version=2"), begin).commits).toBe("implicitly");
  expect(summary(execute("PRAGMA optimize"), begin).commits).toBe("statistics");
  expect(summary(batch("PRAGMA optimize", "DELETE FROM t", "PRAGMA optimize"), begin).commits).toBe("implicitly");
  expect(summary(batch("BEGIN", "COMMIT", "BEGIN")).commits).toBe("explicitly");
});

test("the request pre-scan finds a busy_timeout in the SQL or in the baton", () => {
  expect(summary(execute("BEGIN IMMEDIATE")).hasTimeout).toBe(false);
  expect(summary(batch("PRAGMA busy_timeout=5", "BEGIN IMMEDIATE")).hasTimeout).toBe(true);
  const requests = [execute("BEGIN IMMEDIATE")];
  expect(pipeline({ baton: '0.0.0.0.[["busy_timeout","5"]]', requests }).hasTimeout).toBe(true);
});

test("the request pre-scan reads each byte a few times, even if no statement closes its comment", () => {
  const body = encoder.encode(JSON.stringify(Array(1_000).fill("select/*")));
  let reads = 0;
  const counted = new Proxy(body, {
    get(bytes, key) {
      reads++;
      const value = Reflect.get(bytes, key);
      return typeof value === "function" ? value.bind(bytes) : value;
    },
  });
  expect(summaryOf("json", counted).writes).toBe(false);
  expect(reads).toBeLessThan(10 * body.length);
});

test("the pre-scan of a long Hrana request finds the baton at either end, and whether a transaction stays open", () => {
  const long = { type: "execute", stmt: { sql: "SELECT ?", args: [{ type: "text", value: "x".repeat(99_000) }] } };
  expect(pipeline({ baton, requests: [long] }).baton).toBe(baton);
  expect(pipeline({ requests: [long], baton }).baton).toBe(baton);
  expect(summary(long, execute(`SELECT '"baton":"${baton}"'`)).baton).toBeNull();
  expect(summary(execute("BEGIN"), long, execute("COMMIT"))).toMatchObject({ leavesOpen: null, isPartial: true });
  expect(summary(execute("BEGIN"), long).leavesOpen).toBe("deferred");
  expect(summary(script(`CREATE TABLE "t"(x);${"SELECT 1;".repeat(9_000)}`)).writes).toBe(true);
});

test.each([
  [`["INSERT INTO t VALUES(1)"]`, true],
  [` [ [ "insert into t values(?)", 1], "SELECT 1"]`, true],
  [`["SELECT 1", ["\\n /* x */ UPDATE t SET a=1"]]`, true],
  [`["WITH a AS (SELECT 1) INSERT INTO t SELECT * FROM a"]`, true],
  [`[["SELECT ?, :a", "DELETE FROM t", {"drop ": "DROP TABLE t"}]]`, false],
  [`["EXPLAIN INSERT INTO t VALUES(1)"]`, false],
  [`["INSERTED"]`, false],
  [`[`, false],
  ["", false],
  [`{"a":"INSERT "}`, false],
])("the request pre-scan classifies the body '%s' as a definite write: %s", (body, expected) => {
  expect(summaryOf("json", encoder.encode(body)).writes).toBe(expected);
});

const pieces = [
  '"',
  "\\",
  '"sql":"BEGIN"',
  "create a temp file",
  "]",
  "}",
  "{",
  "x".repeat(29),
  "ü😀",
  "\n",
  ":",
  "sql",
];
const hostile = fc.array(fc.constantFrom(...pieces, `"baton":"${baton}"`), { maxLength: 6 }).map((all) => all.join(""));
const value = hostile.map((text) => ({ type: "text", value: text }));

test("the request pre-scan's result doesn't depend on parameter values, whitespace or the order of JSON members", async () => {
  const sql = fc.constantFrom(
    ...["SELECT 1", "BEGIN", '/* " */ BEGIN IMMEDIATE', "COMMIT", "ROLLBACK", "SAVEPOINT a", "RELEASE a"],
    ...["INSERT INTO t VALUES('a;\"BEGIN')", "CREATE TEMP TABLE x(a)", "PRAGMA user_version", "-- ü\nDELETE FROM t"],
  );
  const statement = fc.record({
    args: fc.array(value),
    named_args: fc.array(fc.record({ name: hostile, value })),
    sql,
  });
  const terms = [fc.array(statement, { maxLength: 4 }), fc.constantFrom(null, baton), fc.nat(2)] as const;
  await fc.assert(
    fc.property(...terms, (statements, given, indent) => {
      const requests = statements.map((stmt) => ({ stmt, type: "execute" }));
      const json = JSON.stringify({ requests, baton: given }, null, indent).replace(/^( +"\w+"):/gm, "$1 :");
      const plain = pipeline({ baton: given, requests: statements.map((each) => execute(each.sql)) });
      expect(summaryOf("pipeline", encoder.encode(json))).toEqual(plain);
      expect(plain.baton).toBe(given);
    }),
    { numRuns: 500 },
  );
});

test("the pre-scan of a request body that is truncated at any offset doesn't throw, and finds no Hrana baton", async () => {
  await fc.assert(
    fc.property(hostile, fc.nat(), (text, cut) => {
      const body = encoder.encode(JSON.stringify({ baton: text, requests: [script(text), batch(text, "BEGIN")] }));
      for (const format of ["pipeline", "cursor", "single", "json", "text"] as const)
        expect(summaryOf(format, body.slice(0, cut % body.length)).baton).toBeNull();
    }),
  );
});

test.each(['["INSERT INTO t VALUES(1)","BEGIN"]', '[ [ "update t SET x = ?", 1 ] ]', '[["DELETE\\nFROM t"]]'])(
  "%s shares the summary that a full scan finds",
  (body) => {
    const summary = summaryOf("json", encoder.encode(body));
    expect(summary).toBe(summaryOf("json", encoder.encode('["DELETE FROM u"]')));
    expect(summary).toEqual(summaryOf("json", encoder.encode(` ${body}`)));
  },
);
