/** Records what a test file costs. On a busy machine its duration says little, so this counts CPU time, also that of its processes. */
import { appendFileSync, existsSync, readFileSync } from "node:fs";
import { afterAll, expect } from "vitest";
import { ServerProcess } from "./server-process.ts";

const ticksPerSecond = 100;

/** Only Linux reports the time of the child processes that have ended. */
function cpuSeconds(): number {
  const { user, system } = process.cpuUsage();
  const stat = existsSync("/proc/self/stat") ? readFileSync("/proc/self/stat", "utf8") : "";
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  const [childUserTicks = 0, childSystemTicks = 0] = fields.slice(13, 15).map(Number);
  return (user + system) / 1e6 + (childUserTicks + childSystemTicks) / ticksPerSecond;
}

const costsFile = process.env.QUOLITE_COSTS_FILE;
const before = { cpuSeconds: cpuSeconds(), nodes: ServerProcess.startedCount, atMs: performance.now() };

afterAll(() => {
  if (costsFile === undefined) return;
  const columns = [
    (cpuSeconds() - before.cpuSeconds).toFixed(1),
    ((performance.now() - before.atMs) / 1000).toFixed(1),
    ServerProcess.startedCount - before.nodes,
    expect.getState().testPath?.slice(process.cwd().length + 1),
  ];
  appendFileSync(costsFile, `${columns.join("\t")}\n`);
});
