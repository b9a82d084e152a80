import { gzipSync } from "node:zlib";
import { describe, test } from "vitest";
import { ask, startCluster } from "../../support/cluster-fixture.ts";
import { longRaftTimeouts } from "../../support/raft-timeouts.ts";
import { runtimesFor } from "../../support/tier.ts";
import { bytesMaxWithoutSetting, fileOf, routes, script, send, startThree, text, timeout } from "./large-bodies.ts";

/** Returns the script's database, as a separate node backs it up. */
async function databaseFile(): Promise<Buffer> {
  const node = (await startCluster(["bun"])).node(1);
  await ask(node, "/db/load", { method: "POST", body: script() } as RequestInit);
  return Buffer.from(await (await fetch(`${node.url}/db/backup`)).arrayBuffer());
}

describe.each(runtimesFor("bun"))("no node on %s keeps a second copy of a 200 MiB body", { timeout }, (runtime) => {
  if (runtime !== "bun")
    test("with glibc's default settings, loading a 200 MiB SQL script keeps only one copy plus freed memory", async () => {
      const [cluster, file] = [await startCluster([runtime, runtime, runtime], longRaftTimeouts), script()];
      for (const route of routes) await send(cluster, "/db/load?", file, route, file.length, bytesMaxWithoutSetting);
    });

  test("loading a gzipped 200 MiB SQL script keeps only one copy of it in each node's memory", async () => {
    const [cluster, file] = [await startThree(runtime), script()];
    // Level 0 makes the compressed body as long as the script.
    for (const [at, route] of routes.entries())
      await send(cluster, "/db/load?", gzipSync(file, { level: at % 2 }), route, file.length);
  });

  test("loading a 200 MiB SQL script into the pages of a dropped table keeps only one copy of it in the leader's memory", async () => {
    const [cluster, file] = [await startThree(runtime), script()];
    // The second load is logged as differences, which the leader converts for its followers while it still has the script.
    for (let left = 2; left > 0; left--) await send(cluster, "/db/load?", file, { via: "leader", hasLength: true });
  });

  test.each([
    ["CSV", () => fileOf("id,s\n", (id) => `${id},${text}`)],
    ["NDJSON", () => fileOf("", (id) => `{"id":${id},"s":"${text}"}`)],
  ])("importing 200 MiB of %s keeps only one copy of it in each node's memory", async (_, make) => {
    const [cluster, file] = [await startThree(runtime), make()];
    for (const route of routes) await send(cluster, "/db/import?table=t&", file, route);
  });

  test("loading a 200 MiB SQLite file keeps only one copy of it in each node's memory", async () => {
    const cluster = await startThree(runtime);
    const file = await databaseFile();
    // The default database comes first, because its file would replace the named ones.
    for (const route of routes.toSorted((one, other) => (one.database ?? "").localeCompare(other.database ?? "")))
      await send(cluster, "/db/load?", file, route);
  });
});
