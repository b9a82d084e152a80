import { describe, expect, test } from "vitest";
import { ask } from "../../support/cluster-fixture.ts";
import { postOf } from "../../support/node-fixture.ts";
import { runtimesFor } from "../../support/tier.ts";
import { firstInCi } from "../../support/variants.ts";
import { routes, script, send, startThree, timeout } from "./large-bodies.ts";

describe.each(runtimesFor("bun"))("no node on %s keeps a second copy of a 200 MiB body", { timeout }, (runtime) => {
  test("loading a 200 MiB SQL script keeps only one copy of it in each node's memory", async () => {
    const [cluster, file] = [await startThree(runtime), script()];
    const ownRoutes = firstInCi(routes);
    for (const route of ownRoutes) await send(cluster, "/db/load?", file, route);
    // The writer has its usual page caches again.
    const write = postOf(["CREATE TABLE other(x)", "PRAGMA cache_size"]);
    for (const query of ["", `?db=${ownRoutes.at(-1)?.database}`])
      expect((await ask(await cluster.leader(), `/db/request${query}`, write)).text).toContain('"values":[[-16384]]');
  });
});
