import * as fc from "fast-check";
import { expect, test } from "vitest";
import type { WorkRequest } from "../../../../src/core/storage/work/mod.ts";
import { isFullTier } from "../../../support/tier.ts";
import { type Ask, GroupEngine, resultText, sqlite } from "../writer/group-fixture.ts";
import { copyOf, DatabasesEngine, fill, runInTwin } from "./databases-fixture.ts";

const instance = await sqlite();
const names = ["a", "b", "c", "d", "e"];
const pageSizes = [4096, 512, 65_536, 1024];
const seeds = Number(process.env.QUOLITE_DATABASE_SEEDS ?? (isFullTier ? 4 : 2));

/** Returns a function that draws a number below its argument. */
async function drawing(seed: number): Promise<(below: number) => number> {
  const numbers = await fc.sample(fc.noBias(fc.nat()), { seed, numRuns: 20_000 });
  let at = 0;
  return (below) => (numbers[at++ % numbers.length] ?? 0) % below;
}

function statement(draw: (below: number) => number): string {
  const table = ["t", "t", "u", "w"][draw(4)];
  const id = draw(300);
  const insert = `INSERT INTO ${table}(id, v) VALUES(${id}, printf('%.*c', ${draw(draw(9) === 0 ? 9000 : 200)}, 'x'))`;
  const choices = [
    ...Array(3).fill(`CREATE TABLE IF NOT EXISTS ${table}(id INTEGER PRIMARY KEY, v TEXT, n DEFAULT ${draw(2)})`),
    ...Array(6).fill(insert),
    insert.replace("INSERT", "INSERT OR ROLLBACK"),
    fill(draw(draw(5) === 0 ? 1500 : 50) + 1),
    `DROP TABLE IF EXISTS ${table}`,
    // Its text takes overflow pages of the schema.
    `ALTER TABLE ${table} ADD COLUMN x${draw(3)} DEFAULT (${draw(3)} /* ${"long".repeat(draw(1200))} */)`,
    `CREATE INDEX IF NOT EXISTS i${table} ON ${table}(n)`,
    `UPDATE ${table} SET n = n + 1 WHERE id < ${id}`,
    `DELETE FROM ${table} WHERE id > ${id}`,
    `SELECT * FROM ${table} WHERE id = ${id}`,
    `SELECT count(*), sum(n), last_insert_rowid(), changes() FROM ${table}`,
    "VACUUM",
    "BEGIN",
  ];
  return choices[draw(choices.length)];
}

const content: Ask = {
  endpoint: "request",
  sql: [
    "PRAGMA integrity_check",
    "SELECT name, sql FROM sqlite_schema ORDER BY name",
    ...["t", "u", "w"].map(
      (table) => `SELECT *, NULL AS v FROM (SELECT id, length(v), substr(v, -5), n FROM ${table}) ORDER BY id`,
    ),
  ],
};

test.for(Array.from({ length: seeds }, (_, seed) => seed))(
  "named databases return the same results as standalone ones across random copies, drops and cleanups (seed %i)",
  async (seed) => {
    const draw = await drawing(seed);
    const engine = new DatabasesEngine(instance, false, pageSizes[seed % 2]);
    const twins = new Map<string, GroupEngine>();
    const name = (): string => names[draw(names.length)] ?? "";
    const compare = (): void => {
      for (const [database, twin] of twins)
        expect(engine.run({ ...content, options: { database } })).toEqual([runInTwin(twin, content)]);
    };
    /** Returns a request and the start of its expected response. The reference databases are already updated. */
    const next = (): readonly [WorkRequest, string] => {
      const [database, other] = [name(), name()];
      const twin = twins.get(database);
      const original = twins.get(other);
      const choice = draw(24);
      if (twin === undefined && choice < 16) {
        twins.set(database, original === undefined ? new GroupEngine(instance) : copyOf(original, instance));
        return [engine.commandRequest({ type: "create", name: database, ...(original && { from: other }) }), "{"];
      }
      if (choice === 0 || choice === 1)
        return [engine.commandRequest({ type: draw(4) === 0 ? "erase" : "sweep" }), "{"];
      if (choice === 2 || (choice === 3 && original === undefined)) {
        twins.delete(database);
        if (choice === 2) twin?.close();
        else if (twin !== undefined) twins.set(other, twin);
        const order = choice === 2 ? ({ type: "drop" } as const) : ({ type: "change", newName: other } as const);
        return [engine.commandRequest({ ...order, name: database }), "{"];
      }
      const sql = Array.from({ length: draw(3) + 1 }, () => statement(draw));
      const ask: Ask = { endpoint: "request", sql, options: { database, transaction: draw(3) === 0 } };
      return [engine.request(ask), twin === undefined ? "404" : runInTwin(twin, ask)];
    };
    for (let group = 0; group < 120; group++) {
      const asked = Array.from({ length: draw(10) + 1 }, next);
      const answers = engine.runRequests(asked.map(([request]) => request)).map(resultText);
      for (const [at, [, start]] of asked.entries()) expect(answers[at]?.slice(0, start.length)).toBe(start);
      if (draw(20) === 0) engine.writer.close();
      if (draw(8) === 0) compare();
      const fresh = name();
      if (draw(6) !== 0 || twins.has(fresh)) continue;
      const loaded = new GroupEngine(instance, false, pageSizes[draw(pageSizes.length)]);
      loaded.run({
        sql: [`PRAGMA auto_vacuum=${draw(2)}; CREATE TABLE t(id INTEGER PRIMARY KEY, v TEXT, n)`, fill(40)],
      });
      twins.set(fresh, loaded);
      engine.create(fresh);
      engine.takePages(fresh, loaded);
    }
    engine.sweepAll();
    compare();
    expect(engine.connection.firstColumn("PRAGMA integrity_check")).toEqual(["ok"]);
    for (const [database, twin] of twins) {
      engine.command({ type: "drop", name: database });
      twin.close();
    }
    engine.sweepAll();
    expect(["sqlite_databases", "sqlite_pages"].map((table) => engine.count(table))).toEqual([0, 0]);
    engine.close();
  },
);
