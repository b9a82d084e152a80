import type { Hasher } from "../../../src/core/base/mod.ts";
import { InspectedDir } from "../../../src/core/storage/inspection/mod.ts";
import type { FaultyFiles } from "../../support/faulty-files.ts";
import type { Rng } from "../../support/rng.ts";
import type { SimulatedNode } from "../harness/simulated-node.ts";
import type { Simulation } from "../harness/simulation.ts";

/** Cuts the power of a node whose memory card has confirmed writes that it has not stored. */
export function failCard(sim: Simulation, rng: Rng, node: SimulatedNode): void {
  node.powerOff();
  const lost = node.disk.loseSyncedBlocks(rng.random, rng.pick([0.05, 0.3, 1]));
  sim.line(node.name, `loses ${lost.length} synced blocks of ${[...new Set(lost.map(({ path }) => path))]}`);
}

/** Starts a sole voter as its operator would: from an older image if `quolite check` finds damage. */
export function startChecked(hub: SimulatedNode, image: FaultyFiles, hasher: Hasher): void {
  const dir = InspectedDir.open(hub.disk.clone(), hub.dir, hasher);
  if (!dir.ok || dir.value.damagedPages().size > 0) hub.restore(image);
  hub.start();
}
