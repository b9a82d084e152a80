/** Linearizable reads by ReadIndex (thesis §6.4). */
import type { NodeId, RequestId } from "../../base/mod.ts";
import type { ReadRequester } from "./interface.ts";
import { hasMajority } from "./progress.ts";
import { heartbeat } from "./replication.ts";
import type { Leader, Server } from "./state.ts";

/** Starts a read that must see every write acknowledged before it (thesis §6.4). */
export function requestRead(server: Server, request: RequestId, requester: ReadRequester | null): void {
  const leader = server.role;
  if (leader.name !== "leader") server.refuse(request, "not leader");
  else if (requester !== null && server.hasCommittedInTerm && formsMajority(server, requester)) {
    // The follower can't serve the read until it has learned the commit index, so send that now.
    const progress = leader.progress.get(requester.id);
    if (progress !== undefined && progress.sentCommitIndex < server.commitIndex)
      heartbeat(server, leader, requester.id);
    server.outbox.push({ type: "readable", request, index: server.commitIndex });
  } else if (leader.reads.add(request)) advanceReads(server, leader);
  else server.refuse(request, "too many reads");
}

/**
 * Releases the reads of a round that a majority has acknowledged, and starts the next round if more are waiting. No round starts before the
 * term's no-op is committed, because until then the leader's commit index may be stale (thesis §6.4, step 1).
 */
export function advanceReads(server: Server, leader: Leader): void {
  for (;;) {
    const { reads, readQuorum } = leader;
    const hasConfirmed = roundConfirmation(server, leader);
    if (reads.hasOpenRound && hasMajority(server.voters, hasConfirmed)) {
      readQuorum.endRound(() => server.voters.filter(hasConfirmed), server.voters);
      const served = reads.endRound();
      for (const request of served?.requests ?? []) {
        server.outbox.push({ type: "readable", request, index: served?.index ?? server.commitIndex });
      }
    }
    if (!reads.needsRound || !server.hasCommittedInTerm) return;
    reads.beginRound(server.commitIndex, server.nowTick);
    for (const voter of readQuorum.startRound(server.voters)) if (voter !== server.id) heartbeat(server, leader, voter);
  }
}

/** Ticks until a round is extended to all voters. Two, because the first tick may come right after the round starts. */
const retryTicks = 2;

/** Extends a round to all voters once it has lasted a full tick, because the chosen ones may have failed. */
export function tickReads(server: Server, leader: Leader): void {
  const { reads, readQuorum } = leader;
  if (!reads.hasOpenRound || server.nowTick - reads.roundStartTick !== retryTicks) return;
  readQuorum.includeAll();
  const hasConfirmed = roundConfirmation(server, leader);
  for (const voter of server.voters) if (!hasConfirmed(voter)) heartbeat(server, leader, voter);
}

/**
 * Returns whether the leader and the requester form a majority in this term. If so, no later term had a leader when the read began, so this
 * server has every entry committed by then. The request itself replaces the heartbeat round.
 */
const formsMajority = (server: Server, requester: ReadRequester): boolean =>
  requester.term === server.currentTerm &&
  hasMajority(server.voters, (voter) => voter === server.id || voter === requester.id);

/** Returns a predicate: has this voter acknowledged the leader since the round began? The leader always counts. */
const roundConfirmation =
  (server: Server, { progress, reads }: Leader) =>
  (voter: NodeId): boolean =>
    voter === server.id || (progress.get(voter)?.round ?? 0) >= reads.round;
