/** Stepping down, and following a leader (§5.1). */
import { logIndex, type NodeId, type Term } from "../../base/mod.ts";
import type { Leader, Server } from "./state.ts";
import { awaitTransferTarget, resolveTransfer } from "./transfer.ts";

/**
 * Ends the work of a leader that steps down. Refuses pending requests. A transfer whose target may have won stays open
 * until the next leader is known. Truncates entries that the engine has appended, or still will, without Raft's
 * knowledge: no other server has them.
 */
function endLeadership(server: Server, leader: Leader): void {
  for (const request of leader.reads.drain()) server.refuse(request, "leadership lost");
  const { joining, change, transfer } = leader;
  if (change !== null) server.outbox.push({ type: "undecided", request: change.request });
  else if (joining !== null) server.refuse(joining.request, "leadership lost");
  if (transfer?.sentTick === null) server.refuse(transfer.request, "leadership lost");
  else if (transfer !== null) awaitTransferTarget(server, transfer);
  const from = logIndex(server.log.lastIndex + 1);
  server.outbox.push({ type: "truncate", epoch: server.cut(from), from });
}

/**
 * Converts to follower: "If RPC request or response contains term T > currentTerm: set currentTerm = T, convert to
 * follower" (Figure 2, Rules for Servers).
 */
export function becomeFollower(server: Server, term: Term, leader: NodeId | null): void {
  const { role } = server;
  if (role.name === "leader") endLeadership(server, role);
  if (term > server.currentTerm) server.setHardState(term, null);
  server.leader = leader;
  // A follower's election timer keeps running. Only a message of its leader or a granted vote restarts it (§5.2).
  if (role.name === "follower") return;
  server.role = { name: "follower" };
  server.resetElectionTimer(server.options.electionTimeoutTicks);
}

/**
 * Follows the leader of the current term, which has sent a message. A candidate converts to follower (§5.2), and the
 * election timer restarts.
 */
export function follow(server: Server, leader: NodeId): void {
  if (server.role.name === "pre-candidate" || server.role.name === "candidate") {
    becomeFollower(server, server.currentTerm, leader);
  }
  server.recordLeaderContact(leader);
  resolveTransfer(server, leader);
}

/** Delay between the elections of two voters. */
const staggerTicks = 3;

/**
 * Ends the wait for a leader whose address refuses connections: its process has ended. This is only a hint, like a
 * timeout. Servers that still receive the leader's messages grant no pre-vote, and its next message makes this server
 * follow it again.
 */
export function leaderGone(server: Server, leader: NodeId): void {
  if (server.role.name !== "follower" || server.leader !== leader) return;
  // All followers notice it at the same time. They stand one after the other, because otherwise they would split the
  // votes.
  const before = server.voters.filter((id) => id !== leader && id < server.id).length;
  server.leader = null;
  server.hastenElection(1 + before * staggerTicks);
}
