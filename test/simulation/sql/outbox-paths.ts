/** The paths through a guest's outbox, where a write is either applied as one transaction, or rejected with its first error. */
import { present } from "../../../src/core/base/mod.ts";
import type { OutboxStatus } from "../../../src/core/service/mod.ts";
import type { Rng } from "../../support/rng.ts";
import { Violation } from "../harness/simulation.ts";
import { failedWith } from "./answer.ts";
import { type Call, textOf } from "./cluster.ts";
import { drawSetting, libraryPaths } from "./library-paths.ts";
import { rqlitePaths } from "./rqlite-paths.ts";
import { SimulatedCluster } from "./simulated-cluster.ts";
import { defaultDatabase, type Path } from "./step.ts";
import { urlOf, type World } from "./world.ts";

async function askGuest<Body>({ cluster }: World, rng: Rng, target: string, call: Call = {}): Promise<Body> {
  const reply = await cluster.send(await cluster.guest(rng), target, call);
  if (reply.type === "answer" && reply.status === 200) return JSON.parse(textOf(reply));
  throw new Violation("a healthy cluster serves every request", `${target}: ${reply.type} ${textOf(reply)}`);
}

/** A guest binds a write to the database that has its name in the copy, so that must be up to date. */
async function catchUp({ cluster }: World, rng: Rng): Promise<void> {
  const guest = await cluster.guest(rng);
  const ask = () => cluster.send(guest, "/db/query?level=linearizable", { body: ["SELECT 1"] });
  while (!textOf(await ask()).includes('"values"')) await cluster.sleep(100);
}

async function addInLibrary(
  { cluster }: World,
  database: string,
  sqls: readonly string[],
  setting: string | null,
  rng: Rng,
) {
  cluster.note(`the guest's library, in the database ${database}: outbox.add(${JSON.stringify(sqls)})`);
  return cluster.withLibrary(await cluster.guest(rng), async (root) => {
    const db = database === defaultDatabase ? root : root.database(database);
    if (setting !== null) await db.execute(setting);
    return db.outbox.add(sqls);
  });
}

/** The writes that are added while the first is on its way share a batch. */
async function addAll(world: World, database: string, writes: readonly (readonly string[])[], rng: Rng): Promise<void> {
  await catchUp(world, rng);
  const added = [];
  for (const sqls of writes) {
    // The library of real nodes is `quolite/client`, which has no outbox.
    const usesLibrary = rng.chance(0.5) && world.cluster instanceof SimulatedCluster;
    using plain = world.plain(database, usesLibrary ? "library" : "/outbox");
    const { id } = usesLibrary
      ? await addInLibrary(world, database, sqls, drawSetting(world, plain, rng), rng)
      : await askGuest<{ id: string }>(world, rng, urlOf("/outbox", database), { body: sqls });
    added.push({ id, expected: plain.runAtomically(sqls) });
  }
  const { rejected } = await askGuest<OutboxStatus>(world, rng, "/outbox/flush?timeout=50s");
  for (const { id, expected } of added) {
    const rejection = rejected.find((write) => write.id === id);
    world.compareOutcome(rejection === undefined ? {} : failedWith(rejection.error ?? ""), expected);
  }
  await askGuest(world, rng, "/outbox/rejected", { method: "DELETE" });
}

/** Lets half of a path's steps go through the outbox, in seeds whose nodes have a cluster key. */
function orOutbox(usual: Path | undefined, split: (sqls: readonly string[]) => (readonly string[])[]): Path {
  const path = present(usual, "the path exists");
  const run: Path["run"] = (world, step, rng) => {
    if (!world.has("table rules") || step.seed % 2 === 0) return path.run(world, step, rng);
    world.cluster.coverage.hit("path: outbox");
    return addAll(world, step.database, split(step.sqls), rng);
  };
  return { ...path, run };
}

/** Makes several writes, of which a later one may refer to a row or a column that it must not find. */
const inPairs = (sqls: readonly string[]): string[][] =>
  Array.from({ length: Math.ceil(sqls.length / 2) }, (_, pair) => sqls.slice(2 * pair, 2 * pair + 2));

/** These replace the paths of the same names, whose statements suit an outbox. */
export const outboxPaths: Record<string, Path> = {
  "execute in a transaction": orOutbox(rqlitePaths["execute in a transaction"], (sqls) => [sqls]),
  "request in a transaction": orOutbox(rqlitePaths["request in a transaction"], (sqls) => [sqls]),
  "library batch": orOutbox(libraryPaths["library batch"], (sqls) => [sqls]),
  "library calls": orOutbox(libraryPaths["library calls"], inPairs),
  "short writes": orOutbox(rqlitePaths["short writes"], (sqls) => sqls.map((sql) => [sql])),
};
