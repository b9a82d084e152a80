/** The rows of a single node's table, in the order in which they run. */
import { join } from "node:path";
import { bigRows } from "../../test/support/disk-use.ts";
import { countBytes, execute, queryNumber } from "../../test/support/http-calls.ts";
import { databaseRows } from "./databases.ts";
import { filterByPattern, searchVectors } from "./extensions.ts";
import { idleResults, idleUse } from "./idle.ts";
import { drive } from "./load.ts";
import { insertLoads, insertSql, type NamedLoad, readLoads, scanLoad, updateLoad } from "./loads.ts";
import { type Bench, elapsedMs, median, type Result } from "./node.ts";
import { changes, watch } from "./streams.ts";
import { transactions } from "./transactions.ts";
import { type Row, yardsticks } from "./yardsticks.ts";

async function restart(bench: Bench, name: string, signal: "SIGTERM" | "SIGKILL"): Promise<readonly Result[]> {
  const tookMs: number[] = [];
  for (let round = 0; round < 3; round++) {
    const server = await bench.bigServer();
    await execute(server.url, ["CREATE TABLE IF NOT EXISTS bench_insert(id INTEGER PRIMARY KEY, name TEXT)"]);
    await drive(server.url, { path: "/db/execute", body: JSON.stringify([insertSql]), clients: 64, seconds: 2 });
    await server.end(signal);
    const again = await bench.start(join(bench.context.folder, "big"));
    bench.replaceBigServer(again);
    tookMs.push(again.readyMs);
  }
  return [
    {
      name,
      value: median(tookMs),
      unit: "ms",
      note: `from the spawn to /readyz 200; ${tookMs.map((ms) => Math.round(ms)).join(", ")}`,
    },
  ];
}

const loadRow = ({ name, run }: NamedLoad): Row<Bench> => ({
  name,
  needs: "url",
  run: async (bench) => [await run(bench, name)],
});

export const rows: readonly Row<Bench>[] = [
  ...yardsticks,
  {
    name: "cold-start",
    needs: "process",
    async run(bench) {
      const tookMs: number[] = [];
      for (let round = 0; round < 5; round++) {
        const server = await bench.start();
        tookMs.push(server.readyMs);
        await server.end("SIGKILL");
      }
      return [
        { name: "cold-start", value: median(tookMs), unit: "ms", note: "empty folder, from the spawn to /readyz 200" },
      ];
    },
  },
  {
    name: "idle",
    needs: "process",
    async run(bench) {
      const server = await bench.start();
      try {
        const [use] = await idleUse([server]);
        return use === undefined ? [] : idleResults("", use);
      } finally {
        await server.end("SIGKILL");
      }
    },
  },
  ...insertLoads.map(loadRow),
  loadRow(updateLoad),
  ...readLoads.map(loadRow),
  loadRow(scanLoad),
  { name: "transactions", needs: "url", run: transactions },
  { name: "watch", needs: "process", run: watch },
  { name: "changes", needs: "process", run: changes },
  { name: "vectors", needs: "process", run: searchVectors },
  { name: "regexp", needs: "process", run: filterByPattern },
  ...databaseRows,
  {
    name: "boot",
    needs: "process",
    async run(bench) {
      await bench.endFirst();
      const { tookMs, note } = await bench.boot();
      return [{ name: "boot", value: tookMs, unit: "ms", ...(note === undefined ? {} : { note }) }];
    },
  },
  {
    name: "count",
    needs: "process",
    async run(bench) {
      const { url } = await bench.bigServer();
      const tookMs: number[] = [];
      for (let round = 0; round < 5; round++) {
        tookMs.push(
          await elapsedMs(async () => {
            const count = await queryNumber(url, "SELECT count(*) FROM big");
            if (count !== bigRows) throw new Error(`count(*) says ${count}, ${bigRows} rows were put in`);
          }),
        );
      }
      return [{ name: "count", value: median(tookMs), unit: "ms", note: "count(*) of 4 M rows" }];
    },
  },
  {
    name: "backup",
    needs: "process",
    async run(bench) {
      const { url } = await bench.bigServer();
      let bytes = 0;
      const tookMs = await elapsedMs(async () => {
        bytes = await countBytes(`${url}/db/backup`);
      });
      return [{ name: "backup", value: tookMs, unit: "ms", note: `${Math.round(bytes / 1e6)} MB` }];
    },
  },
  { name: "restart-clean", needs: "process", run: (bench) => restart(bench, "restart-clean", "SIGTERM") },
  { name: "restart-crash", needs: "process", run: (bench) => restart(bench, "restart-crash", "SIGKILL") },
];
