/** Tests whether a request that has met a shortage counts as applied, which decides whether its idempotency key is remembered. */
import { expect, onTestFinished, test } from "vitest";
import { startSqlite, TestDatabase } from "./database.ts";

const sqlite = await startSqlite();

/** Has a statement journal, so its transaction outlives the full database. */
const tooLarge = "INSERT INTO parent SELECT value, zeroblob(100000) FROM json_each('[2, 3]')";
const fitting = "INSERT INTO parent VALUES(1, '')";

function nearlyFull(): TestDatabase {
  const database = new TestDatabase(sqlite, true);
  onTestFinished(() => database.close());
  database.execute([
    "CREATE TABLE parent(id INTEGER PRIMARY KEY, data)",
    "CREATE TABLE child(parent REFERENCES parent(id) DEFERRABLE INITIALLY DEFERRED)",
  ]);
  database.writer.run("PRAGMA max_page_count=10");
  return database;
}

test.each([
  [
    "a later error rolls the transaction back",
    ["BEGIN", fitting, tooLarge, "INSERT OR ROLLBACK INTO parent VALUES(1, '')"],
    0,
  ],
  [
    "the COMMIT fails and leaves the transaction open",
    ["BEGIN", fitting, tooLarge, "INSERT INTO child VALUES(2)", "COMMIT"],
    0,
  ],
  ["the error fails the transaction", ["BEGIN", fitting, tooLarge, "COMMIT"], 0],
  [
    "the transaction commits without the statement",
    ["BEGIN", fitting, "SAVEPOINT s", tooLarge, "ROLLBACK TO s", "COMMIT"],
    1,
  ],
  [
    "a write precedes a transaction that is rolled back",
    [fitting, "BEGIN", tooLarge, "INSERT OR ROLLBACK INTO parent VALUES(1, '')"],
    1,
  ],
  ["a write precedes a transaction that is left open", [fitting, "BEGIN", tooLarge], 1],
  ["a later statement fails but keeps a row", [tooLarge, "INSERT OR FAIL INTO parent VALUES(1, ''), (1, '')"], 1],
])("a request that fills the database has effects only if rows are stored, when %s", (_, body, rowCount) => {
  const database = nearlyFull();
  database.execute(body);
  expect(database.writes.hasTransientError).toBe(true);
  expect(database.query(["SELECT count(*) FROM parent"])).toContain(`[[${rowCount}]]`);
  expect(database.writes.hasEffects).toBe(rowCount > 0);
});
