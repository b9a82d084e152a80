/** Uses Drizzle over quolite's adapter: migrations, values, joins, batches, transactions and errors. */
import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { eq, relations, sql } from "drizzle-orm";
import { migrate } from "drizzle-orm/libsql/migrator";
import { blob, customType, integer, sqliteTable, text } from "drizzle-orm/sqlite-core";
import { drizzle } from "quolite/drizzle";
import { checkAllCommit, checkConnection, checkFailovers, checkModes, family, withEach } from "./databases.mjs";

const users = sqliteTable("users", {
  id: integer().primaryKey(),
  name: text().notNull(),
  photo: blob({ mode: "buffer" }),
  born: integer({ mode: "timestamp" }),
});
const hex = customType({ dataType: () => "blob", fromDriver: (bytes) => Object(bytes).toString("hex") });
const hexed = sqliteTable("users", { id: integer(), photo: hex() });
const posts = sqliteTable("posts", { id: integer().primaryKey(), name: text(), author: integer() });
const schema = {
  users,
  posts,
  written: relations(users, ({ many }) => ({ posts: many(posts) })),
  writer: relations(posts, ({ one }) => ({ user: one(users, { fields: [posts.author], references: [users.id] }) })),
};

const columns = "(id integer PRIMARY KEY, name text NOT NULL UNIQUE, photo blob, born integer)";
const steps = [
  `CREATE TABLE users ${columns}`,
  "CREATE TABLE posts (id integer PRIMARY KEY, name text, author integer REFERENCES users ON DELETE CASCADE)",
  // A migration may have a string in double quotes.
  'INSERT INTO users(name) VALUES("zoe")',
  "INSERT INTO posts VALUES(7, 'first', 1)",
  // The post must outlive this copy of its author's table.
  ...[`CREATE TABLE copy ${columns}`, "INSERT INTO copy SELECT * FROM users", "DROP TABLE users"],
  "ALTER TABLE copy RENAME TO users",
];
mkdirSync("migrations/meta", { recursive: true });
writeFileSync("migrations/0000.sql", steps.join(";--> statement-breakpoint\n"));
writeFileSync(
  "migrations/meta/_journal.json",
  JSON.stringify({ entries: [{ when: 1, tag: "0000", breakpoints: true }] }),
);

const broken = (kind) => (error) => (error.cause ?? error).extendedCode === `SQLITE_CONSTRAINT_${kind}`;

const runOn = (on) => (text) => on.all(sql.raw(text)).catch((error) => Promise.reject(error.cause));

await checkFailovers((db) => (work) => drizzle(db).transaction((tx) => work(runOn(tx)), { behavior: "parallel" }));
await withEach(async (db) => {
  const orm = drizzle(db, { schema });
  for (const _ of [1, 2]) await migrate(orm, { migrationsFolder: "migrations" });
  const renamed = sqliteTable("users", { email: text("email") });
  await assert.rejects(orm.select().from(renamed), (error) => /no such column: "email"/.test(`${Object(error).cause}`));
  const fiona = { id: 2, name: "fiona", photo: Buffer.from([0, 255]), born: new Date(86_400_000) };
  assert.deepEqual(await orm.insert(users).values(fiona).returning(), [fiona]);
  const joined = await orm.select().from(posts).innerJoin(users, eq(users.id, posts.author));
  /** @type {0 extends 1 & (typeof joined)[0]["users"] ? never : string[][]} */
  const names = joined.map((row) => [row.users.name, row.posts.name ?? ""]);
  assert.deepEqual(names, [["zoe", "first"]]);
  const found = await orm.query.users.findFirst({
    where: eq(users.id, 1),
    columns: { id: true },
    with: { posts: { columns: { id: true } } },
  });
  assert.deepEqual(found, { id: 1, posts: [{ id: 7 }] });
  assert.deepEqual(await orm.all(sql`SELECT ${new Date(5)} AS at`), [{ at: 5 }]);
  await assert.rejects(orm.insert(users).values({ name: "zoe" }), broken("UNIQUE"));
  await assert.rejects(orm.batch([orm.delete(posts), orm.insert(posts).values({ author: 9 })]), broken("FOREIGNKEY"));
  const [added, all] = await orm.batch([orm.insert(posts).values({ author: 2 }), orm.select().from(posts)]);
  assert.deepEqual([added.rowsAffected, added.lastInsertRowid, all.length], [1, 8n, 2]);

  const append = () =>
    orm.transaction(async (tx) => {
      const count = await tx.$count(posts);
      await assert.rejects(tx.transaction((inner) => inner.delete(posts).then(() => inner.rollback())));
      await tx.insert(posts).values({ id: 100 + count });
    });
  await Promise.all(Array.from({ length: 5 }, append));
  await assert.rejects(
    orm.transaction((tx) => tx.delete(posts).then(() => tx.rollback())),
    /Rollback/,
  );
  assert.equal(await orm.$count(posts), 7);

  assert.deepEqual(await orm.select({ photo: hexed.photo }).from(hexed).where(eq(hexed.id, 2)), [{ photo: "00ff" }]);
  assert.deepEqual(await orm.all(sql`SELECT length(${new ArrayBuffer(8)}) AS n`), [{ n: 8 }]);
  const result = await orm.run(sql`INSERT INTO users(name, photo) VALUES('ada', x'00ff') RETURNING photo`);
  assert.equal(
    JSON.stringify(result),
    '{"columns":["photo"],"columnTypes":["BLOB"],"rows":[["AP8="]],"rowsAffected":1,"lastInsertRowid":"3"}',
  );

  await db.exec(family);
  await checkConnection(db, runOn(orm), (work) => orm.transaction((tx) => work(runOn(tx))));
  const overlapping = drizzle(db, { transactionMode: "parallel" });
  await checkModes(db, {
    locking: (work) => overlapping.transaction((tx) => work(runOn(tx)), { behavior: "exclusive" }),
    parallel: [
      (work) => overlapping.transaction((tx) => work(runOn(tx))),
      (work) => orm.transaction((tx) => tx.transaction((inner) => work(runOn(inner))), { behavior: "parallel" }),
    ],
    reading: [
      (work) => orm.transaction((tx) => work(runOn(tx)), { behavior: "deferred" }),
      (work) => overlapping.transaction((tx) => work(runOn(tx)), { behavior: "deferred" }),
      (work) =>
        drizzle(db, { transactionMode: "deferred" }).transaction((tx) => work(runOn(tx)), { behavior: "deferred" }),
      (work) => orm.transaction((tx) => work(runOn(tx)), { behavior: "readonly" }),
    ],
  });
  await checkAllCommit(db, (work) => orm.transaction((tx) => work(runOn(tx)), { behavior: "deferred" }));
  assert.throws(() => drizzle(db, Object({ transactionMode: "fast" })), { code: "ARGS_INVALID" });
});
