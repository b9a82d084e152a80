/** What happens to a cluster between its clients' statements. */
import { present } from "../../../src/core/base/mod.ts";
import type { Rng } from "../../support/rng.ts";
import { Violation } from "../harness/simulation.ts";
import { textOf } from "./cluster.ts";
import { fileOf, PlainConnection } from "./plain-sqlite.ts";
import { defaultDatabase, mixed, namedDatabases, type Path, type Step } from "./step.ts";
import { urlOf, type World } from "./world.ts";

async function restart(world: World, _step: Step, rng: Rng): Promise<void> {
  const node = rng.pick(world.cluster.nodes);
  world.cluster.note(`restart ${world.cluster.nameOf(node)}`);
  world.abandonStreams();
  world.watchers.clear();
  await world.cluster.kill(node);
  await world.cluster.start(node);
}

async function transferLeadership(world: World, _step: Step, rng: Rng): Promise<void> {
  world.abandonStreams();
  await world.cluster.fetch(rng, "/leader?wait");
  await world.cluster.ready();
}

async function backUp(world: World, { database }: Step, rng: Rng): Promise<void> {
  const bytes = await world.cluster.fetch(rng, urlOf("/db/backup", database), { method: "GET" });
  const plainFiles = new Map(world.databases.map((name) => [name, fileOf(name)]));
  world.backups.set(database, { bytes, plainFiles, withForeignKeys: new Set(world.withForeignKeys) });
}

/** Goes back to a backup, after which schema versions are used a second time. That of the default database includes the named ones. */
async function load(world: World, { database }: Step, rng: Rng): Promise<void> {
  const source = database === defaultDatabase ? database : rng.pick(namedDatabases);
  const backup = world.backups.get(source);
  if (backup === undefined) return;
  await world.cluster.fetch(rng, urlOf("/db/load", database), { body: backup.bytes });
  if (database !== defaultDatabase) return world.replace(database, backup.plainFiles.get(source));
  // The loaded file may have other databases under the same names, which ends their streams.
  world.abandonStreams(namedDatabases);
  for (const [name, file] of backup.plainFiles) world.replace(name, file);
  for (const name of namedDatabases) world.setForeignKeys(name, backup.withForeignKeys.has(name));
}

/** Replaces a named database by a copy of the other, so that they share a schema again. */
async function copy(world: World, { database }: Step, rng: Rng): Promise<void> {
  if (database === defaultDatabase) return;
  const source = present(
    namedDatabases.find((name) => name !== database),
    "there are two named databases",
  );
  world.abandonStreams([database]);
  world.watchers.delete(database);
  await world.cluster.fetch(rng, `/databases/${database}`, { method: "DELETE" });
  await world.cluster.fetch(rng, `/databases/${database}?from=${source}`);
  world.replace(database, fileOf(source));
  world.setForeignKeys(database, world.withForeignKeys.has(source));
}

/** It outlasts every time limit of a slow thread, but would end if a subscriber were told to replay it. */
export const endless =
  "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 1000000) SELECT max(i) FROM n";

/** Runs statements in a transaction whose last one never ends. Its client leaves, or its time limit passes. */
async function cancel({ cluster }: World, { database, sqls }: Step, rng: Rng): Promise<void> {
  const body = [...sqls, rng.pick([endless, `CREATE TABLE endless AS ${endless}`])];
  const leaves = rng.chance(0.5);
  const url = urlOf("/db/request", database, "transaction", `db_timeout=${leaves ? 1500 : rng.within(1, 400)}ms`);
  await cluster.withSlowThreads(10, async () => {
    const reply = await cluster.send(rng.pick(cluster.nodes), url, { body, ...(leaves && { waitMsMax: 100 }) });
    if (reply.type === "answer" && !textOf(reply).includes('"error"'))
      throw new Violation("a request that is ended reports an error", textOf(reply));
    if (reply.type !== "answer") await cluster.sleep(2000);
  });
}

/** Lets the daily VACUUM and the daily optimization fall due. Nodes look for that once a minute, and meanwhile free their idle memory. */
async function passDay({ simulated: cluster }: World): Promise<void> {
  cluster.note("a day passes");
  for (const node of cluster.nodes) node.shiftClock(30 * 3_600_000);
  await cluster.sleep(62_000);
  using plain = new PlainConnection(defaultDatabase);
  plain.run("VACUUM");
}

export const events: Record<string, Path> = {
  restart: { weight: 1, needs: "restarts", run: restart },
  "new leader": { weight: 1, needs: "followers", run: transferLeadership },
  backup: { weight: 2, needs: "loads", run: backUp },
  load: { weight: 2, needs: "loads", run: load },
  copy: { weight: 2, needs: "named databases", run: copy },
  cancellation: { weight: 2, needs: "cancellation", draw: mixed, run: cancel },
  "next day": { weight: 1, needs: "maintenance", run: passDay },
};
