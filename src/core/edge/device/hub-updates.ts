import { logIndex, type NodeId, term } from "../../base/mod.ts";
import type { NodeHost } from "../../cluster/host/mod.ts";
import type { Message } from "../../consensus/raft/mod.ts";
import type { GuestPosition, HubUpdate } from "../../peers/wire/mod.ts";

export function positionOf(host: NodeHost, isBusy: boolean): GuestPosition {
  const { clusterId, cluster, node, store, copy } = host;
  const idleState = copy.needsReplacement ? "contradicted" : "ready";
  return {
    clusterId,
    currentTerm: cluster.term,
    index: node.commitIndex,
    term: node.commitTerm,
    checksum: store.history.shape.checksum,
    state: isBusy ? "busy" : idleState,
  };
}

/** Turns the answer to `follow` into the message that a leader would have sent, so that a guest stores it as any follower does. */
export function messageOf(update: HubUpdate, position: GuestPosition, from: NodeId, to: NodeId): Message {
  const { news } = update;
  const envelope = { from, to, term: update.term };
  if (news.type === "snapshot") return { type: "install-snapshot", ...envelope, snapshot: news.snapshot };
  const common = { type: "append-entries", ...envelope, leaderCommit: update.commitIndex, round: 0 } as const;
  if (news.type === "entries")
    return { ...common, prevLogIndex: position.index, prevLogTerm: position.term, entries: news.entries };
  // All logs match at index 0, so this heartbeat fits whatever the guest has stored since it asked.
  const entries = { first: logIndex(1), runs: [], bytes: [], configurations: [] };
  return { ...common, prevLogIndex: logIndex(0), prevLogTerm: term(0), entries };
}
