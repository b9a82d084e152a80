/** Uses Drizzle: a schema, its migrations, relational queries and batches. The first node is about to die. */
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { eq, relations, sql } from "drizzle-orm";
import { drizzle } from "drizzle-orm/libsql";
import { migrate } from "drizzle-orm/libsql/migrator";
import { integer, sqliteTable, text } from "drizzle-orm/sqlite-core";

const users = sqliteTable("drizzle_users", {
  id: integer("id").primaryKey(),
  name: text("name").notNull(),
  isAdmin: integer("is_admin", { mode: "boolean" }).notNull().default(false),
});
const posts = sqliteTable("drizzle_posts", {
  id: integer("id").primaryKey(),
  title: text("title").notNull(),
  author: integer("author")
    .notNull()
    .references(() => users.id),
});
const schema = {
  users,
  posts,
  usersRelations: relations(users, ({ many }) => ({ posts: many(posts) })),
  postsRelations: relations(posts, ({ one }) => ({
    user: one(users, { fields: [posts.author], references: [users.id] }),
  })),
};
const [first, second] = process.argv.slice(2).map((url) => drizzle({ connection: { url }, schema }));

const folder = mkdtempSync(join(tmpdir(), "drizzle-"));
const breakpoint = "--> statement-breakpoint";
const migration = `PRAGMA foreign_keys=OFF;${breakpoint}
CREATE TABLE drizzle_users (id integer PRIMARY KEY NOT NULL, name text NOT NULL, is_admin integer DEFAULT false NOT NULL);${breakpoint}
CREATE TABLE drizzle_posts (id integer PRIMARY KEY NOT NULL, title text NOT NULL, author integer NOT NULL REFERENCES drizzle_users(id));`;
mkdirSync(join(folder, "meta"));
writeFileSync(join(folder, "0000_first.sql"), migration);
const entries = [{ idx: 0, version: "6", when: 1_700_000_000_000, tag: "0000_first", breakpoints: true }];
writeFileSync(join(folder, "meta/_journal.json"), JSON.stringify({ version: "7", dialect: "sqlite", entries }));
await migrate(first, { migrationsFolder: folder });
await migrate(second, { migrationsFolder: folder });
rmSync(folder, { recursive: true });

const [fiona] = await second.insert(users).values({ name: "fiona", isAdmin: true }).returning();
assert.deepEqual(fiona, { id: 1, name: "fiona", isAdmin: true });
await first.insert(posts).values([
  { title: "a", author: 1 },
  { title: "b", author: 1 },
]);
const found = await second.query.users.findMany({ with: { posts: { columns: { title: true } } } });
assert.deepEqual(found, [{ ...fiona, posts: [{ title: "a" }, { title: "b" }] }]);
await assert.rejects(second.insert(posts).values({ title: "c", author: 77 }));

await second.transaction(async (transaction) => {
  await transaction.insert(posts).values({ title: "kept", author: 1 });
  const nested = transaction.transaction(async (inner) => {
    await inner.delete(posts);
    inner.rollback();
  });
  await assert.rejects(nested);
  assert.equal((await transaction.select().from(posts)).length, 3);
});

console.log("half");
for (let row = 0; row < 20; row++) {
  await second.batch([
    second.insert(posts).values({ title: `late ${row}`, author: 1 }),
    second
      .update(users)
      .set({ name: sql`${users.name} || '.'` })
      .where(eq(users.id, 1)),
  ]);
}
assert.equal(await second.$count(posts), 23);
assert.deepEqual(await second.select({ name: users.name }).from(users), [{ name: `fiona${".".repeat(20)}` }]);
console.log("done");
