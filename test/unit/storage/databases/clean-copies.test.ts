import { beforeEach, expect, test } from "vitest";
import { Prng, present } from "../../../../src/core/base/mod.ts";
import { idempotencyKeyOf } from "../../../../src/core/sql/results/mod.ts";
import { cleanedPages, DatabaseRows, PageRoles, pagesOf } from "../../../../src/core/storage/databases/mod.ts";
import { sqlite } from "../writer/group-fixture.ts";
import { DatabasesEngine } from "./databases-fixture.ts";

const instance = await sqlite();
let engine: DatabasesEngine;
beforeEach(() => {
  engine = new DatabasesEngine(instance);
  engine.create("source");
  return () => engine.close();
});

/** FTS5 may store a word without the letters that it shares with the one before it. */
const secret = "zanzibarmerger";
const trace = "barmerger";

/** Takes one step of a copy. Returns the `after` of the next one, or null if that was the last. */
function step(name: string, after: number, from = "source"): number | null {
  return JSON.parse(engine.command({ type: "create", name, from, after })).after ?? null;
}

/** Returns the number of steps. */
function copy(name: string, from = "source", between = (): void => undefined): number {
  let count = 1;
  for (let after = step(name, 0, from); after !== null; after = step(name, after, from), count++) between();
  return count;
}

/** Returns the bytes that a backup and a guest of the database get. */
function deliveredOf(name: string): readonly string[] {
  engine.connection.mustRun("BEGIN");
  const pages = present(pagesOf(new DatabaseRows(engine.connection), name), "the database exists");
  const connection = engine.writer.openOther(60_000, pages);
  const [backup, guest] = [1, 2].map(() => Buffer.alloc(pages.pageCount * pages.pageSize)) as [Buffer, Buffer];
  const cleaning = cleanedPages(pages, connection);
  let next = cleaning.next();
  while (next.done !== true) next = cleaning.next();
  next.value.readPages(1, backup);
  Array.from(
    new PageRoles(pages.firstPage).update(pages, [], (pgno, page) => guest.set(page, (pgno - 1) * page.length)),
  );
  connection.close();
  engine.connection.mustRun("COMMIT");
  return [backup.toString("latin1"), guest.toString("latin1")];
}

const has = (name: string, text: string): boolean => deliveredOf(name).some((bytes) => bytes.includes(text));
const checkOf = (name: string): unknown => engine.values(name, "PRAGMA integrity_check");
const matches = (name: string, word: string): unknown =>
  engine.values(name, `SELECT count(*) FROM t WHERE t MATCH '${word}'`);

const insert = (firstId: number, count: number, word: string): string =>
  `WITH RECURSIVE n(i) AS (SELECT ${firstId} UNION ALL SELECT i + 1 FROM n WHERE i < ${firstId + count - 1})
   INSERT INTO t(rowid, body) SELECT i, '${word} ' || hex(i * 2654435761 % 4294967296) FROM n`;
const optimize = "INSERT INTO t(t) VALUES('optimize')";

test.for(["", ", detail=none", ", prefix='2 12'", ", content='', contentless_delete=1"])(
  "a copy has no word of a deleted row, whatever merges its index went through: fts5(body%s)",
  (options) => {
    const rng = new Prng(1);
    for (let round = 0; round < 25; round++) {
      engine.in("source", "DROP TABLE IF EXISTS t", `CREATE VIRTUAL TABLE t USING fts5(body${options})`);
      let kept = 0;
      for (let nth = 1; nth < 8; nth++) {
        const kind = rng.below(5);
        if (kind === 0) kept++;
        const writes = [insert(nth, 1, "kept"), insert(1000 * nth, 1, secret), insert(1000 * nth, 300, secret)];
        engine.in("source", writes[kind] ?? (kind === 3 ? optimize : "INSERT INTO t(t, rank) VALUES('merge', -1)"));
      }
      engine.in("source", "DELETE FROM t WHERE rowid >= 1000");
      copy("copy");
      expect([has("copy", trace), checkOf("copy"), matches("copy", "kept")]).toEqual([false, [["ok"]], [[kept]]]);
      engine.in("copy", insert(100, 2, "later"), "DELETE FROM t WHERE rowid = 100", optimize);
      expect([matches("copy", "later"), checkOf("copy")]).toEqual([[[1]], [["ok"]]]);
      engine.command({ type: "drop", name: "copy" });
    }
  },
);

test("a copy lacks even the words that optimize leaves behind", () => {
  engine.in("source", "CREATE VIRTUAL TABLE t USING fts5(body)");
  const writes = [insert(1, 1, "kept"), insert(1000, 300, secret), insert(2000, 300, secret), optimize];
  for (const sql of [...writes, insert(2, 1, "kept"), optimize, "DELETE FROM t WHERE rowid >= 1000", optimize])
    engine.in("source", sql);
  copy("copy");
  expect([has("source", trace), has("copy", trace)]).toEqual([true, false]);
});

const keyed = (database: string, key: string): string =>
  engine
    .run({
      sql: [`INSERT INTO users VALUES('${secret}') RETURNING *`],
      options: { database, idempotencyKey: idempotencyKeyOf("", key, null) },
    })
    .join();

test("a copy keeps the keys without their replies, and the source keeps both", () => {
  engine.in("source", "CREATE TABLE users(email)");
  const reply = keyed("source", "key-0");
  for (let nth = 1; nth < 2_100; nth++) keyed("source", `key-${nth}`);
  engine.in("source", "DELETE FROM users");
  expect(copy("copy")).toBe(2);
  expect(has("copy", secret)).toBe(false);
  expect(keyed("copy", "key-0")).toContain("its answer is lost: it ran before the database was copied");
  expect(engine.values("copy", "SELECT count(*) FROM users")).toEqual([[0]]);
  expect(keyed("source", "key-0")).toBe(reply);
});

function fillIndex(): void {
  engine.in("source", "CREATE VIRTUAL TABLE t USING fts5(body)", insert(1, 60_000, "kept"));
  engine.in("source", insert(100_000, 10, secret));
  engine.in("source", "DELETE FROM t WHERE rowid >= 100000");
}

test("only the first copy of an unchanged source takes steps and space, even beyond its quota and after sweeps", () => {
  fillIndex();
  engine.command({ type: "change", name: "source", limits: { bytesMax: 4096 } });
  expect(copy("first")).toBeGreaterThan(1);
  copy("dropped");
  engine.command({ type: "drop", name: "dropped" }, { type: "erase" });
  engine.sweepAll();
  const before = engine.count("sqlite_pages");
  expect([copy("second"), engine.count("sqlite_pages") - before]).toEqual([1, 1]);
  expect([has("second", trace), checkOf("second"), matches("second", "kept")]).toEqual([false, [["ok"]], [[60_000]]]);
  expect(engine.count(`sqlite_databases WHERE name = 'second' AND settings ->> 'bytesMax' = 4096`)).toBe(1);
  // This changes only page 1.
  engine.in("source", "PRAGMA user_version = 7");
  copy("third");
  expect(engine.values("third", "PRAGMA user_version")).toEqual([[7]]);
});

test("a copy has the state of its first step, although its source is rewritten and swept between the steps", () => {
  fillIndex();
  const rewrite = (): void => {
    engine.in("source", "DELETE FROM t", "VACUUM");
    engine.command({ type: "erase" });
    engine.sweepAll();
  };
  expect(copy("copy", "source", rewrite)).toBeGreaterThan(1);
  engine.sweepAll();
  expect([checkOf("copy"), matches("copy", "kept"), matches("source", "kept")]).toEqual([[["ok"]], [[60_000]], [[0]]]);
  expect(engine.count("sqlite_sweeps")).toBe(0);
});

test.for(["finished", "unfinished"])("a drop frees the source's %s clean version too", (state) => {
  fillIndex();
  if (state === "unfinished") step("copy", 0);
  else engine.command({ type: "create", name: "copy", from: "source" });
  engine.command({ type: "drop", name: "source" });
  engine.sweepAll();
  expect(engine.count(`sqlite_pages WHERE instr(data, CAST('${trace}' AS BLOB))`)).toBe(0);
  engine.command({ type: "drop", name: "copy" });
  engine.sweepAll();
  expect(["sqlite_pages", "sqlite_databases", "sqlite_sweeps WHERE id"].map((table) => engine.count(table))).toEqual([
    0, 0, 0,
  ]);
});

test("every copy equals its source, however writes, copies, drops and unfinished sweeps alternate", () => {
  const rng = new Prng(2);
  engine.in("source", "CREATE VIRTUAL TABLE t USING fts5(body)");
  const counts = new Map([["source", 0]]);
  for (let nth = 1; nth < 400; nth++) {
    const names = [...counts.keys()];
    const name = present(names[rng.below(2) === 0 ? 0 : rng.below(names.length)], "one is left");
    const kind = rng.below(6);
    if (kind === 0) {
      engine.in(name, insert(100 * nth, 50, "kept"));
      counts.set(name, (counts.get(name) ?? 0) + 50);
    } else if (kind < 3) {
      copy(`copy-${nth}`, name);
      counts.set(`copy-${nth}`, counts.get(name) ?? 0);
    } else if (kind < 5 && names.length > 2) {
      engine.command({ type: "drop", name });
      counts.delete(name);
    }
    for (let left = rng.below(4); left > 0; left--) engine.command({ type: "sweep", rowsMax: 1 + rng.below(30) });
    for (const [one, count] of [...counts].slice(-2))
      expect(matches(one, "kept"), `${one} at ${nth}`).toEqual([[count]]);
  }
  for (const name of counts.keys()) expect(checkOf(name)).toEqual([["ok"]]);
});

/** Runs SQL that no client may send. */
function tamper(sql: string): void {
  engine.connection.mustRun("BEGIN");
  const other = engine.writer.openOther(
    60_000,
    present(pagesOf(new DatabaseRows(engine.connection), "source"), "it exists"),
  );
  expect(other.runOnSchema(sql).ok).toBe(true);
  other.close();
  engine.connection.mustRun("COMMIT");
}

test("a source whose index is corrupt is not copied, and nothing is left of the attempt", () => {
  fillIndex();
  tamper("UPDATE t_data SET block = x'00000000010900' WHERE id = 10");
  expect(engine.command({ type: "create", name: "copy", from: "source" })).toContain(
    "its index t, so rebuild or drop that",
  );
  expect(engine.count("sqlite_databases")).toBe(1);
});

test.for(["(a)", "(a PRIMARY KEY) WITHOUT ROWID"])("the last bytes of a deleted row stay behind: t%s", (shape) => {
  engine.in("source", `CREATE TABLE t${shape}`, "INSERT INTO t VALUES('first'), ('card code 987'), ('last')");
  engine.in("source", "DELETE FROM t WHERE a LIKE 'card%'", "INSERT INTO t VALUES('sample row')");
  copy("copy");
  expect(engine.count("sqlite_pages WHERE instr(data, CAST('sample row987' AS BLOB))")).toBe(1);
  expect([has("copy", "sample row"), has("copy", "987")]).toEqual([true, false]);
});

const numbers = (count: number): string =>
  `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${count})`;

test("a source is not copied while its index has rows that were deleted from the external content", () => {
  engine.in(
    "source",
    "CREATE TABLE docs(id INTEGER PRIMARY KEY, body)",
    "CREATE VIRTUAL TABLE t USING fts5(body, content=docs, content_rowid=id)",
    `${numbers(6_000)} INSERT INTO docs SELECT i - 10, iif(i = 5999, '${secret}', 'kept') FROM n`,
    "INSERT INTO t(rowid, body) SELECT * FROM docs WHERE id <> 1",
  );
  copy("partial");
  expect(matches("partial", "kept")).toEqual([[5_998]]);
  engine.in("source", `DELETE FROM docs WHERE body = '${secret}'`);
  expect(engine.command({ type: "create", name: "copy", from: "source" })).toMatch(/its index t, so rebuild .* 5989/);
  engine.in("source", "INSERT INTO t(t) VALUES('rebuild')");
  copy("copy");
  expect([has("copy", trace), matches("copy", "kept")]).toEqual([false, [[5_999]]]);
});

test.for([
  ["rtree(id, a, b)", "i, i", 3],
  ["rtree(id, a, b, c, d, +note, +other)", "i, i, 0, 1, 'x', 'y'", 500],
  ["rtree_i32(id, a, b, c, d, e, f)", "i, i, 0, 1, 0, 1", 40_000],
] as const)("a copy has no cell of a deleted row: %s", ([module, values, count]) => {
  const deletedId = Buffer.from("deleted!").readBigInt64BE();
  engine.in(
    "source",
    `CREATE VIRTUAL TABLE t USING ${module}`,
    `${numbers(count)} INSERT INTO t SELECT iif(i < ${count}, i, ${deletedId}), ${values} FROM n`,
    `DELETE FROM t WHERE id > ${count}`,
  );
  copy("copy");
  expect([has("source", "ted!"), has("copy", "ted!"), checkOf("copy")]).toEqual([true, false, [["ok"]]]);
  const sums = "SELECT count(*), sum(id), sum(a) FROM t WHERE a > 0";
  expect(engine.values("copy", sums)).toEqual(engine.values("source", sums));
});

test("a copy lacks the samples of rows that another SQLite has kept as statistics", () => {
  tamper(`CREATE TABLE sqlite_stat4(tbl, idx, neq, nlt, ndlt, sample);
    INSERT INTO sqlite_stat4 VALUES('users', 'by_email', '1 1', '0 0', '0 0', '${secret}')`);
  copy("copy");
  expect([has("source", trace), has("copy", trace)]).toEqual([true, false]);
});
