import { expect, test } from "vitest";
import { database, rows, startSqlite } from "./sqlite-fixture.ts";

test("an integrity check does not read the external content of a full-text index", async () => {
  const { writer } = database(
    await startSqlite(),
    `CREATE VIEW slow AS WITH RECURSIVE n(id) AS (SELECT 1 UNION ALL SELECT id + 1 FROM n LIMIT 1e6) SELECT id, 'a' AS body FROM n;
    CREATE VIRTUAL TABLE f USING fts5(body, content=slow, content_rowid=id)`,
  );
  let checks = 0;
  writer.setInterrupt(() => ++checks < 0);
  expect(rows(writer, "PRAGMA quick_check")).toEqual([["ok"]]);
  expect(checks).toBeLessThan(20);
});
