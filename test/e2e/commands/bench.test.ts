import { spawnSync } from "node:child_process";
import { expect, test } from "vitest";
import { postOf, startNode } from "../../support/node-fixture.ts";
import { commandFor } from "../../support/server-process.ts";
import { anyRuntime, runtimesFor } from "../../support/tier.ts";

test("quolite bench runs its statements and reports throughput and latency on each runtime", async () => {
  const { port, url } = await startNode(anyRuntime);
  for (const runtime of runtimesFor("bun")) await measure(runtime, port, url);
});

async function measure(runtime: "node" | "bun" | "deno", port: number, url: string): Promise<void> {
  const [program = "", ...args] = commandFor(runtime, `src/runtime/${runtime}/main.ts`);
  const bench = (...line: string[]) => {
    const { status, stdout } = spawnSync(program, [...args, "bench", "-a", `127.0.0.1:${port}`, ...line], {
      encoding: "utf8",
    });
    return { status, lines: stdout.split("\n") };
  };
  const insert = `INSERT INTO ${runtime}(name) VALUES('fiona')`;
  const duration = String.raw`\d+(?:\.\d+)?(?:µs|ms|s)`;
  expect(
    bench("-o", `CREATE TABLE ${runtime}(name)`, "-n", "20", "-b", "3", "-c", "4", "-m", "10", "-x", insert),
  ).toEqual({
    status: 0,
    lines: [
      `Test target: http://127.0.0.1:${port}/db/execute?transaction`,
      expect.stringMatching(`^10 requests completed in ${duration}$`),
      expect.stringMatching(`^20 requests completed in ${duration}$`),
      expect.stringMatching(`^Total duration: ${duration}$`),
      expect.stringMatching(/^Requests\/sec: \d+\.\d\d$/),
      expect.stringMatching(/^Statements\/sec: \d+\.\d\d$/),
      expect.stringMatching(`^Latency: p50 ${duration}, p90 ${duration}, p99 ${duration}, max ${duration}$`),
      "",
    ],
  });
  expect(bench("-q", "-n", "5", insert)).toMatchObject({
    status: 0,
    lines: expect.arrayContaining([expect.stringMatching(`^Queued tester wait request took ${duration}$`)]),
  });
  const counted = await fetch(`${url}/db/query`, postOf([`SELECT count(*) FROM ${runtime}`]));
  expect(await counted.text()).toContain('"values":[[65]]');
  expect(bench("SELECT * FROM nowhere")).toMatchObject({
    status: 1,
    lines: expect.arrayContaining(["failed to run test: received error: no such table: nowhere"]),
  });
}
