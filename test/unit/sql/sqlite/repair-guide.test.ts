import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { database, rows, startSqlite } from "./sqlite-fixture.ts";

const sqlite = await startSqlite();
const guide = readFileSync(new URL("../../../../docs/reference/versions.md", import.meta.url), "utf8");
const section = guide.slice(guide.indexOf("### Values in the wrong columns"));
const [search = "", repair = ""] = Array.from(section.matchAll(/```sql\n(.*?)```/gs), ([, sql]) => sql);

test.each(["UNIQUE", "NOT NULL UNIQUE"])(
  "the manual's steps find and repair a shifted row whose last column is %s",
  (constraints) => {
    // The row is written under a definition that lacks the first column, as after a failed DROP COLUMN.
    const { writer } = database(sqlite, `CREATE TABLE person(name, email ${constraints})`);
    rows(writer, "INSERT INTO person(rowid, name, email) VALUES(7, 'Ada', 'ada@example.com')");
    writer.runOnSchema("UPDATE sqlite_schema SET sql = replace(sql, '(name', '(fax, name')");
    writer.forgetSchema();
    rows(writer, "INSERT INTO person VALUES('555', 'Bob', 'bob@example.com')");
    const [check = "", query = ""] = search.split(";");
    expect(rows(writer, check)).not.toEqual([["ok"]]);
    expect(rows(writer, query)).toEqual([[7, "Ada", "ada@example.com", null]]);
    rows(writer, repair);
    expect(rows(writer, check)).toEqual([["ok"]]);
    expect(rows(writer, "SELECT rowid, * FROM person")).toEqual([
      [7, null, "Ada", "ada@example.com"],
      [8, "555", "Bob", "bob@example.com"],
    ]);
    writer.close();
  },
);

test("the manual's repair keeps an AUTOINCREMENT counter", () => {
  const table = "CREATE TABLE person(id INTEGER PRIMARY KEY AUTOINCREMENT, fax, name, email);";
  const { writer } = database(sqlite, table);
  rows(writer, "INSERT INTO person(id) VALUES(7), (50); DELETE FROM person WHERE id = 50");
  const keepCounter = /`(UPDATE sqlite_sequence .*?)`/.exec(section)?.[1];
  const adapted = repair.replace(/CREATE TABLE person.*/, table).replace("(rowid,", "(rowid, id,");
  rows(writer, adapted.replace("COMMIT", `${keepCounter} COMMIT`));
  expect(rows(writer, "INSERT INTO person DEFAULT VALUES RETURNING id")).toEqual([[51]]);
  writer.close();
});
