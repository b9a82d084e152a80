import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { post, workspace } from "../../support/node-fixture.ts";
import { pretendedLimit } from "../../support/pretended-limit.ts";
import { ServerProcess } from "../../support/server-process.ts";

test.for([
  ["node", "MALLOC_ARENA_MAX=1"],
  ["deno", "DENO_V8_FLAGS=--max-semi-space-size=2,--max-old-space-size=64"],
  ["compiled", "BUN_JSC_criticalGCMemoryThreshold=1"],
] as const)("a node sizes and tunes itself for memory.high of a parent cgroup (%s)", async ([runtime, setting]) => {
  const under = pretendedLimit("parent/memory.high", 128 * 1024 * 1024);
  const server = await ServerProcess.start({ runtime, dir: join(workspace(), "data"), under });
  onTestFinished(async () => void (await server.end("SIGKILL")));
  expect.soft(readFileSync(`/proc/${server.pid}/environ`, "utf8").split("\0")).toContain(setting);
  expect(await post(server.url, "/db/query", ["SELECT 1".padEnd(3_000_000)])).toContain("request body is larger than");
});

test("-memory-max overrides memory.high", async () => {
  const under = pretendedLimit("parent/memory.high", 64 * 1024 * 1024);
  const flags = ["-memory-max", "1GiB"];
  const server = await ServerProcess.start({ runtime: "node", dir: join(workspace(), "data"), under, flags });
  onTestFinished(async () => void (await server.end("SIGKILL")));
  expect(await post(server.url, "/db/query", ["SELECT 7".padEnd(4_000_000)])).toContain("[[7]]");
});
