/** Overlapping transactions must store, and tell their clients, what some serial run in plain SQLite does. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, describe, expect, test } from "vitest";
import type { Database, Transaction, TransactionMode } from "../../../src/core/client/mod.ts";
import { Dice } from "../../sim/world/dice.ts";
import { interpret, Ledger, type Run, SerialOracle } from "../../support/serial-oracle.ts";
import { firstSeed, isFullTier } from "../../support/tier.ts";
import { open } from "../this-runtime.ts";

const seeds = isFullTier ? 80 : 8;
const rounds = 5;

/** Begins a transaction that the test drives. `end` returns whether it has committed in its first run. */
async function begin(db: Database, mode: TransactionMode = "parallel") {
  const [began, ended] = [Promise.withResolvers<Transaction>(), Promise.withResolvers<boolean>()];
  const undone = new Error("rolled back");
  let runs = 0;
  const outcome = db
    .transaction(async (tx) => {
      began.resolve(tx);
      if (runs++ > 0 || !(await ended.promise)) throw undone;
    }, mode)
    .then(
      () => true,
      (error) => (error === undone || error.code === "SQLITE_BUSY" ? false : Promise.reject(error)),
    );
  const end = (commits = true): Promise<boolean> => {
    ended.resolve(commits);
    return outcome;
  };
  return { tx: await began.promise, end };
}

const rowsOf = async (db: Transaction, sql: string): Promise<unknown[][]> => (await db.query(sql)).map(Object.values);

/** Runs the transactions, interleaved statement by statement. Returns those that have committed. */
async function overlap(db: Database, dice: Dice, drawn: readonly (readonly [TransactionMode, readonly string[]])[]) {
  const committed: Run[] = [];
  let now = 0;
  async function* perform(mode: TransactionMode, statements: readonly string[]) {
    const calledAt = now++;
    const isPlain = mode === "immediate" && statements.length === 1;
    const { tx, end } = isPlain ? { tx: db, end: async () => true } : await begin(db, mode);
    const steps = interpret(statements);
    let step = steps.next();
    while (!step.done) {
      // Sometimes the statement is too long for the main thread.
      const sql = dice.chance(0.05) ? `${step.value} /*${" ".repeat(2_000)}*/` : step.value;
      step = steps.next(await rowsOf(tx, sql).catch((error: Error) => error));
      if (mode !== "immediate") yield;
    }
    if (await end()) committed.push({ statements, told: step.value, calledAt, returnedAt: now++ });
  }
  const running = drawn.map(([mode, statements]) => perform(mode, statements));
  while (running.length > 0) {
    const at = dice.below(running.length);
    if ((await running[at]?.next())?.done) running.splice(at, 1);
  }
  return committed;
}

const directory = mkdtempSync(join(tmpdir(), "quolite-parallel-"));
const [inMemory, onDisk] = await Promise.all([open({ memory: true }), open({ dir: directory })]);
await inMemory.databases.create("named");
// From here on, the node on disk captures row changes.
const changes = onDisk.changes()[Symbol.asyncIterator]();
await changes.next();
afterAll(async () => {
  await changes.return?.();
  await Promise.all([inMemory.close(), onDisk.close()]);
  rmSync(directory, { recursive: true });
});

describe.each([
  ["the default database", inMemory],
  ["a named database", inMemory.database("named")],
  ["with threads and change capture", onDisk],
])("%s", (place, db) => {
  let tables = 0;
  async function play(seed: number, isIndependent: boolean): Promise<number> {
    const dice = new Dice(seed, place);
    const ledger = new Ledger(dice, `${++tables}`);
    const oracle = new SerialOracle(ledger);
    await db.batch(ledger.schema);
    let commits = 0;
    for (let round = 0; round < rounds; round++) {
      const drawn = Array.from({ length: 4 }, () =>
        isIndependent
          ? (["parallel", ledger.drawIndependent()] as const)
          : ([dice.pick(["parallel", "parallel", "parallel", "concurrent", "immediate"]), ledger.draw()] as const),
      );
      const runs = await overlap(db, dice, drawn);
      const stored = await Promise.all(ledger.dump.map((sql) => rowsOf(db, sql)));
      if (!oracle.explains(runs, stored)) expect.fail(`seed ${seed}: ${JSON.stringify({ runs, stored }, null, 1)}`);
      commits += runs.length;
    }
    oracle.close();
    await db.batch(ledger.removal);
    return commits / (4 * rounds);
  }

  test("random transactions are serializable", { timeout: seeds * 10_000 }, async () => {
    let share = 0;
    for (let seed = firstSeed; seed < firstSeed + seeds; seed++) share += (await play(seed, false)) / seeds;
    expect(share).toBeGreaterThan(0.5);
  });

  test("transfers, increments and independent inserts never conflict", async () => {
    for (const seed of [firstSeed, firstSeed + 1]) expect(await play(seed, true)).toBe(1);
  });

  const table = (rest = "") =>
    db.exec(`DROP TABLE IF EXISTS t; DROP TABLE IF EXISTS c; CREATE TABLE c(v); INSERT INTO c VALUES(0);
      CREATE TABLE t(id INTEGER PRIMARY KEY AUTOINCREMENT, v); INSERT INTO t(v) VALUES(100); ${rest}`);
  const insert = "INSERT INTO t(v) VALUES(1)";
  const pay = "INSERT INTO t(v) VALUES((SELECT v FROM t ORDER BY id DESC LIMIT 1) - 30)";
  const point = "UPDATE c SET v = last_insert_rowid()";
  const copy = ["UPDATE c SET v = v + 1", "INSERT INTO t(v) VALUES((SELECT v FROM c))"];

  test.each([
    ["both continue the newest row", [pay], [pay]],
    ["the other continues the newest row", [insert], [pay]],
    ["the other stores a sum", [insert], [insert, "UPDATE c SET v = (SELECT sum(v) FROM t)"]],
    ["the other moves a row to its ID", ["REPLACE INTO t(v) VALUES(1)"], [insert, "UPDATE t SET id = 2 WHERE id = 1"]],
    ["the other numbers the rows", [insert], [insert, "SELECT row_number() OVER (), v FROM t"]],
    ["the other reads the sequence", [insert], ["SELECT seq FROM sqlite_sequence", insert]],
    ["it refers to the largest ID", [insert, "UPDATE c SET v = (SELECT max(id) FROM t)"], [insert]],
    ["both point to their row", [insert, point], [insert, point]],
    ["both copy a counter", copy, copy],
    ["the other counts the earlier rows", [insert], [insert, "INSERT INTO c SELECT count(*) FROM t WHERE id < 3"]],
    ["the other updates the earlier rows", [insert], [insert, "UPDATE t SET v = 0 WHERE id < last_insert_rowid()"]],
    ["the other deletes a range", [insert], [insert, "DELETE FROM t WHERE id BETWEEN 1 AND last_insert_rowid() - 1"]],
  ])("an older ID does not commit after a newer one if %s", async (_, own, other) => {
    await table();
    const { tx, end } = await begin(db);
    for (const sql of own) await tx.query(sql);
    await db.batch(other);
    expect(await end()).toBe(false);
  });

  test("rows that are indexed for full-text search are independent", async () => {
    await table(`CREATE VIRTUAL TABLE f USING fts5(v);
      CREATE TRIGGER indexed AFTER INSERT ON t BEGIN INSERT INTO f(rowid, v) VALUES(new.id, new.v); END`);
    const all = [await begin(db), await begin(db)];
    for (const { tx } of all) await tx.exec(`${insert}; ${insert}`);
    for (const { end } of all.toReversed()) expect(await end()).toBe(true);
    expect(await rowsOf(db, "SELECT rowid FROM f('1')")).toEqual([[2], [3], [4], [5]]);
    await db.exec("DROP TABLE f");
  });

  test.each(["parallel", "concurrent"] as const)("%s keeps the rows of a trigger that fails", async (mode) => {
    await table(`CREATE UNIQUE INDEX one ON t(v);
      CREATE TRIGGER twice BEFORE INSERT ON c BEGIN INSERT OR FAIL INTO t(v) VALUES(1), (1); END`);
    await db.transaction((tx) => expect(tx.execute("INSERT INTO c VALUES(1)")).rejects.toThrow("UNIQUE"), mode);
    expect(await rowsOf(db, "SELECT v FROM t ORDER BY v")).toEqual([[1], [100]]);
  });

  test("a BEFORE INSERT trigger sees -1 or the explicit ID, and its table still has reserved IDs", async () => {
    await table("CREATE TRIGGER seen INSERT ON t BEGIN INSERT INTO c(rowid, v) VALUES(new.v, new.id); END");
    const { tx, end } = await begin(db);
    await tx.execute("INSERT INTO t(v) VALUES(2)");
    await db.execute("INSERT INTO t VALUES(NULL, 3)");
    expect(await end()).toBe(true);
    await db.transaction((tx) => tx.exec("INSERT INTO t(v) VALUES(4), (5); INSERT INTO t VALUES(9, 6)"), "parallel");
    expect(await rowsOf(db, "SELECT v FROM c WHERE rowid > 1")).toEqual([[-1], [-1], [-1], [-1], [9]]);
    expect(await rowsOf(db, "SELECT id FROM t")).toEqual([[1], [2], [3], [4], [5], [9]]);
  });

  test.each([
    "INSERT INTO t(id) VALUES(1e15)",
    "INSERT INTO t(id) VALUES(1e15), (NULL)",
    "INSERT INTO t(id) SELECT 1e15",
    "UPDATE t SET id = 1e15",
    "UPDATE sqlite_sequence SET seq = 1000000 WHERE name = 't'",
  ])("a rollback leaves no trace of a large ID: %s", async (sql) => {
    for (const mode of ["parallel", "immediate"] as const) {
      await table();
      const holder = await begin(db);
      await holder.tx.execute(insert);
      const { tx, end } = await begin(db, mode);
      await tx.exec(`${sql}; ${insert}`);
      await end(false);
      expect((await db.execute(insert)).lastInsertId).toBeLessThan(10);
      await holder.end(false);
    }
  });
});
