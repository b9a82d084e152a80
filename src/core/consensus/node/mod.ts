/** consensus/node: one cluster node as a synchronous state machine around Raft: groups of writes, reads, checkpoints. */
export { ClusterNode, type NodeOptions } from "./cluster-node.ts";
export { ClusterState } from "./cluster-state.ts";
export type { CheckpointResult, LossReason, NodeEffect, RefusalReason } from "./node-effect.ts";
export type { NodeEvent, ReadConsistency, ReadLevel, Recovered } from "./node-event.ts";
export { UncommittedItems } from "./node-log.ts";
