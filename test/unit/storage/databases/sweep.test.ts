import * as fc from "fast-check";
import { expect, onTestFinished, test } from "vitest";
import { sqlite } from "../writer/group-fixture.ts";
import { DatabasesEngine, fill } from "./databases-fixture.ts";

const state = "SELECT count(*), sum(n), (SELECT * FROM pragma_integrity_check) FROM t";
const rewrite = "UPDATE t SET n = n + 1";

async function engineWith(rows: number): Promise<DatabasesEngine> {
  const engine = new DatabasesEngine(await sqlite());
  onTestFinished(() => engine.close());
  engine.create("a", "neighbour");
  engine.in("a", "CREATE TABLE t(v, n DEFAULT 2)", fill(rows));
  return engine;
}

const copy = (engine: DatabasesEngine, name: string) => engine.command({ type: "create", name, from: "a" });
const drop = (engine: DatabasesEngine, name: string) => engine.command({ type: "drop", name });

/** Gives `a` a new top layer, and leaves the one below to be merged. */
function addLayer(engine: DatabasesEngine): void {
  copy(engine, "copy");
  drop(engine, "copy");
}

const rounds: Record<string, (engine: DatabasesEngine) => void> = {
  "beside a short-lived copy": (engine) => {
    copy(engine, "copy");
    engine.in("a", rewrite);
    drop(engine, "copy");
  },
  "in a copy that replaces it": (engine) => {
    copy(engine, "next");
    engine.in("next", rewrite);
    drop(engine, "a");
    engine.command({ type: "change", name: "next", newName: "a" });
  },
  "through ATTACH": (engine) => {
    addLayer(engine);
    engine.in("neighbour", "ATTACH a AS a", rewrite);
  },
  "in small writes": (engine) => {
    addLayer(engine);
    for (let part = 0; part <= 5; part++) engine.in("a", `${rewrite} WHERE rowid / 200 = ${part}`);
  },
};

test.for(Object.entries(rounds))("without sweeps, a database that is rewritten %s stays bounded", async ([, round]) => {
  const engine = await engineWith(1_000);
  const pageCount = engine.storage.pageCount;
  for (let count = 0; count < 8; count++) round(engine);
  expect(engine.values("a", state)).toEqual([[1_000, 10_000, "ok"]]);
  expect(engine.storage.pageCount / pageCount).toBeLessThan(3.1);
});

test("a write merges in proportion to its size, and only its own database's layers", async () => {
  const engine = await engineWith(1_000);
  addLayer(engine);
  engine.in("a", rewrite);
  addLayer(engine);
  const stored = () => engine.count("sqlite_pages WHERE id >> 28 != 2");
  const before = stored();
  engine.in("neighbour", "CREATE TABLE t(v)", fill(1_000));
  expect(stored()).toBe(before);
  engine.in("a", `${rewrite} WHERE rowid = 1`);
  expect(before - stored()).toBeGreaterThan(0);
  expect(before - stored()).toBeLessThan(20);
});

test("a database with unmerged layers can replace its rows on a full disk", async () => {
  const engine = await engineWith(400);
  addLayer(engine);
  engine.in("a", fill(400));
  copy(engine, "older");
  engine.in("a", rewrite);
  copy(engine, "newer");
  engine.in("a", rewrite);
  for (const name of ["older", "newer"]) drop(engine, name);
  engine.storage.pageCountMax = engine.storage.pageCount;
  engine.in("a", rewrite);
  expect([engine.values("a", state), engine.count("sqlite_databases")]).toEqual([[[800, 4_000, "ok"]], 3]);
});

test("a layer that has received only part of a larger one keeps those pages when it is merged itself", async () => {
  const engine = await engineWith(10);
  addLayer(engine);
  engine.in("a", rewrite);
  copy(engine, "copy");
  engine.in("a", fill(10));
  copy(engine, "newer");
  engine.in("a", fill(1_500));
  drop(engine, "newer");
  engine.command({ type: "sweep" });
  drop(engine, "copy");
  engine.in("a", `${rewrite} WHERE rowid > 820`);
  expect(engine.values("a", state)).toEqual([[1_520, 3_750, "ok"]]);
  engine.sweepAll();
  expect([engine.values("a", state), engine.count("sqlite_databases")]).toEqual([[[1_520, 3_750, "ok"]], 2]);
});

test("databases keep their rows however unfinished merges of sweeps and of writes alternate", async () => {
  const step = fc.record({
    type: fc.constantFrom("copy", "copy", "drop", "grow", "grow", "shrink", "sweep", "sweep"),
    name: fc.constantFrom("a", "a", "a", "b", "c"),
    other: fc.constantFrom("b", "c"),
    amount: fc.integer({ min: 1, max: 60 }),
  });
  const steps = fc.noBias(fc.array(step, { minLength: 80, maxLength: 80 }));
  const property = fc.property(steps, async (drawn) => {
    const engine = await engineWith(1);
    const counts = new Map([["a", 1]]);
    for (const { type, name, other, amount } of drawn) {
      const count = counts.get(name);
      if (count === undefined) continue;
      if (type === "sweep") engine.command({ type, rowsMax: Math.ceil(amount / 6) });
      if (type === "drop" && counts.delete(other)) drop(engine, other);
      if (type === "copy" && !counts.has(other)) {
        engine.command({ type: "create", name: other, from: name });
        counts.set(other, count);
      }
      if (type === "grow") {
        engine.in(name, fill(amount));
        counts.set(name, count + amount);
      }
      if (type === "shrink") {
        engine.in(name, `DELETE FROM t WHERE rowid > ${amount}`, "VACUUM");
        counts.set(name, Math.min(count, amount));
      }
      for (const [each, rows] of counts) expect(engine.values(each, state)).toEqual([[rows, 2 * rows, "ok"]]);
    }
  });
  await fc.assert(property, { numRuns: Number(process.env.QUOLITE_DATABASE_SEEDS ?? 5) });
});
