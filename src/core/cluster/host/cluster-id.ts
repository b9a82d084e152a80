import type { Hasher, NodeId } from "../../base/mod.ts";
import type { Member } from "../../consensus/raft/mod.ts";

/** A first member of a cluster. */
export interface Founder {
  readonly id: NodeId;
  readonly address: string;
  /** Random for each data folder, so that no two clusters have the same ID. */
  readonly nonce: string;
  /** The cluster that it is in already. Absent: none. */
  readonly clusterId?: string | null;
}

/** Returns the ID of the cluster that these nodes found: 16 hexadecimal digits, the same on each of them. */
export function foundedClusterId(founders: readonly Founder[], hasher: Hasher): string {
  return hashOf(
    "founded",
    founders.map(({ id, address, nonce }) => [id, address, nonce]),
    hasher,
  );
}

/**
 * Returns the ID of a cluster whose members an operator has forced with `raft/peers.json`. The old ID would also match the nodes that
 * were left out, which may run as a cluster of their own. `nonce` belongs to this node, so it counts for a single member only.
 */
export function forcedClusterId(members: readonly Member[], nonce: string, hasher: Hasher): string {
  const kind = members.length === 1 ? `forced ${nonce}` : "forced";
  return hashOf(
    kind,
    members.map(({ id, address, voter }) => [id, address, voter]),
    hasher,
  );
}

type Row = readonly [NodeId, ...(string | boolean)[]];

function hashOf(kind: string, rows: readonly Row[], hasher: Hasher): string {
  const sorted = [...rows].sort(([left], [right]) => (left < right ? -1 : left > right ? 1 : 0));
  const text = JSON.stringify([kind, ...sorted]);
  return hasher.hash64(new TextEncoder().encode(text)).toString(16).padStart(16, "0");
}
