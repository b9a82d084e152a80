/**
 * Compiles the executable for arm64 to machine code and tests it, both in an emulator: a write, a restart after SIGKILL, a cluster of two.
 * `node scripts/check/smoke-arm64.ts` Without `qemu-aarch64-static`, the libraries of arm64 or Bun for it, it says so, and does nothing.
 */
import { strict as assert } from "node:assert";
import { spawnSync } from "node:child_process";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePort } from "../../test/support/free-port.ts";
import { execute, queryNumber } from "../../test/support/http-calls.ts";
import { ServerProcess } from "../../test/support/server-process.ts";
import { skip } from "./steps.ts";

const program = "qemu-aarch64-static";
const libraries = "/usr/aarch64-linux-gnu";
if (spawnSync(program, ["--version"]).error !== undefined || !existsSync(libraries))
  skip(`arm64: nothing was tested, because ${program} or ${libraries} is missing`);
/** The Cortex-A53 of a Raspberry Pi 3 has the fewest instructions. */
const emulator = { program, args: ["-cpu", "cortex-a53", "-L", libraries] };
const compile = join(import.meta.dirname, "../build/compile.ts");
const under = [program, ...emulator.args].join(" ");
const { status, stdout, stderr } = spawnSync(process.execPath, [compile, "--target", "linux-arm64", "--under", under], {
  encoding: "utf8",
});
if (status !== 0 && stderr.includes("npm pack"))
  skip(`arm64: nothing was tested, because Bun for arm64 can't be had here:\n${stderr}`);
assert.equal(status, 0, stderr);
console.log(stdout.trimEnd());
const tempDir = mkdtempSync(join(tmpdir(), "quolite-arm64-"));
const binary = join(import.meta.dirname, "../../dist/quolite-linux-arm64");
const ports = { http: await freePort(), raft: await freePort() };
const common = { runtime: "compiled", binary, emulator, readyTimeoutMs: 100_000 } as const;
/** An emulated node may be silent for a second. */
const timeouts = ["-raft-heartbeat-timeout", "10s", "-raft-election-timeout", "10s"];
const start = (): Promise<ServerProcess> =>
  ServerProcess.start({ ...common, dir: join(tempDir, "one"), flags: timeouts, ports });
const servers: ServerProcess[] = [];
try {
  const first = await start();
  servers.push(first);
  console.log(`arm64: ready ${Math.round(first.readyMs)} ms after the start`);
  await execute(first.url, ["CREATE TABLE foo(name TEXT)", "INSERT INTO foo VALUES('fiona')"]);
  await first.end("SIGKILL");
  const again = await start();
  servers.push(again);
  assert.equal(await queryNumber(again.url, "SELECT count(*) FROM foo"), 1);
  console.log("arm64: its row is there after SIGKILL and a restart");
  const flags = [...timeouts, "-join", `localhost:${ports.raft}`];
  const second = await ServerProcess.start({ ...common, dir: join(tempDir, "two"), flags });
  servers.push(second);
  await execute(second.url, ["INSERT INTO foo VALUES('declan')"]);
  assert.equal(await queryNumber(second.url, "SELECT count(*) FROM foo", "?level=linearizable"), 2);
  console.log("arm64: a second node has joined, and both rows are there");
} finally {
  for (const server of servers) await server.end("SIGKILL");
  rmSync(tempDir, { recursive: true, force: true });
}
