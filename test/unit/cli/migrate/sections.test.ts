import * as fc from "fast-check";
import { expect, test } from "vitest";
import { upSection } from "../../../../src/core/cli/migrate/sections.ts";
import { codeOf, tokensOf } from "../../../../src/core/sql/words/mod.ts";

const markers = fc.constantFrom(
  ["-- +goose Up", "-- +goose Down"],
  ["-- +goose NO TRANSACTION\n--+goose up", "--+goose DOWN"],
  ["-- +migrate Up notransaction", "-- +migrate Down"],
  ["-- migrate:up transaction:false", "-- migrate:down"],
  ["-----\n-- Up\n-----", "-----\n-- Down\n-----"],
  ["-- Up Migration", "-- Down Migration"],
  ["-- ==== UP ====", "-- ==== DOWN ===="],
  ["/* up */", "/* down */"],
  ["# Ada's notes\n# --- !Ups", "# --- !Downs"],
  ["-- !Ups", "-- !Downs"],
  ["-- migration.sql --", "-- down.sql --"],
  ["", "---- create above / drop below ----"],
  ["", "-- //@UNDO"],
);
/** None of these undoes another. */
const statement = fc.constantFrom(
  "DROP TABLE e;",
  "-- down payment\nDELETE FROM c;",
  "-- up to Ada's limit\nDELETE FROM d; -- down",
  "CREATE TABLE votes(\n-- up\nup,\n-- down\ndown);",
  "INSERT INTO a VALUES('\n-- +goose Down\n-- Down\n# --- !Ups\n-- migrate:up\n🦆');",
  '/*\n-- +goose Up\n-- Down\n*/ SELECT "\n-- //@UNDO\n";',
  "CREATE TRIGGER t AFTER INSERT ON a BEGIN\n-- up\nSELECT 1;\n-- down\nDELETE FROM b;\nEND;",
  "SELECT 1 UNION\n-- down\nSELECT 2;",
);
const section = fc.array(statement, { minLength: 1, maxLength: 4 }).map((list) => list.join("\n"));
const tokensWithLines = (sql: string): readonly string[] =>
  tokensOf(sql).map(({ text, start }) => `${sql.slice(0, start).split("\n").length}: ${text}`);

test("exactly the tokens of the up section remain, on their lines", async () => {
  const layout = fc.record({ isDownFirst: fc.boolean(), lineEnd: fc.constantFrom("\n", "\r\n", " \t\n\n") });
  await fc.assert(
    fc.property(markers, section, section, layout, ([upMarker, downMarker], up, down, { isDownFirst, lineEnd }) => {
      const undo = `${downMarker}\n${down}\n`;
      const before = isDownFirst && upMarker !== "" ? `${undo}${upMarker}\n` : `${upMarker}\n`;
      const file = `${before}${up}\n${before.includes(undo) ? "" : undo}`.replaceAll("\n", lineEnd);
      const expected = (before.replace(/./g, "") + up).replaceAll("\n", lineEnd);
      const { sql, refusal } = upSection(file);
      expect(refusal).toBeNull();
      expect(tokensWithLines(sql)).toEqual(tokensWithLines(expected));
    }),
    { numRuns: 1000 },
  );
});

test("a file without markers stays as it is", async () => {
  const header = fc.constantFrom("", "-- Rollback: DROP TABLE a\n", "-- Down:\n-- DROP TABLE b\nCREATE TABLE b(x);\n");
  await fc.assert(
    fc.property(header, section, (start, rest) => {
      expect(upSection(start + rest)).toMatchObject({ sql: start + rest, refusal: null });
    }),
  );
});

test.each([
  ["-- Up: notes\nSELECT 1;\n-- Down: notes\nDROP TABLE a", "select 1 ;"],
  ["-- Up: adds a\n-- Down: drops a\nSELECT 1", "select 1"],
  ["DROP TABLE a;\n-- Rollback\nDROP TABLE b", "drop table a ; drop table b"],
  [
    "ALTER TABLE a ADD x;\n-- Rollback\n-- ALTER TABLE a DROP x\nALTER TABLE a ADD y",
    "alter table a add x ; alter table a add y",
  ],
  ["ALTER TABLE a ADD x;\n-- Down: drop x\nALTER TABLE a ADD y", "alter table a add x ; alter table a add y"],
  ["-- Up\n-- Down\nDROP TABLE a", ""],
  ["SELECT 1;\n-- Down\n-- DROP TABLE a", "select 1 ;"],
  ["-- migrate:up\nSELECT 1\n-- migrate:down\nSELECT 2\n-- migrate:up\nSELECT 3", "select 1 ; select 3"],
  ["-- +goose Up\n-- +goose StatementBegin\nSELECT 1\n-- +goose StatementEnd\nSELECT 2", "select 1 ; select 2"],
  ["-- +goose Up\n-- +goose ENVSUB ON\nSELECT '$.a';\n-- +goose ENVSUB OFF\nSELECT '$A'", "select x ; select x"],
  ["-- +goose Up\nSELECT 1;\n-- +goose Down\n-- +goose ENVSUB ON\nSELECT $A", "select 1 ;"],
  ["# --- !Ups\nBEGIN SELECT 1;; END;", "begin select 1 ; end ;"],
  ["-- Down\n-- Bring it back.\nCREATE TABLE a(x);\n-- Up\nSELECT 1", "select 1"],
  ["-- Down:\n-- Bring it back.\nCREATE TABLE a(x);\n-- Up:\nCREATE TABLE b(x)", "create table b ( x )"],
  ["-- Down:\n-- Create table a again.\nCREATE TABLE a(x);\n-- Up:\nCREATE TABLE b(x)", "create table b ( x )"],
  ["-- Down:\n-- Drop table b by hand.\nCREATE TABLE a(x);\n-- Up:\nCREATE TABLE b(x)", "create table b ( x )"],
  ["-- Down:\n-- Drop table a first.\nCREATE TABLE a(x);\n-- Up:\nCREATE TABLE b(x)", "create table b ( x )"],
  ["-- Down:\n-- Delete from b is not needed.\nCREATE TABLE a(x);\n-- Up:\nCREATE TABLE b(x)", "create table b ( x )"],
  ["-- Down\n-- Bring it back.\nCREATE TABLE a(x);\n-- Up: add b\nCREATE TABLE b(x)", "create table b ( x )"],
])("%j runs as %j", (file, code) => {
  const { sql, refusal } = upSection(file);
  expect([codeOf(sql), refusal]).toEqual([code, null]);
});

test.each([
  ["-- +goose Up\nSELECT 1;\n-- +goose Dwon\nDROP TABLE a", 'line 3 has "-- +goose Dwon"'],
  ["-- +goose ENVSUB ON\n-- +goose Up\nSELECT '$OWNER'", "line 3 has $OWNER, which only goose substitutes"],
  ["-- +goose Down\nSELECT ';\n-- +goose Up\nSELECT 1", "the marker of the up section is missing"],
  ["SELECT {{.x}};\n---- create above / drop below ----", "{{.x}}, which only tern"],
  [`SELECT \${x};\n-- //@UNDO`, "which only MyBatis"],
  ["-- atlas:txtar\n-- checks.sql --\nSELECT 0;\n-- migration.sql --\nDROP TABLE a", "line 2"],
  ["DELETE FROM a;\n-- down\nINSERT INTO a VALUES(1)", "may undo"],
  ["-- Down\nDROP TABLE a", "may undo"],
  ["DROP INDEX i;\n-- Rollback\nCREATE UNIQUE INDEX i ON a(x)", "may undo"],
  ["ALTER TABLE a RENAME x TO y;\n-- Rollback\nALTER TABLE a RENAME COLUMN y TO x", "may undo"],
  ["ALTER TABLE a ADD x;\n-- Rollback\nCREATE TABLE b(y); DROP TABLE a; ALTER TABLE b RENAME TO a", "may undo"],
  ["REPLACE INTO a VALUES(1, 2);\n-- Rollback\nREPLACE INTO a VALUES(1, 1)", "may undo"],
  ["CREATE TABLE a(x);\n-- Rollback\nDROP TABLE IF EXISTS main.[A]", "may undo"],
  ["CREATE TABLE a(x);\n/* Rollback script */\nDROP TABLE b; DROP TABLE a", "may undo"],
  ["INSERT INTO a VALUES(1);\n-- Revert\nDELETE FROM a", "may undo"],
  ["UPDATE OR IGNORE a SET x = x * 100;\n-- Rollback\nUPDATE a SET x = x / 100", "may undo"],
  ["ALTER TABLE a RENAME TO b;\n-----\n-- Undo\n-----\nALTER TABLE b RENAME TO a", "may undo"],
  ["-- Up\nCREATE TABLE a(x);\n-- Down we go\nDROP TABLE a", "may undo"],
  ["-- Up\nCREATE TABLE a(x);\n-- Rollback\nDROP TABLE b", "may undo"],
  ["-- Up\nSELECT 1;\n-- Down\nSELECT 2;\n-- up: had added a\nDROP TABLE a", "may undo"],
  ["-- Down: bring it back\nCREATE TABLE a(x);\n-- Up: tidy\nDROP TABLE a", "may undo"],
  ["-- Up: nothing\n-- Down\n-- Start over.\nUPDATE a SET x = 0", "may undo"],
])("%j is refused", (file, reason) => {
  expect(upSection(file).refusal).toContain(reason);
});

test.each([
  "ALTER TABLE a ADD x;\n-- Rollback\nALTER TABLE a ADD y",
  "ALTER TABLE a ADD COLUMN x;\n-- Rollback\nALTER TABLE a DROP COLUMN y",
  "ALTER TABLE a ADD x;\n-- Revert\nUPDATE a SET x = 1",
  "UPDATE a SET x = 1;\n-- Undo\nUPDATE a SET y = 1",
  "CREATE TABLE a(x);\n-- Rollback\nINSERT INTO a VALUES('rollback')",
  "INSERT INTO a VALUES('up');\n-- down\nINSERT INTO a VALUES('down')",
  "CREATE TABLE a AS SELECT * FROM b;\n-- Down\nDROP TABLE b",
  "/* Up */ CREATE TABLE a(x);\n-- down payments are gone\nDROP TABLE b",
])("%j undoes nothing, and runs whole with a warning", (sql) => {
  expect(upSection(sql)).toMatchObject({ sql, refusal: null, warnings: [expect.stringMatching(/^line 2 .* runs/)] });
});

test.each([
  ["CREATE TABLE a(x)", "DROP TABLE a"],
  ["UPDATE a SET x = 1;", "ALTER TABLE a DROP x"],
  ["UPDATE a SET x = 1;", "DELETE FROM a WHERE x = 1"],
  ["CREATE INDEX i ON a(x);", "DROP TABLE a"],
  ["ALTER TABLE a DROP x;", "DROP TABLE a"],
  ["ALTER TABLE a ADD x;", "PRAGMA foreign_keys=OFF; ALTER TABLE a DROP x"],
])("without an up marker, what undoes %j is left out with a warning", (up, down) => {
  const { sql, refusal, warnings } = upSection(`${up}\n-- Down\n${down}`);
  expect([sql.trim(), refusal, warnings]).toEqual([up, null, [expect.stringMatching(/^line 2 .* is skipped/)]]);
});

test.each([
  "-- Down:\n-- CREATE INDEX i ON a(x)\nDROP INDEX i",
  "PRAGMA foreign_keys=ON;\n-- Up: tidy\n-- Down: CREATE INDEX i ON a(x)\nDROP INDEX i",
  "-- Down: reset x\n-- Up: fill x\nUPDATE a SET x = 1",
  "-- Down: drop both\nCREATE TABLE a(x);\n-- Up: also an index\nCREATE INDEX i ON a(x)",
])("%j only has a note about undoing, and runs whole", (sql) => {
  expect(upSection(sql)).toMatchObject({ sql, refusal: null, warnings: [] });
});

test.each([
  "-- Up: unique addresses\n-- Down:\n--   DROP INDEX j;\n\nDROP INDEX i; CREATE UNIQUE INDEX j ON a(x)",
  "-- Up\r\n-- Down\r\n/* drop table a */\r\nCREATE TABLE a(x)",
  "-- Up\nPRAGMA foreign_keys=ON; BEGIN;\n-- Down:\n-- DROP INDEX i;\nUPDATE a SET x = 1; CREATE INDEX i ON a(x); END",
  "-- Up: add\n-- Down\n-- Just remove the table again.\nCREATE TABLE a(x)",
])("%j probably has a note between its markers and its SQL, and runs whole with a warning", (sql) => {
  expect(upSection(sql)).toMatchObject({ sql, refusal: null, warnings: [expect.stringContaining("runs")] });
});

test.each([
  ["-- Up\n-- Down\n-- drop table a\nDROP TABLE a", "line 4"],
  ["-- Up\n-- Nothing to do\n-- Down:\n-- for local development only\nDROP TABLE a", "line 5"],
  ["PRAGMA foreign_keys=OFF;\n-- Up\n-- Down: drop the table\nDROP TABLE a", "line 4"],
  ["-- Up: tidy\n-- Down:\n-- DROP TABLE b;\nDROP TABLE a; CREATE TABLE a(x)", "line 4"],
  ["-- Up\nCREATE TABLE b(x);\n-- Down\n-- DROP TABLE b;\nDROP TABLE a", "line 5"],
  ["-- Up\nCREATE TABLE a(x);\n-- Rollback\n\nDROP TABLE a;\nSELECT 1;\n", "lines 5 to 6"],
  ["-- +goose Up\nCREATE TABLE a(x);\n-- Down\nDROP TABLE a", "line 4"],
  ["-- Down:\n-- DROP INDEX i;\nDROP TABLE a;\n-- Up:\nCREATE TABLE a(x)", "line 3"],
  ["-- Up\nCREATE TABLE a(x);\n-- Down\n-- DROP INDEX i;\nDROP TABLE a", null],
  ["-- migrate:up\n-- migrate:down\n-- DROP INDEX i;\nDROP TABLE a", null],
  ["-- Up\n-- Down\n-- drop table and index\nBEGIN; DROP INDEX i; DROP TABLE a; COMMIT", "line 4"],
  ["-- Up:\n-- Down:\n-- Removes it all\nDROP TABLE a", "line 4"],
])("the lines that %j leaves out by a guess: %s", (file, lines) => {
  const { sql, warnings } = upSection(file);
  expect(sql).not.toContain("DROP TABLE a");
  expect(warnings).toEqual(lines === null ? [] : [expect.stringContaining(`is skipped (${lines})`)]);
});

test.each([
  "-- Drop table a first;\n-- then bring it back.",
  "-- DROP TABLE a;",
  "-- DROP TABLE a",
  "-- Bring it back.",
])("a down section that comes first is skipped with a warning, also under %j", (remark) => {
  const { sql, warnings } = upSection(`-- Down:\n${remark}\nCREATE TABLE a(x);\n-- Up:\nCREATE TABLE b(x)`);
  expect([codeOf(sql), warnings]).toEqual(["create table b ( x )", [expect.stringContaining("is skipped")]]);
});

test("after the step's SQL, a down marker counts even above prose that begins like a statement", () => {
  const file = "-- Up\nUPDATE a SET x = 2;\n-- Down\n-- Insert into a the old value\nINSERT INTO a VALUES(1)";
  expect(upSection(file).sql).not.toContain("INSERT");
});

test.each([
  "UPDATE a SET x = NULL; DROP TABLE b",
  "CREATE TABLE t2(a); INSERT INTO t2 SELECT a FROM t; DROP TABLE t; ALTER TABLE t2 RENAME TO t",
  "DROP INDEX i; UPDATE a SET x = NULL",
])("the described down section %j of an empty step doesn't run", (undo) => {
  const { sql } = upSection(`-- Up\n-- Nothing to do\n-- Down:\n-- for local development only\n${undo}`);
  expect(codeOf(sql)).toBe("");
});

test("a described down section of an empty second up section is skipped", () => {
  const file = "-- Up\nCREATE TABLE a(x);\n-- Down\nDROP TABLE a;\n-- Up\n-- Down:\n-- later\nDROP VIEW v;";
  const { sql, refusal } = upSection(file);
  expect([codeOf(sql), refusal]).toEqual(["create table a ( x ) ;", null]);
});

test("a comment that describes the DROP after it doesn't turn an undo script into a step", () => {
  expect(upSection("-- Down\n-- drop table a\nDROP TABLE a").refusal).toContain("may undo the step");
});
