import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";
import { type Directory, readDirectory } from "../../../../src/core/cli/migrate/step-files.ts";
import { codeOf } from "../../../../src/core/sql/words/mod.ts";
import { files } from "../../../../src/runtime/shared/files.ts";
import { workspace } from "../../../support/node-fixture.ts";

type Texts = Readonly<Record<string, string | Uint8Array>>;

function read(names: string, texts: Texts = {}): Directory {
  const dir = workspace();
  for (const name of names.split(" ")) {
    mkdirSync(dirname(join(dir, name)), { recursive: true });
    writeFileSync(join(dir, name), texts[name] ?? "SELECT 1");
  }
  return readDirectory(files, dir);
}

const namesOf = ({ steps }: Directory): string => steps.map(({ name }) => name).join(" ");
const readOne = (content: string | Uint8Array): Directory => read("1.sql", { "1.sql": content });

test.each([
  ["wrangler and Atlas", "1_a.sql 2_b.SQL 10_c.sql", "._1_a.sql atlas.sum embed.go 1_a_test.go .git/a.sql"],
  ["golang-migrate and sqlx", "1_a.up.sql 2_b.sql", "1_a.down.sql"],
  ["Postgrator", "001.do.sql 002.do.b.sql", "001.undo.sql 002.undo.other.sql"],
  ["yoyo", "0001.a.sql", "0001.a.rollback.sql __init__.py"],
  ["ordinary words", "1_add_down_payment.sql 1_add_payment.sql 2_thumbs_up.sql 3_thumbs_down.sql 4_undo.sql", "a.md"],
  ["names like hooks", "B1__a.sql beforeMigrate.sql bootstrap.sql", "a.md"],
  ["Prisma", "10_a/migration.sql 2_b/migration.sql", "migration_lock.toml 2_b/down.sql meta/notes.txt"],
  ["Diesel", "20170101000000_a/up.sql 2018-01-01-000000_b/up.sql", "20170101000000_a/down.sql"],
  ["mixed dates", "2018-01-14-171611_a/up.sql 2024-03-13-090000_b/up.sql 2024-03-13_170000_c/up.sql", "a.md"],
  ["short dates", "20180114171611_a/up.sql 2019-01-01_b/up.sql 20200101_1200_c/up.sql", "a.md"],
  ["numbered directories", "2-a/up.sql 10-b/up.sql", "2-a/down.sql"],
  ["Flyway", "V1__a.sql V1.1__b.sql V1_2__c.sql V1.10.sql V10__d.sql R__a.sql R__a_b.sql", "U1__z.sql U1.10.sql"],
])("%s: the steps are %s", (_, steps, ignored) => {
  const directory = read(`${steps} ${ignored}`);
  expect(namesOf(directory)).toBe(steps);
  expect(directory.warnings).toEqual([]);
  expect(directory.steps.filter(({ refusal }) => refusal)).toEqual([]);
});

test.each([
  ["1_a_up.sql", "1_a_down.sql"],
  ["2-b.sql", "2-b-DOWN.sql"],
  ["3_up_c.sql", "3_down_c.sql"],
  ["4_d.sql", "rollback_4_d.sql"],
  ["5_e.sql", "5_e_revert.sql"],
  ["6.f.sql", "7.rollback.sql"],
])("beside %s, a warning names the skipped lines of %s", (step, undo) => {
  const directory = read(`${step} ${undo}`, { [undo]: "-- Why\nDROP TABLE a;\nDROP TABLE b;\n" });
  expect(namesOf(directory)).toBe(step);
  expect(directory.warnings).toEqual([expect.stringContaining(`${undo} is skipped (lines 2 to 3)`)]);
});

const journal = { "meta/_journal.json": '\ufeff{"entries":[{"tag":"1_b"},{"tag":"1_a"}]}' };

test.each<[string, string, Texts]>([
  ["1_b.sql 1_a.sql", "stray.sql", journal],
  ["20250101000000_a/migration.sql", "0000_old.sql 20250101000000_a/extra.sql", {}],
  ["20170101000000_a/up.sql", "1.sql", {}],
  ["1_a/up.sql", "schema.sql", {}],
  ["1.sql", "2024/01/2.sql old/up.sql", {}],
  ["V1__a.sql V2__b.sql afterMigrate.sql", "B2__all.sql afterMigrateError.sql beforeClean__a.sql", {}],
  ["B5__all.sql V6__a.sql", "B2__all.sql", {}],
  ["1.sql 3.sql", "2.sql", { "2.sql": "-- atlas:checkpoint\n" }],
  ["2.sql", "1.sql", { "1.sql": "-- atlas:checkpoint\n", "2.sql": "-- atlas:checkpoint\n" }],
  ["1.sql", "bootstrap.sql", { "1.sql": "-- //@UNDO" }],
])("beside %s, there are warnings about %s", (steps, skipped, texts) => {
  const directory = read([steps, skipped, ...Object.keys(texts)].join(" "), texts);
  expect(namesOf(directory)).toBe(steps);
  expect(directory.warnings.map((text) => text.split(" is skipped, because ")[0]).join(" ")).toBe(skipped);
});

test("a subdirectory gets one warning, and so does a placeholder", () => {
  expect(read("V1__a.sql old/1.sql old/2.sql", { "V1__a.sql": `SELECT '\${owner}'` }).warnings).toEqual([
    `V1__a.sql: Flyway's placeholder \${owner} is not substituted`,
    "old/1.sql is skipped (like 1 more in old), because it is in a subdirectory",
  ]);
});

test.each([
  ["1_a.sql 2_b.go 3_c.sql", "is a program"],
  ["1.do.sql 2.do.js 2.undo.js 3.do.sql", "is a program"],
  ["1.sql 2.py 3.sql 4.py", "is a program"],
  ["V1__a.sql V1_1__b.java V2__c.sql", "is a program"],
])("of %s, only the second step is refused", (names, reason) => {
  const { steps } = read(names, { "2.py": "from yoyo import step", "2_b.go": "goose.AddMigration(up, down)" });
  expect(steps.map(({ refusal }) => refusal)).toEqual([undefined, expect.stringContaining(reason), undefined]);
});

test("a file that is named like the undoing of another is refused only if its SQL agrees", () => {
  const readWith = (sql: string): Directory =>
    read("1_a.sql 1_notes.sql 1_undo.sql", { "1_notes.sql": "CREATE TABLE notes(x)", "1_undo.sql": sql });
  expect(readWith("DROP TABLE notes").steps[2]?.refusal).toContain("seems to undo 1_notes.sql");
  const { steps, warnings } = readWith("CREATE TABLE undo(x)");
  expect(steps[2]).toEqual({ name: "1_undo.sql", sql: "CREATE TABLE undo(x)" });
  expect(warnings).toEqual([expect.stringContaining("1_undo.sql: this file runs as a step")]);
});

test.each([
  ["1_thumbs_down.sql", "CREATE TABLE up(x)", "CREATE TABLE down(x)", true],
  ["1_thumbs_down.sql", "ALTER TABLE a ADD up", "ALTER TABLE a ADD down; INSERT INTO b VALUES('down')", true],
  ["1_thumbs_down.sql", "CREATE TABLE up(x)", "CREATE TABLE down(x); DROP TABLE other", false],
  ["1_thumbs_down.sql", "DROP TABLE a", "CREATE TABLE a(x)", false],
  ["1_thumbs_down.sql", "CREATE TABLE up(x)", "-- Nothing to undo.", false],
  ["1_thumbs.down.sql", "CREATE TABLE up(x)", "CREATE TABLE down(x)", false],
])("whether %s is a step, beside %j and with %j: %s", (name, up, down, isStep) => {
  const directory = read(`${name} 1_thumbs_up.sql`, { "1_thumbs_up.sql": up, [name]: down });
  expect(namesOf(directory)).toBe(isStep ? `${name} 1_thumbs_up.sql` : "1_thumbs_up.sql");
});

test("a directory whose steps are unclear is refused", () => {
  expect(() => readDirectory(files, join(workspace(), "typo"))).toThrow("typo does not exist");
  expect(() => readDirectory(files, import.meta.filename)).toThrow("is a file");
  expect(() => read("README.md sqlite/1.sql")).toThrow("found none; sqlite/1.sql is skipped");
  expect(() => read("1.sql 2/migration.sql")).toThrow("found both: move 1.sql");
  expect(() => read("1.sql 2/up.sql")).toThrow("found both: move 1.sql");
  expect(() => read("1/notes.txt 2/migration.sql")).toThrow("1/migration.sql is missing");
  expect(() => read("meta/_journal.json 1_a.sql", journal)).toThrow("1_b.sql is missing");
  expect(() => read("meta/_journal.json")).toThrow("expected Drizzle's list of entries");
});

test("a step has its time from Drizzle's journal", () => {
  const texts = { "meta/_journal.json": '{"entries":[{"tag":"0000_a","when":1790000001234}]}' };
  expect(read("meta/_journal.json 0000_a.sql", texts).steps).toMatchObject([{ createdMs: 1790000001234 }]);
});

test("markers are found whatever the encoding and the line ends", () => {
  for (const lineEnd of ["\n", "\r\n", "\r"]) {
    const text = ["\ufeff-- Down", "SELECT 1;", "-- Up", "SELECT 2;"].join(lineEnd);
    for (const content of [text, Buffer.from(text, "utf16le"), Buffer.from(text, "utf16le").swap16()])
      expect(readOne(content).steps.map(({ sql }) => codeOf(sql))).toEqual(["select 2 ;"]);
  }
});

test("Windows-1252 is read with a warning, and damaged UTF-8 is refused unless only a comment is damaged", () => {
  const readRaw = (bytes: string): Directory => readOne(Buffer.from(bytes, "latin1"));
  expect(readRaw("\nSELECT 'Z\xfcrich \x80 \x84Gru\xdf\x93'")).toMatchObject({
    steps: [{ sql: "\nSELECT 'Zürich € „Gruß“'" }],
    warnings: [expect.stringMatching(/^1.sql: line 2 .* Windows-1252/)],
  });
  expect(readRaw("SELECT '\xc3\xbc' -- \xfc\xfc").steps).toEqual([
    { name: "1.sql", sql: "SELECT 'ü' -- \ufffd\ufffd" },
  ]);
  expect(readRaw("SELECT '\xc3\xbc',\n'\xfc'").steps[0]?.refusal).toContain("line 2 is not valid UTF-8");
  expect(readOne("SELECT '\ufffd'").steps).toEqual([{ name: "1.sql", sql: "SELECT '\ufffd'" }]);
});
