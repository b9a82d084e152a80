/**
 * The rows of a cluster's table, in the order in which they run. Each load goes through the leader and through a
 * follower.
 */
import { catchUp } from "./catch-up-rows.ts";
import { type ClusterBench, placesWith } from "./cluster.ts";
import { failover, graceful } from "./failover-rows.ts";
import { idleResults, idleUse } from "./idle.ts";
import { insertLoads, readLoads, scanLoad, updateLoad } from "./loads.ts";
import type { Result } from "./node.ts";
import { type Row, yardsticks } from "./yardsticks.ts";

/** Returns the rows that can be compared with another server. */
export const loadRows = (nodes: number): readonly Row<Pick<ClusterBench, "run">>[] =>
  [...insertLoads, updateLoad, ...readLoads, scanLoad].flatMap((load) =>
    placesWith(nodes).map((place) => ({
      name: place === "leader" ? load.name : `${load.name}-${place}`,
      needs: "process",
      run: async (bench) => [await bench.run(load, place)],
    })),
  );

async function idle(bench: ClusterBench): Promise<readonly Result[]> {
  const members = [await bench.member("leader"), await bench.member("follower")].map(({ server }) => server);
  const alone = await bench.alone.server();
  const [leader, follower, one] = await idleUse(alone === null ? members : [...members, alone]);
  if (leader === undefined || follower === undefined) return [];
  return [...idleResults("", leader, one), ...idleResults("-follower", follower, one)];
}

export const clusterRows: readonly Row<ClusterBench>[] = [
  ...yardsticks,
  { name: "idle", needs: "process", run: idle },
  ...loadRows(3),
  { name: "failover", needs: "process", run: failover },
  { name: "graceful", needs: "process", run: graceful },
  { name: "catch-up", needs: "process", run: catchUp },
];
