/** Uses Drizzle 1.0 over quolite's adapter, for what differs from 0.45: relations, their types, and the migrator. */
import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { defineRelations } from "drizzle-orm";
import { migrate } from "drizzle-orm/libsql/migrator";
import { blob, integer, sqliteTable, text } from "drizzle-orm/sqlite-core";
import { open } from "quolite";
import { drizzle } from "quolite/drizzle";

const users = sqliteTable("users", {
  id: integer().primaryKey(),
  name: text().notNull(),
  photo: blob({ mode: "buffer" }),
});
const posts = sqliteTable("posts", { id: integer().primaryKey(), author: integer() });
const relations = defineRelations({ users, posts }, (r) => ({
  users: { posts: r.many.posts({ from: r.users.id, to: r.posts.author }) },
}));

mkdirSync("migrations/20260101000000_first", { recursive: true });
writeFileSync(
  "migrations/20260101000000_first/migration.sql",
  `CREATE TABLE users (id integer PRIMARY KEY, name text NOT NULL, photo blob);--> statement-breakpoint
   CREATE TABLE posts (id integer PRIMARY KEY, author integer);`,
);

const db = await open({ memory: true });
const orm = drizzle(db, { relations });
for (const _ of [1, 2]) await migrate(orm, { migrationsFolder: "migrations" });
const zoe = { id: 1, name: "zoe", photo: Buffer.from([0, 255]) };
await orm.batch([orm.insert(users).values(zoe), orm.insert(posts).values({ id: 7, author: 1 })]);
assert.deepEqual(await drizzle(db).select().from(users), [zoe]);

const found = await orm.transaction((tx) => tx.query.users.findMany({ with: { posts: true } }), {
  behavior: "parallel",
});
/** @type {0 extends 1 & (typeof found)[0]["posts"] ? never : number[]} */
const ids = found.flatMap((user) => user.posts.map((post) => post.id));
assert.deepEqual(ids, [7]);
await assert.rejects(
  orm.transaction((tx) => tx.delete(posts).then(() => tx.rollback())),
  /Rollback/,
);
assert.equal(await orm.$count(posts), 1);
await db.close();
console.log("done");
