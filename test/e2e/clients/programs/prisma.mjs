/** Uses Prisma's adapter for libSQL. The arguments are the nodes' URLs. The first node is about to die. */
import assert from "node:assert/strict";
import { PrismaLibSql } from "@prisma/adapter-libsql";
import { PrismaClient } from "./generated/client.ts";

const clients = process.argv.slice(2).map((url) => new PrismaClient({ adapter: new PrismaLibSql({ url }) }));
const [first, second, third] = clients;

// Prisma's migrations are SQL files, which can't be applied to a remote database by its own tool.
for (const sql of [
  "DROP TABLE IF EXISTS Pet",
  "DROP TABLE IF EXISTS Owner",
  "CREATE TABLE Owner (id INTEGER PRIMARY KEY AUTOINCREMENT NOT NULL, name TEXT NOT NULL UNIQUE, age INTEGER)",
  `CREATE TABLE Pet (id INTEGER PRIMARY KEY AUTOINCREMENT NOT NULL, name TEXT NOT NULL, born DATETIME, weight REAL,
    photo BLOB, ownerId INTEGER NOT NULL REFERENCES Owner(id))`,
])
  await first.$executeRawUnsafe(sql);

const rex = { name: "rex", born: new Date("2020-02-29T12:00:00Z"), weight: 4.5, photo: new Uint8Array([1, 255]) };
await second.owner.create({ data: { name: "fiona", age: 20, pets: { create: [rex, { name: "tom" }] } } });
const found = await third.pet.findMany({ where: { born: { lt: new Date() } }, include: { owner: true } });
assert.deepEqual(found, [{ id: 1, ownerId: 1, ...rex, owner: { id: 1, name: "fiona", age: 20 } }]);
await assert.rejects(second.owner.create({ data: { name: "fiona" } }), /UNIQUE constraint failed/);

const celebrate = (client) =>
  client.$transaction(async (transaction) => {
    const { id, age } = await transaction.owner.findUniqueOrThrow({ where: { name: "fiona" } });
    return transaction.owner.update({ where: { id }, data: { age: age + 1 } });
  });
assert.equal((await celebrate(second)).age, 21);
const undone = third.$transaction(async (transaction) => {
  await transaction.pet.deleteMany();
  throw new Error("changed my mind");
});
await assert.rejects(undone, /changed my mind/);
assert.deepEqual(await first.$transaction([first.owner.count(), first.pet.count()]), [1, 2]);

console.log("half");
// Each write is carried out once, although the leader dies: a second INSERT of a name would fail.
for (let row = 0; row < 20; row++) await clients[1 + (row % 2)].owner.create({ data: { name: `late ${row}` } });
assert.equal(await third.owner.count(), 21);
for (const client of clients) await client.$disconnect();
console.log("done");
