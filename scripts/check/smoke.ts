/**
 * Tests a newcomer's first minute: start a node in an empty directory, send SQL, kill it, start it again, find everything,
 * stop it. On Windows it only kills the node, because no signal stops a process gracefully there.
 * `node scripts/check/smoke.ts [--runtime node|bun|deno|compiled] [--binary FILE]` FILE: an executable other than `dist/quolite`.
 */
import { strict as assert } from "node:assert";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { countBytes, execute, query, queryNumber } from "../../test/support/http-calls.ts";
import { isWindows, runtimeNamed, ServerProcess } from "../../test/support/server-process.ts";

const { values } = parseArgs({
  options: { runtime: { type: "string", default: "compiled" }, binary: { type: "string" } },
});
const runtime = runtimeNamed(values.runtime);
const binary = values.binary === undefined ? {} : { binary: resolve(values.binary) };
const tempDir = mkdtempSync(join(tmpdir(), "quolite-smoke-"));
const dir = join(tempDir, "data");
let server: ServerProcess | null = null;
try {
  server = await ServerProcess.start({ runtime, dir, workingDir: tempDir, ...binary });
  console.log(`${runtime}: ready ${Math.round(server.readyMs)} ms after the start`);
  await execute(server.url, ["CREATE TABLE foo(id INTEGER NOT NULL PRIMARY KEY, name TEXT)"]);
  for (let i = 0; i < 20; i++) await execute(server.url, [`INSERT INTO foo(name) VALUES("fiona ${i}")`]);
  assert.equal(
    await query(server.url, "SELECT * FROM foo WHERE id = 7"),
    `{"results":[{"columns":["id","name"],"types":["integer","text"],"values":[[7,"fiona 6"]]}]}`,
  );
  await server.end("SIGKILL");
  server = await ServerProcess.start({ runtime, dir, workingDir: tempDir, ...binary });
  console.log(`${runtime}: ready again ${Math.round(server.readyMs)} ms after its plug was pulled`);
  assert.equal(await queryNumber(server.url, "SELECT count(*) FROM foo"), 20);
  assert.match(await query(server.url, "PRAGMA integrity_check"), /"values":\[\["ok"\]\]/);
  assert.ok((await countBytes(`${server.url}/db/backup`)) >= 8192);
  console.log(`${runtime}: every row there`);
  if (!isWindows) {
    assert.equal(await server.end("SIGTERM"), 0, `SIGTERM must end it with 0; it said:\n${server.output}`);
    console.log(`${runtime}: stopped cleanly`);
  }
} finally {
  await server?.end("SIGKILL");
  rmSync(tempDir, { recursive: true, force: true, maxRetries: 10 });
}
