import { nodeSizes } from "../../../src/core/cluster/host/mod.ts";
import type { Rng } from "../../support/rng.ts";
import type { NodeOptions } from "../harness/simulated-node.ts";
import type { LineShape } from "../harness/slow-line.ts";

const kibibyte = 1024;

export interface EdgeOptions {
  /** The role of the last node, the *device*, which is behind a slow link and a NAT. */
  readonly device: "replica" | "voter";
  /** Number of other nodes, all of which vote. */
  readonly hubs: number;
  /** Whether each of them is behind such a link too. Otherwise they share a LAN. */
  readonly isSpread: boolean;
  readonly down: LineShape;
  readonly up: LineShape;
}

export function drawEdgeOptions(rng: Rng): EdgeOptions {
  const device = rng.pick(["replica", "replica", "voter", "voter"] as const);
  const isSpread = device === "voter" && rng.chance(0.6);
  const kilobitsPerSecond = isSpread ? rng.pick([1000, 2000, 5000]) : rng.pick([256, 512, 1000, 2000]);
  const down = {
    bytesPerMs: kilobitsPerSecond / 8,
    latencyMs: rng.pick([10, 75, 300]),
    bufferBytes: rng.pick([32, 256, 512]) * kibibyte,
    pieceBytes: rng.pick([4, 16]) * kibibyte,
  };
  const up = { ...down, bytesPerMs: Math.max(256 / 8, down.bytesPerMs / (isSpread ? 1 : rng.pick([1, 4, 8]))) };
  return { device, hubs: device === "voter" ? 2 : rng.pick([1, 1, 3]), isSpread, down, up };
}

/** A small log, so that little data shows whether it is bounded. */
export const edgeSizes = nodeSizes({ logSegmentBytes: 256 * kibibyte }, Number.POSITIVE_INFINITY);

/** Returns a healthy machine whose node has the default timeouts. */
export const edgeNode = (name: string): NodeOptions => ({
  name,
  flags: [`-node-id=${name}`, `-http-addr=${name}:4001`, "-http-threads=0"],
  voterFlags: [],
  sizes: edgeSizes,
  sectorBytes: 4096,
  diskTempo: { callMs: 0.001, syncMs: 0.5, stallChance: 0, bytesPerMs: 1000 * kibibyte },
  networkTempo: { delayMs: 1 },
  messages: { usualMs: 0.2, longMs: 5, longChance: 0.01 },
  clockMs: 0.0005,
  clockRate: 1,
});
