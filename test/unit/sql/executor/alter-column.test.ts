import { expect, test, vi } from "vitest";
import { present } from "../../../../src/core/base/mod.ts";
import { alterColumn, readColumnChange } from "../../../../src/core/sql/executor/alter-column.ts";
import { database, rows, startSqlite, utf8 } from "../sqlite/sqlite-fixture.ts";

const sqlite = await startSqlite();
const fill = `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 400)
  INSERT INTO t(id, note) SELECT i, zeroblob(400) FROM n`;

/** Alters `c` on a connection whose cache holds almost nothing. Returns how often it read the table, and how many pages it wrote. */
function costOf(script: string, definition: string) {
  const { store, writer } = database(sqlite, script);
  const leaves = new Set(rows(writer, "SELECT pageno FROM dbstat WHERE name = 't' AND pagetype = 'leaf'").flat());
  const before = rows(writer, "SELECT id, c FROM t ORDER BY id");
  expect(writer.run("PRAGMA cache_size=2; PRAGMA shrink_memory").ok).toBe(true);
  const [reads, writes] = [vi.spyOn(store, "readPage"), vi.spyOn(store, "writePage")];
  const change = present(readColumnChange(utf8(`ALTER TABLE t ALTER COLUMN c TO ${definition}`), 0), "it alters c");
  expect(alterColumn(writer, change)).toBeNull();
  const scans = Math.round(reads.mock.calls.filter(([page]) => leaves.has(page)).length / leaves.size);
  const written = new Set(writes.mock.calls.map(([page]) => page)).size;
  expect(rows(writer, "SELECT id, c FROM t ORDER BY id")).toEqual(before);
  expect(rows(writer, "SELECT sql FROM sqlite_schema WHERE name = 't'")).toEqual([
    [expect.stringContaining(definition)],
  ]);
  expect(rows(writer, "PRAGMA integrity_check")).toEqual([["ok"]]);
  return { scans, written };
}

const table = (definition: string, options = "") =>
  `CREATE TABLE t(id INTEGER PRIMARY KEY, note BLOB, ${definition}, g AS (c || id) STORED)${options}; CREATE INDEX i ON t(c); ${fill}`;
const everything = "c TEXT COLLATE NOCASE NOT NULL DEFAULT 'a' CHECK (c <> 'b')";

test("an unchanged definition reads no row and writes nothing", () => {
  expect(costOf(table(everything), everything)).toEqual({ scans: 0, written: 0 });
});

test.each([
  [everything, `"c" text check (c <> 'b') /* AS (1) DESC */ default 'a' not null collate NOCASE`],
  [everything, "c TEXT COLLATE NOCASE DEFAULT 'a'"],
  ["c VARCHAR(10) DEFAULT 'check collate'", "c TEXT DEFAULT 'check collate'"],
  ["c INT DEFAULT 1", "c BIGINT DEFAULT 1 REFERENCES t(id) ON DELETE SET DEFAULT"],
])("from %s to %s, only the schema changes", (old, definition) => {
  expect(costOf(table(old), definition)).toEqual({ scans: 0, written: 1 });
});

test.each([
  ["c TEXT DEFAULT 'a'", "c TEXT DEFAULT 'a' NOT NULL", ""],
  ["c TEXT DEFAULT 'a'", "c TEXT DEFAULT 'b'", ""],
  ["c TEXT DEFAULT 'a'", "c TEXT", " WITHOUT ROWID"],
])("from %s to %s, the table%s is read once", (old, definition, options) => {
  expect(costOf(table(old, options), definition)).toEqual({ scans: 1, written: 1 });
});

test("a new CHECK costs a quick_check, which reads the table for its structure and for its rows", () => {
  expect(costOf(table("c TEXT DEFAULT 'a'"), "c TEXT DEFAULT 'a' NOT NULL CHECK (c <> 'b')")).toEqual({
    scans: 2,
    written: 1,
  });
});

test.each(["", " WITHOUT ROWID"])(
  "rows that are older than the column of a table%s store its old default",
  (options) => {
    const script = `CREATE TABLE t(id INTEGER PRIMARY KEY, note BLOB)${options}; ${fill};
    ALTER TABLE t ADD c TEXT DEFAULT '${"a".repeat(100)}'; CREATE INDEX i ON t(c)`;
    expect(costOf(script, "c TEXT DEFAULT 'b'").written).toBeGreaterThan(40);
    expect(costOf(script, `c TEXT DEFAULT '${"a".repeat(100)}' NOT NULL`)).toEqual({ scans: 1, written: 1 });
  },
);

test("an index is rebuilt if its order changes, although the keyword DESC stays", () => {
  // Of two constraints that need the same index, the first decides its order.
  const script = "CREATE TABLE t(id, c TEXT UNIQUE PRIMARY KEY DESC); INSERT INTO t VALUES(1, 'a'), (2, 'b'), (3, 'c')";
  costOf(script, "c TEXT PRIMARY KEY DESC UNIQUE");
});
