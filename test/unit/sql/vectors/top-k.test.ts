import { expect, test } from "vitest";
import { createVectorIndex, vectorBuiltIns } from "../../../../src/core/sql/vectors/mod.ts";
import { blobOf, clusteredVectors, nearest } from "../../../support/sample-vectors.ts";
import { database, rows, run, startSqlite, utf8 } from "../sqlite/sqlite-fixture.ts";

async function indexed(vectors: readonly Float32Array[], metric = "cosine") {
  const opened = database(
    await startSqlite({ builtIns: vectorBuiltIns }),
    `CREATE TABLE t(v F32_BLOB(${vectors[0]?.length}))`,
  );
  expect(
    createVectorIndex(opened.writer, utf8(`CREATE INDEX near ON t(libsql_vector_idx(v, 'metric=${metric}'))`)),
  ).toBeNull();
  rows(opened.writer, "BEGIN");
  for (const [id, vector] of vectors.entries())
    rows(opened.writer, "INSERT INTO t(rowid, v) VALUES(?, ?)", id, blobOf(vector));
  rows(opened.writer, "COMMIT");
  opened.store.publish();
  return opened;
}

const search = "SELECT id FROM vector_top_k('near', ?, ?)";

test.each([
  { data: "3 dimensions", all: clusteredVectors(1_020, 3, 1, 10) },
  { data: "no structure", all: clusteredVectors(1_020, 100, 1, 10) },
  { data: "tight clusters", all: clusteredVectors(1_020, 96, 5, 0.02) },
  { data: "one common direction", all: clusteredVectors(1_020, 200, 1, 0.4) },
  {
    data: "very different lengths",
    all: clusteredVectors(1_020, 64, 9, 1).map((one, at) => one.map((x) => x * 1.5 ** (at % 40))),
  },
  {
    data: "two numbers that aren't zero",
    all: clusteredVectors(1_020, 64, 1, 10).map((one, at) =>
      one.map((x, place) => (place === at % 4 || place === 4 + (at % 7) ? x : 0)),
    ),
  },
  { data: "3,072 dimensions", all: clusteredVectors(220, 3_072, 4, 1) },
])("a search of vectors with $data finds the true nearest ten in order, by either metric", async ({ all }) => {
  const [queries, vectors] = [all.slice(0, 20), all.slice(20)];
  for (const metric of ["cosine", "l2"] as const) {
    const { writer } = await indexed(vectors, metric);
    for (const query of queries)
      expect(rows(writer, search, blobOf(query), 10).flat()).toEqual(nearest(metric, vectors, query, 10));
  }
});

test("a search reads a fraction of the table, and the index takes less than a fifth of the vectors' size", async () => {
  const [query = new Float32Array(), ...vectors] = clusteredVectors(4_001, 384, 50, 1);
  const { reader, writer } = await indexed(vectors);
  const [[tablePages = 0] = [], [indexPages = 0] = []] = rows(
    writer,
    "SELECT count(*) FROM dbstat WHERE name IN ('t', 'near') GROUP BY name ORDER BY name DESC",
  ) as number[][];
  expect(indexPages * 4096).toBeLessThan((4_000 * 384 * 4) / 5);
  const { connection, snapshots } = reader();
  rows(connection, search, blobOf(query), 10);
  expect(snapshots.pagesRead).toBeLessThan(tablePages / 4);
});

test("an interrupt stops a search, and the next one works", async () => {
  const vectors = clusteredVectors(2_000, 8, 1, 10);
  const { connection } = (await indexed(vectors)).reader();
  const query = blobOf(vectors[7] as Float32Array);
  connection.setInterrupt(() => true);
  expect(run(connection, search, query, 1)).toMatchObject({ message: "interrupted" });
  connection.setInterrupt(null);
  expect(rows(connection, search, query, 1)).toEqual([[7]]);
});

test("without SIMD instructions, a search still skips the rows that have no vector", async () => {
  const builtIns: typeof vectorBuiltIns = (heap, revealSchema) => {
    const { functions, addModules } = vectorBuiltIns(heap, revealSchema);
    return { functions: functions.map((added) => ({ ...added, inWasm: () => null })), addModules };
  };
  const { writer } = database(await startSqlite({ builtIns }), "CREATE TABLE t(v F32_BLOB(2))");
  expect(createVectorIndex(writer, utf8("CREATE INDEX near ON t(libsql_vector_idx(v))"))).toBeNull();
  rows(writer, "INSERT INTO t VALUES (vector32('[0, 1]')), (NULL), (vector32('[1, 0]'))");
  expect(rows(writer, search, "[1, 0]", 3)).toEqual([[3], [1]]);
});
