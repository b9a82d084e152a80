import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";
import { type DirectoryStep, readDirectory } from "../../../../src/core/cli/migrate/step-files.ts";
import { files } from "../../../../src/runtime/shared/files.ts";
import { workspace } from "../../../support/node-fixture.ts";

type Directory = readonly DirectoryStep[];
type Texts = Readonly<Record<string, string | Uint8Array>>;

function read(names: string, texts: Texts = {}): Directory {
  const dir = workspace();
  for (const name of names.split(" ")) {
    mkdirSync(dirname(join(dir, name)), { recursive: true });
    writeFileSync(join(dir, name), texts[name] ?? "SELECT 1");
  }
  return readDirectory(files, dir);
}

const namesOf = (steps: Directory): string => steps.map(({ name }) => name).join(" ");
const refusalsOf = (steps: Directory): readonly string[] =>
  steps.flatMap(({ name, refusal }) => (refusal === undefined ? [] : `${name}: ${refusal}`));
const readOne = (content: string | Uint8Array): Directory => read("1.sql", { "1.sql": content });

test.each([
  ["wrangler and Atlas", "1_a.sql 2_b.SQL 10_c.sql", "._1_a.sql atlas.sum embed.go 1_a_test.go .git/a.sql"],
  ["golang-migrate and sqlx", "1_a.up.sql 2_b.sql", "1_a.down.sql"],
  ["Postgrator", "001.do.sql 002.do.b.sql", "001.undo.sql 002.undo.other.sql"],
  ["yoyo", "0001.a.sql", "0001.a.rollback.sql __init__.py"],
  ["ordinary words", "1_add.sql 1_downloads.sql 2_thumbs_up.sql 3_thumbs_down.sql 4_undo.sql", "a.md"],
  ["words for undoing in views", "V1__a.sql R__reverse_lookup.sql", "a.md"],
  ["names like hooks", "B1__a.sql beforeMigrate.sql bootstrap.sql", "a.md"],
  ["Prisma", "10_a/migration.sql 2_b/migration.sql", "migration_lock.toml 2_b/down.sql meta/notes.txt"],
  ["Diesel", "20170101000000_a/up.sql 2018-01-01-000000_b/up.sql", "20170101000000_a/down.sql"],
  ["mixed dates", "2018-01-14-171611_a/up.sql 2024-03-13-090000_b/up.sql 2024-03-13_170000_c/up.sql", "a.md"],
  ["short dates", "20180114171611_a/up.sql 2019-01-01_b/up.sql 20200101_1200_c/up.sql", "a.md"],
  ["numbered directories", "2-a/up.sql 10-b/up.sql", "2-a/down.sql"],
  ["other SQL files", "1_a/up.sql", "schema.sql 1_a/notes.sql"],
  [
    "subdirectories",
    "1.sql",
    "old/up.sql seeds/i18n.sql sqlite3/users.sql archive/0.sql archive/0_a/up.sql undo/1.down.sql",
  ],
  ["Flyway's subdirectories", "V2__a.sql", "archive/V1__a.sql dumps/2026.sql undo/U2__a.sql"],
  ["Flyway's snapshots", "B5__all.sql V6__a.sql afterMigrate.sql", "B2__all.sql B6__all.sql"],
  ["Flyway", "V1__a.sql V1.1__b.sql V1_2__c.sql V1.10.sql V10__d.sql R__a.sql R__a_b.sql", "U1__z.sql U1.10.sql"],
])("%s: the steps are %s", (_, steps, ignored) => {
  const directory = read(`${steps} ${ignored}`);
  expect(namesOf(directory)).toBe(steps);
  expect(refusalsOf(directory)).toEqual([]);
});

test.each([
  ["1_a_up.sql", "1_a_down.sql"],
  ["2-b.sql", "2-b-DOWN.sql"],
  ["3_up_c.sql", "3_down_c.sql"],
  ["4_d.sql", "rollback_4_d.sql"],
  ["5_e.sql", "5_e_revert.sql"],
  ["6_notes.sql", "6_rollback.sql"],
  ["7_notes.sql", "7_notesDown.sql"],
  ["V8_a.sql", "U8_a.sql"],
  ["009_f.sql", "9_f_down.sql"],
  ["notes_up.sql", "notes_down.sql"],
  ["1_a.sql", "undo.sql"],
  ["V1__a.sql", "RollbackAll.sql"],
])("beside %s, %s is refused", (step, undo) => {
  expect(refusalsOf(read(`${step} ${undo}`))).toEqual([
    expect.stringContaining(`${undo}: its name suggests that this file undoes ${step}: end the name with .down.sql`),
  ]);
});

test.each([
  ["V1__a.sql 2026/V2__b.sql V3__c.sql", "2026/V2__b.sql"],
  ["V1__a.sql views/R__b.sql", "views/R__b.sql"],
  ["1.sql new/01/2.sql 3.sql", "new/01/2.sql"],
  ["1.sql 2_b/schema.sql", "2_b/schema.sql"],
  ["step_1.sql new/step_2.sql", "new/step_2.sql"],
  ["1.sql release-2/notes.sql", "release-2/notes.sql"],
])("among %s, the step %s is refused", (names, nested) => {
  const steps = read(names);
  expect(namesOf(steps)).toBe(names);
  expect(refusalsOf(steps)).toEqual([expect.stringContaining(`${nested}: steps in a subdirectory don't run`)]);
});

const journal = { "meta/_journal.json": '\ufeff{"entries":[{"tag":"1_b"},{"tag":"1_a"}]}' };

test.each<[string, string, Texts]>([
  ["1_b.sql 1_a.sql", "seed.sql", journal],
  ["1.sql 3.sql", "2.sql", { "2.sql": "-- atlas:checkpoint\n" }],
  ["2.sql", "1.sql", { "1.sql": "-- atlas:checkpoint\n", "2.sql": "-- atlas:checkpoint\n" }],
  ["1.sql", "bootstrap.sql", { "1.sql": "-- //@UNDO" }],
])("beside %s, %s is no step", (steps, ignored, texts) => {
  expect(namesOf(read([steps, ignored, ...Object.keys(texts)].join(" "), texts))).toBe(steps);
});

test("Flyway's steps have placeholders unless their settings turn them off", () => {
  const texts = { "V2__b.sql.conf": "encoding=UTF-8\r\nplaceholderReplacement=false\r\n" };
  expect(read("V1__a.sql V2__b.sql V2__b.sql.conf R__c.sql", texts)).toMatchObject([
    { hasPlaceholders: true, isUnordered: false },
    { hasPlaceholders: false },
    { hasPlaceholders: true, isUnordered: true },
  ]);
  expect(readOne("")[0]?.hasPlaceholders).toBeUndefined();
});

test("a step that depends on a later one is refused", () => {
  const texts = { "2.b.sql": "-- depends: 1.a 3.c\r\n", "3.c.sql": "-- depends: 1.a 0.gone\n" };
  expect(refusalsOf(read("1.a.sql 2.b.sql 3.c.sql", texts))).toEqual([
    expect.stringContaining("2.b.sql: this step depends on 3.c"),
  ]);
});

test.each([
  ["1_a.sql 2_b.go 3_c.sql", "is a program"],
  ["1.do.sql 2.do.js 2.undo.js 3.do.sql", "is a program"],
  ["1.sql 2.py 3.sql 4.py", "is a program"],
  ["V1__a.sql V1_1__b.java V2__c.sql", "is a program"],
])("of %s, only the second step is refused", (names, reason) => {
  const steps = read(names, { "2.py": "from yoyo import step", "2_b.go": "goose.AddMigration(up, down)" });
  expect(steps.map(({ refusal }) => refusal)).toEqual([undefined, expect.stringContaining(reason), undefined]);
});

test("a directory whose steps are unclear is refused", () => {
  expect(() => readDirectory(files, join(workspace(), "typo"))).toThrow("typo does not exist");
  expect(() => readDirectory(files, import.meta.filename)).toThrow("is a file");
  expect(() => read("README.md sqlite/schema.sql")).toThrow("found none");
  expect(() => read("1.sql 2/migration.sql")).toThrow("found 1.sql: give it such a name");
  expect(() => read("1.sql 2/up.sql")).toThrow("found 1.sql: give it such a name");
  expect(() => read("meta/_journal.json 1_a.sql 1_b.sql 2_c.sql", journal)).toThrow(/doesn't list .*2_c.sql/);
  expect(() => read("V1__a.sql beforeMigrate.sql")).toThrow(/callbacks don't run, but .*beforeMigrate.sql/);
  expect(() => read("1/notes.txt 2/migration.sql")).toThrow("1/migration.sql is missing");
  expect(() => read("meta/_journal.json 1_a.sql", journal)).toThrow("1_b.sql is missing");
  expect(() => read("meta/_journal.json")).toThrow("expected Drizzle's list of entries");
});

test("a comment ends with its line, whatever the encoding and the line ends", () => {
  for (const lineEnd of ["\n", "\r\n", "\r"]) {
    const text = `\ufeff-- Up${lineEnd}SELECT 'ü';`;
    for (const content of [text, Buffer.from(text, "utf16le"), Buffer.from(text, "utf16le").swap16()])
      expect(readOne(content)[0]?.sql).toMatch(/^-- Up\r?\nSELECT 'ü';$/);
  }
});

test("a file in another encoding is a step that can't be read", () => {
  expect(readOne(Buffer.from("SELECT 'Zürich'", "latin1"))).toMatchObject([
    { isReadable: false, refusal: expect.stringContaining("UTF-8") },
  ]);
});
