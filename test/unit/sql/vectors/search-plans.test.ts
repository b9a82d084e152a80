import { describe, expect, test } from "vitest";
import type { SqlFunction } from "../../../../src/core/sql/sqlite/mod.ts";
import { createVectorIndex, vectorBuiltIns } from "../../../../src/core/sql/vectors/mod.ts";
import { database, rows, startSqlite, utf8 } from "../sqlite/sqlite-fixture.ts";

const calls = new Map<string, number>();
const counted = (one: SqlFunction): SqlFunction => ({
  ...one,
  call(values, context) {
    calls.set(one.name, (calls.get(one.name) ?? 0) + 1);
    return one.call(values, context);
  },
});
const sqlite = await startSqlite({
  builtIns(heap, revealSchema) {
    const builtIns = vectorBuiltIns(heap, revealSchema);
    return { ...builtIns, functions: builtIns.functions.map(counted) };
  },
});

/** The greater a row's ID, the nearer it is to `[1, 0]`. */
function documents(condition = "", script = "") {
  const { writer } = database(
    sqlite,
    `CREATE TABLE docs(id INTEGER PRIMARY KEY, owner INT NOT NULL, title TEXT NOT NULL, note TEXT, v F32_BLOB(2) NOT NULL);
    CREATE INDEX by_owner ON docs(owner); CREATE TABLE owners(id INTEGER PRIMARY KEY, team INT); CREATE INDEX by_team ON owners(team);
    INSERT INTO owners VALUES(0, 7), (1, 7), (2, 8);
    WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 300)
    INSERT INTO docs SELECT i, i % 3, 'a', NULL, vector(json_array(i, 300)) FROM n; ${script}`,
  );
  expect(createVectorIndex(writer, utf8(`CREATE INDEX near ON docs(libsql_vector_idx(v)) ${condition}`))).toBeNull();
  return (sql: string) => {
    calls.clear();
    const ids = rows(writer, sql).flat();
    return { ids, distances: calls.get("quolite_top_k_distance") ?? 0, encoded: calls.get("libsql_vector_idx") ?? 0 };
  };
}

const search = "vector_top_k('near', '[1, 0]', 6)";

describe.each(["", "ANALYZE"])("a search with constant arguments runs once %s", (script) => {
  const query = documents("", script);
  const { distances } = query(`SELECT id FROM ${search}`);
  test.each([
    [`${search} k JOIN docs d ON d.rowid = k.id WHERE owner = 2`, [299, 296]],
    [`docs d JOIN ${search} k ON d.rowid = k.id WHERE owner IN (1, 2)`, [299, 298, 296, 295]],
    [`${search} k LEFT JOIN docs d USING (id) WHERE owner > 1`, [299, 296]],
    [`owners o, docs d, ${search} k WHERE o.id = owner AND d.id = k.id AND team = 7`, [300, 298, 297, 295]],
    [`docs d JOIN (SELECT id FROM ${search}) k USING (id) WHERE owner = 2 ORDER BY d.id`, [296, 299]],
    [`docs d CROSS JOIN ${search} k ON d.id = k.id WHERE owner = 2`, [296, 299]],
    [`docs d LEFT JOIN ${search} k ON d.id = k.id WHERE d.id > 292 AND k.id IS NULL ORDER BY 1`, [293, 294]],
    [`docs d FULL JOIN ${search} k ON d.id = k.id + 1 WHERE d.id IS NULL`, [null]],
    [`docs d WHERE owner = 2 AND EXISTS (SELECT 1 FROM ${search} k WHERE k.id = d.id) ORDER BY 1`, [296, 299]],
    [`docs d WHERE owner = 2 AND (SELECT 1 FROM ${search} k WHERE k.id <= d.id) ORDER BY 1`, [296, 299]],
  ])("in %s", (from, ids) => {
    expect(distances).toBeGreaterThan(0);
    expect(query(`SELECT d.id FROM ${from}`)).toMatchObject({ ids, distances });
  });
});

test("a search runs again whenever one of its arguments changes", () => {
  const query = documents();
  const given = "VALUES('[1, 0]', 1), ('[1, 0]', 1), ('[1, 0]', 2), ('[1, 0]', 0), ('[1, 0]', 0), ('[0, 1]', 2)";
  expect(query(`SELECT id FROM (${given}), vector_top_k('near', column1, column2)`).ids).toEqual([
    300, 300, 300, 299, 1, 2,
  ]);
  expect(() => query("SELECT id FROM (VALUES('near'), ('far')), vector_top_k(column1, '[1, 0]', 1)")).toThrow(
    "no such vector index: far",
  );
  const similar = "SELECT d.id FROM docs q, vector_top_k('near', q.v, 3) k, docs d WHERE d.id = k.id AND d.owner = 2";
  expect(query(`${similar} AND q.id IN (1, 300)`).ids).toEqual([2, 299]);
});

test("the next run of a statement, and of a trigger, searches the rows as they are then", () => {
  const query = documents();
  const nearest = "SELECT id FROM vector_top_k('near', '[1, 0]', 1)";
  query(`CREATE TRIGGER take AFTER INSERT ON owners BEGIN DELETE FROM docs WHERE id IN (${nearest}); END;
    INSERT INTO owners VALUES(3, 9), (4, 9)`);
  expect([query(nearest).ids, query(`DELETE FROM docs WHERE id = 298; ${nearest}`).ids]).toEqual([[298], [297]]);
});

test("an outer join tells apart the results from a table with text keys", () => {
  const { writer } = database(
    sqlite,
    "CREATE TABLE t(id PRIMARY KEY, v F32_BLOB(2)) WITHOUT ROWID; INSERT INTO t VALUES('a', '[1, 0]'), ('b', '[1, 1]'), (1, '[0, 1]')",
  );
  expect(createVectorIndex(writer, utf8("CREATE INDEX near ON t(libsql_vector_idx(v))"))).toBeNull();
  expect(rows(writer, `SELECT k.id FROM (SELECT 'a' AS id) RIGHT JOIN ${search} k USING (id)`).flat()).toEqual([
    "a",
    "b",
    1,
  ]);
});

test.each([
  "title IS NOT NULL",
  "v NOTNULL AND owner = 2",
  "id IS NOT NULL AND (note IS NULL OR title NOTNULL)",
  "NOT (title IS NULL) AND owner IN (0, 1)",
  "owner BETWEEN 1 AND 2 AND title LIKE 'a%'",
  "owner = 1 /* unclosed",
])("a search scans the partial index WHERE %s", (condition) => {
  const query = documents(`WHERE ${condition}`);
  const ids = query(`SELECT id FROM docs WHERE ${condition}`).ids.toSorted((a, b) => Number(b) - Number(a));
  expect(query(`SELECT id FROM ${search}`)).toMatchObject({ ids: ids.slice(0, 6), encoded: 0 });
});

test.each([
  ["title IS NULL", []],
  ["2 = owner", [299, 296]],
  ["owner = 1 AND true", [298, 295]],
])("a search works although SQLite can't use the partial index WHERE %s", (condition, ids) => {
  const query = documents(`WHERE ${condition}`, "UPDATE docs SET v = 'no vector' WHERE owner = 0");
  expect(query("SELECT id FROM vector_top_k('near', '[1, 0]', 2)").ids).toEqual(ids);
});

test("a cursor keeps no copy of a very long argument, and searches again instead", () => {
  const query = documents();
  const { distances } = query(`SELECT id FROM ${search}`);
  const padded = "vector_top_k('near', format('[1,%300000s0]', ''), 6)";
  expect(query(`SELECT count(*) FROM owners CROSS JOIN ${padded}`)).toMatchObject({
    ids: [18],
    distances: 3 * distances,
  });
});
