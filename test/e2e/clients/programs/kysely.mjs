/** Uses Kysely with libSQL's dialect: schema builder, queries, introspection. The first node is about to die. */
import assert from "node:assert/strict";
import { LibsqlDialect } from "@libsql/kysely-libsql";
import { Kysely, sql } from "kysely";

const [first, second] = process.argv.slice(2).map((url) => new Kysely({ dialect: new LibsqlDialect({ url }) }));

await first.schema
  .createTable("kysely")
  .addColumn("id", "integer", (column) => column.primaryKey())
  .addColumn("name", "text", (column) => column.notNull().unique())
  .execute();
const inserted = await second.insertInto("kysely").values({ name: "fiona" }).returning("id").executeTakeFirstOrThrow();
assert.equal(inserted.id, 1);
const updated = await first.updateTable("kysely").set({ name: "justin" }).where("id", "=", 1).executeTakeFirstOrThrow();
assert.equal(updated.numUpdatedRows, 1n);
await assert.rejects(second.insertInto("kysely").values({ name: "justin" }).execute(), /UNIQUE constraint failed/);
const tables = await second.introspection.getTables();
const columns = tables
  .find(({ name }) => name === "kysely")
  ?.columns.map(({ name, dataType }) => `${name} ${dataType}`);
assert.deepEqual(columns, ["id INTEGER", "name TEXT"]);

await second.transaction().execute(async (transaction) => {
  const { id } = await transaction.insertInto("kysely").values({ name: "a" }).returning("id").executeTakeFirstOrThrow();
  await transaction
    .updateTable("kysely")
    .set({ name: `a${id}` })
    .where("id", "=", id)
    .execute();
});
const failing = second.transaction().execute(async (transaction) => {
  await transaction.deleteFrom("kysely").execute();
  throw new Error("no");
});
await assert.rejects(failing, /no/);

console.log("half");
for (let row = 0; row < 20; row++)
  await second
    .insertInto("kysely")
    .values({ name: `late ${row}` })
    .execute();
const { rows } = await sql`SELECT count(*) AS n FROM kysely`.execute(second);
assert.deepEqual({ ...rows[0] }, { n: 22 });
console.log("done");
