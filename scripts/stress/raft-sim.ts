/**
 * Runs random clusters without engines and HTTP: thousands of them in the time of one whole simulation.
 * `npm run stress -- raft-sim --seed 42` prints the events of one seed, `--seeds 1000 [--from 1]` runs many.
 * `--nodes` runs the node's state machine around Raft instead of Raft alone.
 */
import { parseArgs } from "node:util";
import { RandomCluster } from "../../test/simulation/raft/random-cluster.ts";
import { RandomNodes } from "../../test/unit/consensus/node/random-nodes.ts";

const { values } = parseArgs({
  options: {
    seed: { type: "string" },
    seeds: { type: "string", default: "1000" },
    from: { type: "string", default: "1" },
    nodes: { type: "boolean", default: false },
  },
});

function run(seed: number, trace: ((line: string) => void) | null): void {
  if (values.nodes) new RandomNodes(seed, trace).run(200);
  else new RandomCluster(seed, trace).run(300);
}

if (values.seed !== undefined) run(Number(values.seed), console.log);
else {
  const from = Number(values.from);
  const end = from + Number(values.seeds);
  for (let seed = from; seed < end; seed++) {
    try {
      run(seed, null);
    } catch (error) {
      throw new Error(`seed ${seed}: ${error instanceof Error ? error.message : error}`, { cause: error });
    }
  }
  console.log(`seeds ${from} to ${end - 1}: every property held`);
}
