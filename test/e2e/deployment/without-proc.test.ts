/** macOS and Windows have no /proc, /sys or /dev/shm. */
import { type SpawnSyncReturns, spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { execute, queryNumber } from "../../support/http-calls.ts";
import { workspace } from "../../support/node-fixture.ts";
import { commandFor, ServerProcess } from "../../support/server-process.ts";

// The new /dev has only the devices that macOS has too.
const hide = `for folder in /proc /sys /dev; do mount -t tmpfs none $folder || exit; done
mknod /dev/null c 1 3 && mknod /dev/urandom c 1 9 && exec "$0" "$@"`;
const under = ["unshare", "--mount", "sh", "-c", hide];
const canHide = spawnSync("unshare", [...under.slice(1), "true"]).status === 0;

/** Runs the directory's `app.mjs` on Node. */
function runHidden(tempDir: string): SpawnSyncReturns<string> {
  const command = [...under.slice(1), ...commandFor("node", "app.mjs", tempDir)];
  return spawnSync("unshare", command, { cwd: tempDir, encoding: "utf8", timeout: 60_000 });
}

test.skipIf(!canHide)("a node works without /proc, /sys and /dev/shm", async () => {
  const server = await ServerProcess.start({ runtime: "node", dir: join(workspace(), "data"), under });
  onTestFinished(async () => {
    await server.end("SIGKILL");
  });
  await execute(server.url, ["CREATE TABLE t (n)", "INSERT INTO t VALUES (7)"]);
  expect(await queryNumber(server.url, "SELECT n FROM t")).toBe(7);
  for (const path of ["status", "metrics", "debug/vars", "db/backup"]) {
    const response = await fetch(`${server.url}/${path}`);
    await response.arrayBuffer();
    expect(response.status, path).toBe(200);
  }
  expect(await server.end("SIGTERM")).toBe(0);
});

test.skipIf(!canHide)("the embedded library works without /proc, /sys and /dev/shm", () => {
  const tempDir = workspace();
  writeFileSync(
    join(tempDir, "app.mjs"),
    `import { open } from "${new URL("../../../src/runtime/node/library.ts", import.meta.url)}";
    for (const options of [{ memory: true }, { dir: "data" }]) {
      const db = await open(options);
      await db.execute("CREATE TABLE t AS SELECT 7 AS n");
      console.log(JSON.stringify(await db.query("SELECT n FROM t")));
      await db.close();
    }`,
  );
  const { status, stdout, stderr } = runHidden(tempDir);
  expect({ status, stdout }, stderr).toEqual({ status: 0, stdout: '[{"n":7}]\n[{"n":7}]\n' });
});

test.skipIf(!canHide)("an unknown memory limit does not shrink the heaps of Node's threads", () => {
  const tempDir = workspace();
  writeFileSync(
    join(tempDir, "app.mjs"),
    `import { threadsOf } from "${new URL("../../../src/runtime/node/workers.ts", import.meta.url)}";
    const report = "const t = require('node:worker_threads'); t.parentPort.postMessage(t.resourceLimits.maxYoungGenerationSizeMb)";
    threadsOf(report)({ message: (size) => console.log(String(size)), error: console.error, ended() {} });`,
  );
  const { stdout, stderr } = runHidden(tempDir);
  expect(Number(stdout), stderr).toBeGreaterThan(4);
});
