import type { StoredDatabase } from "./inspector.ts";

interface StoppedNode {
  readonly name: string;
  readonly stored: StoredDatabase | null;
}

interface Difference {
  readonly message: string;
  /** Whether a write that reached only one of the two nodes before they stopped may explain it. */
  readonly mayBeLag: boolean;
}

/** Compares each pair of databases, and returns the most serious difference, or null. All nodes have had the entry `settledIndex`. */
export function compareDatabases(nodes: readonly StoppedNode[], settledIndex: number): Difference | null {
  // Each node is also paired with itself, so that a single node without a database is reported.
  const differences = nodes.flatMap((left, at) =>
    nodes.slice(at).flatMap((right) => comparePair(left, right, settledIndex) ?? []),
  );
  return differences.find(({ mayBeLag }) => !mayBeLag) ?? differences[0] ?? null;
}

function comparePair(left: StoppedNode, right: StoppedNode, settledIndex: number): Difference | null {
  const [one, other] = [left.stored, right.stored];
  if (one === null || other === null)
    return { message: `${(one === null ? left : right).name} has no database`, mayBeLag: false };
  if (Buffer.compare(one.bytes, other.bytes) === 0) return null;
  const sizes = [left, right].map(
    ({ name, stored }) => `${name}: ${stored?.bytes.length} bytes at entry ${stored?.index}`,
  );
  const at = one.bytes.findIndex((byte, position) => byte !== other.bytes[position]);
  return {
    message: `${sizes.join("; ")}; they part at byte ${at}`,
    mayBeLag: one.index !== other.index && Math.min(one.index, other.index) >= settledIndex,
  };
}
