import * as fc from "fast-check";
import { expect, test, vi } from "vitest";
import { encodeContinuation, failed } from "../../../../src/core/base/mod.ts";
import { HranaSession, RunContext, type SessionStep } from "../../../../src/core/sql/executor/mod.ts";
import { type ClientSqlKind, kinds } from "../../../../src/core/sql/kinds/mod.ts";
import { parseBody } from "../../../../src/core/sql/request/mod.ts";
import { leftOpenError, plainOptions, type RunLimit } from "../../../../src/core/sql/results/mod.ts";
import { MemoryTransaction } from "../sqlite/memory-store.ts";
import { run as runSql } from "../sqlite/sqlite-fixture.ts";
import { startSqlite, TestClock, TestDatabase } from "./database.ts";

const sqlite = await startSqlite();
const encoder = new TextEncoder();
const decoder = new TextDecoder();

function open(): TestDatabase {
  const database = new TestDatabase(sqlite, true);
  database.execute([
    "CREATE TABLE foo (id INTEGER PRIMARY KEY, name TEXT UNIQUE, data DEFAULT (random() || ' ' || datetime()))",
  ]);
  database.execute(["CREATE TABLE bar (foo REFERENCES foo(id) DEFERRABLE INITIALLY DEFERRED)"]);
  return database;
}

/** Drives a session, and plays the engine's part in its commits and lock requests. */
class Client {
  readonly #pages: MemoryTransaction;
  readonly #session: HranaSession<Uint8Array<ArrayBuffer>>;
  readonly #context: RunContext;
  isOpen = true;

  constructor(database: TestDatabase, hasLock = true) {
    this.#pages = new MemoryTransaction(database.store);
    const connection = sqlite.openSession(this.#pages, { foreignKeys: true });
    this.#context = new RunContext(connection, new TestClock(), 1 << 20);
    this.#session = new HranaSession(this.#context, { foreignKeys: true }, () => this.#pages.takeChanges());
    this.hasLock = hasLock;
  }

  hasLock: boolean;
  /** Whether it only begins a transaction. */
  commitsOnce = false;
  mayMove = false;
  /** Set if temporary objects outlive the transaction. */
  restingBaton: string | null = null;
  isResting = false;
  waitMsMax: number | undefined;
  limit: RunLimit = { stopReason: () => null };

  send(statements: readonly string[], args: readonly object[] = []): string {
    const steps = statements.map((sql) => ({ stmt: { sql, args } }));
    const body = encoder.encode(JSON.stringify({ requests: [{ type: "batch", batch: { steps } }] }));
    return this.#run(kinds.request.pipeline, body);
  }

  /** Closes the stream while SQLite has no memory for any statement of our own. */
  closeStreamWithoutMemory(): string {
    vi.spyOn(this.#context.connection, "run").mockReturnValue(failed({ code: 7, message: "out of memory" }));
    return this.#run(kinds.request.pipeline, encoder.encode('{"requests":[{"type":"close"}]}'));
  }

  /** Sends a request of rqlite's API. */
  call(endpoint: "execute" | "query" | "request", statements: readonly unknown[]): string {
    const body = encoder.encode(JSON.stringify(statements));
    return this.#run(kinds[endpoint].transaction, encodeContinuation({ baton: "baton", format: "json", body }));
  }

  #run(kind: ClientSqlKind, body: Uint8Array<ArrayBuffer>): string {
    const { commitsOnce, mayMove, restingBaton } = this;
    const open = { baton: "next", nextBaton: "another" };
    const batons = restingBaton === null ? open : { ...open, restingBaton };
    const request = { kind, body, options: plainOptions, commitsOnce, mayMove, ...batons };
    let step: SessionStep = this.#session.begin(request, this.hasLock, this.limit);
    // The session releases the lock when a transaction ends, and acquires it again for the next one.
    while (step.type === "commit" || step.type === "snapshot" || (step.type === "lock" && this.hasLock)) {
      if (step.type === "commit" && step.body !== null) this.#pages.publish();
      step = this.#session.resume(null);
    }
    if (step.type === "refused") return step.message;
    if (step.type === "lock") this.waitMsMax = step.waitMsMax;
    if (step.type !== "done") return step.type;
    this.isOpen = step.isOpen;
    this.isResting = step.isResting === true;
    return decoder.decode(step.reply.body);
  }

  close(): void {
    this.#context.connection.close();
  }
}

const rows = (database: TestDatabase): string => database.query(["SELECT * FROM foo", "SELECT * FROM bar"]);
const resultsOf = (text: string): object => {
  const { result } = JSON.parse(text).results[0].response;
  return { results: result.step_results, errors: result.step_errors };
};

test("a transaction sees its own changes, and others see them after the COMMIT", () => {
  const database = open();
  const client = new Client(database);
  expect(client.send(["BEGIN IMMEDIATE", "INSERT INTO foo(name) VALUES ('a')"])).toContain('"baton":"next"');
  const seen = client.send(["SELECT data FROM foo"]);
  expect(rows(database)).not.toContain("values");
  expect(client.send(["COMMIT"])).toContain('"baton":"0.1.1.1"');
  expect(client.isOpen).toBe(false);
  // Time and random numbers are those that the client has seen.
  const [, data = "?"] = /"value":"(-?\d+ 2023-11-14 22:13:20)"/.exec(seen) ?? [];
  expect(rows(database)).toContain(data);
});

test("a session's COMMIT stores the exact text and BLOB parameters that the client sent", () => {
  const database = open();
  const client = new Client(database);
  const blob = Uint8Array.from({ length: 1000 }, (_, at) => at);
  const args = [
    { type: "text", value: "\ufeffé\0😀" },
    { type: "blob", base64: Buffer.from(blob).toString("base64") },
  ];
  client.send(["BEGIN"]);
  client.send(["INSERT INTO foo(name, data) VALUES (?, ?)"], args);
  const read = "SELECT hex(name) || hex(data) AS x FROM foo";
  const [, seen = "?"] = /"value":"([0-9A-F]+)"/.exec(client.send([read])) ?? [];
  client.send(["COMMIT"]);
  expect(database.query([read])).toContain(`"values":[["${seen}"]]`);
  expect(seen).toBe(`${Buffer.from("\ufeffé\0😀").toString("hex")}${Buffer.from(blob).toString("hex")}`.toUpperCase());
});

test("a session's COMMIT doesn't include the writes of an earlier transaction that was rolled back", () => {
  const database = open();
  const client = new Client(database);
  client.send([
    "BEGIN",
    "INSERT INTO foo(name) VALUES ('a')",
    "ROLLBACK",
    "BEGIN",
    "INSERT INTO foo(name) VALUES ('b')",
  ]);
  client.send(["COMMIT"]);
  expect(database.query(["SELECT id, name FROM foo"])).toContain('"values":[[1,"b"]]');
});

test("a session reads without the write lock, and requests it for its first write", () => {
  const client = new Client(open(), false);
  expect(client.send(["BEGIN", "SELECT 1"])).toContain("next");
  expect(client.send(["DELETE FROM foo"])).toBe("lock");
});

test("a session waits for the write lock as long as PRAGMA busy_timeout says", () => {
  const client = new Client(open(), false);
  client.restingBaton = "rest";
  client.send(["CREATE TEMP TABLE t(x)", "PRAGMA busy_timeout=50"]);
  expect(client.send(["DELETE FROM foo"])).toBe("lock");
  expect(client.waitMsMax).toBe(50);
});

test("rqlite-style requests inside a transaction follow rqlite's rules for parameters and results", () => {
  const database = open();
  const client = new Client(database);
  client.send(["BEGIN"]);
  const inserts = [
    ["INSERT INTO foo(name, data) VALUES (:name, $data)", { data: 1.5, name: "é" }],
    ["INSERT INTO foo(name, data) VALUES (?, ?) RETURNING name", "b", [0, 255]],
    ["INSERT INTO foo(name) VALUES (?)", null],
    "INSERT INTO foo(id, name) VALUES (1, 'c')",
    "SELECT 1",
  ];
  const unfit = ["UPDATE foo SET name = ?", ["UPDATE foo SET name = ?", "a", 1]];
  expect(client.call("execute", unfit)).toMatch(/not enough args.*too many args/);
  expect(client.call("execute", inserts)).toBe(
    '{"results":[{"last_insert_id":1,"rows_affected":1},{"columns":["name"],"types":["text"],"values":[["b"]]},' +
      '{"last_insert_id":3,"rows_affected":1},{"error":"UNIQUE constraint failed: foo.id",' +
      '"error_v2":{"message":"UNIQUE constraint failed: foo.id","sqlite":{"code":19,"extended_code":1555}}},' +
      "{}]}",
  );
  expect(client.call("request", ["SELECT count(*) FROM foo", "DELETE FROM foo WHERE id > 9"])).toBe(
    '{"results":[{"columns":["count(*)"],"types":["integer"],"values":[[3]]},{}]}',
  );
  const seen = client.call("query", ["SELECT * FROM foo"]);
  expect(client.send(["COMMIT"])).toContain('"baton":"0.');
  expect(database.query(["SELECT * FROM foo"])).toBe(seen);
});

test("an rqlite-style request can't COMMIT an open transaction, and an invalid body leaves it open", () => {
  const client = new Client(open());
  client.send(["BEGIN"]);
  const error = (answer: string): unknown => JSON.parse(answer).results[0].error;
  expect(error(client.call("execute", ["COMMIT"]))).toContain("/db/transaction/commit");
  expect(error(client.call("execute", ["DELETE FROM foo; DELETE FROM bar"]))).toContain("a separate string");
  expect(error(client.call("execute", [["INSERT INTO foo VALUES (?, ?, ?)", 1]]))).toContain("want 3 got 1");
  expect(error(client.call("query", ["DELETE FROM foo"]))).toContain("via query operation");
  expect(client.call("execute", [])).toBe("no statements");
  expect(client.call("execute", ["PRAGMA query_only=1"])).toContain("disallowed pragma");
  expect(client.isOpen).toBe(true);
  expect(error(client.call("execute", ["INSERT OR ROLLBACK INTO foo(id) VALUES (1), (1)"]))).toContain("UNIQUE");
  expect(client.isOpen).toBe(false);
});

test("a Hrana session limited to one commit rejects writes and BEGIN that follow the COMMIT in the same request", () => {
  const client = new Client(open());
  client.commitsOnce = true;
  const text = client.send(["BEGIN", "DELETE FROM foo", "COMMIT", "DELETE FROM foo", "BEGIN", "SELECT 1"]);
  expect(text.match(/TRANSACTION_UNSUPPORTED/g)).toHaveLength(2);
});

const writeAfterRollback = ["BEGIN", "INSERT OR ROLLBACK INTO foo(id) VALUES (1), (1)", "DELETE FROM foo"];

test("a Hrana session limited to one commit rejects a write after a rollback if the request can't move", () => {
  const client = new Client(open());
  client.commitsOnce = true;
  expect(client.send(writeAfterRollback)).toMatch(/UNIQUE.*needs a request of its own/);
});

test("a Hrana session limited to one commit asks for another one if a write follows a statement that has rolled back", () => {
  const client = new Client(open());
  client.commitsOnce = true;
  client.mayMove = true;
  expect(client.send(writeAfterRollback)).toContain(leftOpenError.message);
  expect(client.isOpen).toBe(false);
});

test("a Hrana session limited to one commit doesn't spend it on a PRAGMA optimize before the BEGIN", () => {
  const database = open();
  database.execute(["INSERT INTO foo(name) VALUES ('a')"]);
  const client = new Client(database);
  client.commitsOnce = true;
  const text = client.send(["PRAGMA optimize", "SELECT * FROM sqlite_stat1", "BEGIN"]);
  expect(resultsOf(text)).toMatchObject({
    errors: [null, { message: expect.stringContaining("no such table") }, null],
  });
});

test("a session can create and read a temporary table within a transaction, and then commit", () => {
  const client = new Client(open());
  client.send(["BEGIN", "CREATE TEMP TABLE t AS SELECT 5 AS five"]);
  expect(client.send(["INSERT INTO foo(name) SELECT five FROM t", "SELECT name FROM foo"])).toContain('"value":"5"');
  expect(client.send(["COMMIT"])).toContain('"step_errors":[null]');
});

test("a session that changes only temporary tables doesn't need the write lock", () => {
  const client = new Client(open(), false);
  client.restingBaton = "rest";
  const sql = [
    "CREATE TEMP TABLE t(x)",
    "INSERT INTO t SELECT count(*) FROM foo",
    "CREATE TEMP VIEW v AS SELECT x FROM t",
  ];
  expect(client.send(sql)).toContain('"baton":"rest"');
  expect([client.isOpen, client.isResting]).toEqual([false, true]);
  expect(client.send(["INSERT INTO foo(id) SELECT x FROM v"])).toBe("lock");
});

test("a Hrana stream with temporary objects returns the same results as a dedicated SQLite connection", async () => {
  const statement = fc.constantFrom(
    "CREATE TEMP TABLE t(x, y DEFAULT 5)",
    "CREATE TEMP TABLE foo AS SELECT 7 AS id, 'seven' AS name",
    "CREATE TEMP VIEW v AS SELECT id FROM main.foo",
    "CREATE TEMP TRIGGER log AFTER INSERT ON main.foo BEGIN INSERT INTO t(x) VALUES (new.id); END",
    "CREATE INDEX temp.i ON t(x)",
    "DROP TABLE temp.foo",
    "DROP TRIGGER log",
    "DROP TABLE t",
    "BEGIN",
    "COMMIT",
    "ROLLBACK",
    "SAVEPOINT a",
    "ROLLBACK TO a",
    "RELEASE a",
    "INSERT INTO t(x) SELECT count(*) FROM main.foo",
    "INSERT INTO main.foo(name) VALUES (total_changes())",
    "INSERT INTO foo(name) SELECT x || 'a' FROM t LIMIT 2",
    "DELETE FROM foo WHERE id = 1",
    "UPDATE t SET y = last_insert_rowid()",
    "SELECT * FROM t",
    "SELECT id, name FROM foo",
    "SELECT id FROM v",
    "SELECT changes(), total_changes(), last_insert_rowid()",
    "SELECT name FROM sqlite_temp_schema",
    "PRAGMA recursive_triggers=ON",
    "PRAGMA recursive_triggers",
    "VACUUM",
  );
  await fc.assert(
    fc.property(fc.array(statement, { minLength: 3, maxLength: 30 }), (statements) => {
      const [served, lone] = [open(), open()];
      const client = new Client(served);
      client.restingBaton = "rest";
      const pages = new MemoryTransaction(lone.store);
      const connection = sqlite.openSession(pages, { foreignKeys: true });
      for (const sql of ["CREATE TEMP TABLE kept(x)", ...statements]) {
        const [{ response }] = JSON.parse(client.send([sql])).results;
        const [error] = response.result.step_errors;
        const expected = runSql(connection, sql);
        if (!connection.inTransaction && pages.takeChanges() !== null) pages.publish();
        const seen = response.result.step_results[0]?.rows.map((row: { value?: unknown }[]) =>
          row.map(({ value = null }) => String(value)),
        );
        if (Array.isArray(expected)) expect([sql, seen]).toEqual([sql, expected.map((row) => row.map(String))]);
        else {
          const { message, offset } = expected;
          const text =
            offset === undefined ? `SQLite error: ${message}` : `SQL input error: ${message} (at offset ${offset})`;
          expect([sql, error?.message]).toEqual([sql, text]);
        }
        expect([client.isOpen, client.isResting]).toEqual([connection.inTransaction, !connection.inTransaction]);
      }
      const names = ["SELECT id, name FROM foo"];
      expect(served.query(names)).toBe(lone.query(names));
      client.close();
      connection.close();
      for (const database of [served, lone]) database.close();
    }),
    { numRuns: 60 },
  );
});

test("a COMMIT that violates a deferred foreign key fails, and the transaction stays open", () => {
  const database = open();
  const client = new Client(database);
  client.send(["BEGIN", "INSERT INTO bar VALUES (7)"]);
  expect(client.send(["COMMIT"])).toContain("SQLITE_CONSTRAINT_FOREIGNKEY");
  expect(client.isOpen).toBe(true);
  client.send(["INSERT INTO foo(id) VALUES (7)"]);
  expect(client.send(["COMMIT"])).toContain('"step_errors":[null]');
  expect(database.query(["SELECT foo FROM bar"])).toContain("[[7]]");
});

test("closing the stream of a lost transaction ends its session, even without memory for the ROLLBACK", () => {
  const client = new Client(open());
  client.send(["BEGIN IMMEDIATE"]);
  client.limit = { stopReason: () => "timeout" };
  const endless = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT i FROM n";
  expect(client.send([`INSERT INTO foo(name) ${endless}`])).toContain("TRANSACTION_TIMEOUT");
  expect(client.isOpen).toBe(true);
  client.limit = { stopReason: () => null };
  expect(client.closeStreamWithoutMemory()).toContain('"baton":null');
  expect(client.isOpen).toBe(false);
});

test("a transaction that begins after a COMMIT in the same request gets a new baton", () => {
  const client = new Client(open());
  expect(client.send(["BEGIN", "DELETE FROM foo", "ROLLBACK", "BEGIN"])).toContain('"baton":"next"');
  expect(client.send(["COMMIT", "BEGIN"])).toContain('"baton":"another"');
  expect(client.send(["SELECT 1"])).toContain('"baton":"next"');
});

test("releasing the outermost savepoint commits a session's transaction", () => {
  const database = open();
  const client = new Client(database);
  client.send(["SAVEPOINT a", "INSERT INTO foo(id) VALUES (1)", "SAVEPOINT b", "RELEASE b"]);
  expect(client.isOpen).toBe(true);
  expect(client.send(["RELEASE a"])).toContain('"step_errors":[null]');
  expect(client.isOpen).toBe(false);
  expect(database.query(["SELECT id FROM foo"])).toContain("[[1]]");
});

test("BEGIN CONCURRENT doesn't need the write lock, while BEGIN IMMEDIATE requests it immediately", () => {
  const client = new Client(open(), false);
  expect(client.send(["BEGIN CONCURRENT", "DELETE FROM foo"])).toContain("next");
  expect(client.send(["ROLLBACK"])).toContain('"step_errors":[null]');
  expect(new Client(open(), false).send(["BEGIN /* now */ IMMEDIATE"])).toBe("lock");
});

test("a transaction spread over several requests returns the same results as in a single request", async () => {
  const statement = fc.constantFrom(
    "SAVEPOINT a",
    "RELEASE a",
    "ROLLBACK TO a",
    "INSERT INTO foo(name, data) VALUES ('a', last_insert_rowid()) RETURNING id",
    "INSERT INTO foo(id, name, data) VALUES (1, 'b', 1)",
    "INSERT OR FAIL INTO foo(id, name, data) VALUES (2, 'b', 1), (1, 'c', 1)",
    "INSERT OR REPLACE INTO foo(id, name, data) VALUES (3, 'a', changes())",
    "INSERT INTO bar VALUES (1)",
    "DELETE FROM foo WHERE id < 3",
    "UPDATE foo SET data = last_insert_rowid()",
    "SELECT id, name, data, changes() FROM foo",
    "CREATE TABLE IF NOT EXISTS other(x)",
    "DROP TABLE IF EXISTS other",
    "PRAGMA defer_foreign_keys=ON",
  );
  await fc.assert(
    fc.property(fc.array(fc.array(statement, { minLength: 1, maxLength: 5 }), { maxLength: 5 }), (requests) => {
      const [served, lone] = [open(), open()];
      const client = new Client(served);
      const all = ["BEGIN", ...requests.flat(), "COMMIT", "ROLLBACK"];
      const answers = [["BEGIN"], ...requests, ["COMMIT", "ROLLBACK"]].map((each) => resultsOf(client.send(each)));
      const steps = all.map((sql) => ({ stmt: { sql } }));
      const parsed = parseBody(
        "pipeline",
        encoder.encode(JSON.stringify({ requests: [{ type: "batch", batch: { steps } }] })),
      );
      if (!parsed.ok) throw new Error(parsed.error);
      const outcome = lone.run("request", parsed.value, {}, "alone");
      lone.store.publish();
      if (outcome.type !== "done" || outcome.result.type !== "json") throw new Error(outcome.type);
      const expected = resultsOf(decoder.decode(outcome.result.body));
      const join = (name: "results" | "errors"): unknown[] =>
        answers.flatMap((answer) => (answer as Record<typeof name, unknown[]>)[name]);
      expect({ results: join("results"), errors: join("errors") }).toEqual(expected);
      expect(rows(served)).toBe(rows(lone));
      client.close();
      for (const database of [served, lone]) database.close();
    }),
    { numRuns: 150 },
  );
});

test("a COMMIT stores exactly the rows that the client saw, including random values and timestamps", async () => {
  const schema = [
    "CREATE TABLE parent (id INTEGER PRIMARY KEY, x)",
    "CREATE TABLE child (parent REFERENCES parent ON DELETE CASCADE ON UPDATE SET NULL, x DEFAULT (random()))",
    "CREATE TABLE history (x, at DEFAULT CURRENT_TIMESTAMP)",
    "CREATE TRIGGER a AFTER DELETE ON parent BEGIN INSERT INTO history(x) VALUES (changes() || ' ' || old.x); END",
    "CREATE TRIGGER b BEFORE INSERT ON child WHEN new.x = 5 BEGIN SELECT RAISE(FAIL, 'five'); END",
    "INSERT INTO parent VALUES (9223372036854775807, 1), (1, 2), (2, 3)",
  ];
  const statement = fc.constantFrom(
    "INSERT INTO parent(x) VALUES (random()), (hex(randomblob(4)))",
    "INSERT INTO parent(x) SELECT x FROM parent ORDER BY random() LIMIT 3",
    "REPLACE INTO parent VALUES (1, last_insert_rowid())",
    "DELETE FROM parent WHERE id IN (SELECT id FROM parent ORDER BY random() LIMIT 1)",
    "INSERT INTO child(parent) SELECT id FROM parent",
    "INSERT INTO child VALUES (1, 4), (2, 5), (1, 6)",
    "INSERT INTO child VALUES (77, julianday('now'))",
    "UPDATE parent SET id = id - 1 WHERE id > 5",
    "UPDATE OR IGNORE parent SET id = 2",
    "SELECT random(), datetime()",
    "PRAGMA recursive_triggers=ON",
    "PRAGMA foreign_keys=OFF",
    "PRAGMA defer_foreign_keys=ON",
    "PRAGMA ignore_check_constraints=ON",
    "PRAGMA user_version=7",
    "SAVEPOINT a",
    "ROLLBACK TO a",
    "RELEASE a",
    "CREATE INDEX IF NOT EXISTS i ON parent(x)",
    "ANALYZE",
  );
  const all = [
    "SELECT id, x FROM parent ORDER BY id",
    "SELECT parent, x FROM child",
    "SELECT x, at FROM history",
    "PRAGMA user_version",
  ];
  let committed = 0;
  await fc.assert(
    fc.property(fc.array(statement, { minLength: 1, maxLength: 12 }), (statements) => {
      const database = new TestDatabase(sqlite, true);
      database.execute(schema);
      const client = new Client(database);
      client.send(["BEGIN"]);
      for (const sql of statements) client.send([sql]);
      const seen = resultsOf(client.send(all));
      if (client.send(["COMMIT"]).includes('"step_errors":[null]')) {
        committed++;
        const later = new Client(database);
        expect(resultsOf(later.send(["BEGIN", ...all]))).toEqual({
          results: [expect.anything(), ...(seen as { results: unknown[] }).results],
          errors: [null, null, null, null, null],
        });
        later.close();
      }
      client.close();
      database.close();
    }),
    { numRuns: 50 },
  );
  expect(committed).toBeGreaterThan(25);
});

test("a write that follows a COMMIT is rolled back if its RETURNING rows are too large for the response", () => {
  const database = open();
  const client = new Client(database);
  client.send(["BEGIN"]);
  const insert = "INSERT INTO foo(name) VALUES ('a'), ('b') RETURNING zeroblob(1000000)";
  expect(client.send(["COMMIT", insert])).toContain("RESPONSE_TOO_LARGE");
  expect(rows(database)).not.toContain("values");
});

test("a PRAGMA in SQL that is rejected for having two statements doesn't change the stream's settings", () => {
  const client = new Client(open());
  for (const sql of ["SELECT 1; PRAGMA foreign_keys=0", "PRAGMA foreign_keys=0; SELECT 1"])
    expect(client.send([sql])).toMatch(/SQL_MANY_STATEMENTS.*"baton":"0.0.0.0"/);
});
