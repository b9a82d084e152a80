/** Tests transactions that outlast `-tx-lock-max`, on a whole node in this process. */
import { setTimeout } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { open } from "../../../support/this-runtime.ts";

test.for([false, true])(
  "a long transaction is timed out by a waiting write, but not by a no-op CREATE IF NOT EXISTS (named database: %s)",
  async (isNamed) => {
    const first = await open({ memory: true, txLockMax: "1ms" });
    onTestFinished(() => first.close());
    const db = isNamed ? await first.databases.create("named") : first;
    const schema = "CREATE TABLE IF NOT EXISTS done(name); CREATE INDEX IF NOT EXISTS by_name ON done(name)";
    await db.exec(schema);
    const migrateBeside = async (other: string): Promise<void> => {
      let waiting = Promise.resolve();
      const migration = db.transaction(async (tx) => {
        waiting = db.exec(other);
        // The node looks for waiting writes every 250 ms.
        await setTimeout(600);
        await tx.execute("INSERT INTO done VALUES('first')");
      });
      await migration.finally(() => waiting);
    };
    await migrateBeside(schema);
    await expect(migrateBeside("DELETE FROM done WHERE 0")).rejects.toMatchObject({ code: "TRANSACTION_TIMEOUT" });
    expect(await db.query("SELECT * FROM done")).toEqual([{ name: "first" }]);
  },
);

test("a waiting write times out a long transaction even behind 400 queued no-op CREATE IF NOT EXISTS statements", async () => {
  const first = await open({ memory: true, txLockMax: "1ms" });
  onTestFinished(() => first.close());
  const db = await first.databases.create("named");
  const schema = "CREATE TABLE IF NOT EXISTS done(name)";
  await db.exec(schema);
  const migration = db.transaction(async (tx) => {
    await Promise.all([...Array.from({ length: 400 }, () => db.exec(schema)), db.exec("DELETE FROM done")]);
    await tx.execute("INSERT INTO done VALUES('first')");
  });
  await expect(migration).rejects.toMatchObject({ code: "TRANSACTION_TIMEOUT" });
});

test.for([false, true])(
  "a busy transaction that changed the schema keeps the write lock beyond -tx-lock-max (named database: %s)",
  async (isNamed) => {
    const first = await open({ memory: true, txLockMax: "1500ms" });
    onTestFinished(() => first.close());
    const db = isNamed ? await first.databases.create("named") : first;
    await db.exec("CREATE TABLE done(name)");
    let waiting = Promise.resolve();
    await db.transaction(async (tx) => {
      await tx.execute("ALTER TABLE done ADD extra");
      waiting = db.exec("INSERT INTO done(name) VALUES('write')");
      if (isNamed) await first.exec("CREATE TABLE neighbour(x)");
      for (let step = 0; step < 20; step++) await tx.query("SELECT 1").then(() => setTimeout(100));
      await tx.execute("INSERT INTO done(name) VALUES('migration')");
    });
    await waiting;
    expect(await db.query("SELECT name FROM done")).toEqual([{ name: "migration" }, { name: "write" }]);
  },
);

test("an idle transaction that changed the schema times out when another write waits for the write lock", async () => {
  const db = await open({ memory: true, txLockMax: "1ms" });
  onTestFinished(() => db.close());
  const migration = db.transaction(async (tx) => {
    await tx.execute("CREATE TABLE unfinished(x)");
    await db.exec("CREATE TABLE written(x)");
  });
  await expect(migration).rejects.toMatchObject({ code: "TRANSACTION_TIMEOUT" });
});
