import * as fc from "fast-check";
import { expect, test } from "vitest";
import { plainMessage } from "../../../../src/core/base/mod.ts";
import { StatementRunner } from "../../../../src/core/sql/executor/mod.ts";
import { kinds } from "../../../../src/core/sql/kinds/mod.ts";
import { type ParsedBody, parseBody } from "../../../../src/core/sql/request/mod.ts";
import { plainOptions } from "../../../../src/core/sql/results/mod.ts";
import { pragmaRules } from "../../../../src/core/sql/sqlite/pragma-rules.ts";
import { run as runSql } from "../sqlite/sqlite-fixture.ts";
import { startSqlite, TestDatabase } from "./database.ts";

const sqlite = await startSqlite();
const encoder = new TextEncoder();

type Form = "pipeline" | "cursor" | "single";

function bodyOf(body: object, form: Form = "pipeline"): ParsedBody {
  const parsed = parseBody(form, encoder.encode(JSON.stringify(body)));
  if (!parsed.ok) throw new Error(parsed.error);
  return parsed.value;
}

function open(): TestDatabase {
  const database = new TestDatabase(sqlite);
  database.writer.setForeignKeys(true);
  database.execute(["CREATE TABLE foo (id INTEGER PRIMARY KEY, name TEXT UNIQUE, data)"]);
  database.execute(["CREATE TABLE bar (foo REFERENCES foo(id) DEFERRABLE INITIALLY DEFERRED)"]);
  return database;
}

/** Runs a body as the engine does: in a group if possible, else alone. Undoes what has to be undone. */
function write(database: TestDatabase, body: ParsedBody, scope: "group" | "alone" = "group"): string {
  if (scope === "alone") {
    const outcome = database.run("request", body, {}, "alone");
    expect(outcome.type).toMatch(/^(?:done|undone)$/);
    if (outcome.type === "done") database.store.publish();
    const result = "result" in outcome ? outcome.result : null;
    return result?.type === "json" ? new TextDecoder().decode(result.body) : "no result";
  }
  database.writer.run("BEGIN");
  const outcome = database.run("request", body, {}, "group");
  if (outcome.type !== "done") {
    database.writer.resetState();
    return write(database, body, "alone");
  }
  expect(database.writer.run("COMMIT")).toMatchObject({ ok: true });
  database.store.publish();
  return outcome.result.type === "json" ? new TextDecoder().decode(outcome.result.body) : "no result";
}

/** Runs a body on the reader, else on the writer. */
function run(database: TestDatabase, body: object, form: Form = "pipeline"): string {
  const parsed = bodyOf(body, form);
  const read = database.read("request", parsed, {}, 100);
  return read === "not-read-only" ? write(database, parsed) : read;
}

const execute = (sql: string, args: readonly object[] = [], more: object = {}): object => ({
  type: "execute",
  stmt: { sql, args, ...more },
});
const close = { type: "close" };
const integer = (value: string): object => ({ type: "integer", value });
const text = (value: string): object => ({ type: "text", value });
const resultsOf = (
  body: string,
): readonly { type: string; response: { result: { rows?: unknown } }; error: object }[] => JSON.parse(body).results;
const rowsOfResults = (body: string): readonly unknown[] => resultsOf(body).map(({ response }) => response.result.rows);
const one = (database: TestDatabase, sql: string, args: readonly object[] = [], more: object = {}): object => {
  const [result] = resultsOf(run(database, { requests: [execute(sql, args, more), close] }));
  return result?.type === "ok" ? result.response.result : (result?.error ?? {});
};

test("Hrana values of every type survive a round trip through a SELECT", () => {
  const database = open();
  const args = [
    integer("9223372036854775807"),
    integer("-9223372036854775808"),
    { type: "integer", value: 7 },
    { type: "float", value: 1 },
    text('é "\u{1f600}'),
    { type: "blob", base64: "AQI" },
    { type: "blob", base64: "AQI=" },
    { type: "null" },
  ];
  expect(one(database, "SELECT ?, ?, ?, ?, ?, ?, ?, ?, 9e999, -9e999", args)).toMatchObject({
    rows: [
      [
        integer("9223372036854775807"),
        integer("-9223372036854775808"),
        integer("7"),
        { type: "float", value: 1 },
        text('é "\u{1f600}'),
        { type: "blob", base64: "AQI" },
        { type: "blob", base64: "AQI" },
        { type: "null" },
        { type: "float", value: Number.POSITIVE_INFINITY },
        { type: "float", value: Number.NEGATIVE_INFINITY },
      ],
    ],
  });
});

test("a Hrana result includes declared column types, the affected row count and the last insert rowid", () => {
  const database = open();
  const unread = { replication_index: null, rows_read: 0, query_duration_ms: 0 };
  const inserted = { affected_row_count: 1, last_insert_rowid: "1", rows_written: 1, ...unread };
  expect(one(database, "INSERT INTO foo(name) VALUES ('a')")).toEqual({ cols: [], rows: [], ...inserted });
  const withInsert =
    "WITH a(b) AS (SELECT ')') INSERT INTO foo(id, name) SELECT 9, b FROM a RETURNING id, name || 1 AS n";
  expect(one(database, withInsert)).toEqual({
    cols: [
      { name: "id", decltype: "INTEGER" },
      { name: "n", decltype: null },
    ],
    rows: [[integer("9"), text(")1")]],
    ...inserted,
    last_insert_rowid: "9",
    rows_read: 1,
  });
  const none = { affected_row_count: 0, last_insert_rowid: null, rows_written: 0, ...unread };
  expect(one(database, "INSERT INTO foo SELECT 5, 6, 7 WHERE 0")).toMatchObject({ ...none, last_insert_rowid: "0" });
  expect(one(database, "UPDATE foo SET data = 1")).toMatchObject({ affected_row_count: 2, last_insert_rowid: null });
  expect(one(database, "CREATE TABLE other(x)")).toMatchObject(none);
  expect(one(database, "SELECT id FROM foo", [], { want_rows: false })).toEqual({
    cols: [{ name: "id", decltype: "INTEGER" }],
    rows: [],
    ...none,
    rows_read: 2,
  });
});

test("a Hrana result reports the number of rows read", () => {
  const database = open();
  const rowsRead = (sql: string): unknown => Reflect.get(one(database, sql), "rows_read");
  one(database, "INSERT INTO foo(name) VALUES ('a'), ('b'), ('c'), ('d')");
  expect(rowsRead("SELECT * FROM foo")).toBe(4);
  expect(rowsRead("SELECT * FROM foo WHERE data = 1")).toBe(4);
  expect(rowsRead("SELECT * FROM foo WHERE id = 2")).toBe(1);
  expect(rowsRead("UPDATE foo SET data = 1 WHERE name LIKE '%x%'")).toBe(4);
  expect(rowsRead("SELECT 1 FROM foo LIMIT 2")).toBe(2);
});

test("a Hrana result reports the rows written, including by triggers, and the query duration", () => {
  const database = open();
  database.execute([
    "CREATE TABLE log (id)",
    "CREATE TRIGGER t AFTER INSERT ON foo BEGIN INSERT INTO log VALUES (new.id), (new.id); END",
  ]);
  database.clock.stepMs = 0.25;
  const inserted = { affected_row_count: 2, rows_written: 6, query_duration_ms: 0.25 };
  expect(one(database, "INSERT INTO foo(name) VALUES ('a'), ('b')")).toMatchObject(inserted);
  expect(one(database, "SELECT * FROM foo")).toMatchObject({ rows_written: 0 });
});

test("a Hrana syntax error includes its offset in sequence, describe and batch requests", () => {
  const database = open();
  const error = { code: "SQL_INPUT_ERROR", message: 'SQL input error: near "SELEKT": syntax error (at offset 9)' };
  const sql = "SELECT 1;SELEKT 2";
  const [sequence, described, batch] = resultsOf(
    run(database, {
      requests: [
        { type: "sequence", sql },
        { type: "describe", sql: "         SELEKT 2" },
        { type: "batch", batch: { steps: [{ stmt: { sql: "         SELEKT 2" } }] } },
      ],
    }),
  );
  expect([sequence, described]).toEqual([
    { type: "error", error },
    { type: "error", error },
  ]);
  expect(batch?.response.result).toEqual({ step_results: [null], step_errors: [error], replication_index: null });
});

test.each([
  ["INSERT INTO foo VALUES (1, 'a', 2), (1, 'b', 3)", "SQLITE_CONSTRAINT", "UNIQUE constraint failed: foo.id"],
  ["SELEKT 1", "SQL_INPUT_ERROR", 'near "SELEKT": syntax error (at offset 0)'],
  ["SELECT nope FROM foo", "SQL_INPUT_ERROR", "no such column: nope (at offset 7)"],
  ["SELECT * FROM nope", "SQLITE_UNKNOWN", "SQLite error: no such table: nope"],
  ["COMMIT", "SQLITE_UNKNOWN", "SQLite error: cannot commit - no transaction is active"],
  ["ATTACH 'x' AS y", "SQLITE_AUTH", "ATTACH is not supported"],
  [" -- nothing", "SQL_NO_STATEMENT", "no SQL statement"],
  ["SELECT 1; SELECT 2", "SQL_MANY_STATEMENTS", "more than one"],
  ["BEGIN; SELECT 2", "SQL_MANY_STATEMENTS", "more than one"],
  ["SELECT 1; SELECT 3", "SQL_MANY_STATEMENTS", "one statement"],
  ["SELECT ?, ?", "ARGS_INVALID", "got 1 instead of 2 values"],
  ["SELECT 1", "ARGS_INVALID", "got 1 instead of 0 values"],
])("the Hrana statement '%s' fails with the code %s", (sql, code, message) => {
  const args = sql.startsWith("SELECT") && code === "ARGS_INVALID" ? [integer("1")] : [];
  expect(one(open(), sql, args)).toMatchObject({ code, message: expect.stringContaining(message) });
});

test("Hrana arguments bind to parameters by name or position, and mismatches are rejected", () => {
  const database = open();
  const named = (names: Readonly<Record<string, string>>): object => ({
    named_args: Object.entries(names).map(([name, value]) => ({ name, value: text(value) })),
  });
  const first = (sql: string, args: readonly object[], more = {}): object => one(database, sql, args, more);
  expect(first("SELECT :a, $b, @a", [], named({ a: "1", $b: "2", "@a": "3" }))).toMatchObject({
    rows: [[text("1"), text("2"), text("3")]],
  });
  expect(first("SELECT ?3, :a", [text("1"), text("2"), text("3"), text("4")])).toMatchObject({
    rows: [[text("3"), text("4")]],
  });
  expect(first("SELECT :a", [], named({ b: "1" }))).toMatchObject({ code: "ARGS_INVALID" });
  expect(first("SELECT :a", [], named({ a: "1", b: "1" }))).toMatchObject({ code: "ARGS_INVALID" });
  expect(first("SELECT ?", [text("1")], named({ b: "1" }))).toMatchObject({ code: "ARGS_BOTH_POSITIONAL_AND_NAMED" });
  expect(first("EXPLAIN SELECT ?", [])).toMatchObject({ cols: expect.anything() });
});

const ok = (step: number): object => ({ type: "ok", step });
/** A transaction as libSQL's clients send it. */
function transaction(begin: string, ...statements: readonly string[]): { readonly steps: readonly object[] } {
  const last = statements.length + 1;
  return {
    steps: [
      { stmt: { sql: begin } },
      ...statements.map((sql, at) => ({ stmt: { sql }, condition: ok(at) })),
      { stmt: { sql: "COMMIT" }, condition: ok(last - 1) },
      { stmt: { sql: "ROLLBACK" }, condition: { type: "not", cond: ok(last) } },
    ],
  };
}
const count = (database: TestDatabase): unknown => one(database, "SELECT count(*) FROM foo");
const rows = (number: number): object => ({ rows: [[integer(String(number))]] });

test("a transaction in a Hrana batch is committed completely or not at all", () => {
  const database = open();
  const send = (...statements: readonly string[]): { step_errors: readonly ({ code: string } | null)[] } =>
    JSON.parse(run(database, { requests: [{ type: "batch", batch: transaction("BEGIN", ...statements) }] })).results[0]
      .response.result;
  expect(send("INSERT INTO foo VALUES (1, 1, 1)", "INSERT INTO foo VALUES (2, 2, 2)").step_errors).toEqual(
    Array(5).fill(null),
  );
  const failed = send("INSERT INTO foo VALUES (3, 3, 3)", "INSERT INTO foo VALUES (1, 4, 4)", "SELECT 1");
  expect(failed.step_errors.map((error) => error?.code)).toEqual([
    undefined,
    undefined,
    "SQLITE_CONSTRAINT",
    undefined,
    undefined,
    undefined,
  ]);
  expect(count(database)).toMatchObject(rows(2));
  // The COMMIT fails, the transaction stays open, and ROLLBACK ends it.
  const deferred = send("INSERT INTO bar VALUES (77)");
  expect(deferred.step_errors.map((error) => error?.code)).toEqual([
    undefined,
    undefined,
    "SQLITE_CONSTRAINT",
    undefined,
  ]);
  expect(one(database, "SELECT count(*) FROM bar")).toMatchObject(rows(0));
});

test("a READONLY transaction in a Hrana batch can't write, and a sessionless request can't leave one open", () => {
  const database = open();
  const batch = transaction("BEGIN TRANSACTION READONLY", "SELECT 1", "INSERT INTO foo VALUES (1, 1, 1)");
  expect(run(database, { requests: [{ type: "batch", batch }] })).toContain("SQLITE_READONLY");
  const open1 = [
    execute("INSERT INTO foo VALUES (1, 1, 1)"),
    execute("BEGIN"),
    execute("INSERT INTO foo VALUES (2, 2, 2)"),
  ];
  expect(JSON.parse(run(database, { requests: open1 }))).toMatchObject({ code: "TRANSACTION_UNSUPPORTED" });
  expect(JSON.parse(run(database, { requests: [execute("BEGIN")] }))).toMatchObject({
    code: "TRANSACTION_UNSUPPORTED",
  });
  expect(count(database)).toMatchObject(rows(0));
});

test("a Hrana sequence stops at its first error, and keeps the earlier writes", () => {
  const database = open();
  const send = (sql: string): unknown => resultsOf(run(database, { requests: [{ type: "sequence", sql }] }))[0];
  const insert = (id: number): string => `INSERT INTO foo VALUES (${id}, ${id}, 1);`;
  expect(send(`BEGIN; ${insert(1)} ${insert(2)} COMMIT; SELECT 1;`)).toMatchObject({ type: "ok" });
  expect(send(`${insert(3)} ${insert(1)} ${insert(4)}`)).toMatchObject({ error: { code: "SQLITE_CONSTRAINT" } });
  expect(count(database)).toMatchObject(rows(3));
  expect(send("PRAGMA foreign_keys=OFF; INSERT INTO bar VALUES (77); PRAGMA foreign_keys=ON")).toMatchObject({
    type: "ok",
  });
  expect(one(database, "INSERT INTO bar VALUES (78)")).toMatchObject({ code: "SQLITE_CONSTRAINT" });
});

test("a Hrana sequence fails at a placeholder, except in EXPLAIN", () => {
  const database = open();
  const send = (sql: string): unknown => resultsOf(run(database, { requests: [{ type: "sequence", sql }] }))[0];
  expect(send("INSERT INTO foo(name) VALUES (?)")).toMatchObject({ error: { code: "ARGS_INVALID" } });
  expect(send("EXPLAIN INSERT INTO foo(name) VALUES (:name)")).toMatchObject({ type: "ok" });
  expect(count(database)).toMatchObject(rows(0));
});

test("a Hrana baton carries the change counters and stored SQL to the next request", () => {
  const database = open();
  const first = JSON.parse(
    run(database, {
      requests: [
        { type: "store_sql", sql_id: 3, sql: "SELECT last_insert_rowid(), changes() -- é" },
        { type: "store_sql", sql_id: 4, sql: "SELECT 1" },
        execute("INSERT INTO foo VALUES (41, 1, 1)"),
        { type: "close_sql", sql_id: 4 },
      ],
    }),
  );
  const stored = { type: "execute", stmt: { sql_id: 3 } };
  const second = JSON.parse(run(database, { baton: first.baton, requests: [stored, { type: "get_autocommit" }] }));
  expect(second.results[0].response.result).toMatchObject({ rows: [[integer("41"), integer("1")]] });
  expect(second.results[1].response).toEqual({ type: "get_autocommit", is_autocommit: true });
  expect(run(database, { baton: second.baton, requests: [stored, close] })).toContain('"baton":null');
  expect(() => bodyOf({ baton: second.baton, requests: [{ type: "execute", stmt: { sql_id: 4 } }] })).toThrow(
    "no SQL text is stored as 4",
  );
  expect(() => bodyOf({ baton: "x", requests: [] })).toThrow("unknown baton");
});

test("a Hrana stream keeps PRAGMA settings and change counters like a dedicated SQLite connection", async () => {
  const settings = Object.entries(pragmaRules).flatMap(([name, { kind }]) => (kind === "setting" ? [name] : []));
  const statement = fc.oneof(
    fc.constantFrom(
      "INSERT INTO foo(name) VALUES ('a'), ('b')",
      "INSERT INTO foo(name) VALUES ('A') RETURNING total_changes()",
      "INSERT OR IGNORE INTO foo(id) VALUES (1), (2)",
      "DELETE FROM foo WHERE name LIKE 'A'",
      "DELETE FROM foo",
      "INSERT INTO bar VALUES (77)",
      "DELETE FROM bar",
      "SELECT id, name FROM foo WHERE name LIKE 'A'",
      "SELECT last_insert_rowid(), changes(), total_changes()",
      "VACUUM",
    ),
    fc.constantFrom(...settings).map((name) => `PRAGMA ${name}`),
    fc
      .tuple(fc.constantFrom(...settings), fc.constantFrom("1", "0", "ON", "off"))
      .map((set) => `PRAGMA ${set.join("=")}`),
  );
  await fc.assert(
    fc.property(fc.array(statement, { maxLength: 20 }), (statements) => {
      const [served, lone] = [open(), open()];
      lone.writer.restoreCounters({ lastInsertRowid: 0n, changes: 0, totalChanges: 0 });
      let baton: string | null = null;
      for (const sql of statements) {
        const text: string = run(served, { baton, requests: [execute(sql)] });
        const answer = JSON.parse(text);
        baton = answer.baton;
        const [{ response, error }] = answer.results;
        const seen = response?.result.rows.map((row: { value?: unknown }[]) => row.map(({ value }) => String(value)));
        const expected = runSql(lone.writer, sql);
        if (Array.isArray(expected)) expect([sql, seen]).toEqual([sql, expected.map((row) => row.map(String))]);
        else expect(plainMessage(error)).toBe(expected.message);
        lone.store.publish();
      }
      for (const database of [served, lone]) database.close();
    }),
    { numRuns: 100 },
  );
});

test("a Hrana describe request returns a statement's parameters and columns", () => {
  const describe = (sql: string): unknown =>
    resultsOf(run(open(), { requests: [{ type: "describe", sql }] }))[0]?.response.result;
  expect(describe("SELECT id, :a FROM foo WHERE name = ?")).toEqual({
    params: [{ name: ":a" }, { name: null }],
    cols: [
      { name: "id", decltype: "INTEGER" },
      { name: ":a", decltype: null },
    ],
    is_explain: false,
    is_readonly: true,
  });
  expect(describe("DELETE FROM foo")).toMatchObject({ cols: [], is_readonly: false });
});

test("describing a PRAGMA through Hrana doesn't change the setting", () => {
  const database = open();
  const off = ["recursive_triggers", "foreign_keys"].map((name) => ({ type: "describe", sql: `PRAGMA ${name}=OFF` }));
  const on = execute("PRAGMA recursive_triggers=ON");
  const see = [execute("PRAGMA recursive_triggers"), execute("PRAGMA foreign_keys")];
  const [, , , triggers, keys] = resultsOf(run(database, { requests: [on, ...off, ...see] }));
  expect([triggers?.response.result, keys?.response.result]).toMatchObject([rows(1), rows(1)]);
});

test.each([
  ["OFF", "ON", 1],
  ["ON", "OFF", 0],
])(
  "case_sensitive_like stays %s in a stream's next request after describing its opposite",
  (set, described, matches) => {
    const database = open();
    const description = { type: "describe", sql: `PRAGMA case_sensitive_like=${described}` };
    const { baton } = JSON.parse(
      run(database, { requests: [execute(`PRAGMA case_sensitive_like=${set}`), description] }),
    );
    const [like] = resultsOf(run(database, { baton, requests: [execute("SELECT 'a' LIKE 'A'")] }));
    expect(like?.response.result).toMatchObject(rows(matches));
  },
);

test.each(["PRAGMA", "EXPLAIN PRAGMA"])("describing a malformed %s doesn't change the setting", (words) => {
  const requests = [{ type: "describe", sql: `${words} foreign_keys=OFF x` }, execute("PRAGMA foreign_keys")];
  const [description, keys] = resultsOf(run(open(), { requests }));
  expect(description?.type).toBe("error");
  expect(keys?.response.result).toMatchObject(rows(1));
});

test.each([
  ["case_sensitive_like", "''"],
  ["case_sensitive_like", "'1; DROP TABLE bar'"],
  ["case_sensitive_like", "'1''; DROP TABLE bar; --'"],
  ["auto_vacuum", "'0; DROP TABLE bar'"],
])("the argument in PRAGMA %s=%s is not run as SQL when another PRAGMA is described", (name, argument) => {
  const description = { type: "describe", sql: "PRAGMA foreign_keys=1" };
  const requests = [execute(`PRAGMA ${name}=${argument}`), description, execute("SELECT count(*) FROM bar"), close];
  expect(resultsOf(run(open(), { requests })).map(({ type }) => type)).toEqual(["ok", "ok", "ok", "ok"]);
});

test.each(["PRAGMA defer_foreign_keys=1", "PRAGMA defer_foreign_keys=0", "PRAGMA defer_foreign_keys=1 x"])(
  "a COMMIT still fails on a deferred foreign key after describing %s",
  (sql) => {
    const orphan = [execute("BEGIN"), execute("INSERT INTO bar VALUES(7)")];
    const requests = [...orphan, { type: "describe", sql }, execute("COMMIT"), execute("ROLLBACK"), close];
    expect(resultsOf(run(open(), { requests }))[3]?.error).toMatchObject({ code: "SQLITE_CONSTRAINT" });
  },
);

test("the description of each setting's PRAGMA has the columns that running it returns", () => {
  const database = open();
  for (const [name, rule] of Object.entries(pragmaRules)) {
    if (rule.kind !== "setting") continue;
    const sql = `PRAGMA ${name}=0`;
    const requests = [{ type: "describe", sql }, execute(sql), close];
    const [described, ran] = JSON.parse(run(database, { requests })).results;
    expect(described.response.result.cols, name).toEqual(ran.response.result.cols);
  }
});

test.each(["1x", "null", "-on", "1_0", "'", ""])("a baton with the value <%s> for any setting is harmless", (value) => {
  const database = open();
  for (const [name, rule] of Object.entries(pragmaRules)) {
    if (rule.kind !== "setting") continue;
    const baton = `0.0.0.0.${JSON.stringify([[name, value]])}`;
    for (const sql of ["SELECT 1", "DELETE FROM foo"])
      expect(resultsOf(run(database, { baton, requests: [execute(sql)] }))[0]?.type, name).toBe("ok");
  }
});

test.each(["ON", "off", "yes", "FALSE", "'true'", "0x1", "0x0", "-1", "+1", "2", "FULL"])(
  "each setting's value %s has the same effect after a baton as before it",
  (value) => {
    const database = open();
    for (const [name, rule] of Object.entries(pragmaRules)) {
      if (rule.kind !== "setting") continue;
      // `case_sensitive_like` can't be read, so only LIKE shows its value.
      const reads = [execute(`PRAGMA ${name}`), execute("SELECT 'a' LIKE 'A'")];
      const first = run(database, { requests: [execute(`PRAGMA ${name}=${value}`), ...reads] });
      const second = run(database, { baton: JSON.parse(first).baton, requests: reads });
      expect(rowsOfResults(second), name).toEqual(rowsOfResults(first).slice(1));
    }
  },
);

test("a Hrana cursor streams one line per row, and returns a baton for the next request", () => {
  const database = open();
  const numbers = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 50) SELECT i FROM n";
  const steps = [
    { stmt: { sql: numbers } },
    { stmt: { sql: "nonsense" } },
    { stmt: { sql: "SELECT 1" }, condition: ok(1) },
  ];
  const lines = run(database, { batch: { steps } }, "cursor")
    .trimEnd()
    .split("\n")
    .map((line) => JSON.parse(line));
  expect(lines).toHaveLength(55);
  expect(lines.map(({ type }) => type).filter((type) => type !== "row")).toEqual([
    undefined,
    "step_begin",
    "step_end",
    "step_error",
    "replication_index",
  ]);
  const inserted = run(
    database,
    { batch: { steps: [{ stmt: { sql: "INSERT INTO foo VALUES (6, 6, 6)" } }] } },
    "cursor",
  );
  const { baton } = JSON.parse(inserted.split("\n")[0] ?? "");
  expect(
    run(database, { baton, batch: { steps: [{ stmt: { sql: "SELECT last_insert_rowid()" } }] } }, "cursor"),
  ).toContain('"6"');
});

test("a row that exceeds the memory limit fails its step, and the Hrana cursor continues with the next", () => {
  const database = open();
  const runner = new StatementRunner(database.reader, database.clock, 5_000);
  const steps = [
    { stmt: { sql: "SELECT 1 UNION ALL SELECT zeroblob(9000)" } },
    { stmt: { sql: "SELECT 2" }, condition: { type: "error", step: 0 } },
  ];
  const body = bodyOf({ batch: { steps } }, "cursor");
  const read = runner.startRead(kinds.request.json, body, plainOptions, { stopReason: () => null });
  const step = "to" in read ? null : read.next(5_000);
  const lines = step?.type === "json" ? new TextDecoder().decode(step.body).trimEnd().split("\n") : [];
  const seen = lines.map((line) => JSON.parse(line)).map(({ type, error }) => error?.code ?? type);
  const second = ["step_begin", "row", "step_end"];
  expect(seen).toEqual([undefined, "step_begin", "row", "RESPONSE_TOO_LARGE", ...second, "replication_index"]);
});

test("a Hrana 1 execute or batch request gets a plain result or error instead of a pipeline response", () => {
  const database = open();
  const send = (body: object): object => JSON.parse(run(database, body, "single"));
  expect(send({ stmt: { sql: "INSERT INTO foo VALUES (1, 'a', 1)" } })).toMatchObject({
    result: { affected_row_count: 1 },
  });
  expect(send({ stmt: { sql: "INSERT INTO foo VALUES (1, 'a', 1)" } })).toMatchObject({ code: "SQLITE_CONSTRAINT" });
  expect(send({ stmt: { sql: "SELECT id FROM foo" } })).toMatchObject({ result: { rows: [[integer("1")]] } });
  expect(send({ stmt: { sql: "SELECT nope" } })).toMatchObject({ code: "SQL_INPUT_ERROR" });
  const steps = [{ stmt: { sql: "SELECT 1" } }, { stmt: { sql: "nonsense" } }];
  expect(send({ batch: { steps } })).toMatchObject({ result: { step_errors: [null, { code: "SQL_INPUT_ERROR" }] } });
});

test("a read-only user's write in a Hrana pipeline fails with SQLITE_AUTH, while the reads succeed", () => {
  const database = open();
  const body = bodyOf({ requests: [execute("INSERT INTO foo VALUES (1, 1, 1)"), execute("SELECT 5")] });
  const answer = database.read("query", body);
  expect(answer).toContain('"code":"SQLITE_AUTH"');
  expect(answer).toContain('{"type":"integer","value":"5"}');
});

test.each([
  ["[]", "the body must be an object"],
  ["{", "the body is not JSON in UTF-8"],
  ["{}", "requests must be a list"],
  ['{"requests":[{"type":"x"}]}', 'unknown type of request: "x"'],
  ['{"requests":[{"type":"close"},{"type":"close"}]}', "no request can follow close"],
  ['{"requests":[{"type":"execute","stmt":{}}]}', "a statement needs either sql or sql_id"],
  [
    '{"requests":[{"type":"batch","batch":{"steps":[{"condition":{"type":"ok","step":0}}]}}]}',
    "a condition needs an earlier step",
  ],
  [
    '{"requests":[{"type":"execute","stmt":{"sql":"","args":[{"type":"integer","value":"9223372036854775808"}]}}]}',
    "not a 64-bit integer",
  ],
  ['{"requests":[{"type":"execute","stmt":{"sql":"","args":[{"type":"blob","base64":"?"}]}}]}', "a blob is not base64"],
  ['{"requests":[{"type":"execute","stmt":{"sql":"","args":[{"type":"float","value":1e999}]}}]}', "a finite number"],
])("the Hrana pipeline body %s is rejected with: %s", (body, error) => {
  expect(parseBody("pipeline", encoder.encode(body))).toMatchObject({
    ok: false,
    error: expect.stringContaining(error),
  });
});

test("a Hrana 1 request with an empty object is rejected with 'stmt or batch is missing'", () => {
  expect(parseBody("single", encoder.encode("{}"))).toMatchObject({ ok: false, error: "stmt or batch is missing" });
});

test("Hrana batches return the same results in a group commit as when run alone", async () => {
  const statement = fc.constantFrom(
    "BEGIN",
    "BEGIN TRANSACTION READONLY",
    "COMMIT",
    "ROLLBACK",
    "SAVEPOINT a",
    "RELEASE a",
    "ROLLBACK TO a",
    "INSERT INTO foo(name) VALUES (abs(random()) % 0)",
    "INSERT INTO foo(id, name) VALUES (1, 'a') RETURNING *",
    "INSERT OR ROLLBACK INTO foo(id, name) VALUES (1, 'b'), (1, 'c')",
    "INSERT OR FAIL INTO foo(id, name) VALUES (2, 'b'), (1, 'c')",
    "INSERT OR REPLACE INTO foo(id, name) VALUES (3, 'a')",
    "INSERT INTO bar VALUES (1)",
    "DELETE FROM foo",
    "UPDATE foo SET data = last_insert_rowid()",
    "SELECT id, name, data, changes() FROM foo",
    "PRAGMA foreign_keys",
  );
  const step = fc.record({
    stmt: fc.record({ sql: statement }),
    condition: fc.constantFrom(null, null, { type: "is_autocommit" }, { type: "not", cond: { type: "is_autocommit" } }),
  });
  const ends = [{ stmt: { sql: "ROLLBACK" }, condition: { type: "not", cond: { type: "is_autocommit" } } }];
  await fc.assert(
    fc.property(fc.array(fc.array(step, { maxLength: 6 }), { minLength: 1, maxLength: 3 }), (batches) => {
      const [grouped, lone] = [open(), open()];
      for (const steps of batches) {
        const body = bodyOf({ requests: [{ type: "batch", batch: { steps: [...steps, ...ends] } }] });
        expect(write(grouped, body)).toBe(write(lone, body, "alone"));
      }
      const rest = ["SELECT * FROM foo", "SELECT * FROM bar"];
      expect(grouped.query(rest)).toBe(lone.query(rest));
      for (const database of [grouped, lone]) database.close();
    }),
    { numRuns: 150 },
  );
});

test("the Hrana parser never throws on arbitrary JSON", async () => {
  const type = fc.constantFrom(
    "execute",
    "batch",
    "sequence",
    "ok",
    "not",
    "and",
    "integer",
    "text",
    "blob",
    "store_sql",
  );
  const names = fc.constantFrom(
    "type",
    "stmt",
    "sql",
    "sql_id",
    "args",
    "named_args",
    "value",
    "batch",
    "steps",
    "cond",
    "condition",
    "baton",
    "requests",
    "name",
  );
  const json = fc.letrec((tie) => ({
    value: fc.oneof(
      { maxDepth: 6 },
      type,
      fc.integer(),
      fc.constant(null),
      fc.array(tie("value")),
      fc.dictionary(names, tie("value")),
    ),
  })).value;
  await fc.assert(
    fc.property(fc.array(json), fc.option(fc.string(), { nil: undefined }), (requests, baton) => {
      const parsed = parseBody("pipeline", encoder.encode(JSON.stringify({ baton, requests })));
      expect(parsed.ok || parsed.error.length > 0).toBe(true);
    }),
  );
});

test("a Hrana write is cancelled when its client has disconnected", () => {
  const database = open();
  database.arm("stopped");
  expect(database.run("request", bodyOf({ requests: [execute("DELETE FROM foo")] }), {}, "alone")).toEqual({
    type: "stopped",
  });
});

test.for([[], ["BEGIN"]])("changes() ignores the FTS5 writes of an earlier request in its group (%#)", (begin) => {
  const database = open();
  database.execute(["CREATE VIRTUAL TABLE docs USING fts5(text)"]);
  const statements = [...begin, "INSERT INTO foo(name) SELECT changes() FROM docs", "COMMIT"];
  database.writer.run("BEGIN");
  database.run("request", bodyOf({ requests: [execute("INSERT INTO docs VALUES('buffered')")] }), {}, "group");
  database.run("request", bodyOf({ baton: "0.0.7.7", requests: statements.map((sql) => execute(sql)) }), {}, "group");
  database.run("request", bodyOf({ requests: [execute("INSERT INTO docs VALUES('last')")] }), {}, "group");
  database.writer.restoreCounters({ lastInsertRowid: 0n, changes: 5, totalChanges: 5 });
  expect(database.writes.commit({ stopReason: () => null })).toBe(true);
  expect(database.writer.firstColumn("SELECT name || ' ' || changes() FROM foo")).toEqual(["7 5"]);
});
