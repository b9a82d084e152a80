import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, onTestFinished, test, vi } from "vitest";
import { skippedCode } from "../../../scripts/check/steps.ts";
import { Crowd } from "../../support/crowd-clients.ts";
import { MemoryGroup } from "../../support/memory-group.ts";
import { post, workspace } from "../../support/node-fixture.ts";
import { commandFor, type RuntimeName, ServerProcess } from "../../support/server-process.ts";
import { skip } from "../../support/skip.ts";

interface Started {
  readonly environment: string;
  readonly line: readonly string[];
}

/** Starts a node in a group with so much memory. */
async function startWith(runtime: RuntimeName, memoryMb: number): Promise<Started | null> {
  const group = MemoryGroup.create(memoryMb * 1024 * 1024);
  if (group === null) return null;
  onTestFinished(() => group.remove());
  const dir = join(workspace(), "data");
  const server = await ServerProcess.start({ runtime, dir, under: group.under });
  onTestFinished(async () => void (await server.end("SIGKILL")));
  const { os }: { os: { pid: number } } = JSON.parse(await (await fetch(`${server.url}/status`)).text());
  const read = (name: string): string => readFileSync(`/proc/${os.pid}/${name}`, "utf8");
  return { environment: `\0${read("environ")}`, line: read("cmdline").split("\0") };
}

/** An option of the user, which comes last and wins. */
const ownOption = "--max-semi-space-size=8";

test.each<[runtime: RuntimeName, smallMb: number, ...settings: string[]]>([
  ["compiled", 128, "BUN_JSC_criticalGCMemoryThreshold=1", "BUN_JSC_gcMaxHeapSize=4194304"],
  [
    "node",
    192,
    "MALLOC_ARENA_MAX=1",
    "MALLOC_MMAP_THRESHOLD_=16384",
    `NODE_OPTIONS=--max-semi-space-size=2 --max-old-space-size=256 ${ownOption}`,
  ],
  [
    "deno",
    192,
    "MALLOC_ARENA_MAX=1",
    "MALLOC_MMAP_THRESHOLD_=16384",
    `DENO_V8_FLAGS=--max-semi-space-size=2,--max-old-space-size=96,${ownOption}`,
  ],
])(
  "with little memory, a node tunes the garbage collector and allocator of its runtime (%s)",
  async (runtime, smallMb, ...settings) => {
    vi.stubEnv("NODE_OPTIONS", ownOption);
    vi.stubEnv("DENO_V8_FLAGS", ownOption);
    const small = await startWith(runtime, smallMb);
    const ample = await startWith(runtime, 1024);
    if (small === null || ample === null) skip("no memory cgroup can be created");
    for (const setting of settings) {
      expect(small.environment).toContain(`\0${setting}\0`);
      expect(ample.environment).not.toContain(setting);
    }
    expect(small.line).toHaveLength(ample.line.length);
    expect(small.line[0]).toBe(ample.line[0]);
  },
);

test("a thousand unfinished requests don't crash a node with 192 MiB on Deno", async () => {
  const group = MemoryGroup.create(192 * 1024 * 1024);
  if (group === null) skip("no memory cgroup can be created");
  onTestFinished(() => group.remove());
  const server = await ServerProcess.start({
    runtime: "deno",
    dir: join(workspace(), "data"),
    under: group.under,
  });
  onTestFinished(async () => void (await server.end("SIGKILL")));
  const crowd = await Crowd.gather(server.port, 1_000);
  const { statuses } = await crowd.ask(
    () => `GET /readyz HTTP/1.1\r\nHost: x\r\nX-Long: ${"x".repeat(60_000)}`,
    1,
    5_000,
  );
  crowd.leave();
  expect(statuses[431]).toBeGreaterThan(0);
  expect((await fetch(`${server.url}/readyz`)).status).toBe(200);
});

test("the executable keeps 200 small transactions open with 128 MiB", async () => {
  const group = MemoryGroup.create(128 * 1024 * 1024) ?? skip("no memory cgroup can be created");
  onTestFinished(() => group.remove());
  const server = await ServerProcess.start({
    runtime: "compiled",
    dir: join(workspace(), "data"),
    flags: ["-tx-idle-max=5m"],
    under: group.under,
  });
  onTestFinished(async () => void (await server.end("SIGKILL")));
  await post(server.url, "/db/execute", ["CREATE TABLE t(a)"]);
  const requests = ["BEGIN CONCURRENT", "INSERT INTO t VALUES(1)"].map((sql) => ({ type: "execute", stmt: { sql } }));
  for (let count = 0; count < 200; count++) {
    const answer = await fetch(`${server.url}/v3/pipeline`, { method: "POST", body: JSON.stringify({ requests }) });
    expect(await answer.json()).toMatchObject({ baton: expect.any(String), results: [{ type: "ok" }, { type: "ok" }] });
  }
});

/** Returns the output of the script, or skips the test if this machine can't run it. */
async function greedyClients(...flags: readonly string[]): Promise<string> {
  const [node = "", ...script] = commandFor("node", "scripts/stress/greedy-clients.ts");
  const { stdout } = await promisify(execFile)(node, [...script, "--runtime=bun", ...flags]).catch((error) => {
    if (error.code === skippedCode) skip("no memory cgroup can be created");
    throw error;
  });
  return stdout;
}

test.for(["named-transactions", "temp-views"])(
  "a tenant that exhausts a 128 MiB node's memory with %s doesn't fail another tenant's requests",
  async (trial) => {
    const stdout = await greedyClients(`--only=${trial}`);
    expect(stdout).toMatch(/^\S+ .*x 200, .*not enough memory.*; neighbour: 200\nit lived$/m);
  },
);

test("bulk requests within the limits don't get a node with 128 MiB killed", async () => {
  const stdout = await greedyClients("--body=1990000", "--only=bulk,empty,parameters");
  expect(stdout).toMatch(/^bulk .* 1x 200\nempty .* 1x 200\nparameters .* 1x 503\nit lived$/m);
});
