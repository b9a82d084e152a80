/** The paths through the embedded library, most of which skip JSON and HTTP. */
import type { Database, Execution, Row, Transaction } from "../../../src/core/client/mod.ts";
import type { Rng } from "../../support/rng.ts";
import { type Answer, exactValue, failedWith } from "./answer.ts";
import type { PlainConnection } from "./plain-sqlite.ts";
import { drawsCommit, modesOf } from "./rqlite-paths.ts";
import { application, defaultDatabase, type Path, withSavepoints } from "./step.ts";
import type { World } from "./world.ts";

const ofError = (error: Error): Answer => failedWith(error.message);
const ofExecution = ({ rowsAffected, lastInsertId }: Execution): Answer => ({
  changes: rowsAffected,
  lastId: Number(lastInsertId),
});
const ofRows = (rows: readonly Row[]): Answer => ({
  columns: rows[0] && Object.keys(rows[0]),
  rows: rows.map((row) => Object.values(row).map(exactValue)),
});

function call(world: World, db: Database | Transaction, sql: string): Promise<Answer> {
  const hasRows = /^(?:SELECT|PRAGMA|EXPLAIN)|RETURNING/.test(sql);
  world.cluster.note(`  ${hasRows ? "query" : "execute"}(${JSON.stringify(sql)})`);
  return hasRows ? db.query(sql).then(ofRows, ofError) : db.execute(sql).then(ofExecution, ofError);
}

interface Sides {
  readonly world: World;
  readonly db: Database;
  readonly plain: PlainConnection;
}

/** Sometimes turns on a setting that the library keeps, and returns the PRAGMA for quolite's side. */
export function drawSetting(world: World, plain: PlainConnection, rng: Rng): string | null {
  if (rng.chance(0.7)) return null;
  const legacy = world.has("change recording") ? [] : ["legacy_alter_table"];
  const setting = `PRAGMA ${rng.pick(["recursive_triggers", "case_sensitive_like", ...legacy])} = ON`;
  world.cluster.note(`  execute("${setting}")`);
  plain.run(setting);
  return setting;
}

const embedded =
  (program: (sides: Sides, sqls: readonly string[], rng: Rng) => Promise<void>): Path["run"] =>
  async (world, { database, sqls }, rng) => {
    using plain = world.plain(database, "library");
    world.cluster.note(`the library, in the database ${database}:`);
    const setting = drawSetting(world, plain, rng);
    await world.cluster.withLibrary(rng.pick(world.cluster.nodes), async (root) => {
      const db = database === defaultDatabase ? root : root.database(database);
      if (setting !== null) await db.execute(setting);
      await program({ world, plain, db }, sqls, rng);
      // A real node's client serves later steps too.
      if (setting !== null) await db.execute(setting.replace("= ON", "= OFF"));
    });
  };

async function calls({ world, db, plain }: Sides, sqls: readonly string[]): Promise<void> {
  for (const sql of sqls) {
    plain.forgetRowId();
    world.compare([await call(world, db, sql)], [plain.run(sql)]);
  }
}

async function batch({ world, db, plain }: Sides, sqls: readonly string[]): Promise<void> {
  world.cluster.note(`  batch(${JSON.stringify(sqls)})`);
  const expected = plain.runAtomically(sqls);
  await db.batch(sqls).then(
    (results) =>
      world.compare(
        results.map((result) => ({ ...ofExecution(result), ...ofRows(result.rows) })),
        expected,
      ),
    (error) => world.compareOutcome(ofError(error), expected),
  );
}

async function transaction({ world, db, plain }: Sides, sqls: readonly string[], rng: Rng): Promise<void> {
  const mode = rng.pick(modesOf(world));
  const expected = plain.runInTransaction(sqls);
  const commits = plain.inTransaction && drawsCommit(rng, mode, expected);
  world.cluster.note(`  a ${mode} transaction that ${commits ? "commits" : "throws"}:`);
  const answers: Answer[] = [];
  const work = async (tx: Transaction): Promise<Answer> => {
    for (const { sql } of expected) answers.push(await call(world, tx, sql));
    if (!commits) throw new Error("the application gives up");
    return {};
  };
  const outcome = await db.transaction(work, mode).catch(ofError);
  world.compare(answers, expected);
  if (commits) world.compare([outcome], [plain.run("COMMIT")]);
}

export const libraryPaths: Record<string, Path> = {
  "library calls": { weight: 8, rival: "failing", draw: application, run: embedded(calls) },
  "library batch": { weight: 3, rival: "failing", draw: application, run: embedded(batch) },
  "library transaction": { weight: 6, draw: withSavepoints, run: embedded(transaction) },
};
