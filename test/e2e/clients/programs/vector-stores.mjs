/** Stores vectors with Mastra and Drizzle (`fill`), or only searches them. `URL` and `TOKEN` name the database. */
import assert from "node:assert/strict";
import { LibSQLVector } from "@mastra/libsql";
import { sql } from "drizzle-orm";
import { drizzle } from "drizzle-orm/libsql";
import { customType, integer, sqliteTable, text } from "drizzle-orm/sqlite-core";

const connection = { url: process.env.URL, authToken: process.env.TOKEN };
const store = new LibSQLVector({ id: "store", ...connection });
const db = drizzle({ connection });
const embedding = customType({
  dataType: () => "F32_BLOB(3)",
  fromDriver: (value) => Array.from(new Float32Array(new Uint8Array(value).buffer)),
  toDriver: (value) => sql`vector32(${JSON.stringify(value)})`,
});
const movies = sqliteTable("movies", {
  id: integer().primaryKey(),
  title: text().default("untitled"),
  embedding: embedding(),
});
const indexName = "docs";
const direction = (degrees) => [Math.cos((degrees * Math.PI) / 180), Math.sin((degrees * Math.PI) / 180), 0];

await store.createIndex({ indexName, dimension: 3 });
if (process.argv[2] === "fill") {
  const angles = Array.from({ length: 90 }, (_, at) => 4 * at);
  await store.upsert({
    indexName,
    ids: angles.map(String),
    vectors: angles.map(direction),
    metadata: angles.map((angle) => ({ angle })),
  });
  await store.deleteVector({ indexName, id: "44" });
  await assert.rejects(store.upsert({ indexName, vectors: [[1, 2]] }));
  await db.run(sql`CREATE INDEX IF NOT EXISTS near ON movies(libsql_vector_idx(embedding))`);
  await db
    .insert(movies)
    .values([
      { title: "east", embedding: [1, 0, 0] },
      { title: "north", embedding: [0, 1, 0] },
      { embedding: [0, 0, 1] },
    ]);
}

const found = await store.query({ indexName, queryVector: direction(43), topK: 2 });
assert.deepEqual(
  found.map(({ id }) => id),
  ["40", "48"],
);
const filtered = await store.query({ indexName, queryVector: direction(43), topK: 1, filter: { angle: { $gt: 50 } } });
assert.equal(filtered[0].id, "52");
assert.equal((await store.describeIndex({ indexName })).count, 89);
const nearest = await db
  .select({ title: movies.title, embedding: movies.embedding })
  .from(sql`vector_top_k('near', vector32(${JSON.stringify([0, 1, 2])}), 2) AS top`)
  .leftJoin(movies, sql`${movies.id} = top.id`);
assert.deepEqual(nearest, [
  { title: "untitled", embedding: [0, 0, 1] },
  { title: "north", embedding: [0, 1, 0] },
]);
