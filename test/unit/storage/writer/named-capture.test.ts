import * as fc from "fast-check";
import { expect, test } from "vitest";
import { joinBytes } from "../../../../src/core/base/mod.ts";
import { RowCutter, RowDecoder } from "../../../../src/core/storage/rows/mod.ts";
import { DatabasesEngine, ask as inDatabase } from "../databases/databases-fixture.ts";
import { ChangedCopy } from "./changed-copy.ts";
import { type Ask, type GroupEngine, sqlite } from "./group-fixture.ts";
import { ask, load, schema } from "./random-requests.ts";

const instance = await sqlite();
const databases = [null, "a", "b"];
const within = (database: string | null, { options, ...rest }: Ask): Ask => ({
  ...rest,
  options: { ...options, ...(database !== null && { database }) },
});

function recording(foreignKeys = false): DatabasesEngine {
  const engine = new DatabasesEngine(instance, foreignKeys);
  engine.storage.pendingRows.capture(true);
  engine.create("a", "b");
  return engine;
}

/** Returns the changes since the last call, in chunks of about this size. */
function piecesOf({ storage }: GroupEngine, bytesMax: number): Uint8Array[] {
  const pieces: Uint8Array[] = [];
  for (const section of storage.sections.splice(0)) {
    const cutter = new RowCutter(bytesMax, ({ changes }) => pieces.push(joinBytes([changes])));
    for (let at = 0; at < section.length; at += 7) cutter.add(section.subarray(at, at + 7));
    cutter.end();
  }
  return pieces;
}

test("replaying each named database's change capture records reproduces its rows, however requests are grouped or undone", async () => {
  const transfer = fc.record({
    sql: fc
      .constantFrom("COMMIT", "ROLLBACK")
      .map((end) => [
        `ATTACH 'b' AS mine; BEGIN; INSERT INTO mine.log VALUES('in'); INSERT INTO log VALUES('out'); ${end}`,
      ]),
  });
  const request = fc.tuple(fc.constantFrom(...databases), fc.oneof({ weight: 12, arbitrary: ask }, load, transfer));
  const groups = fc.array(fc.array(request, { minLength: 1, maxLength: 6 }), { minLength: 1, maxLength: 5 });
  const tables = ["t", "log", "parent", "late", "prompt", "auto", "extra"];
  await fc.assert(
    fc.property(groups, fc.boolean(), fc.integer({ min: 1, max: 300 }), (drawn, foreignKeys, bytesMax) => {
      const engine = recording(foreignKeys);
      engine.run(...databases.map((database) => within(database, { sql: schema })));
      for (const group of drawn) engine.run(...group.map(([database, asked]) => within(database, asked)));
      const pieces = piecesOf(engine, bytesMax);
      for (const database of databases) {
        const copy = new DatabasesEngine(instance);
        for (const piece of pieces) new ChangedCopy(copy.connection).apply(piece, database);
        for (const sql of tables.map((table) => `SELECT rowid, * FROM ${table} ORDER BY rowid`))
          expect(copy.values(undefined, sql), sql).toEqual(engine.values(database ?? undefined, sql));
        copy.close();
      }
      engine.close();
    }),
    { numRuns: Number(process.env.QUOLITE_PROPERTY_RUNS ?? "25") },
  );
});

test("change capture records database creations, renames and drops once and in order, even if their group commit is rerun", () => {
  const engine = recording();
  engine.in("a", "CREATE TABLE t(id INTEGER PRIMARY KEY)");
  engine.storage.sections.length = 0;
  engine.runRequests([
    engine.commandRequest({ type: "create", name: "c", from: "a" }),
    engine.request(inDatabase("c", "INSERT INTO t VALUES(1)")),
    engine.commandRequest({ type: "change", name: "c", newName: "d" }),
    engine.commandRequest({ type: "change", name: "a", limits: { timeoutMs: 9000 } }),
    engine.commandRequest({ type: "drop", name: "nobody" }),
    engine.request(inDatabase("d", "INSERT INTO t VALUES(2)", "INSERT OR ROLLBACK INTO t VALUES(1)")),
    engine.commandRequest({ type: "drop", name: "b" }),
  ]);
  const found: string[] = [];
  for (const changes of piecesOf(engine, 1).map((piece) => new RowDecoder(piece))) {
    const change = changes.next();
    found.push(`${changes.database} ${change?.type === "reset" ? change.reason : change?.type}`);
  }
  expect(found).toEqual(["c created", "c insert", "c dropped", "c dropped", "d created", "d insert", "b dropped"]);
  engine.close();
});
