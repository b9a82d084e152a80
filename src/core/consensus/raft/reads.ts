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
    // The requester can read at this index only once it has received the commit index.
    const progress = leader.progress.get(requester.id);
    if (progress !== undefined && progress.sentCommitIndex < server.commitIndex)
      heartbeat(server, leader, requester.id);
    server.outbox.push({ type: "readable", request, index: server.commitIndex });
  } else if (leader.reads.add(request)) advanceReads(server, leader);
  else server.refuse(request, "too many reads");
}

/**
 * Serves the reads of a round that a majority has answered. Begins the next round if reads are waiting. No round begins
 * before the leader has committed the no-op of its term: until then its commit index may be too old (thesis §6.4, step
 * 1).
 */
export function advanceReads(server: Server, leader: Leader): void {
  for (;;) {
    const { reads, readQuorum: respondents } = leader;
    const hasConfirmed = roundConfirmation(server, leader);
    if (reads.hasOpenRound && hasMajority(server.voters, hasConfirmed)) {
      respondents.endRound(() => server.voters.filter(hasConfirmed), server.voters);
      const served = reads.endRound();
      for (const request of served?.requests ?? []) {
        server.outbox.push({ type: "readable", request, index: served?.index ?? server.commitIndex });
      }
    }
    if (!reads.needsRound || !server.hasCommittedInTerm) return;
    reads.beginRound(server.commitIndex, server.nowTick);
    for (const voter of respondents.startRound(server.voters))
      if (voter !== server.id) heartbeat(server, leader, voter);
  }
}

/** Ticks before a round asks all voters. Two, because the first tick may come right after the round's start. */
const retryTicks = 2;

/** Asks all voters if a round has lasted for a whole tick, because those asked first may have failed. */
export function tickReads(server: Server, leader: Leader): void {
  const { reads, readQuorum: respondents } = leader;
  if (!reads.hasOpenRound || server.nowTick - reads.roundStartTick !== retryTicks) return;
  respondents.includeAll();
  const hasConfirmed = roundConfirmation(server, leader);
  for (const voter of server.voters) if (!hasConfirmed(voter)) heartbeat(server, leader, voter);
}

/**
 * Returns whether this server and the requester are a majority. No other server can then have won an election in a
 * later term before the read began, and this server has every entry committed by then. The request proves as much as a
 * response to a heartbeat.
 */
const formsMajority = (server: Server, requester: ReadRequester): boolean =>
  requester.term === server.currentTerm &&
  hasMajority(server.voters, (voter) => voter === server.id || voter === requester.id);

/**
 * Returns a function that tests whether a voter has confirmed this leader since the round began. The leader confirms
 * itself.
 */
const roundConfirmation =
  (server: Server, { progress, reads }: Leader) =>
  (voter: NodeId): boolean =>
    voter === server.id || (progress.get(voter)?.round ?? 0) >= reads.round;
