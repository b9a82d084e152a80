import { describe, expect, test } from "vitest";
import { disallowedPragma } from "../../../../src/core/sql/request/mod.ts";
import { bodyOf, startSqlite, type TestDatabase } from "./database.ts";
import { duplicate, entries, failed, inserted, openTableT, rows } from "./table-t.ts";

const sqlite = await startSqlite();

const database = (foreignKeys = false, ...statements: readonly string[]): TestDatabase =>
  openTableT(sqlite, foreignKeys, statements);

describe("explicit transactions in a request that runs outside a group commit", () => {
  test("BEGIN and SAVEPOINT blocks work within one SQL string and across the statements of a request", () => {
    const made = database();
    expect(made.execute(["BEGIN; INSERT INTO t VALUES(1, 1); COMMIT"])).toBe(entries(inserted(1)));
    expect(made.execute(["BEGIN", "INSERT INTO t VALUES(2, 2)", "ROLLBACK"])).toContain(inserted(2));
    expect(made.request(["SAVEPOINT s", "INSERT INTO t VALUES(3, 3)", "RELEASE s"])).toBe(
      entries("{}", inserted(3), "{}"),
    );
    expect(rows(made)).toBe('"1,3"');
  });

  test("a failed ?transaction request is flagged as having changed data if its own SQL has already run COMMIT", () => {
    const made = database();
    const mayHaveChanged = (...statements: readonly string[]): boolean => {
      made.execute(statements, { transaction: true });
      return made.writes.mayHaveChanged;
    };
    expect(mayHaveChanged("INSERT INTO t VALUES(1, 1)", "nonsense")).toBe(false);
    expect(mayHaveChanged("INSERT INTO t VALUES(1, 1)", "COMMIT")).toBe(true);
    expect(mayHaveChanged("COMMIT", "INSERT INTO t VALUES(2, 2)", "nonsense")).toBe(true);
    expect(rows(made)).toBe('"1,2"');
  });

  test("a transaction left open at the end of a request is rolled back and reported as an error", () => {
    const made = database();
    const message =
      "transaction left open at the end of the request: rolled back (POST /db/transaction begins one that stays open)";
    expect(made.execute(["INSERT INTO t VALUES(1, 1)", "BEGIN", "INSERT INTO t VALUES(2, 2)"])).toBe(failed(message));
    expect(made.query(["BEGIN", "SELECT 1"])).toBe(failed(message));
    expect(made.read("query", bodyOf(["BEGIN", "SELECT 1"]), {}, 1)).toContain(`],"error":"${message}"}`);
    expect(rows(made)).toBe('"1"');
    expect(made.writer.inTransaction).toBe(false);
    expect(made.reader.inTransaction).toBe(false);
  });

  test("BEGIN, COMMIT or ROLLBACK inside a ?transaction request causes a transaction error", () => {
    const made = database();
    const options = { transaction: true };
    expect(made.execute(["BEGIN"], options)).toBe(
      entries('{"error":"cannot start a transaction within a transaction"}'),
    );
    const noTransaction = failed("cannot commit - no transaction is active");
    expect(made.execute(["INSERT INTO t VALUES(1, 1)", "COMMIT", "INSERT INTO t VALUES(2, 2)"], options)).toBe(
      noTransaction,
    );
    expect(made.request(["INSERT INTO t VALUES(3, 3)", "ROLLBACK", "INSERT INTO t VALUES(4, 4)"], options)).toBe(
      noTransaction,
    );
    expect(made.query(["COMMIT", "SELECT 1"], options)).toBe(noTransaction);
    expect(rows(made)).toBe('"1,2,4"');
  });

  test("a connection PRAGMA lasts only until the end of its request", () => {
    const made = database(false, "CREATE TABLE p(id INTEGER PRIMARY KEY)", "CREATE TABLE c(p REFERENCES p)");
    expect(made.execute(["PRAGMA foreign_keys=1", "INSERT INTO c VALUES(1)"])).toContain(
      "FOREIGN KEY constraint failed",
    );
    expect(made.execute(["INSERT INTO c VALUES(1)"])).toContain("rows_affected");
    expect(made.request(["PRAGMA case_sensitive_like=1", "SELECT 'a' LIKE 'A'"])).toContain("[[0]]");
    expect(made.query(["SELECT 'a' LIKE 'A'"])).toContain("[[1]]");
    // Preparing the PRAGMA already sets it.
    expect(made.startRead("request", bodyOf(["PRAGMA case_sensitive_like=1", "DELETE FROM t"]))).toBe("not-read-only");
    expect(made.query(["SELECT 'a' LIKE 'A'"])).toContain("[[1]]");
  });

  test.each([
    ["case_sensitive_like=1", "SELECT 'a' LIKE 'A'", 1, 0],
    ["foreign_keys=1", "PRAGMA foreign_keys", 0, 1],
  ])("PRAGMA %s in a request without writes applies only to the later reads", (pragma, read, before, after) => {
    const made = database(false);
    expect(JSON.parse(made.read("request", bodyOf([read, `PRAGMA ${pragma}`, read]))).results).toMatchObject([
      { values: [[before]] },
      {},
      { values: [[after]] },
    ]);
  });
});

describe("a write whose RETURNING rows are too large", () => {
  const late = ["INSERT INTO d VALUES(1, zeroblob(5000)) RETURNING x", "INSERT INTO t VALUES(1, 1)"];
  const limited = (): TestDatabase => openTableT(sqlite, false, ["CREATE TABLE d(id INTEGER PRIMARY KEY, x)"], 1000);

  test.each(["execute", "request"] as const)(
    "/db/%s undoes a write whose RETURNING rows are too large, and keeps the other writes",
    (endpoint) => {
      const made = limited();
      expect(made.write(endpoint, late)).toMatch(/"error":".*"rows_affected":1/);
      expect(rows(made, "SELECT count(*) FROM d")).toBe("0");
      expect(rows(made)).toBe('"1"');
      expect(made.writer.inTransaction).toBe(false);
    },
  );

  test("a write whose RETURNING rows are too large is moved out of the group commit", () => {
    const made = limited();
    expect(made.inGroup("execute", late)).toBe("alone, touched");
    expect(
      made.inGroup("execute", ["INSERT INTO t VALUES(1, 1) RETURNING v", "INSERT INTO t VALUES(1, 1) RETURNING v"]),
    ).toContain("UNIQUE constraint failed");
  });

  test("an explicit transaction is rolled back after a write whose RETURNING rows are too large", () => {
    const made = limited();
    made.execute(["BEGIN", "INSERT INTO t VALUES(1, 1)", ...late.slice(0, 1), "INSERT INTO t VALUES(2, 2)", "COMMIT"]);
    expect(rows(made)).toBe("null");
    expect(rows(made, "SELECT count(*) FROM d")).toBe("0");
  });

  test("a RETURNING write that violates a deferred foreign key fails, and the next statement still runs", () => {
    const made = database(
      true,
      "CREATE TABLE p(id INTEGER PRIMARY KEY)",
      "CREATE TABLE c(p REFERENCES p DEFERRABLE INITIALLY DEFERRED)",
    );
    const broken = "INSERT INTO c VALUES(7) RETURNING p";
    expect(made.execute([broken, "INSERT INTO t VALUES(1, 1)"])).toContain(
      '{"error":"FOREIGN KEY constraint failed"},{"last',
    );
    expect(rows(made, "SELECT count(*) FROM c")).toBe("0");
    expect(rows(made)).toBe('"1"');
  });
});

describe("loading SQL", () => {
  test("an SQL load returns a single result for the whole script", () => {
    const made = database();
    expect(made.write("load", "")).toBe('{"results":[]}');
    expect(made.write("load", "INSERT INTO t VALUES(1, 1);\nINSERT INTO t VALUES(2, 2);\n")).toBe(entries(inserted(2)));
    expect(made.write("load", "INSERT INTO t VALUES(3, 3) RETURNING id")).toMatch(
      /^\{"results":\[\{"last_insert_id":3/,
    );
    expect(made.write("load", "PRAGMA query_only=0")).toBe(failed(disallowedPragma));
  });

  test("an SQL load rolls back the dump's transaction if a statement fails or the COMMIT is missing", () => {
    const made = database();
    expect(
      made.write(
        "load",
        "INSERT INTO t VALUES(1, 1); BEGIN; INSERT INTO t VALUES(2, 2); INSERT INTO t VALUES(1, 1); COMMIT;",
      ),
    ).toBe(entries(duplicate));
    expect(rows(made)).toBe('"1"');
    expect(made.writer.inTransaction).toBe(false);
    expect(made.write("load", "BEGIN; INSERT INTO t VALUES(2, 2)")).toContain("transaction left open");
    expect(rows(made)).toBe('"1"');
  });

  test("an SQL load inserts 20,000 rows in one transaction", () => {
    const made = database();
    const lines = Array.from({ length: 20_000 }, (_, i) => `INSERT INTO t VALUES(${i}, 'v${i}');`);
    expect(made.write("load", `BEGIN;\n${lines.join("\n")}\nCOMMIT;\n`)).toContain('"last_insert_id":19999');
    expect(rows(made, "SELECT count(*) FROM t")).toBe("20000");
  });
});

describe("timeouts and cancellation", () => {
  const endless = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n) SELECT count(*) FROM n";
  const fill = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n) INSERT INTO t SELECT i, i FROM n";
  const limited = { dbTimeoutMs: 1000 };

  test("a request whose db_timeout expires before the first statement fails with 'context deadline exceeded'", () => {
    const made = database();
    const error = failed("context deadline exceeded");
    made.arm("timeout");
    expect(made.execute(["SELECT 1"], limited)).toBe(error);
    made.arm("timeout");
    expect(made.write("request", ["INSERT INTO t VALUES(1, 1)"], limited)).toBe(error);
    made.arm("timeout");
    expect(made.query(["SELECT 1"], limited)).toBe(error);
  });

  test("a write that exceeds db_timeout fails along with all later statements of its request", () => {
    const made = database();
    made.arm("timeout", 4);
    expect(made.execute(["INSERT INTO t VALUES(-1, -1)", fill, "INSERT INTO t VALUES(-2, -2)"], limited)).toBe(
      entries(inserted(-1), '{"error":"execute timeout"}', '{"error":"execute timeout"}'),
    );
    expect(rows(made)).toBe('"-1"');
    made.arm("timeout", 4);
    expect(made.execute(["INSERT INTO t VALUES(-3, -3)", fill, "SELECT 1"], { ...limited, transaction: true })).toBe(
      entries(inserted(-3), '{"error":"execute timeout"}'),
    );
    expect(rows(made)).toBe('"-1"');
    made.arm("timeout", 5);
    expect(made.write("request", ["SELECT 1", endless, "INSERT INTO t VALUES(-4, -4)"], limited)).toContain(
      '{"error":"query timeout"},{"error":"execute timeout"}',
    );
    expect(rows(made)).toBe('"-1"');
  });

  test("a read that exceeds db_timeout fails with 'query timeout', as do all later statements", () => {
    const made = database();
    made.arm("timeout", 5);
    expect(made.query(["SELECT 1", endless, "SELECT 2"], limited)).toContain(
      ',{"error":"query timeout"},{"error":"query timeout"}]}',
    );
    made.arm("timeout", 5);
    expect(made.query(["SELECT 1", endless], { ...limited, transaction: true })).toBe(
      failed("sql: transaction has already been committed or rolled back"),
    );
    made.arm("timeout", 60);
    const rowsWithoutEnd = bodyOf(["WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n) SELECT i FROM n"]);
    expect(made.read("query", rowsWithoutEnd, limited, 1000)).toMatch(/broken: query timeout$/);
  });

  test("a cancelled request stops running, and leaves no changes or open transaction", () => {
    const made = database();
    made.arm("stopped");
    expect(made.execute(["INSERT INTO t VALUES(1, 1)"])).toBe("stopped");
    made.arm("stopped");
    expect(made.inGroup("execute", ["INSERT INTO t VALUES(1, 1)"])).toBe("stopped");
    made.arm("stopped");
    expect(made.query(["SELECT 1"])).toBe("stopped");
    for (const options of [{}, { transaction: true }]) {
      made.arm("stopped", 3);
      expect(made.inGroup("execute", ["INSERT INTO t VALUES(-1, -1)", fill], options)).toBe("stopped");
      made.arm("stopped", 3);
      expect(made.inGroup("request", ["INSERT INTO t VALUES(1, 1)", endless], options)).toBe("stopped");
      made.arm("stopped", 3);
      expect(made.query(["SELECT 1", endless], options)).toBe("stopped");
      made.arm("stopped", 3);
      expect(made.execute([options.transaction ? "SELECT 1" : "BEGIN", fill], options)).toBe("stopped");
      expect(made.writer.inTransaction).toBe(false);
    }
    expect(rows(made)).toBe("null");
  });
});
