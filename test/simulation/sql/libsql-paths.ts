/** The paths through libSQL's protocol. */
import type { Rng } from "../../support/rng.ts";
import { type Answer, type Expected, hasFailed, sqlsOf } from "./answer.ts";
import { onlySkipsRows } from "./differences.ts";
import { LibsqlStream } from "./libsql-stream.ts";
import { missingValue, type Statements, vectorSearch } from "./statements.ts";
import { defaultDatabase, namedDatabases, type Path, type Step, withSavepoints, withTransactions } from "./step.ts";
import type { World } from "./world.ts";

/** Returns the database's long-lived stream, which keeps its temporary tables while other clients change the schema. */
function lastingStream(world: World, database: string) {
  const stream = world.streams.get(database) ?? {
    ours: new LibsqlStream(world.cluster, database),
    plain: world.plain(database, "libSQL"),
  };
  world.streams.set(database, stream);
  stream.plain.refresh();
  return stream;
}

/** Cuts the statements into requests at random places, so that BEGIN and COMMIT get all kinds of neighbours. */
async function sendInPieces(world: World, stream: LibsqlStream, expected: readonly Expected[], rng: Rng) {
  const lengthMax = rng.pick([1, 3, 6]);
  for (const rest = [...expected]; rest.length > 0;) {
    const piece = rest.splice(0, rng.within(1, lengthMax));
    world.compare(await stream.run(rng, sqlsOf(piece)), piece);
  }
}

async function pipeline(world: World, { database, sqls }: Step, rng: Rng): Promise<void> {
  using plain = world.plain(database, "libSQL");
  const expected = plain.runAll(sqls);
  world.compare(await new LibsqlStream(world.cluster, database).run(rng, sqlsOf(expected), true), expected);
}

async function sequence(world: World, { database, sqls }: Step, rng: Rng): Promise<void> {
  using plain = world.plain(database, "libSQL");
  const request = { type: "sequence", sql: sqls.join(";\n") };
  const [outcome = {}] = await new LibsqlStream(world.cluster, database).send(rng, [request], true);
  world.compareOutcome(outcome, plain.runUntilError(sqls));
}

async function shortStream(world: World, { database, sqls }: Step, rng: Rng): Promise<void> {
  using plain = world.plain(database, "libSQL");
  const stream = new LibsqlStream(world.cluster, database);
  await sendInPieces(world, stream, plain.runAll(sqls), rng);
}

async function continueStream(world: World, { database, sqls }: Step, rng: Rng): Promise<void> {
  const { ours, plain } = lastingStream(world, database);
  await sendInPieces(world, ours, plain.runAll(sqls), rng);
}

async function describe(world: World, { database, sqls }: Step, rng: Rng): Promise<void> {
  const { ours, plain } = lastingStream(world, database);
  for (const sql of sqls.filter((one) => one !== vectorSearch))
    world.compare(await ours.send(rng, [{ type: "describe", sql }]), [plain.describe(sql)]);
}

async function attach(world: World, step: Step, rng: Rng): Promise<void> {
  if (step.database === defaultDatabase) return;
  const attachment = `ATTACH '${namedDatabases.find((name) => name !== step.database)}' AS other`;
  if (rng.chance(0.5)) return pipeline(world, { ...step, sqls: [attachment, ...step.sqls] }, rng);
  using plain = world.plain(step.database, "libSQL");
  const expected = plain.runInTransaction([attachment, ...step.sqls, "COMMIT", "ROLLBACK"]);
  await sendInPieces(world, new LibsqlStream(world.cluster, step.database), [{ sql: "BEGIN" }, ...expected], rng);
}

const isConflict = ({ error = "" }: Answer): boolean => error.includes("database is locked");

/**
 * A rival commits while an optimistic transaction is open. The transaction must see its snapshot. Unless it then conflicts or has
 * changed nothing, its answers must also be those that it would have got after the rival.
 */
async function overtaken(world: World, step: Step, rng: Rng): Promise<void> {
  const { ours, plain } = lastingStream(world, step.database);
  const before = plain.image();
  const onSnapshot = plain.runInTransaction(step.sqls);
  const isOpen = plain.inTransaction;
  const hasChanged = isOpen && !plain.image().equals(before) && !onlySkipsRows(onSnapshot);
  const mayCommit = hasChanged && !plain.hasDeferredViolations;
  if (isOpen) plain.run("ROLLBACK");
  const begin = { sql: `BEGIN ${world.has("parallel transactions") ? "PARALLEL" : "CONCURRENT"}` };
  const cut = rng.within(1, onSnapshot.length);
  await sendInPieces(world, ours, [begin, ...onSnapshot.slice(0, cut)], rng);
  await pipeline(world, { ...step, sqls: step.rivalSqls }, rng);
  await sendInPieces(world, ours, onSnapshot.slice(cut), rng);
  if (!isOpen) return;
  const [ended = {}] = await ours.run(rng, [mayCommit ? "COMMIT" : "ROLLBACK"]);
  if (!mayCommit) return world.compare([ended], [{ sql: "ROLLBACK" }]);
  world.cluster.coverage.hit(hasFailed(ended) ? "overtaken transaction conflicted" : "overtaken transaction committed");
  if (isConflict(ended)) return;
  plain.refresh();
  const afterRival = plain.runInTransaction([...step.sqls, "COMMIT"]);
  // SQLite itself can fail a COMMIT, as after the rollback of a new FTS5 table to a savepoint. Then only that error must be the same.
  const from = hasFailed(ended) ? -1 : 0;
  world.compare([...onSnapshot, ended].slice(from), afterRival.slice(from), "an overtaken transaction");
}

/** A write is prepared while the rival holds the write lock, and runs after the rival's commit, which may have changed the schema. */
async function behindLock(world: World, { database, sqls, rivalSqls }: Step, rng: Rng): Promise<void> {
  const { ours, plain } = lastingStream(world, database);
  const [first = ""] = sqls;
  // Other statements would not wait.
  const isWrite = /^(?:INSERT|REPLACE|UPDATE|DELETE|ALTER)/.test(first);
  if (!isWrite || first.includes(missingValue) || hasFailed(plain.describe(first))) return;
  const rival = new LibsqlStream(world.cluster, database);
  using plainRival = world.plain(database, "libSQL");
  const ofRival = plainRival.runInTransaction([...rivalSqls, "COMMIT", "ROLLBACK"]);
  plain.refresh();
  const expected = plain.runAll(sqls);
  await rival.run(rng, ["BEGIN EXCLUSIVE"]);
  const waiting = ours.run(rng, sqlsOf(expected));
  await world.cluster.sleep(10);
  await sendInPieces(world, rival, ofRival, rng);
  world.compare(await waiting, expected);
}

/** Several clients insert rows at the same time. Each counts back from its last row ID to find its rows, as ORMs do. */
async function bulkInserts(world: World, { database }: Step, rng: Rng): Promise<void> {
  const run = (sqls: readonly string[]) => new LibsqlStream(world.cluster, database).run(rng, sqls, true);
  const lines = [0, 1, 2];
  // This gives other threads time between two rows.
  const slowValue = "(WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 300) SELECT max(i) FROM n)";
  const insert = async (client: number): Promise<void> => {
    const stream = new LibsqlStream(world.cluster, database);
    const sql = `INSERT INTO bulk(client, line, n) VALUES ${lines.map((line) => `(${client}, ${line}, ${slowValue})`)}`;
    const hasTransaction = client % 2 === 0;
    if (hasTransaction) await stream.run(rng, ["BEGIN IMMEDIATE", "INSERT INTO bulk DEFAULT VALUES"]);
    await world.cluster.sleep(rng.random() * (hasTransaction ? 10 : 40));
    const [{ lastId = 0 } = {}, committed = {}] = await stream.run(rng, hasTransaction ? [sql, "COMMIT"] : [sql]);
    const query = `SELECT id, line FROM bulk WHERE client = ${client}`;
    const rows = isConflict(committed) ? [] : lines.map((line) => [lastId - lines.length + 1 + line, line]);
    world.compare(await run([query]), [{ sql: query, rows }]);
  };
  await run(["CREATE TABLE bulk(id INTEGER PRIMARY KEY, client, line, n)"]);
  await world.cluster.withSlowThreads(0.5, () => Promise.all([0, 1, 2, 3].map(insert)));
  await run(["DROP TABLE bulk"]);
}

/** An insert with reserved row IDs meets conflicts. Which IDs its rows get may differ, but not which rows there are afterwards. */
async function reservedIds(world: World, step: Step, rng: Rng): Promise<void> {
  const rows = Array.from({ length: 4 }, (_, line) => `(${rng.within(1, 5)}, ${line})`);
  const insert = `INTO tag(code, line) VALUES ${rows}`;
  const sqls = [
    "CREATE TABLE tag(id INTEGER PRIMARY KEY, code UNIQUE, line)",
    "INSERT INTO tag(code) VALUES(1), (2)",
    "BEGIN IMMEDIATE",
    rng.pick([
      `INSERT OR ${rng.pick(["IGNORE", "REPLACE", "FAIL"])} ${insert}`,
      `INSERT ${insert} ON CONFLICT DO UPDATE SET ${rng.pick(["", "id = excluded.id, "])}code = excluded.code, line = 9`,
    ]),
    "COMMIT",
    "SELECT code, line FROM tag",
    "DROP TABLE tag",
  ];
  await shortStream(world, { ...step, sqls }, rng);
}

/** Adds statements at up to three random places, but not between a deferral and its BEGIN (see differences.ts). */
function sprinkled(sqls: string[], rng: Rng, draw: () => string[]): string[] {
  for (let left = rng.within(1, 3); left > 0; left--) {
    const place = rng.below(sqls.length + 1);
    const followsDeferral = sqls[place - 1]?.startsWith("PRAGMA defer_foreign_keys");
    sqls.splice(followsDeferral ? place + 1 : place, 0, ...draw());
  }
  return sqls;
}

const withTemporaryObjects = (statements: Statements, rng: Rng): string[] =>
  sprinkled(withTransactions(statements, rng), rng, () => statements.temporary());

export const libsqlPaths: Record<string, Path> = {
  pipeline: { weight: 8, rival: "failing", draw: withTransactions, run: pipeline },
  sequence: { weight: 3, rival: "failing", draw: withTransactions, run: sequence },
  stream: { weight: 12, draw: withTransactions, run: shortStream },
  "stream with temporary objects": { weight: 8, draw: withTemporaryObjects, run: continueStream },
  describe: { weight: 2, draw: (statements) => [statements.query()], run: describe },
  "overtaken transaction": {
    weight: 6,
    rival: "own",
    draw: (statements, rng) => [...withSavepoints(statements, rng), ...(rng.chance(0.2) ? statements.temporary() : [])],
    run: overtaken,
  },
  "write behind a lock": {
    weight: 5,
    rival: "own",
    draw: (statements) => [...statements.any(), statements.read()],
    run: behindLock,
  },
  "reserved row IDs": { weight: 2, needs: "parallel transactions", run: reservedIds },
  "bulk inserts": { weight: 1, needs: "parallel transactions", run: bulkInserts },
  attach: {
    weight: 4,
    needs: "named databases",
    draw: (statements, rng) => sprinkled([statements.write()], rng, () => [statements.attached()]),
    run: attach,
  },
};
