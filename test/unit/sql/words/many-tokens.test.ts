import { spawnSync } from "node:child_process";
import { expect, test } from "vitest";

const urlOf = (path: string) => JSON.stringify(new URL(path, import.meta.url).href);

test("SQL with a million tokens needs no memory for each of them", () => {
  const script = `
    import { SqlDump } from ${urlOf("../../../../src/core/sql/dump/mod.ts")};
    import { startSqlite, TestDatabase } from ${urlOf("../executor/database.ts")};
    const database = new TestDatabase(await startSqlite());
    const many = "1,".repeat(500_000);
    console.log(database.write("load", "INSERT INTO gone VALUES(" + many + "1)"));
    console.log(database.query(["SELECT 1 FROM sqlite_schema NATURAL JOIN (SELECT 1) WHERE 0 IN (" + many + "1)"]));
    console.log(database.execute(["CREATE VIRTUAL TABLE r USING rtree(id, a, b c(" + many + ") /**/)"]));
    console.log(new SqlDump(database.reader, []).next(1 << 24).state);`;
  const { stdout } = spawnSync(process.execPath, ["--max-old-space-size=64", "--input-type=module", "-e", script], {
    encoding: "utf8",
  });
  expect(stdout.trim().split("\n")).toEqual([
    expect.stringContaining("no such table: gone"),
    expect.not.stringContaining("error"),
    expect.not.stringContaining("error"),
    "done",
  ]);
});
