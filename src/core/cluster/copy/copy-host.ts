import type { NodeId } from "../../base/mod.ts";
import type { ClusterNode, ClusterState, NodeEvent } from "../../consensus/node/mod.ts";
import type { Message } from "../../consensus/raft/mod.ts";
import type { Network } from "../../peers/transport/mod.ts";
import type { FrameHistory } from "../../storage/threads/mod.ts";
import type { ToBackground } from "../../storage/work/mod.ts";
import type { SnapshotServer } from "../replication/mod.ts";

/** What this module needs of the running node. `NodeHost` implements it. */
export interface CopyHost {
  readonly node: ClusterNode;
  readonly cluster: ClusterState;
  readonly network: Network;
  readonly snapshots: SnapshotServer;
  /** Available once the log is recovered. */
  readonly store: { readonly history: FrameHistory };
  readonly disk: { readonly problem: string | null };
  readonly isOpen: boolean;
  readonly clusterId: string | null;
  readonly databaseBytes: number;
  readonly space: { readonly roomBytes: number };
  nowMs(): number;
  dispatch(event: NodeEvent): void;
  receive(message: Message, batch: null): void;
  peerGone(id: NodeId): void;
  toBackground(message: ToBackground): void;
}
