import { expect, test } from "vitest";
import { planOf } from "../../../../src/core/sql/sqlite/statement-plan.ts";
import { database, startSqlite, utf8 } from "./sqlite-fixture.ts";

const sqlite = await startSqlite();

test("finding a statement's tables from its query plan gives up if nested views expand it into a huge program", () => {
  const views = Array.from(
    { length: 9 },
    (_, at) => `CREATE VIEW v${at + 1}(a) AS SELECT (SELECT a FROM v${at}) + (SELECT a FROM v${at})`,
  );
  const first = `CREATE VIEW v0(a) AS SELECT ${Array(30).fill("abs(a)").join(" + ")} FROM t`;
  const { writer } = database(sqlite, ["CREATE TABLE t(a)", first, ...views].join(";"));
  expect(planOf(writer, utf8("SELECT * FROM v2"))).toEqual({
    tables: new Set(["t"]),
    ordered: ["t"],
    virtualWrite: null,
  });
  expect(planOf(writer, utf8("SELECT * FROM v9"))).toBeNull();
});
