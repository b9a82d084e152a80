import { readFileSync } from "node:fs";
import { gunzipSync } from "node:zlib";
import { afterAll, describe, expect, test } from "vitest";
import type { Database } from "../../../../src/core/client/mod.ts";
import { open } from "../../../support/this-runtime.ts";

const node = await open({ memory: true });
afterAll(() => node.close());
let count = 0;

const notes = `CREATE TABLE notes(id INTEGER PRIMARY KEY, kind TEXT, v F32_BLOB(2));
  INSERT INTO notes VALUES(1, 'a', vector('[1, 0]')), (2, 'b', vector('[9, 9]')), (3, 'a', '[0, 2]'), (4, 'a', NULL), (5, 'b', vector('[0, 0]'))`;
const near = "CREATE INDEX near ON notes(libsql_vector_idx(v))";

async function tenant(...scripts: string[]) {
  const name = `tenant${++count}`;
  const db = await node.databases.create(name);
  for (const script of scripts) await db.exec(script);
  const load = async (body: Uint8Array<ArrayBuffer>) => node.fetch(`/db/load?db=${name}`, { method: "POST", body });
  return { name, db, load };
}

const ids = async (db: Pick<Database, "query">, vector = "[1, 0.1]", index = "near", k: unknown = 9) =>
  (await db.query("SELECT id FROM vector_top_k(?, ?, ?)", index, vector, k as number)).map(({ id }) => id);
const objects = async (db: Database) =>
  (await db.query("SELECT name FROM sqlite_schema ORDER BY name")).map(({ name }) => name);

test("an index follows inserts, updates and deletes, leaves NULL out, and puts a zero vector last", async () => {
  await node.exec(`${notes}; ${near}`);
  expect(await ids(node)).toEqual([1, 2, 3, 5]);
  await node.exec(
    "UPDATE notes SET v = vector('[-1, 0]') WHERE id = 1; DELETE FROM notes WHERE id = 5; INSERT INTO notes VALUES(6, 'c', '[1, 0.1]')",
  );
  expect(await ids(node)).toEqual([6, 2, 3, 1]);
  expect([await ids(node, "[1, 0.1]", "MAIN.Near", 2), await ids(node, "[1, 0]", "near", 0)]).toEqual([[6, 2], []]);
  expect(await node.query("PRAGMA integrity_check")).toEqual([{ integrity_check: "ok" }]);
});

test.each([
  ["notes(libsql_vector_idx(v, 'metric=l2', 'max_neighbors=20', 'compress_neighbors=float8'))", [1, 5, 3, 2]],
  ["notes(libsql_vector_idx(v)) WHERE notes.kind = 'a' OR id > 7 -- only some", [1, 3]],
  ['"notes" ( LIBSQL_VECTOR_IDX ( `v` /* ) */ ) DESC )', [1, 2, 3, 5]],
  ['notes("libsql_vector_idx"(v))', [1, 2, 3, 5]],
  ["notes([LIBSQL_vector_idx](v))", [1, 2, 3, 5]],
  ["notes(`libsql_vector_idx`(v))", [1, 2, 3, 5]],
])("an index on %s finds %j", async (definition, expected) => {
  expect(await ids((await tenant(notes, `CREATE INDEX IF NOT EXISTS near ON ${definition}`)).db)).toEqual(expected);
});

test.each([
  ["F64_BLOB", "vector64"],
  ["FLOAT16", "vector16"],
  ["FB16_BLOB", "vectorb16"],
  ["F8_BLOB", "vector8"],
  ["FLOAT1BIT", "vector1bit"],
])("a table WITHOUT ROWID with a column of type %s is searched by its key", async (type, convert) => {
  const rows = `('east', ${convert}('[1, -1, -1]')), (x'00ff', ${convert}('[1, 1, -1]')), (2.5, ${convert}('[-1, 1, 1]'))`;
  const { db } = await tenant(
    `CREATE TABLE notes(k PRIMARY KEY, v ${type}(3)) WITHOUT ROWID; ${near}; INSERT INTO notes VALUES ${rows}`,
  );
  expect(await ids(db, "[1, -1, -1]")).toEqual(["east", Uint8Array.of(0, 255), 2.5]);
});

test("a search can be joined, take its vector from another row, and survives renaming", async () => {
  const { db } = await tenant(notes, near, "ALTER TABLE notes RENAME v TO w; ALTER TABLE notes RENAME TO texts");
  const sql =
    "SELECT t.id, group_concat(n.id) AS near FROM texts t JOIN vector_top_k('near', t.w, 2) n WHERE t.id IN (1, 3) GROUP BY t.id";
  expect(await db.query(sql)).toEqual([
    { id: 1, near: "1,2" },
    { id: 3, near: "3,2" },
  ]);
});

test.each(["immediate", "parallel"] as const)(
  "a search in a transaction of mode %s sees its own writes",
  async (mode) => {
    const { db } = await tenant(notes, near);
    const work = async (tx: Pick<Database, "query" | "execute">) => {
      await tx.execute("INSERT INTO notes VALUES(6, 'c', '[1, 0.1]')");
      return ids(tx);
    };
    expect(await db.transaction(work, mode)).toEqual([6, 1, 2, 3, 5]);
    expect(await ids(db)).toEqual([6, 1, 2, 3, 5]);
  },
);

test("the manual's first example finds its movie", async () => {
  const page = readFileSync(new URL("../../../../docs/vectors.md", import.meta.url), "utf8");
  const [, script = "", search = ""] = /```sql\n(.*?)(SELECT .*?);/s.exec(page) ?? [];
  expect(await (await tenant(script)).db.query(search)).toEqual([{ title: "Alien" }]);
});

test("a live query of a search follows writes", async () => {
  const { db } = await tenant(notes, near);
  const seen = [];
  for await (const rows of db.live("SELECT id FROM vector_top_k('near', '[1, 0.1]', 1)")) {
    if (seen.push(rows) === 2) break;
    await db.execute("INSERT INTO notes VALUES(6, 'c', '[1, 0.1]')");
  }
  expect(seen).toEqual([[{ id: 1 }], [{ id: 6 }]]);
});

describe("bad input changes nothing", async () => {
  const { db } = await tenant(
    notes,
    near,
    "CREATE TABLE pairs(a, b, v F32_BLOB(2), PRIMARY KEY(a, b)) WITHOUT ROWID; CREATE TABLE short(v F32_BLOB(2)); INSERT INTO short VALUES('[1]')",
  );
  test.each([
    [
      "INSERT INTO notes(v) VALUES('[1, 0.1]'), ('[1, 2, 3]')",
      "expected a vector for F32_BLOB(2), found one for F32_BLOB(3): dimensions are different: 3 != 2",
    ],
    ["UPDATE notes SET v = vector64('[1, 2]')", "expected a vector for F32_BLOB(2), found one for F64_BLOB(2)"],
    ["INSERT INTO notes(v) VALUES(x'0000c07f0000803f')", "found NaN at position 0"],
    ["INSERT INTO notes(v) VALUES(x'')", "found an empty one"],
    ["INSERT INTO notes(v) VALUES(7)", "found a number"],
    [
      "SELECT * FROM vector_top_k('near', '[1]', 1)",
      "vector_top_k: expected a vector for F32_BLOB(2), found one for F32_BLOB(1): dimensions are different: 1 != 2",
    ],
    [
      "SELECT * FROM vector_top_k('near', '[1, 2]', 1e12)",
      "vector_top_k: expected a whole number of rows from 0 to 100000",
    ],
    ["SELECT * FROM vector_top_k('near', '[1, 2]', '1')", "expected a whole number of rows"],
    ["SELECT * FROM vector_top_k('near', '[1, 2]')", "expected three arguments"],
    ["SELECT * FROM vector_top_k('far', '[1, 2]', 1)", "no such vector index: far"],
    ["CREATE INDEX i ON short(libsql_vector_idx(v))", "found one for F32_BLOB(1)"],
    ["CREATE INDEX i ON notes(libsql_vector_idx(kind))", "but kind has the type 'TEXT'"],
    ["CREATE INDEX i ON notes(libsql_vector_idx(v, 'metric=dot'))", "has no option 'metric=dot'"],
    ["CREATE INDEX i ON notes(kind, libsql_vector_idx(v))", "has the one key"],
    ["CREATE UNIQUE INDEX i ON notes(libsql_vector_idx(v))", "is not UNIQUE"],
    ["CREATE INDEX i ON pairs(libsql_vector_idx(v))", "a primary key of one column"],
    ["CREATE INDEX i ON notes(libsql_vector_idx(v, 'column=F32_BLOB(3)'))", "but v has the type 'F32_BLOB(2)'"],
    ["ALTER TABLE notes ALTER COLUMN v TO v BLOB", "drop its vector index before you change its type"],
    ["CREATE TABLE i(a) RANDOM /* ; */ ROWID", "libSQL's RANDOM ROWID is not supported"],
    ["CREATE TABLE i(a) RANDOM ROWID", "libSQL's RANDOM ROWID is not supported"],
  ])("%s fails with: %s", async (sql, message) => {
    await expect(db.exec(sql)).rejects.toThrow(message);
    expect([await ids(db), await objects(db)]).toEqual([
      [1, 2, 3, 5],
      ["near", "notes", "pairs", "short"],
    ]);
  });
});

test.each(["sql", "binary"])("a backup in the format %s loads with its index", async (format) => {
  const [{ name }, { db, load }] = [await tenant(notes, near), await tenant()];
  const backup = await (await node.fetch(`/db/backup?db=${name}&fmt=${format}`)).bytes();
  if (format === "sql") expect(Buffer.from(backup).toString()).toContain(`${near};`);
  expect((await load(new Uint8Array(backup))).headers.get("x-quolite-warning")).toBeNull();
  expect(await ids(db)).toEqual([1, 2, 3, 5]);
});

const fixture = (name: string) =>
  new Uint8Array(gunzipSync(readFileSync(new URL(`../../../fixtures/libsql/${name}.gz`, import.meta.url))));

test.each(["vectors.db", "vectors.sql"])(
  "libSQL's %s loads with its index rebuilt and without its shadow tables",
  async (file) => {
    const { db, load } = await tenant();
    const response = await load(fixture(file));
    expect([response.status, await response.text()]).toEqual([200, expect.not.stringContaining("error")]);
    await db.execute("DELETE FROM notes WHERE id = 2");
    expect([await ids(db), await objects(db)]).toEqual([
      [1, 3],
      ["near", "notes"],
    ]);
    expect(await db.query("PRAGMA integrity_check")).toEqual([{ integrity_check: "ok" }]);
  },
);

test("a dump's vector index may follow a statement that only dumps may have", async () => {
  const { db, load } = await tenant();
  await load(new TextEncoder().encode(`${notes}; INSERT INTO sqlite_stat4 VALUES(1); ${near};`));
  expect(await ids(db)).toEqual([1, 2, 3, 5]);
});

test("a load does not read a view that has the name of libSQL's shadow table", async () => {
  const endless = "WITH RECURSIVE n(name) AS (SELECT 1 UNION ALL SELECT name FROM n) SELECT * FROM n";
  const { db, load } = await tenant(notes, near);
  await load(new TextEncoder().encode(`CREATE VIEW libsql_vector_meta_shadow AS ${endless}`));
  expect(await objects(db)).toContain("libsql_vector_meta_shadow");
});

test("a parallel transaction that has searched commits beside another write", async () => {
  const { db } = await tenant(notes, near);
  let attempts = 0;
  const work = async (tx: Pick<Database, "query" | "execute">) => {
    await tx.execute(
      "UPDATE notes SET kind = 'nearest' WHERE id IN (SELECT id FROM vector_top_k('near', '[1, 0]', 1))",
    );
    if (++attempts === 1) await db.execute("UPDATE notes SET kind = 'other' WHERE id = 3");
  };
  await db.transaction(work, "parallel");
  expect(attempts).toBe(1);
});

test("a file with a RANDOM ROWID table is refused with a message that names it", async () => {
  const response = await (await tenant()).load(fixture("random-rowid.db"));
  expect(await response.text()).toContain("libSQL's RANDOM ROWID is not supported");
});
