/**
 * Measures the cost of a new node for a cluster under writes: its database is copied, and no write should wait for
 * that.
 * `npm run bench -- catch-up [--megabytes 400 --runtime node|bun|deno|compiled --clients 16 --rows 1 --times 1]`
 * `--rows`: rows of each write. `--times`: number of new nodes, one after the other; each leaves again.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { catchUp, fillBig, type Writes } from "../../test/support/catch-up-run.ts";
import { ClusterProcess } from "../../test/support/cluster-process.ts";
import { runtimeNamed } from "../../test/support/server-process.ts";

const { values } = parseArgs({
  options: {
    megabytes: { type: "string", default: "400" },
    runtime: { type: "string", default: "node" },
    clients: { type: "string", default: "16" },
    rows: { type: "string", default: "1" },
    times: { type: "string", default: "1" },
  },
});
const runtime = runtimeNamed(values.runtime);
const megabytes = Number(values.megabytes);

const tempDir = mkdtempSync(join(tmpdir(), "quolite-catch-up-"));
const cluster = await ClusterProcess.form({ runtimes: [runtime, runtime], tempDir });
try {
  const leader = await cluster.leader();
  await fillBig(leader, megabytes);
  const told = ({ perSecond, slowestMs, slowMs }: Writes): string =>
    `${perSecond} writes/s, one in a hundred above ${Math.round(slowMs)} ms, the slowest ${Math.round(slowestMs)} ms`;
  for (let time = 0; time < Number(values.times); time++) {
    const joiner = await cluster.add(runtime);
    const clients = Number(values.clients);
    const { tookMs, during, before } = await catchUp(cluster, joiner, clients, undefined, Number(values.rows));
    console.log(
      `${runtime}: ${megabytes} MB in ${(tookMs / 1000).toFixed(1)} s (${Math.round((megabytes * 1000) / tookMs)} MB/s)\n` +
        `before it came  ${told(before)}\nmeanwhile       ${told(during)}`,
    );
    await fetch(`${leader.url}/remove`, { method: "DELETE", body: JSON.stringify({ id: joiner.id }) });
    await joiner.kill();
    joiner.wipe();
  }
} finally {
  await cluster.end();
  rmSync(tempDir, { recursive: true, force: true });
}
