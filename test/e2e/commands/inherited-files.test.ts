import { spawnSync } from "node:child_process";
import { closeSync, openSync, readFileSync, readlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { compiledProgram } from "../../support/compiled-program.ts";
import { freePort } from "../../support/free-port.ts";
import { workspace } from "../../support/node-fixture.ts";
import { pretendedLimit } from "../../support/pretended-limit.ts";
import { ServerProcess } from "../../support/server-process.ts";

test("the executable reads a file that it has inherited as a descriptor", async () => {
  const tempDir = workspace();
  const users = join(tempDir, "users.json");
  writeFileSync(users, "no JSON");
  const addresses = [`-http-addr=localhost:${await freePort()}`, `-raft-addr=localhost:${await freePort()}`];
  const descriptor = openSync(users, "r");
  const { stderr } = spawnSync(compiledProgram, [...addresses, "-auth=/dev/fd/3", join(tempDir, "data")], {
    stdio: ["ignore", "ignore", "pipe", descriptor],
    encoding: "utf8",
    timeout: 60_000,
  });
  closeSync(descriptor);
  expect(stderr).toContain("/dev/fd/3: JSON syntax error");
});

/** Starts the executable under a command, and returns its directory in /proc. */
async function startUnder(under: readonly string[]): Promise<string> {
  const server = await ServerProcess.start({ runtime: "compiled", dir: join(workspace(), "data"), under });
  onTestFinished(async () => void (await server.end("SIGKILL")));
  const { os }: { os: { pid: number } } = JSON.parse(await (await fetch(`${server.url}/status`)).text());
  return `/proc/${os.pid}`;
}

const onLinux = test.runIf(process.platform === "linux");

onLinux.for([3, 9])(
  "the executable keeps the inherited file descriptor %i open although no argument refers to it",
  async (number) => {
    const lock = join(workspace(), "lock");
    const dir = await startUnder(["sh", "-c", `exec "$@" ${number}>"$0"`, lock]);
    expect(readlinkSync(`${dir}/fd/${number}`)).toBe(lock);
    expect(readFileSync(`${dir}/environ`, "utf8")).toContain("BUN_JSC_gcMaxHeapSize=");
  },
);

onLinux(
  "the executable tunes its garbage collector for 128 MiB even if it has an inherited file descriptor",
  async () => {
    const limit = pretendedLimit("parent/own/memory.max", 128 * 1024 * 1024);
    const dir = await startUnder([...limit, "sh", "-c", `LOG=/dev/fd/3 NAME=größe exec "$@" 3>/dev/null`, "sh"]);
    expect(readFileSync(`${dir}/environ`, "utf8")).toContain("BUN_JSC_criticalGCMemoryThreshold=1");
    expect(readFileSync(`${dir}/environ`, "utf8").split("\0")).toContain("NAME=größe");
    expect(readlinkSync(`${dir}/fd/3`)).toBe("/dev/null");
  },
);
