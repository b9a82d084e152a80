import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { post, startNode, workspace } from "../../support/node-fixture.ts";
import { ServerProcess } from "../../support/server-process.ts";

/** The second node's runtime. The runtimes must respect each other's locks, too. */
const pairs = [
  ["node", "node"],
  ["node", "bun"],
  ["bun", "deno"],
  ["deno", "node"],
] as const;

describe.each(pairs)("a data directory in use by a node on %s", (first, second) => {
  test(`a node on ${second} can't open a data directory that is in use, but can after its owner is killed`, async () => {
    const dir = join(workspace(), "data");
    const owner = await startNode(first, dir);
    const { url } = owner;
    await post(url, "/db/execute", ["CREATE TABLE t (a)", "INSERT INTO t VALUES (1)"]);
    await fetch(`${url}/status`);
    await expect(ServerProcess.start({ runtime: second, dir })).rejects.toThrow(
      /failed to open store: .*data: already in use/,
    );
    expect(await post(url, "/db/execute", ["INSERT INTO t VALUES (2)"])).toContain('"rows_affected":1');
    await owner.end("SIGKILL");
    const heir = await startNode(second, dir);
    expect(await post(heir.url, "/db/query", ["SELECT a FROM t"])).toContain("[[1],[2]]");
  });
});
