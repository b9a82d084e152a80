import { expect, test } from "vitest";
import { joinBatch, parseBody } from "../../../../src/core/sql/request/mod.ts";
import { type Options, show, startSqlite, type TestDatabase } from "./database.ts";
import { duplicate, entries, inserted, openTableT, rows } from "./table-t.ts";

const sqlite = await startSqlite();

const schema = [
  "CREATE TABLE checked(n CHECK (n > 0))",
  "CREATE TABLE child(id REFERENCES t DEFERRABLE INITIALLY DEFERRED)",
];
const open = (): TestDatabase => openTableT(sqlite, true, schema);
const rolledBack = '{"error":"an earlier error has rolled the transaction back"}';

/** Splits a request into strings at `|`. A number inserts that row, and `fail` violates a constraint. */
const stringsOf = (request: string): string[] =>
  request
    .replace(/\b\d\b/g, "INSERT INTO t VALUES($&, $&)")
    .replaceAll("fail", "INSERT INTO checked VALUES(-1)")
    .split(" | ");

/** Runs requests as a batch of queued writes, each with its own `transaction`. Returns the errors. */
function queue(
  database: TestDatabase,
  requests: readonly (readonly [string, boolean])[],
  options: Options = {},
): string {
  const bodies = requests.map(([request]) => new TextEncoder().encode(JSON.stringify(stringsOf(request))));
  const batch = parseBody(
    "batch",
    joinBatch(
      bodies,
      requests.map(([, isTransaction]) => isTransaction),
    ),
  );
  if (!batch.ok) throw new Error(batch.error);
  const errors = show(database.run("execute", batch.value, options, "alone"));
  database.store.publish();
  return errors;
}

test.each<[request: string, stored: string | null]>([
  ["1 | BEGIN | 2 | fail | 3 | COMMIT | 4", "1,4"],
  ["BEGIN | 1 | fail | 2 | END | BEGIN | 3 | COMMIT", "3"],
  ["BEGIN | 1 | fail | 2 | ROLLBACK | 3", "3"],
  ["BEGIN | 1 | SELEC | 2 | COMMIT", null],
  ["BEGIN | 1 | DELETE FROM t WHERE id = ? | 2 | COMMIT", null],
  ["BEGIN | 1 | INSERT OR ROLLBACK INTO checked VALUES(-10) | 2 | COMMIT | 3", "3"],
  ["BEGIN | 1 | INSERT INTO child VALUES(99) | COMMIT | 2", "2"],
  ["BEGIN | 1 | fail | BEGIN | 2 | COMMIT", null],
  ["BEGIN TRANSACTON | 1 | COMMIT | 2", "2"],
  ["1 | fail | 2 | COMMIT | 3", "1,2,3"],
  // The rest of a failed string doesn't run, but still tells where the transaction begins and ends.
  ["BEGIN; 1; fail | 2 | COMMIT | 3", "3"],
  ["BEGIN; 1; fail; COMMIT | 2", "2"],
  ["BEGIN | 1; fail; COMMIT | 2", "2"],
  ["fail; BEGIN; 1 | 2 | COMMIT | 3", "3"],
  ["BEGIN | fail | 1; COMMIT; BEGIN | 2 | COMMIT | 3", "3"],
  ["BEGIN | fail | CREATE TRIGGER r AFTER INSERT ON t BEGIN SELECT 10; END | 1 | COMMIT | 2", "2"],
  ["SAVEPOINT a | 1 | fail | 2 | RELEASE a | 3", "3"],
  ["SAVEPOINT a | 1 | SAVEPOINT b | fail | RELEASE b | 2 | RELEASE A | 3", "3"],
  ["SAVEPOINT a | 1 | SAVEPOINT a | fail | RELEASE a | 2 | RELEASE a | 3", "3"],
  ["SAVEPOINT a | 1 | fail | 2 | COMMIT | 3", "3"],
  ["BEGIN | 1 | SAVEPOINT a | fail | RELEASE a | 2 | COMMIT", null],
  // ROLLBACK TO undoes the error, unless its savepoint is gone or comes after it.
  ["BEGIN | 1 | SAVEPOINT a | 2 | fail | 3 | ROLLBACK TO a | RELEASE a | 4 | COMMIT", "1,4"],
  ["SAVEPOINT a | 1 | fail | ROLLBACK TO a; 2 | RELEASE a", "2"],
  ["BEGIN | 1 | SAVEPOINT a | fail | SAVEPOINT a | ROLLBACK TO a | 2 | COMMIT", null],
  ["BEGIN | 1 | fail | ROLLBACK TO a | 2 | COMMIT", null],
  ["BEGIN | 1 | SAVEPOINT a | INSERT OR ROLLBACK INTO checked VALUES(-10) | ROLLBACK TO a | 2 | COMMIT", null],
])("the request %s stores the rows %s", (request, stored) => {
  const ways: readonly ((database: TestDatabase) => string)[] = [
    (database) => database.execute(stringsOf(request)),
    (database) => database.request(stringsOf(request)),
    (database) => queue(database, [[request, false]]),
  ];
  for (const run of ways) {
    const database = open();
    run(database);
    expect(rows(database)).toBe(JSON.stringify(stored));
  }
});

test("each string of a failed transaction has an entry", () => {
  expect(open().execute(stringsOf("BEGIN | 1 | 1 | 2 | -- comment | COMMIT | 3"))).toBe(
    entries("{}", inserted(1), duplicate, rolledBack, "{}", rolledBack, inserted(3)),
  );
});

test("a request in a group refuses the statements after a BEGIN that an error has skipped", () => {
  const database = open();
  database.inGroup("execute", stringsOf("fail; BEGIN | 1 | COMMIT | 2"));
  expect(rows(database)).toBe('"2"');
});

test("a failed transaction without an end doesn't affect the next queued write", () => {
  const database = open();
  queue(database, [
    ["BEGIN | fail | 1", false],
    ["2", false],
  ]);
  expect(rows(database)).toBe('"2"');
});

test("a queued write in a named database doesn't see the counters of the one before it", () => {
  const database = open();
  const counted = "INSERT INTO t VALUES(total_changes() + 10, 10)";
  queue(
    database,
    [
      ["1", false],
      [counted, false],
    ],
    { database: "shop" },
  );
  expect(rows(database)).toBe('"1,10"');
});

test("each queued write of a batch has its own transaction setting", () => {
  const database = open();
  const errors = queue(database, [
    ["1 | fail | 2", true],
    ["3 | fail | 4", false],
    ["5 | 6", true],
  ]);
  expect(errors).toBe('[["CHECK constraint failed: n > 0",[0,1]]]');
  expect(rows(database)).toBe('"3,4,5,6"');
});

test.each<[request: string, stored: string | null]>([
  ["BEGIN | 1 | 2 | COMMIT", "1,2"],
  ["BEGIN IMMEDIATE; 1; COMMIT; | 2", "1,2"],
  ["1 | BEGIN | 2 | COMMIT | fail", null],
  ["BEGIN | 1 | ROLLBACK | 2", null],
  ["BEGIN | 1 | SAVEPOINT a | 2 | ROLLBACK TO a | COMMIT", "1"],
])("the queued transaction %s stores the rows %s", (request, stored) => {
  for (const isForAll of [false, true]) {
    const database = open();
    expect(queue(database, [[request, !isForAll]], { transaction: isForAll }) === "[]").toBe(stored !== null);
    expect(rows(database)).toBe(JSON.stringify(stored));
  }
});
