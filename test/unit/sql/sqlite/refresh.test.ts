import * as fc from "fast-check";
import { expect, test } from "vitest";
import { MemoryStore } from "./memory-store.ts";
import { prepare, rows, startSqlite } from "./sqlite-fixture.ts";

const sqlite = await startSqlite();
const pageSize = 512;

/** Changes the database through another connection, bypassing the writer. */
function change(store: MemoryStore, sql: string): void {
  const other = sqlite.openWriter(store, { foreignKeys: false });
  rows(other, sql);
  other.close();
}

test("a refreshed writer connection sees pages changed by another connection, however often it has written itself", async () => {
  const size = fc.integer({ min: 0, max: 1_000 });
  const steps = fc.array(fc.record({ own: fc.integer({ min: 0, max: 33 }), size, othersGrow: fc.boolean() }));
  await fc.assert(
    fc.property(steps, (turns) => {
      const store = new MemoryStore(pageSize);
      const writer = sqlite.openWriter(store, { foreignKeys: false });
      rows(writer, "CREATE TABLE t(id INTEGER PRIMARY KEY, n, filling); INSERT INTO t VALUES(1, 0, NULL)");
      let [count, sum] = [1, 0];
      for (const { own, size: bytes, othersGrow } of turns) {
        const insert = `INSERT INTO t(n, filling) VALUES(0, zeroblob(${bytes}))`;
        for (let at = 0; at < own; at++) rows(writer, insert);
        change(store, othersGrow ? insert : "UPDATE t SET n = n + 1 WHERE id = 1");
        count += own + (othersGrow ? 1 : 0);
        sum += othersGrow ? 0 : 1;
        expect(writer.refresh()).toBe(true);
        expect(rows(writer, "SELECT count(*), sum(n) FROM t")).toEqual([[count, sum]]);
      }
      expect(rows(writer, "PRAGMA integrity_check")).toEqual([["ok"]]);
      writer.close();
    }),
    { numRuns: 30 },
  );
});

// SQLite increments the change counter whenever it writes page 1, so an external increase of 16 could look like its own writes.
test("a refreshed writer connection sees another connection's change after exactly 16 of its own writes grew the file", () => {
  const store = new MemoryStore(pageSize);
  const writer = sqlite.openWriter(store, { foreignKeys: false });
  rows(writer, "CREATE TABLE t(n); INSERT INTO t VALUES(0)");
  for (let turn = 1; turn <= 3; turn++) {
    for (let at = 0; at < 16; at++) rows(writer, "INSERT INTO t VALUES(zeroblob(500))");
    change(store, "UPDATE t SET n = n + 1 WHERE rowid = 1");
    writer.refresh();
    expect(rows(writer, "SELECT n FROM t WHERE rowid = 1")).toEqual([[turn]]);
  }
});

test("refreshing the writer connection keeps its change counters, and its cached statements follow a new schema", () => {
  const store = new MemoryStore(pageSize);
  const writer = sqlite.openWriter(store, { foreignKeys: false });
  rows(writer, "CREATE TABLE t(a); INSERT INTO t VALUES(1), (2)");
  expect(rows(writer, "SELECT * FROM t WHERE a = 1")).toEqual([[1]]);
  const counters = writer.counters();
  change(store, "ALTER TABLE t ADD COLUMN b DEFAULT 5; CREATE TABLE u(x); INSERT INTO u VALUES(7)");
  writer.refresh();
  expect(writer.counters()).toEqual(counters);
  expect(rows(writer, "SELECT x FROM u")).toEqual([[7]]);
  expect(rows(writer, "SELECT * FROM t WHERE a = 1")).toEqual([[1, 5]]);
});

test("the writer connection can't be refreshed while a statement is running, but can once it is released", () => {
  const store = new MemoryStore(pageSize);
  const writer = sqlite.openWriter(store, { foreignKeys: false });
  rows(writer, "CREATE TABLE t(a); INSERT INTO t VALUES(1), (2)");
  const running = prepare(writer, "SELECT a FROM t");
  expect(running.step()).toBe("row");
  expect(writer.refresh()).toBe(false);
  running.release();
  expect(writer.refresh()).toBe(true);
});

test("FTS5 and R-Tree tables see another connection's changes after the writer connection is refreshed", () => {
  const store = new MemoryStore(pageSize);
  const writer = sqlite.openWriter(store, { foreignKeys: false });
  rows(writer, "CREATE VIRTUAL TABLE note USING fts5(text); CREATE VIRTUAL TABLE box USING rtree(id, low, high)");
  const add = (id: number): string =>
    `INSERT INTO note(rowid, text) VALUES(${id}, 'word${id} common'); INSERT INTO box VALUES(${id}, ${id}, ${id})`;
  for (let turn = 0; turn < 60; turn += 2) {
    rows(writer, add(turn));
    change(store, add(turn + 1));
    expect(writer.refresh()).toBe(true);
  }
  expect(rows(writer, "SELECT count(*) FROM note WHERE note MATCH 'common'")).toEqual([[60]]);
  expect(rows(writer, "SELECT count(*) FROM box WHERE low >= 0")).toEqual([[60]]);
  rows(writer, "INSERT INTO note(note) VALUES('integrity-check')");
  expect(rows(writer, "SELECT rtreecheck('box')")).toEqual([["ok"]]);
});
