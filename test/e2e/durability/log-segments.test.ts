import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { post, startNode, workspace } from "../../support/node-fixture.ts";
import { anyRuntime } from "../../support/tier.ts";

const mib = 1024 * 1024;

test("-raft-log-segment keeps the log files small, and can change between restarts", async () => {
  const dir = join(workspace(), "data");
  const logBytes = (): number =>
    readdirSync(join(dir, "log")).reduce((sum, name) => sum + statSync(join(dir, "log", name)).size, 0);
  const row = `INSERT INTO t VALUES(hex(randomblob(${mib})))`;
  const small = await startNode(anyRuntime, dir, ["-raft-log-segment", String(mib)]);
  await post(small.url, "/db/execute", ["CREATE TABLE t(a)"]);
  expect(logBytes()).toBeLessThanOrEqual(4 * mib);
  // Larger than a file of the log.
  expect(await post(small.url, "/db/execute", [row, row, row])).not.toContain("error");
  await small.end("SIGKILL");
  const large = await startNode(anyRuntime, dir);
  expect(await post(large.url, "/db/execute", [row])).not.toContain("error");
  expect(await post(large.url, "/db/query", ["SELECT count(*), min(length(a)) FROM t"])).toContain(`[[4,${2 * mib}]]`);
  expect(await large.end("SIGTERM")).toBe(0);
});
