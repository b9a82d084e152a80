/** Uses Kysely over quolite's dialect: migrations, values, streams, transactions and errors. */
import assert from "node:assert/strict";
import { setTimeout } from "node:timers/promises";
import { Kysely, sql } from "kysely";
import { Migrator } from "kysely/migration";
import { open } from "quolite";
import { dialect, transaction } from "quolite/kysely";
import { checkConnection, checkFailovers, checkModes, family, rebuild, withEach } from "./databases.mjs";

const first = {
  up: (orm) =>
    orm.schema
      .createTable("users")
      .addColumn("id", "integer", (column) => column.primaryKey())
      .addColumn("name", "text", (column) => column.unique())
      .execute(),
};

const runOn = (on) => async (text) => (await sql.raw(text).execute(on)).rows;

await checkFailovers(
  (db) => (work) => transaction(new Kysely({ dialect: dialect(db) }), (tx) => work(runOn(tx)), "parallel"),
);
await withEach(async (db, isRemote) => {
  /** @type {0 extends 1 & ReturnType<typeof dialect> ? never : Kysely<{ users: { id: number | undefined, name: string } }>} */
  const orm = new Kysely({ dialect: dialect(db) });
  const migrate = () =>
    new Migrator({ db: orm, provider: { getMigrations: async () => ({ first }) } }).migrateToLatest();
  const migrated = await Promise.all([migrate(), migrate()]);
  assert.deepEqual(migrated.map(({ error, results }) => error ?? results?.length).sort(), [0, 1]);
  assert.deepEqual(
    (await orm.introspection.getTables()).map(({ name }) => name),
    ["users"],
  );
  const add = (on, name) => on.insertInto("users").values({ name }).executeTakeFirstOrThrow();
  assert.equal((await add(orm, "zoe")).insertId, 1n);
  assert.deepEqual(await orm.insertInto("users").values({ name: "fiona" }).returning("id").execute(), [{ id: 2 }]);
  assert.equal(
    (await orm.updateTable("users").set({ name: "ada" }).where("id", "=", 1).executeTakeFirst()).numUpdatedRows,
    1n,
  );
  await assert.rejects(add(orm, "ada"), { extendedCode: "SQLITE_CONSTRAINT_UNIQUE" });

  const all = (on) => on.selectFrom("users").select("name").orderBy("id");
  const append = () => orm.transaction().execute(async (tx) => add(tx, `user ${(await all(tx).execute()).length}`));
  await Promise.all(Array.from({ length: 3 }, append));
  await assert.rejects(
    orm.transaction().execute((tx) => add(tx, "undone").then(() => add(tx, "ada"))),
    /UNIQUE/,
  );
  await assert.rejects(
    orm
      .transaction()
      .setAccessMode("read only")
      .execute((tx) => add(tx, "no")),
    { code: "SQLITE_READONLY" },
  );
  const open = await orm.startTransaction().execute();
  await add(open, "kept");
  const saved = await open.savepoint("a`b").execute();
  await add(saved, "undone");
  await saved.rollbackToSavepoint("a`b").execute();
  assert.equal((await all(orm).execute()).length, 5);
  await open.commit().execute();
  const names = [];
  for await (const { name } of all(orm).stream()) names.push(name);
  assert.deepEqual(names, ["ada", "fiona", "user 2", "user 3", "user 4", "kept"]);

  await db.exec(family);
  // The second migration has a transaction of its own.
  const [off, ...steps] = rebuild;
  const migrations = { first };
  for (const disableTransactions of [false, true]) {
    const all = disableTransactions ? [off, "BEGIN", ...steps.slice(0, -1), "COMMIT", steps.at(-1)] : rebuild;
    const up = async (on) => {
      for (const step of all) await runOn(on)(step);
      assert.deepEqual(await runOn(on)('SELECT "text" AS value'), [{ value: "text" }]);
    };
    Object.assign(migrations, { [`rebuild ${disableTransactions}`]: { up } });
    const provider = { getMigrations: async () => migrations };
    const { error, results } = await new Migrator({ db: orm, provider, disableTransactions }).migrateToLatest();
    assert.deepEqual([error, results?.length], [undefined, 1]);
  }
  // Only a migration may have a string in double quotes.
  await assert.rejects(
    runOn(orm)('DELETE FROM "users" WHERE "deleted_at" IS NOT NULL'),
    /no such column: "deleted_at"/,
  );

  const addAndAsk = (name) =>
    orm.connection().execute(async (own) => {
      const { insertId } = await add(own, name);
      assert.deepEqual(await runOn(own)("SELECT last_insert_rowid() AS id"), [{ id: Number(insertId) }]);
    });
  await Promise.all(["x", "y", "z"].map(addAndAsk));
  const upsert = sql`INSERT INTO users(name) VALUES('x') ON CONFLICT DO UPDATE SET name = 'x'`;
  assert.equal((await upsert.execute(orm)).insertId, undefined);
  await checkConnection(db, runOn(orm), (work) => orm.transaction().execute((tx) => work(runOn(tx))));
  const overlapping = new Kysely({ dialect: dialect(db, { transactionMode: "parallel" }) });
  const reader = new Kysely({ dialect: dialect(db, { transactionMode: "readonly" }) });
  const way = (builder) => (work) => builder.execute((tx) => work(runOn(tx)));
  await checkModes(db, {
    locking: way(reader.transaction().setAccessMode("read write")),
    parallel: [
      (work) => transaction(overlapping, (tx) => work(runOn(tx))),
      (work) => transaction(orm, (tx) => work(runOn(tx)), "parallel"),
    ],
    reading: [orm.transaction().setAccessMode("read only"), reader.transaction(), overlapping.transaction()].map(way),
  });

  // With `memory: true` and no port, nothing can stop a statement.
  if (!isRemote) return orm.destroy();
  const endless = sql`WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) UPDATE users SET id = (SELECT max(i) FROM n)`;
  for (const inflightQueryAbortStrategy of /** @type {const} */ (["ignore query", "cancel query"])) {
    const options = { signal: AbortSignal.timeout(100), inflightQueryAbortStrategy };
    await assert.rejects(endless.execute(orm, options), { name: "TimeoutError" });
    await add(orm, inflightQueryAbortStrategy);
  }
  await orm.destroy();
});

// Of two migrations that outlast the limits of the lock, one is rolled back at most, and a later one waits for the other.
const strict = await open({ memory: true, txLockMax: "50ms", txWaitMax: "500ms" });
const slow = { up: (orm) => first.up(orm).then(() => setTimeout(1_000)) };
const migrateSlowly = () =>
  new Migrator({
    db: new Kysely({ dialect: dialect(strict) }),
    provider: { getMigrations: async () => ({ slow }) },
  }).migrateToLatest();
const restarting = () => migrateSlowly().then((result) => (result.error === undefined ? result : migrateSlowly()));
const ends = await Promise.all([restarting(), restarting()]);
assert.deepEqual(ends.map(({ error, results }) => error ?? results?.length).sort(), [0, 1]);
await strict.close();

// A migration that only changes rows outlasts -tx-lock-max, although a write waits.
const busy = await open({ memory: true, txLockMax: "1500ms" });
await busy.exec("CREATE TABLE filled(x)");
let waiting = Promise.resolve();
const fill = {
  async up(orm) {
    waiting = busy.exec("INSERT INTO filled VALUES(0)");
    for (let step = 0; step < 20; step++)
      await sql`INSERT INTO filled VALUES(1)`.execute(orm).then(() => setTimeout(100));
  },
};
const filling = { getMigrations: async () => ({ fill }) };
const filled = await new Migrator({ db: new Kysely({ dialect: dialect(busy) }), provider: filling }).migrateToLatest();
assert.ifError(filled.error);
await waiting;
await busy.close();
