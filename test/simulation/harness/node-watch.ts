import { ClusterNode, type NodeEffect, type NodeEvent } from "../../../src/core/consensus/node/mod.ts";

type Hear = (node: ClusterNode, event: NodeEvent, effects: readonly NodeEffect[]) => void;

let listener: Hear | null = null;
const handle = ClusterNode.prototype.handle;

ClusterNode.prototype.handle = function (event) {
  const effects = handle.call(this, event);
  listener?.(this, event, effects);
  return effects;
};

/** Calls `hear` after every step of every node's state machine. The nodes do not notice. */
export function watchNodes(hear: Hear | null): void {
  listener = hear;
}
