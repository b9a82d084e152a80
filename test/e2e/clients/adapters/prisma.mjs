/** Uses Prisma over quolite's adapter: values of all types, relations, transactions and errors. */
import assert from "node:assert/strict";
import { setTimeout } from "node:timers/promises";
import { open } from "quolite";
import { open as connect } from "quolite/client";
import { adapter, transactions } from "quolite/prisma";
import { checkAllCommit, checkConnection, checkFailovers, checkModes, family, withEach } from "./databases.mjs";
import { Prisma, PrismaClient } from "./generated/client.ts";

const runOn = (on) => (text) => on.$queryRawUnsafe(text);
const way = (client, options) => (work) => client.$transaction((tx) => work(runOn(tx)), options);

// A program without the extension may name any isolation level, and keeps the write lock.
const plain = await open({ memory: true, schema: "CREATE TABLE counter(n); INSERT INTO counter VALUES(0)" });
for (const isolationLevel of ["ReadCommitted", "ReadUncommitted"])
  await checkAllCommit(plain, way(new PrismaClient({ adapter: adapter(plain) }), { isolationLevel, maxWait: 60_000 }));
// The extension lifts Prisma's default timeout, but not the application's.
const limited = (options) =>
  new PrismaClient({ adapter: adapter(plain), ...options }).$extends(transactions("parallel"));
const pausing = (ms) => (run) => setTimeout(ms).then(() => run("SELECT 1"));
await assert.rejects(way(limited({ transactionOptions: { timeout: 50 } }))(pausing(200)), { code: "P2028" });
await way(limited({}))(pausing(5_200));
await plain.close();

await checkFailovers((db) => way(new PrismaClient({ adapter: adapter(db) }).$extends(transactions("parallel"))));
await withEach(async (db) => {
  /** @type {0 extends 1 & ReturnType<typeof adapter> ? never : PrismaClient} */
  const orm = new PrismaClient({ adapter: adapter(db) });
  await assert.rejects(orm.owner.count(), { code: "P2021" });
  await db.exec(`CREATE TABLE Owner (id INTEGER NOT NULL PRIMARY KEY AUTOINCREMENT, name TEXT NOT NULL UNIQUE, age INTEGER);
    CREATE TABLE Pet (id INTEGER NOT NULL PRIMARY KEY AUTOINCREMENT, born DATETIME, weight REAL, price DECIMAL, chip BIGINT,
      isTame BOOLEAN, photo BLOB, notes JSONB, ownerId INTEGER NOT NULL REFERENCES Owner(id) ON DELETE RESTRICT)`);
  const rex = {
    born: new Date("2020-02-29T12:00:00Z"),
    weight: 4,
    price: new Prisma.Decimal("19.99"),
    chip: 2n ** 62n + 1n,
    isTame: true,
    photo: new Uint8Array([1, 255]),
    notes: { likes: ["bones"] },
  };
  const tom = { ...rex, weight: 4.5, price: new Prisma.Decimal(3), isTame: false, notes: "none" };
  await orm.owner.create({ data: { name: "fiona", age: 20, pets: { create: [rex, tom] } } });
  const found = await orm.pet.findMany({ where: { born: { lt: new Date() } }, include: { owner: true } });
  const owner = { id: 1, name: "fiona", age: 20 };
  assert.deepEqual(
    found,
    [rex, tom].map((pet, place) => ({ id: place + 1, ownerId: 1, ...pet, owner })),
  );
  const sums = await orm.pet.aggregate({ _avg: { weight: true }, _max: { born: true, chip: true }, _count: true });
  assert.deepEqual(sums, { _avg: { weight: 4.25 }, _max: { born: rex.born, chip: rex.chip }, _count: 2 });
  assert.deepEqual(await orm.$queryRaw`SELECT name, ${1.5} AS n FROM Owner`, [{ name: "fiona", n: 1.5 }]);
  await assert.rejects(orm.owner.create({ data: { name: "fiona" } }), { code: "P2002" });
  await assert.rejects(orm.pet.create({ data: { ...rex, ownerId: 9 } }), { code: "P2003" });
  await assert.rejects(orm.owner.deleteMany(), { code: "P2003" });
  await assert.rejects(orm.$queryRaw`SELEKT`, { code: "P2010", message: /syntax error/ });

  const prices = await orm.pet.groupBy({ by: ["weight"], _sum: { price: true }, orderBy: { weight: "desc" } });
  assert.deepEqual(
    prices.map(({ _sum }) => String(_sum.price)),
    ["3", "19.99"],
  );
  assert.equal(String((await orm.pet.update({ where: { id: 2 }, data: { price: { divide: 4 } } })).price), "0.75");
  await db.exec("CREATE TABLE measure(n NUMERIC); INSERT INTO measure VALUES(5)");
  assert.deepEqual(await orm.$queryRaw`SELECT n, n / ${2} AS half FROM measure`, [{ n: 5, half: 2n }]);
  const many = Array.from({ length: 2_000 }, (_, place) => place + 2);
  assert.equal(await orm.pet.count({ where: { id: { notIn: many } } }), 1);

  const old = new PrismaClient({ adapter: adapter(db, { timestampFormat: "unixepoch-ms" }) });
  const born = new Date("2100-01-01T00:00:00Z");
  await old.pet.updateMany({ data: { born } });
  assert.deepEqual(await db.query("SELECT DISTINCT born FROM Pet"), [{ born: born.getTime() }]);
  assert.equal(await old.pet.count({ where: { born: { lt: new Date("2026-01-01") } } }), 0);
  assert.deepEqual(await old.pet.aggregate({ _max: { born: true } }), { _max: { born } });

  await db.exec("ALTER TABLE Owner RENAME age TO years");
  await assert.rejects(orm.owner.create({ data: { name: "ada", age: 1 }, select: { id: true } }), { code: "P2022" });
  await db.exec(`ALTER TABLE Owner RENAME years TO age;
    CREATE TRIGGER nameless BEFORE INSERT ON Owner WHEN new.name = '' BEGIN SELECT RAISE(ABORT, 'no name'); END`);
  await assert.rejects(orm.owner.create({ data: { name: "" } }), { code: "P2039" });
  const deferred = orm.$transaction(async (tx) => {
    await tx.$executeRaw`PRAGMA defer_foreign_keys = ON`;
    await tx.pet.updateMany({ data: { ownerId: 9 } });
  });
  await assert.rejects(deferred, { code: "P2003" });

  await db.exec(family);
  await checkConnection(db, runOn(orm), (work) => orm.$transaction((tx) => work(runOn(tx))));

  const extended = orm.$extends(transactions());
  const overlapping = new PrismaClient({ adapter: adapter(db, { transactionMode: "parallel" }) });
  const retrying = overlapping.$extends(transactions());
  await checkModes(db, {
    locking: way(extended),
    parallel: [
      way(retrying),
      (work) => extended.$extends(transactions("parallel")).$transaction((tx) => way(tx)(work)),
    ],
    reading: [overlapping, orm.$extends(transactions("deferred"))].map(way),
  });
  const conflicting = way(overlapping)(async (run) => {
    await run("UPDATE counter SET n = n + 1 RETURNING n");
    await db.execute("UPDATE counter SET n = 0");
  });
  await assert.rejects(conflicting, { code: "P2034" });
  const fifty = (call) => Promise.all(Array.from({ length: 50 }, call));
  await fifty(() =>
    retrying.$transaction([retrying.pet.count(), retrying.$queryRaw`UPDATE counter SET n = n + 1 RETURNING n`]),
  );
  assert.deepEqual(await db.query("SELECT n FROM counter"), [{ n: 50 }]);
  // Lists of reads finish while another transaction holds the lock.
  await db.transaction(() =>
    fifty(async () => {
      const [pets, count] = await extended.$transaction([extended.pet.findMany(), extended.pet.count()]);
      /** @type {0 extends 1 & typeof count ? never : number} */
      const typed = count;
      assert.equal(pets.length, typed);
    }),
  );
  const later = retrying.$extends({ client: { $answer: () => 42 } });
  assert.equal(await later.$transaction(async (tx) => tx.$answer()), 42);

  const celebrate = () =>
    orm.$transaction(
      async (tx) => {
        const { age } = await tx.owner.findUniqueOrThrow({ where: { id: 1 } });
        await assert.rejects(
          tx.$transaction((inner) => inner.pet.deleteMany().then(() => assert.fail("inner"))),
          /inner/,
        );
        await tx.owner.update({ where: { id: 1 }, data: { age: Number(age) + 1 } });
      },
      { maxWait: 60_000, timeout: 60_000 },
    );
  await Promise.all(Array.from({ length: 5 }, celebrate));
  await assert.rejects(orm.$transaction([orm.pet.deleteMany(), orm.owner.create({ data: { name: "fiona" } })]), {
    code: "P2002",
  });
  assert.deepEqual(await orm.$transaction([orm.pet.count(), orm.owner.findFirst()]), [2, { ...owner, age: 25 }]);
  assert.equal((await orm.pet.deleteMany()).count, 2);
  await orm.$disconnect();
  await db.close();
  await assert.rejects(orm.pet.count(), { code: "CLOSED" });
});

const impatient = await open({ memory: true, txIdleMax: "50ms" });
const expiring = new PrismaClient({ adapter: adapter(impatient) }).$transaction(() => setTimeout(300));
await assert.rejects(expiring, { code: "P2034" });
await impatient.close();

// A list that does not fit into one request of a small node is split.
const httpAddr = `127.0.0.1:${process.argv[2]}`;
const small = await open({ memory: true, httpBodyMax: 200_000, httpAddr });
await small.exec(
  "CREATE TABLE Owner(id INTEGER PRIMARY KEY, name TEXT, age INTEGER); INSERT INTO Owner VALUES(9000, 'a', 1)",
);
const remote = await connect({ url: `http://${httpAddr}` });
const splitting = new PrismaClient({ adapter: adapter(remote) });
const ids = Array.from({ length: 10_000 }, (_, id) => id);
assert.equal((await splitting.owner.findMany({ where: { id: { in: ids } } })).length, 1);
await splitting.$disconnect();
await remote.close();
await small.close();
