import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { upSection } from "../../../../src/core/client/migrations/markers.ts";
import { codeOf, statementRanges, tokensOf } from "../../../../src/core/sql/words/mod.ts";

const markers = fc.constantFrom(
  ["-- +goose Up", "-- +goose Down"],
  ["-- +goose NO TRANSACTION\n--+goose up", "--+goose DOWN"],
  ["-- +migrate Up notransaction", "-- +migrate Down"],
  ["-- migrate:up transaction:false", "-- migrate:down"],
  ["-----\n-- Up\n-----", "-----\n-- Down\n-----"],
  ["--up", "  -- DOWN"],
  ["# Ada's notes\n# --- !Ups", "# --- !Downs"],
  ["-- !Ups", "-- !Downs"],
  ["-- migration.sql --", "-- down.sql --"],
  ["", "---- create above / drop below ----"],
  ["", "-- //@UNDO"],
);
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
  tokensOf(sql)
    .filter(({ text }) => text !== ";")
    .map(({ text, start }) => `${sql.slice(0, start).split("\n").length}: ${text}`);
const statementsOf = (sql: string): string =>
  statementRanges(sql)
    .map((range) => codeOf(sql.slice(...range)))
    .join("; ");

test("exactly the tokens of the up section remain, on their lines", async () => {
  const layout = fc.record({ isDownFirst: fc.boolean(), lineEnd: fc.constantFrom("\n", "\r\n", " \t\n\n") });
  await fc.assert(
    fc.property(markers, section, section, layout, ([upMarker, downMarker], up, down, { isDownFirst, lineEnd }) => {
      const undo = `${downMarker}\n${down}\n`;
      const before = isDownFirst && upMarker !== "" ? `${undo}${upMarker}\n` : `${upMarker}\n`;
      const file = `${before}${up}\n${before.includes(undo) ? "" : undo}`.replaceAll("\n", lineEnd);
      const expected = (before.replace(/./g, "") + up).replaceAll("\n", lineEnd);
      const { sql, refusal } = upSection(file);
      expect(refusal).toBeUndefined();
      expect(tokensWithLines(sql)).toEqual(tokensWithLines(expected));
    }),
    { numRuns: 500 },
  );
});

test.each([
  ["-- Up\n-- Down\nDROP TABLE a", ""],
  ["-- Up\n-- Down\n-- by hand\nCREATE TABLE a(x)", ""],
  ["-- migrate:up\n-- migrate:down\nDROP TABLE a", ""],
  ["-- Up\nSELECT 1\n-- Down\nDROP TABLE a", "select 1"],
  ["-- Down\nSELECT 1;\n-- Up\nSELECT 2", "select 2"],
  ["-- migrate:up\nSELECT 1\n-- migrate:down\nSELECT 2\n-- migrate:up\nSELECT 3", "select 1; select 3"],
  ["-- migrate:up\n-- Up\nSELECT 1;\n-- Down\nSELECT 2;\n-- migrate:down", "select 1; select 2"],
  ["-- Revert step 3\n-- migrate:up\nSELECT 1;\n-- migrate:down", "select 1"],
  ["-- +goose Up\n-- +goose StatementBegin\nSELECT 1\n-- +goose StatementEnd\nSELECT 2", "select 1; select 2"],
  ["-- +goose Up\nSELECT 1;\n-- +goose Down\n-- +goose ENVSUB ON\nSELECT $A", "select 1"],
  ["\ufeff# --- !Ups\nCREATE TRIGGER t BEGIN SELECT 1;; END;", "create trigger t begin select 1 ; end"],
])("%j runs as %j", (file, code) => {
  const { sql, refusal } = upSection(file);
  expect([statementsOf(sql), refusal]).toEqual([code, undefined]);
});

describe.each([
  "-- Down",
  "--down",
  "/* Down */",
  "-- ==== DOWN ====",
  "-- Down: not needed",
  "-- down payments",
  "-- down_migration",
  "-- migrate down",
  "-- goose Down",
  "-- migrate-down",
  "-- DownMigration",
  "-- Downgrade trial users",
  "--rollback DROP TABLE a;",
  "-- 2. Roll back (by hand)",
  "-- Rolling back",
  "/*\n * Rollback: by hand\n */",
  "-- To undo, run:",
  "-- Revert the flag of step 12",
  "-- Reverse lookup by name",
])("the comment %j", (comment) => {
  test.each([
    ["", 1],
    ["-- Up: add a\r\n", 2],
    ["CREATE TABLE a(x); ", 1],
    ["-- +goose Up\nCREATE TABLE a(x);\n", 3],
    ["CREATE TABLE a(x)\n--> statement-breakpoint\n", 3],
    ["CREATE TRIGGER t AFTER INSERT ON a BEGIN SELECT 1; END;\n", 2],
  ])("stops a step after %j, until the file is marked", (above, line) => {
    const file = `${above}${comment}\n-- Why\nSELECT 2;`;
    expect(upSection(file).refusal).toMatch(new RegExp(`^line ${line} has .*"-- migrate:up".*"-- migrate:down"`));
    expect(upSection(`-- migrate:up\n${file}\n-- migrate:down`)).toEqual({ sql: expect.stringContaining("SELECT 2") });
  });

  test.each([
    "CREATE TABLE a(x);\n%\n-- DROP TABLE a;\n;",
    "CREATE TABLE a(x,\n%\ny);\nSELECT 1",
    "ALTER TABLE a\n%\nDROP x",
    "CREATE TRIGGER t AFTER INSERT ON a BEGIN SELECT 1;\n%\nDELETE FROM b; END;",
    "SELECT ';\n%\n';\nSELECT 1",
  ])("is harmless in %j", (template) => {
    const sql = template.replace("%", comment);
    expect(upSection(sql)).toEqual({ sql });
  });
});

test.each(["-- Downloads", "-- Undocumented", "-- Reverses", "-- Count down", "-- Über down", "-- Up"])(
  "%j begins with no word for undoing",
  (comment) => {
    const sql = `CREATE TABLE a(x);\n${comment}\nDROP TABLE a;`;
    expect(upSection(sql)).toEqual({ sql });
  },
);

test.each([
  ["-- Up\nSELECT 1;\n-- Down\nSELECT 2;\n-- up\nDROP TABLE a", 'line 3 has "-- Down"'],
  ["-- Up\nSELECT 1; -- down\nSELECT 2", 'line 2 has "-- down"'],
  ["-- Rollback\nDROP TABLE a;\n-- migrate:up\nSELECT 1;\n-- migrate:down", 'line 1 has "-- Rollback"'],
  ["-- +goose Up\nSELECT 1;\n-- +goose Dwon\nDROP TABLE a", 'line 3 has "-- +goose Dwon"'],
  ["-- +goose ENVSUB ON\n-- +goose Up\nSELECT '$OWNER'", 'line 1 has "-- +goose ENVSUB ON"'],
  ["-- +goose Down\nSELECT ';\n-- +goose Up\nSELECT 1", "the marker of the up section is missing"],
  ["SELECT {{.x}};\n---- create above / drop below ----", "line 1 has the placeholder {{.x}}"],
  [`SELECT \${x};\n-- //@UNDO`, `line 1 has the placeholder \${x}`],
  ["-- atlas:txtar\n-- checks.sql --\nSELECT 0;\n-- migration.sql --\nDROP TABLE a", "line 2"],
])("%j is refused", (file, reason) => {
  expect(upSection(file).refusal).toContain(reason);
});

test("a word for undoing also counts in a later line of a block comment", () => {
  expect(upSection("CREATE TABLE a(x);\n/*\n * Step 2\n * Rollback\n */\nDROP TABLE a;").refusal).toContain("line 2");
});

test("a placeholder is refused only where Flyway would substitute it, and not in a comment", () => {
  const sql = `/* \${a}\n*/ SELECT '$' || '{b}'; -- \${c}\n`;
  expect(upSection(sql, true)).toEqual({ sql });
  expect(upSection(`${sql}SELECT '\${d}'`).refusal).toBeUndefined();
  expect(upSection(`${sql}SELECT '\${d}'`, true).refusal).toContain(`line 3 has the placeholder \${d}`);
});
