import { describe, expect, test } from "vitest";
import { disallowedPragma } from "../../../../src/core/sql/request/mod.ts";
import { startSqlite, type TestDatabase } from "./database.ts";
import { duplicate, entries, failed, inserted, openTableT, rows } from "./table-t.ts";

const sqlite = await startSqlite();

const database = (foreignKeys = false, ...statements: readonly string[]): TestDatabase =>
  openTableT(sqlite, foreignKeys, statements);

describe.each(["alone", "group"] as const)("the write runner (transaction scope: %s)", (surroundings) => {
  const send = (
    made: TestDatabase,
    endpoint: "execute" | "request" | "query",
    body: readonly unknown[],
    options = {},
  ): string => (surroundings === "alone" ? made.write(endpoint, body, options) : made.inGroup(endpoint, body, options));

  test("a failed statement in a write request leaves no changes, and the later statements still run", () => {
    const made = database();
    expect(
      send(made, "execute", [
        "INSERT INTO t VALUES(1, 1)",
        "INSERT INTO t VALUES(2, 2), (1, 3)",
        "nonsense",
        "",
        "INSERT INTO t VALUES(3, 3)",
      ]),
    ).toBe(entries(inserted(1), duplicate, '{"error":"near \\"nonsense\\": syntax error"}', inserted(3)));
    expect(rows(made)).toBe('"1,3"');
  });

  test("PRAGMA incremental_vacuum(N) frees exactly N pages", () => {
    const made = database();
    made.write("execute", ["PRAGMA auto_vacuum=INCREMENTAL", "VACUUM"]);
    const fill = "WITH RECURSIVE r(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM r WHERE i < 30)";
    send(made, "execute", ["CREATE TABLE big(x)", `${fill} INSERT INTO big SELECT zeroblob(4000) FROM r`]);
    send(made, "execute", ["DROP TABLE big"]);
    const free = Number(rows(made, "PRAGMA freelist_count").replaceAll('"', ""));
    expect(free).toBeGreaterThan(25);
    send(made, "execute", ["PRAGMA incremental_vacuum(20)"]);
    expect(rows(made, "PRAGMA freelist_count").replaceAll('"', "")).toBe(String(free - 20));
  });

  test("INSERT OR FAIL keeps the rows inserted before the failure", () => {
    const made = database();
    expect(send(made, "execute", ["INSERT INTO t VALUES(1, 1)", "INSERT OR FAIL INTO t VALUES(2, 2), (1, 3)"])).toBe(
      entries(inserted(1), duplicate),
    );
    expect(rows(made)).toBe('"1,2"');
  });

  test("the statements of one SQL string run in order until the first error", () => {
    const made = database();
    expect(send(made, "execute", ["INSERT INTO t VALUES(1, 1); INSERT INTO t VALUES(2, 2)"])).toBe(
      entries(inserted(2)),
    );
    expect(
      send(made, "execute", ["INSERT INTO t VALUES(3, 3); INSERT INTO t VALUES(1, 4); INSERT INTO t VALUES(5, 5)"]),
    ).toBe(entries(duplicate));
    expect(send(made, "execute", ["INSERT INTO t VALUES(6, 6); nonsense"])).toContain("syntax error");
    expect(rows(made)).toBe('"1,2,3,6"');
  });

  test.each([
    ["a trailing comment", "INSERT INTO t VALUES(1, 1); -- note", inserted(1)],
    ["an extra semicolon", "INSERT INTO t VALUES(1, 1);;", inserted(1)],
    ["a trailing newline", "INSERT INTO t VALUES(1, 1);\n", inserted(1)],
    ["trailing whitespace of every kind", "INSERT INTO t VALUES(1, 1); \t\r\n\f\v", inserted(1)],
    ["a comment before the semicolon", "INSERT INTO t VALUES(1, 1) /* note */;", inserted(1)],
    ["a comment without a semicolon", "INSERT INTO t VALUES(1, 1) -- note", inserted(1)],
    ["leading comments", "-- note\n/* note */ INSERT INTO t VALUES(1, 1)", inserted(1)],
  ])("an INSERT with %s returns the expected result entry", (_name, sql, entry) => {
    expect(send(database(), "execute", [sql])).toBe(entries(entry));
    expect(send(database(), "execute", ["-- nothing", "", " ; "])).toBe(entries("{}", "{}"));
  });

  test("a statement that changes no rows has an empty entry", () => {
    const made = database();
    expect(
      send(made, "execute", [
        "INSERT INTO t VALUES(7, 1), (8, 2)",
        "CREATE TABLE u(x)",
        "SELECT * FROM t",
        "UPDATE t SET v = 5 WHERE id = 8",
        "DELETE FROM t WHERE id = 99",
        "INSERT OR IGNORE INTO t VALUES(7, 9)",
        "PRAGMA user_version",
        "INSERT INTO t VALUES(7, 3)",
        "DROP TABLE u",
      ]),
    ).toBe(
      entries(
        '{"last_insert_id":8,"rows_affected":2}',
        "{}",
        "{}",
        '{"last_insert_id":8,"rows_affected":1}',
        "{}",
        "{}",
        "{}",
        duplicate,
        "{}",
      ),
    );
  });

  test("a write with RETURNING returns its rows regardless of case, line breaks or a WITH clause", () => {
    const made = database();
    expect(
      send(made, "execute", [
        "INSERT INTO t VALUES(1, 'a'), (2, 'b') RETURNING\n*",
        "WITH x AS (SELECT 1) UPDATE t SET v = v || 'x' WHERE id = 1 returning v",
        "DELETE FROM t WHERE id = 9 RETURNING id",
        "INSERT INTO t VALUES(1, 1) RETURNING id",
      ]),
    ).toBe(
      entries(
        '{"columns":["id","v"],"types":["integer",""],"values":[[1,"a"],[2,"b"]]}'.replace('""', '"text"'),
        '{"columns":["v"],"types":["text"],"values":[["ax"]]}',
        '{"columns":["id"],"types":["integer"]}',
        duplicate,
      ),
    );
    expect(send(made, "execute", ["INSERT INTO t VALUES(1, 1) RETURNING id"], { associative: true })).toBe(
      entries('{"error":"UNIQUE constraint failed: t.id"}'),
    );
    expect(send(made, "execute", ["INSERT INTO t VALUES(5, 5); INSERT INTO t VALUES(6, 6) RETURNING id"])).toMatch(
      /^\{"results":\[\{"last_insert_id":6/,
    );
    expect(rows(made)).toBe('"1,2,5,6"');
  });

  test("a write request with ?transaction applies all of its statements or none", () => {
    const made = database();
    const options = { transaction: true };
    expect(send(made, "execute", ["INSERT INTO t VALUES(1, 1)", "INSERT INTO t VALUES(2, 2)"], options)).toBe(
      entries(inserted(1), inserted(2)),
    );
    expect(
      send(
        made,
        "execute",
        ["INSERT INTO t VALUES(3, 3)", "CREATE TABLE u(x)", "INSERT INTO t VALUES(1, 9)", "nonsense"],
        options,
      ),
    ).toBe(entries(inserted(3), "{}", duplicate));
    expect(
      send(made, "execute", ["INSERT INTO t VALUES(4, 4)", "nonsense", "INSERT INTO t VALUES(5, 5)"], options),
    ).toBe(entries(inserted(4), '{"error":"near \\"nonsense\\": syntax error"}'));
    expect(rows(made)).toBe('"1,2"');
    expect(made.query(["SELECT * FROM u"])).toContain("no such table: u");
    expect(send(made, "execute", ["INSERT INTO t VALUES(6, 6)"], options)).toBe(entries(inserted(6)));
  });

  test("reads in /db/request see the earlier writes, and a syntax error rolls back a ?transaction request", () => {
    const made = database();
    const body = [
      "SELECT count(*) FROM t",
      "INSERT INTO t VALUES(1, 1)",
      "SELECT count(*) FROM t",
      "nonsense",
      "INSERT INTO t VALUES(2, 2)",
    ];
    const count = (n: number): string => `{"columns":["count(*)"],"types":["integer"],"values":[[${n}]]}`;
    const syntax = '{"error":"near \\"nonsense\\": syntax error"}';
    expect(send(made, "request", body)).toBe(entries(count(0), inserted(1), count(1), syntax, inserted(2)));
    made.execute(["DELETE FROM t"]);
    expect(send(made, "request", body, { transaction: true })).toBe(entries(count(0), inserted(1), count(1), syntax));
    expect(rows(made)).toBe("null");
  });

  test("/db/request returns rows or counters for a multi-statement string according to its first statement", () => {
    const made = database();
    expect(
      send(made, "request", ["SELECT 1; INSERT INTO t VALUES(1, 1)", "INSERT INTO t VALUES(2, 2); SELECT 1"]),
    ).toBe(entries("{}", inserted(2)));
    expect(rows(made)).toBe('"1,2"');
    expect(send(made, "request", ["INSERT INTO t VALUES(3, 3)", "-- nothing"], { associative: true })).toBe(
      entries('{"last_insert_id":3,"rows_affected":1,"rows":null}', '{"rows":[]}'),
    );
  });

  test("a query request that runs on the writer connection rejects writes", () => {
    const made = database(false, "INSERT INTO t VALUES(1, 1)");
    const refused = '{"error":"attempt to change database via query operation"}';
    expect(
      send(made, "query", [
        "SELECT id FROM t",
        "DELETE FROM t",
        "CREATE TABLE IF NOT EXISTS t(x)",
        "EXPLAIN QUERY PLAN DELETE FROM t",
      ]),
    ).toContain(`"values":[[1]]},${refused},{},{"columns":["id",`);
    expect(rows(made)).toBe('"1"');
  });

  test("a disallowed PRAGMA fails the whole request before any statement runs", () => {
    const made = database();
    expect(send(made, "execute", ["INSERT INTO t VALUES(1, 1)", "PRAGMA query_only=0"])).toBe(failed(disallowedPragma));
    expect(rows(made)).toBe("null");
  });

  test("a write request rejects ATTACH and temporary tables", () => {
    const made = database();
    expect(send(made, "execute", ["ATTACH 'x' AS y"])).toBe('{"results":[{"error":"not authorized"}]}');
    expect(send(made, "execute", ["CREATE TEMP TABLE x(y)"])).toMatch(/^\{"results":\[\{"error":"temporary/);
  });
});

describe("requests that can't join a group commit", () => {
  test.each([
    "BEGIN",
    "COMMIT",
    "ROLLBACK",
    "SAVEPOINT s",
    "RELEASE s",
    "VACUUM",
    "PRAGMA foreign_keys=1",
    "PRAGMA defer_foreign_keys=1",
    "SELECT 1; COMMIT",
    "BEGIN; INSERT INTO t VALUES(1, 1); COMMIT",
  ])("a request that contains '%s' is moved out of the group commit", (sql) => {
    const made = database();
    expect(made.inGroup("execute", [sql])).toBe("alone");
    expect(made.inGroup("request", [sql])).toBe("alone");
    expect(made.inGroup("execute", [sql], { transaction: true })).toBe("alone");
    expect(made.inGroup("execute", ["SELECT 1", sql])).toBe("alone");
    expect(made.inGroup("execute", ["INSERT INTO t VALUES(1, 1)", sql])).toBe("alone, touched");
    expect(made.inGroup("execute", ["INSERT INTO t VALUES(1, 1)", sql], { transaction: true })).toBe("alone, touched");
    expect(made.inGroup("execute", [`INSERT INTO t VALUES(1, 1); ${sql}`])).toBe("alone, touched");
    expect(rows(made)).toBe("null");
  });

  test("SQL loads are moved out of the group commit", () => {
    const made = database();
    expect(made.inGroup("load", ["SELECT 1"])).toBe("alone");
  });

  test.each([{}, { transaction: true }])(
    "a request that triggers a full ROLLBACK is moved out of the group commit (options: %j)",
    (options) => {
      const made = database(
        false,
        "CREATE TRIGGER r BEFORE DELETE ON t BEGIN SELECT RAISE(ROLLBACK, 'no'); END",
        "INSERT INTO t VALUES(1, 1)",
      );
      expect(made.inGroup("execute", ["INSERT OR ROLLBACK INTO t VALUES(1, 2)"], options)).toBe("alone, touched");
      expect(made.inGroup("execute", ["INSERT INTO t VALUES(2, 2)", "DELETE FROM t"], options)).toBe("alone, touched");
      expect(
        made.execute(["INSERT INTO t VALUES(2, 2)", "DELETE FROM t", "INSERT INTO t VALUES(3, 3)"], options),
      ).toContain('{"error":"no"}');
      expect(rows(made)).toBe(options.transaction ? '"1"' : '"1,2,3"');
    },
  );

  describe("deferred foreign keys", () => {
    const schema = [
      "CREATE TABLE p(id INTEGER PRIMARY KEY)",
      "CREATE TABLE c(p REFERENCES p DEFERRABLE INITIALLY DEFERRED)",
    ];
    const violation = "FOREIGN KEY constraint failed";

    test("a statement that violates a deferred foreign key is moved out of the group commit, and fails", () => {
      const made = database(true, ...schema);
      for (const sql of [
        "INSERT INTO c VALUES(1)",
        "INSERT INTO c VALUES(1) RETURNING p",
        "INSERT INTO c VALUES(1); SELECT 1",
      ]) {
        expect(made.inGroup("execute", [sql]), sql).toBe("alone, touched");
        expect(made.execute([sql]), sql).toBe(entries(`{"error":"${violation}"}`));
      }
      expect(made.inGroup("execute", ["INSERT INTO p VALUES(1)", "INSERT INTO c VALUES(1)"])).toContain(
        "rows_affected",
      );
      expect(rows(made, "SELECT count(*) FROM c")).toBe("1");
    });

    test("a ?transaction request checks deferred foreign keys only at its end", () => {
      const made = database(true, ...schema);
      const options = { transaction: true };
      expect(made.inGroup("execute", ["INSERT INTO c VALUES(1)"], options)).toBe("alone, touched");
      expect(made.execute(["INSERT INTO c VALUES(1)"], options)).toBe(failed(violation));
      expect(made.inGroup("execute", ["INSERT INTO c VALUES(1)", "INSERT INTO p VALUES(1)"], options)).toContain(
        "rows_affected",
      );
      expect(made.inGroup("execute", ["INSERT INTO c VALUES(2)", "nonsense"], options)).toContain("syntax error");
      expect(rows(made, "SELECT count(*) FROM c")).toBe("1");
      expect(made.writer.inTransaction).toBe(false);
    });

    test("a transaction that adopts an older orphan leaves the group commit, where it would hide another request's violation", () => {
      const made = database(true, ...schema, "PRAGMA foreign_keys=OFF", "INSERT INTO c VALUES(1)");
      const adoption = ["INSERT INTO c VALUES(1)", "INSERT INTO p VALUES(1)"];
      expect(made.inGroup("execute", adoption, { transaction: true })).toBe("alone, touched");
      expect(made.execute(adoption, { transaction: true })).toBe(failed(violation));
    });

    test("with foreign keys off, a write that would violate a deferred key stays in the group commit", () => {
      const made = database(false, ...schema);
      expect(made.inGroup("execute", ["INSERT INTO c VALUES(1)"])).toContain("rows_affected");
    });
  });
});

test("a PRAGMA that takes effect despite a syntax error is moved out of the group commit", () => {
  expect(database().inGroup("execute", ["PRAGMA ignore_check_constraints=1 x"])).toBe("alone");
});
