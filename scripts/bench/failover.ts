/**
 * Measures how long a cluster of three takes no writes when its leader is killed or stopped, under load on the other
 * two.
 * `npm run failover [-- --runs 20 --runtime node|bun|deno|compiled --how kill|stop|both]`
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { ClusterProcess } from "../../test/support/cluster-process.ts";
import { failoverGap, type Gap, type LeaderEnd, prepareFailover } from "../../test/support/failover-gap.ts";
import { runtimeNamed } from "../../test/support/server-process.ts";

const { values } = parseArgs({
  options: {
    runs: { type: "string", default: "20" },
    runtime: { type: "string", default: "node" },
    how: { type: "string", default: "both" },
  },
});
const runs = Number(values.runs);
const runtime = runtimeNamed(values.runtime);
const ways: readonly LeaderEnd[] = values.how === "both" ? ["kill", "stop"] : [values.how === "stop" ? "stop" : "kill"];
/** Twice the heartbeat and election timeouts. */
const killLimitMs = 4_000;
const stopLimitMs = 100;

function tell(how: LeaderEnd, gaps: readonly Gap[]): void {
  const sorted = gaps.map(({ gapMs }) => gapMs).sort((left, right) => left - right);
  const [min = 0, median = 0, max = 0] = [0, Math.floor(sorted.length / 2), sorted.length - 1].map((at) => sorted[at]);
  const failures = gaps.flatMap((gap) => gap.failures);
  const limitMs = how === "kill" ? killLimitMs : stopLimitMs;
  const within = sorted.filter((gapMs) => gapMs <= limitMs).length;
  console.log(
    `${runtime}, ${how}: min ${Math.round(min)} ms, median ${Math.round(median)} ms, max ${Math.round(max)} ms; ` +
      `${within} of ${gaps.length} within ${limitMs} ms; ${failures.length} failed writes of ` +
      `${gaps.reduce((sum, { writes }) => sum + writes, failures.length)}`,
  );
  for (const failure of new Set(failures)) console.log(`  ${failure.trim()}`);
}

const home = mkdtempSync(join(tmpdir(), "quolite-failover-"));
const cluster = await ClusterProcess.form({ runtimes: [runtime, runtime, runtime], home });
try {
  await prepareFailover(cluster);
  for (const how of ways) {
    const gaps: Gap[] = [];
    for (let run = 1; run <= runs; run++) {
      const gap = await failoverGap(cluster, how);
      gaps.push(gap);
      console.log(`${how} ${run}: ${Math.round(gap.gapMs)} ms, ${gap.failures.length} of ${gap.writes} writes failed`);
    }
    tell(how, gaps);
  }
} finally {
  await cluster.end();
  rmSync(home, { recursive: true, force: true });
}
