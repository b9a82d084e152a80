/** The frozen verdicts on files with comments about undoing. Released directories depend on them, so add rows, but don't change any. */
import { describe, expect, test } from "vitest";
import { upSection } from "../../../../src/core/cli/migrate/sections.ts";
import { codeOf } from "../../../../src/core/sql/words/mod.ts";

const cure = 'mark the sections with "-- migrate:up" and "-- migrate:down", or reword the comment';

const rebuild = (columns: string): string =>
  `CREATE TABLE n(${columns});\nINSERT INTO n SELECT ${columns} FROM t;\nDROP TABLE t;\nALTER TABLE n RENAME TO t;`;
const rebuildByRename = "ALTER TABLE t RENAME TO o;\nCREATE TABLE t(a);\nINSERT INTO t SELECT a FROM o;\nDROP TABLE o;";
const rebuildByCopy =
  "CREATE TABLE c AS SELECT * FROM t;\nDROP TABLE t;\nCREATE TABLE t(a);\nINSERT INTO t SELECT a FROM c;\nDROP TABLE c;";

const headings = [
  "-- Rollback: put the column back",
  "-- Rollback if needed",
  "-- ===== ROLLBACK SECTION =====",
  "-- 2. Roll back (by hand)",
  "/*\n * Rollback: by hand\n */",
  "-- Down SQL",
  "-- Down migration for 0002",
  "-- Downgrade - to version 11",
  "-- Undo the above",
  "-- To undo, run:",
  "-- Revert changes",
  "-- Reverse migration",
];
const sentences = [
  "-- Revert the flag of step 12",
  "-- Revert migration 12",
  "/* Roll back to the old layout */",
  "-- Undo/redo history",
  "-- Reverse the rename",
  "-- Downgrade path",
  "-- Downgrade to version 11",
  "-- Revert by moving the rows back",
  "-- Rollback the deletion",
  "-- Undo index removal",
  "-- down-migration",
  "-- Down-script",
  "-- Down rollback",
  "-- Down queries",
  "-- Down goes here",
  "-- Downgrade schema",
  "-- Reverse changes made above",
  "-- Reverse operations",
  "-- Reverse it",
];

/** These announce no undo SQL: their first word belongs to the application, or they contain that SQL themselves. */
const everyday = [
  "-- Reverse lookup by name",
  "-- Downgrade trial users",
  "-- Down-sample the rows",
  "-- down payments",
  "-- Rollback: DROP TABLE other;",
  "--rollback delete from other;",
];

/** The SQL above a comment, and the SQL below it. */
type Halves = readonly [above: string, below: string];

const undoing: readonly Halves[] = [
  ["CREATE TABLE a(x);", "DROP TABLE a;"],
  ['BEGIN;\nCREATE TABLE IF NOT EXISTS "A"(x);\nCOMMIT;', "BEGIN;\nDROP TABLE IF EXISTS main.a;\nCOMMIT;"],
  ["CREATE TABLE e AS SELECT m FROM t;\nALTER TABLE t DROP m;", "ALTER TABLE t ADD COLUMN m;\nDROP TABLE e;"],
  ["ALTER TABLE t ADD c;", "UPDATE t SET a = c;\nALTER TABLE t DROP c;"],
  ["ALTER TABLE t ADD c;", rebuild("a")],
  ["ALTER TABLE t ADD c;", rebuildByRename],
  ["ALTER TABLE t DROP c;", rebuild("a, c")],
  [rebuild("a, c"), rebuild("a")],
  ["ALTER TABLE t RENAME TO u;", "ALTER TABLE u RENAME TO t;"],
  ["ALTER TABLE t RENAME a TO b;", "ALTER TABLE t RENAME b TO a;"],
  ["CREATE INDEX i ON t(a);", "DROP INDEX i;"],
  ["DROP VIEW v;\nCREATE VIEW v AS SELECT 2;", "DROP VIEW v;\nCREATE VIEW v AS SELECT 1;"],
  ["CREATE TRIGGER g AFTER INSERT ON t BEGIN SELECT 1; END;", "DROP TRIGGER g;"],
  ["INSERT INTO t VALUES(1, 'admin');", "DELETE FROM t WHERE name = 'admin';"],
  ["INSERT INTO t VALUES('seed 1');", "DELETE FROM t WHERE name LIKE 'seed%';"],
  ["UPDATE t SET a = a * 100;", "UPDATE t SET a = a / 100 WHERE a >= 0;"],
  ["UPDATE t SET a = 'new' WHERE a = 'old';", "UPDATE t SET a = 'old' WHERE a = 'new';"],
  ["DROP TABLE a;", "CREATE TABLE a(x);"],
  ["DELETE FROM t;", "INSERT INTO t VALUES(1);"],
  ["INSERT INTO t(name) VALUES('new');", "DELETE FROM t WHERE id = 7;"],
  ["CREATE TABLE c AS SELECT * FROM t;\nUPDATE t SET a = 0;", "DROP TABLE t;\nALTER TABLE c RENAME TO t;"],
  ["CREATE TABLE c AS SELECT * FROM t;\nDELETE FROM t;", "DROP TABLE t;\nALTER TABLE c RENAME TO t;"],
  ["CREATE TABLE c AS SELECT * FROM t;\nDELETE FROM t;", "INSERT INTO t SELECT * FROM c;\nDROP TABLE c;"],
  ["CREATE TABLE c AS SELECT * FROM t;\nDROP TABLE t;", "CREATE TABLE t(a);\nDROP TABLE c;"],
  ["CREATE TABLE c AS SELECT * FROM t;\nDELETE FROM t WHERE id IN (SELECT id FROM c);", "DROP TABLE c;"],
  [
    "CREATE TABLE p(id, a);\nINSERT INTO p SELECT id, a FROM t;",
    "UPDATE t SET a = (SELECT a FROM p WHERE p.id = t.id) WHERE id IN (SELECT id FROM p);\nDROP TABLE p;",
  ],
  [
    "ALTER TABLE t RENAME TO o;\nCREATE TABLE t(a);\nINSERT INTO t SELECT a FROM o;",
    "DROP TABLE t;\nALTER TABLE o RENAME TO t;",
  ],
  ["CREATE INDEX i ON t(a);", "DROP INDEX i;\nUPDATE t SET b = 0 WHERE a = 1;"],
  ["CREATE INDEX i ON t(a);", "UPDATE other SET b = 0 WHERE a = 1;\nDROP INDEX i;"],
];

const forward: readonly Halves[] = [
  ["CREATE TABLE a(x);", "DROP TABLE b;"],
  ["CREATE TABLE a(x);\nINSERT INTO a VALUES(1);", "UPDATE a SET x = 0;"],
  ["UPDATE t SET a = 1;", "UPDATE t SET b = 0;"],
  ["UPDATE t SET a = 1 WHERE name = 'x';", "UPDATE t SET a = 0 WHERE name = 'y';"],
  ["UPDATE t SET a = 0 WHERE a IS NULL;", rebuild("a")],
  ["ALTER TABLE t ADD c;", rebuild("a, c")],
  [rebuild("a"), "CREATE INDEX i ON t(a);\nUPDATE t SET a = 1;"],
  ["CREATE TABLE n(a);", "INSERT INTO n SELECT a FROM t;\nDROP TABLE t;\nALTER TABLE n RENAME TO t;"],
  ["CREATE TABLE ids AS SELECT id FROM t;", "DELETE FROM t WHERE id IN (SELECT id FROM ids);\nDROP TABLE ids;"],
  ["ALTER TABLE t ADD n;\nUPDATE t SET n = a;", "ALTER TABLE t DROP a;\nALTER TABLE t RENAME n TO a;"],
  ["CREATE TABLE ids AS SELECT id FROM t;", "UPDATE t SET a = 0 WHERE id IN (SELECT id FROM ids);\nDROP TABLE ids;"],
  ["CREATE INDEX i ON t(a);", "UPDATE t SET a = 'free' WHERE a = 'trial';\nDROP INDEX i;"],
  ["CREATE INDEX i ON t(a);", "DELETE FROM t WHERE a = 'trial';\nDROP INDEX i;"],
  ["UPDATE t SET a = 1;", "DELETE FROM t WHERE id = 7;"],
];

/** The same SQL can be a step with its undoing, or one redefinition or rebuild. */
const ambiguous: readonly Halves[] = [
  ["DROP INDEX i;", "CREATE UNIQUE INDEX i ON t(a);"],
  ["DROP TABLE IF EXISTS a;\nDROP TABLE IF EXISTS b;", "CREATE TABLE a(x);\nCREATE TABLE b(x);"],
  ["DROP VIEW IF EXISTS v;", "CREATE VIEW v AS SELECT 1;"],
  ["DROP TRIGGER g;", "UPDATE t SET a = 1;\nCREATE TRIGGER g AFTER INSERT ON t BEGIN SELECT 1; END;"],
  [
    "CREATE TABLE c AS SELECT * FROM t;\nDROP TABLE t;",
    "CREATE TABLE t(a);\nINSERT INTO t SELECT a FROM c;\nDROP TABLE c;",
  ],
  ["DROP INDEX i;", `${rebuild("a")}\nCREATE INDEX i ON t(a);`],
];

/** Only its comment can tell this from undo SQL. */
const reworking: readonly Halves[] = [
  ["UPDATE t SET a = 'pro' WHERE paid;", "UPDATE t SET a = 'free' WHERE ends < date();"],
  ["DELETE FROM t;", "INSERT INTO t VALUES(1);"],
  ["REPLACE INTO t VALUES('a');", "REPLACE INTO t VALUES('b');"],
  [
    "CREATE TABLE c AS SELECT avg(a) FROM t GROUP BY b;\nDELETE FROM t;",
    "INSERT INTO t SELECT * FROM c;\nDROP TABLE c;",
  ],
  ["ALTER TABLE t ADD c;\nUPDATE t SET c = a;", "UPDATE t SET a = b, b = c;\nALTER TABLE t DROP c;"],
  ["ALTER TABLE t DROP c;", "ALTER TABLE t ADD c TEXT;"],
];

/** It drops what the file has created, without using it. */
const discarding: readonly Halves[] = [
  ["CREATE TABLE a(x);", "DROP TABLE a;"],
  ["CREATE TABLE e AS SELECT m FROM t;\nALTER TABLE t DROP m;", "ALTER TABLE t ADD COLUMN m;\nDROP TABLE e;"],
  ["ALTER TABLE t ADD c;", "UPDATE t SET a = 0;\nALTER TABLE t DROP c;"],
  ["ALTER TABLE t RENAME TO u;", "ALTER TABLE u RENAME TO t;"],
  ["CREATE INDEX i ON t(a);", "DROP INDEX i;"],
  ["ALTER TABLE t ADD c;\nALTER TABLE u ADD c;", "ALTER TABLE t DROP c;\nALTER TABLE u DROP c;"],
  ["CREATE TABLE a(x);", "DELETE FROM a;\nDROP TABLE a;"],
  ["CREATE TABLE a(x);\nALTER TABLE t ADD a;", "ALTER TABLE t DROP a;\nDROP TABLE a;"],
];

function expectWhole(file: string): void {
  expect(upSection(file), file).toMatchObject({ sql: file, refusal: null });
}

function expectRefused([above, below]: Halves, comment: string): void {
  const file = `${above}\n${comment}\n${below}`;
  const found = `line ${above.split("\n").length + 1} has "${comment.replace("\n *", "").replace("\n", "")}"`;
  // The step's hash covers `sql`, and earlier releases have recorded the whole file.
  expect(upSection(file), file).toMatchObject({
    sql: file,
    refusal: `${found}, so the SQL after it may undo the step: ${cure}`,
  });
}

describe("a file is refused with its line", () => {
  test.each(undoing)("if %j is undone by %j below any comment about undoing", (...halves) => {
    for (const comment of [...headings, ...sentences]) expectRefused(halves, comment);
  });

  test.each(discarding)("if %j is discarded by %j, even below an everyday phrase", (...halves) => {
    for (const comment of everyday) expectRefused(halves, comment);
  });

  test.each([...ambiguous, ...reworking])("if %j is followed by %j below a heading", (...halves) => {
    for (const comment of headings) expectRefused(halves, comment);
  });

  test.each([
    [3, "-- Up SQL\r\nCREATE TABLE a(x);\r\n-- Down SQL\r\nDROP TABLE a;"],
    [3, "-- Up: add a\nCREATE TABLE a(x)\n-- Rollback: drop it\nDROP TABLE a"],
    [3, "-- +goose Up\nCREATE TABLE a(x);\n-- Rollback: drop it\nDROP TABLE a;"],
    [3, "-- Up\nCREATE TABLE a(x);\n-- Rollback: drop it\nDROP TABLE a;\n-- Down\nSELECT 1;"],
    [2, "UPDATE t SET a = 1;\n-- Rollback\n-- by hand\nUPDATE t SET a = 0;"],
    [1, "-- Down migration:\n-- WARNING: loses all coupons, run by hand only\nDROP TABLE coupons;"],
    [1, "-- Down migration:\n-- by hand\nDROP INDEX i;"],
    [1, "-- Downgrade\nDROP TABLE a;"],
    [1, "CREATE TABLE t(a); -- Rollback below\nDROP TABLE t;"],
    [1, "CREATE TABLE t(a);-- Down\nDROP TABLE t;"],
    [1, "-- Down: by hand only\nDELETE FROM t;"],
    [1, "-- Down: not for production\nDROP TABLE a;"],
    [1, "-- Down: restore the old schema\nDROP TABLE a;"],
    [1, "-- Down: irreversible loss of data\nDROP TABLE a;"],
    [1, "-- Down: DROP TABLE a\nDROP TABLE a;"],
    [1, "/* Down SQL */\nBEGIN;\nALTER TABLE t DROP c;\nCOMMIT;"],
    [1, `-- ===== DOWN =====\n${rebuild("a")}`],
    [1, "-- Down\nUPDATE t SET a = NULL;"],
    [2, "PRAGMA foreign_keys=OFF;\n-- Down\nDROP TABLE a;"],
    [2, "-- Up\n-- Down: by hand only\nDROP TABLE a;"],
    [2, "-- Up: nothing\n-- Down: drop the table\nDROP TABLE a;"],
  ])("%i: %j", (line, file) => {
    expect(upSection(file).refusal).toMatch(new RegExp(`^line ${line} has .*: ${cure}$`));
  });
});

describe("a file runs whole", () => {
  test.each(forward)("if %j is followed by the forward SQL %j", (above, below) => {
    for (const comment of [...headings, ...sentences, ...everyday]) expectWhole(`${above}\n${comment}\n${below}`);
  });

  test.each(ambiguous)("if %j is followed by %j below a sentence", (above, below) => {
    for (const comment of [...sentences, ...everyday]) expectWhole(`${above}\n${comment}\n${below}`);
  });

  test.each(reworking)("if %j is followed by %j below an everyday phrase", (above, below) => {
    for (const comment of everyday) expectWhole(`${above}\n${comment}\n${below}`);
  });

  test.each([
    rebuild("a"),
    rebuildByRename,
    rebuildByCopy,
    `DROP VIEW v;\nUPDATE t SET a = 0;\n${rebuild("a")} CREATE VIEW v AS SELECT a FROM t;`,
  ])("with a sentence anywhere in %j", (sql) => {
    const lines = sql.split("\n");
    for (const comment of [...sentences, ...everyday])
      for (const at of lines.keys()) expectWhole(lines.toSpliced(at, 0, comment).join("\n"));
  });

  test.each(undoing)("if %j and %j are in a marked up section, or the comment is reworded", (above, below) => {
    expectWhole(`${above}\n-- Downloads are done\n${below}`);
    const up = `-- migrate:up\n${above}\n-- Rollback: by hand\n${below}\n`;
    expect(upSection(`${up}-- migrate:down`)).toMatchObject({ sql: up, refusal: null });
  });

  test.each([
    "-- Revert the flag of step 12\nUPDATE t SET a = 0;",
    "-- Rollback: step 12 was a mistake\nDROP TABLE a;",
    "-- Revert to the old view\nDROP VIEW v;\nCREATE VIEW v AS SELECT 1;",
    "-- Downgrade the schema to that of step 3\nDROP TABLE a;",
    "DROP TABLE a;\nCREATE TABLE a(x, -- down payment\ny);",
    "-- down payments are gone\nDROP TABLE a;",
    "-- Down: irreversible\nDROP TABLE a;",
    "-- Down: not needed\nDROP TABLE a;",
    "-- Down: N/A\nDROP TABLE a;",
    "-- Down: none, because the rows are lost\nDROP TABLE a;",
    "-- Down: restore it from a backup\nDROP TABLE a;",
    "-- Down: recreate the table as in step 3\nDROP TABLE a;",
    "-- Downgrade: not supported\nDELETE FROM a;",
    "-- Down migration is not provided\nDROP TABLE a;",
    "-- Down:\n-- CREATE TABLE a(x);\nDROP TABLE a;",
    "-- Down: recreate the index\nDROP INDEX i;",
    "-- Up: drop the index\n-- Down:\n-- recreate it\nDROP INDEX i;",
    "-- Down:\n-- drop the table\nDROP TABLE IF EXISTS a;\nCREATE TABLE a(x);",
    `-- Down: remove the column again\n${rebuild("a, c")}`,
    "-- Up: drop a\n-- Down: restore it from a backup\nDROP TABLE a;",
    "-- Down: restore it from a backup\n-- Up: drop a\nDROP TABLE a;",
    "CREATE TABLE a(x);\n-- Rollback: DROP TABLE a;\nINSERT INTO a VALUES(1);",
    "CREATE TABLE a(x);\n-- Rollback:\n-- DROP TABLE a;",
  ])("%j", expectWhole);
});

describe("the second half is skipped", () => {
  test.each([
    ["-- migrate:up", "-- migrate:down"],
    ["-- +goose Up", "-- +goose Down"],
    ["-- +migrate Up", "-- +migrate Down"],
    ["-- Up", "-- Down"],
    ["-- ===== UP =====", "-- ===== DOWN ====="],
    ["/* Up */", "/* Down */"],
    ["-- Up migration:", "-- Down migration:"],
  ])("between %j and %j, whatever its SQL", (up, down) => {
    for (const [above, below] of [...undoing, ...ambiguous, ...forward]) {
      const { sql, refusal } = upSection(`${up}\n${above}\n${down}\n${below}`);
      expect([codeOf(sql), refusal]).toEqual([codeOf(above), null]);
    }
  });

  test.each([
    ["", "-- Down"],
    ["", "-- Down migration:"],
    ["-- Up: add a", "-- Down: drop it"],
    ["-- Up", "-- Rollback"],
  ])("between %j and %j, with a warning, if it drops what the first creates", (up, down) => {
    const { sql, refusal, warnings } = upSection(`${up}\nCREATE TABLE a(x);\n${down}\nDROP TABLE a;`);
    expect([codeOf(sql), refusal]).toEqual(["create table a ( x ) ;", null]);
    expect(warnings).toEqual([expect.stringContaining("is skipped (line 4)")]);
  });
});
