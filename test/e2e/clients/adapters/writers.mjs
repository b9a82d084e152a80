/** Inserts rows from 16 writers until stdin ends, and prints their number. The arguments are the kind of client and the URLs. */
import process from "node:process";
import { open } from "quolite/client";

const [kind, url] = process.argv.slice(2);
const db = await open({ url });
const insert = (n) => `INSERT INTO foo(rowid, n) VALUES(${Math.floor(Math.random() * 2 ** 52)}, ${n})`;

const clients = {
  plain: async () => [
    (text) => db.execute(text),
    (text) => db.batch([text]),
    (text) => db.exec(text),
    (text) => Array.fromAsync(db.iterate(`${text} RETURNING n`)),
    (text) => db.transaction((tx) => tx.execute(text)),
    (text) => db.transaction((tx) => tx.execute(text), "parallel"),
  ],
  async drizzle() {
    const orm = (await import("quolite/drizzle")).drizzle(db);
    return [(text) => orm.run(text), (text) => orm.transaction((tx) => tx.run(text))];
  },
  async kysely() {
    const { Kysely, sql } = await import("kysely");
    const orm = new Kysely({ dialect: (await import("quolite/kysely")).dialect(db) });
    return [
      (text) => sql.raw(text).execute(orm),
      (text) => orm.transaction().execute((tx) => sql.raw(text).execute(tx)),
    ];
  },
  async prisma() {
    const { PrismaClient } = await import("./generated/client.ts");
    const transactionOptions = { maxWait: 60_000, timeout: 60_000 };
    const orm = new PrismaClient({ adapter: (await import("quolite/prisma")).adapter(db), transactionOptions });
    return [(text) => orm.$executeRawUnsafe(text), (text) => orm.$transaction((tx) => tx.$executeRawUnsafe(text))];
  },
};

const ways = await clients[kind]();
let count = 0;
process.stdin.resume();
await Promise.all(
  Array.from({ length: 16 }, async (_, writer) => {
    while (!process.stdin.readableEnded) await ways[writer % ways.length](insert(count++));
  }),
);
await db.close();
console.log(count);
process.exit();
