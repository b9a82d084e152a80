/** Comparisons of a whole database. They are rare steps, because reading everything refreshes what was stale. */
import type { Rng } from "../../support/rng.ts";
import { Violation } from "../harness/simulation.ts";
import { type Answer, differingPart, hasFailed } from "./answer.ts";
import { asLines, eventsIn, replay } from "./change-stream.ts";
import { textOf } from "./cluster.ts";
import { isShadowTable, isUnreported } from "./differences.ts";
import { PlainConnection, putFile, sqlite } from "./plain-sqlite.ts";
import { answerOf, post, query } from "./rqlite-paths.ts";
import { schemaQuery, views } from "./statements.ts";
import { defaultDatabase, type Path, type Step } from "./step.ts";
import { urlOf, type World } from "./world.ts";

/** Returns queries for the rows of all tables that are not omitted. */
function rowQueries(plain: PlainConnection, isOmitted: (table: string) => boolean): string[] {
  const tables = plain.db.selectValues("SELECT name FROM sqlite_schema WHERE type = 'table'").map(String);
  return tables.filter((name) => !isOmitted(name)).map((name) => `SELECT * FROM ${name}`);
}

const isInternal = (table: string): boolean => isShadowTable(table) || table === "sqlite_stat1";
const userSchemaQuery = `${schemaQuery} WHERE name NOT LIKE 'sqlite%' AND name NOT GLOB '[fr]_*'`;
const statisticsQuery = "SELECT * FROM sqlite_stat1 WHERE tbl GLOB 't?'";

async function checkContent(world: World, step: Step, rng: Rng): Promise<void> {
  using plain = new PlainConnection(step.database);
  const statistics = world.has("maintenance") ? [] : [statisticsQuery];
  const sqls = [
    schemaQuery,
    ...rowQueries(plain, isInternal),
    ...statistics,
    "PRAGMA user_version",
    "PRAGMA integrity_check",
  ];
  await query(world, { ...step, sqls }, rng);
}

/** Loads a dump into a new named database, or into plain SQLite if the seed has none. */
async function checkDump(world: World, { database }: Step, rng: Rng): Promise<void> {
  const { cluster } = world;
  using plain = new PlainConnection(database);
  const sqls = [
    userSchemaQuery,
    ...rowQueries(plain, (name) => isInternal(name) || name === "sqlite_sequence"),
    ...(plain.db.selectValue("SELECT 1 FROM sqlite_schema WHERE sql LIKE '%AUTOINCREMENT%'")
      ? ["SELECT * FROM sqlite_sequence"]
      : []),
    "SELECT rowid FROM f('p')",
    "PRAGMA integrity_check",
  ];
  const target = urlOf("/db/backup", database, "fmt=sql", database === defaultDatabase && "db=(default)");
  const dump = await cluster.fetch(rng, target, { method: "GET" });
  if (!world.has("named databases")) {
    using copy = new PlainConnection(":memory:");
    copy.db.exec(`${dump}`);
    copy.refresh();
    return world.compare(copy.runAll(sqls), plain.runAll(sqls), "a reloaded dump");
  }
  await cluster.fetch(rng, "/databases/copy");
  const [loaded = {}] = await post(world, rng, "/db/load?db=copy", dump);
  world.compareOutcome(loaded, [{ sql: `${dump}` }]);
  world.compare(await post(world, rng, "/db/query?exact&db=copy", sqls), plain.runAll(sqls), "a reloaded dump");
  await cluster.fetch(rng, "/databases/copy", { method: "DELETE" });
}

/** A healthy node has sent all events after this time. */
const deliveryMs = 400;
/** The same for the changes since the last check, which may have megabytes. */
const backlogMs = 2000;

/** Keeps a copy up to date from the change stream. The first call turns recording on, and starts from a backup, as does one after a reset. */
async function checkChanges(world: World, { database }: Step, rng: Rng): Promise<void> {
  const { cluster, replayedIndexes } = world;
  const file = `replay-of-${database}`;
  const since = replayedIndexes.get(database);
  const url = urlOf("/db/changes", database, "exact", since !== undefined && `since=${since}`);
  const events = eventsIn(
    textOf(await cluster.send(rng.pick(cluster.nodes), url, { ...asLines, waitMsMax: backlogMs })),
  );
  if (events.length === 0) throw new Violation("a change stream begins with its position", url);
  replayedIndexes.set(database, Math.max(...events.map(({ index }) => index)));
  const isReset = events.some(({ type }) => type === "reset");
  const wasReplaced = world.replaced.delete(database);
  if (isReset && !wasReplaced)
    throw new Violation("a change stream is reset only for a reason", JSON.stringify(events));
  const startsOver = since === undefined || isReset;
  if (startsOver) putFile(file, await cluster.fetch(rng, urlOf("/db/backup", database), { method: "GET" }));
  using copy = new PlainConnection(file);
  using plain = new PlainConnection(database);
  sqlite.capi.sqlite3_db_config(copy.db, sqlite.capi.SQLITE_DBCONFIG_ENABLE_TRIGGER, 0, 0);
  // The keys of a vector index differ in plain SQLite.
  if (startsOver) copy.run("REINDEX near");
  else for (const change of events.flatMap((event) => event.events ?? [])) replay(copy, change);
  const sqls = [userSchemaQuery, ...rowQueries(plain, isUnreported)];
  world.compare(copy.runAll(sqls), plain.runAll(sqls), startsOver ? "a backup" : "a replayed change stream");
}

/** A stream never reports the rows of a virtual table, so a node that is asked for them must refuse. */
async function checkRefusal({ simulated: cluster }: World, { database }: Step, rng: Rng): Promise<void> {
  using plain = new PlainConnection(database);
  if (hasFailed(plain.describe("SELECT * FROM f"))) return;
  await cluster.sleep(deliveryMs);
  const url = urlOf("/db/changes", database, "tables=f");
  const reply = await cluster.send(rng.pick(cluster.nodes), url, { ...asLines, waitMsMax: deliveryMs });
  if (reply.type !== "answer" || reply.status !== 400)
    throw new Violation("a node refuses a stream that can never report anything", url);
}

const liveQueries = [...views, "t1"].map((name) => `SELECT * FROM ${name}`);

function latestResult(chunks: readonly Uint8Array[], number: number): Answer {
  const event = eventsIn(`${Buffer.concat(chunks)}`).findLast(({ query }) => query === number);
  return answerOf(event?.result ?? { error: event?.error ?? "no result" });
}

async function checkLiveQueries(world: World, { database }: Step, rng: Rng): Promise<void> {
  const { cluster, watchers } = world;
  using plain = new PlainConnection(database);
  const expected = plain.runAll(liveQueries);
  const chunks = watchers.get(database) ?? [];
  if (!watchers.has(database)) {
    // A live query must be valid when it begins.
    if (expected.some(hasFailed)) return;
    watchers.set(database, chunks);
    await cluster.sleep(deliveryMs);
    const url = urlOf("/db/watch", database, "exact", ...liveQueries.map((sql) => `q=${encodeURIComponent(sql)}`));
    void cluster.send(rng.pick(cluster.nodes), url, {
      ...asLines,
      waitMsMax: 3_600_000,
      received: (chunk) => chunks.push(chunk),
    });
  }
  const isCurrent = () =>
    expected.every((answer, number) => differingPart(latestResult(chunks, number), answer) === null);
  // A live query rests for four times as long as its last run took, which may have been on a slow thread.
  for (let tries = 0; tries < 20 && !isCurrent(); tries++) await cluster.sleep(deliveryMs);
  world.compare(
    expected.map((_, number) => latestResult(chunks, number)),
    expected,
    "a live query",
  );
}

export const checks: Record<string, Path> = {
  "check of the content": { weight: 3, run: checkContent },
  "check of a dump": { weight: 1, run: checkDump },
  "check of the change stream": { weight: 4, needs: "change recording", run: checkChanges },
  "check of a virtual table's stream": { weight: 1, needs: "change recording", run: checkRefusal },
  "check of live queries": { weight: 3, needs: "live queries", run: checkLiveQueries },
};
