/** Leader election (§5.2 and §5.4.1), with the PreVote phase of the dissertation (§9.6). */
import { assert, type LogIndex, type NodeId, type Term, term } from "../../base/mod.ts";
import { isLoneVoter } from "../metadata/mod.ts";
import { becomeFollower } from "./follower.ts";
import { becomeLeader } from "./leader.ts";
import type { PreVote, PreVoteResponse, RequestVote, RequestVoteResponse } from "./messages.ts";
import { tally } from "./progress.ts";
import type { Server } from "./state.ts";

/**
 * Asks the voters whether they would vote for this server in the next term. A server that can't win thus increases no
 * server's term (thesis §9.6).
 */
export function becomePreCandidate(server: Server): void {
  assert(server.mayLead && server.role.name !== "leader", "only voters stand for election");
  if (isLoneVoter(server.configuration, server.id)) {
    // No other server has a vote.
    becomeCandidate(server, false);
    return;
  }
  server.role = { name: "pre-candidate", votes: new Map([[server.id, true]]) };
  server.leader = null;
  server.resetElectionTimer(server.options.candidateTimeoutTicks);
  const { lastIndex: lastLogIndex, lastTerm: lastLogTerm } = server.log;
  for (const voter of server.voters) {
    if (voter !== server.id) server.send(voter, { type: "pre-vote", lastLogIndex, lastLogTerm });
  }
}

/**
 * Starts an election: "Increment currentTerm, vote for self, reset election timer, send RequestVote RPCs to all other
 * servers" (Figure 2, Rules for Servers, Candidates).
 */
function becomeCandidate(server: Server, leadershipTransfer: boolean): void {
  assert(server.mayLead && server.role.name !== "leader", "only voters stand for election");
  server.setHardState(term(server.currentTerm + 1), server.id);
  server.role = { name: "candidate", votes: new Map(), ticket: server.ticket };
  server.leader = null;
  server.resetElectionTimer(server.options.candidateTimeoutTicks);
  const { lastIndex: lastLogIndex, lastTerm: lastLogTerm } = server.log;
  for (const voter of server.voters) {
    if (voter === server.id) continue;
    server.send(voter, { type: "request-vote", lastLogIndex, lastLogTerm, leadershipTransfer });
  }
}

/** Counts the server's vote for itself. Like any other vote, it must be on disk first. */
export function countOwnVote(server: Server): void {
  const { role } = server;
  if (role.name !== "candidate" || !server.saved) return;
  role.votes.set(server.id, true);
  countVotes(server);
}

/**
 * Decides an election: "If votes received from majority of servers: become leader" (Figure 2). A pre-candidate becomes
 * a candidate instead.
 */
function countVotes(server: Server): void {
  const { role } = server;
  if (role.name !== "candidate" && role.name !== "pre-candidate") return;
  if (role.name === "candidate" && !server.saved) return;
  const result = tally(server.voters, role.votes);
  if (result === "lost") becomeFollower(server, server.currentTerm, null);
  if (result !== "won") return;
  if (role.name === "candidate") becomeLeader(server);
  else becomeCandidate(server, false);
}

/** Time for the winner of a contested election to send its first heartbeat, in addition to the heartbeat interval. */
const contestTicks = 3;

/**
 * Handles another candidate in the same term. The two may have split the votes. Then the first by name soon stands again,
 * and the other waits for its election timeout, so that they don't split them again.
 */
function meetRival(server: Server, rival: NodeId): void {
  if (server.id < rival) server.hastenElection(contestTicks + server.options.heartbeatTicks);
}

/** Handles RequestVote (Figure 2, receiver implementation 2). The response waits until the vote is on disk. */
export function receiveRequestVote(server: Server, message: RequestVote): void {
  const free = server.votedFor === null || server.votedFor === message.from;
  const voteGranted = free && isUpToDate(server, message);
  if (voteGranted) {
    if (server.votedFor === null) server.setHardState(server.currentTerm, message.from);
    if (server.role.name === "pre-candidate") becomeFollower(server, server.currentTerm, null);
    // A granted vote restarts the timer: "If election timeout elapses without … granting vote to candidate" (Figure 2).
    server.resetElectionTimer(server.options.electionTimeoutTicks);
  } else if (server.role.name === "candidate") meetRival(server, message.from);
  server.send(message.from, { type: "request-vote-response", voteGranted });
}

/** Counts a vote in the current election (§5.2). */
export function receiveRequestVoteResponse(server: Server, message: RequestVoteResponse): void {
  const { role } = server;
  if (role.name !== "candidate") return;
  role.votes.set(message.from, message.voteGranted);
  countVotes(server);
}

/**
 * Returns whether the candidate's log is at least as up-to-date as this one. "If the logs have last entries with
 * different terms, then the log with the later term is more up-to-date" (§5.4.1). If the terms are equal, the longer
 * log is.
 */
function isUpToDate(server: Server, message: { readonly lastLogIndex: LogIndex; readonly lastLogTerm: Term }): boolean {
  const { lastIndex, lastTerm } = server.log;
  return message.lastLogTerm > lastTerm || (message.lastLogTerm === lastTerm && message.lastLogIndex >= lastIndex);
}

/** Answers whether this server would grant its vote now. Promises nothing and changes nothing (thesis §9.6). */
export function receivePreVote(server: Server, message: PreVote): void {
  const proposedTerm = term(message.term + 1);
  const voteGranted = proposedTerm > server.currentTerm && isUpToDate(server, message);
  server.send(message.from, { type: "pre-vote-response", proposedTerm, voteGranted });
}

/** Counts a pre-vote for the next term. */
export function receivePreVoteResponse(server: Server, message: PreVoteResponse): void {
  const { role } = server;
  if (role.name !== "pre-candidate" || message.proposedTerm !== server.currentTerm + 1) return;
  role.votes.set(message.from, message.voteGranted);
  countVotes(server);
}

/** Starts an election without a pre-vote, because the leader transfers its leadership (thesis §3.10). */
export function receiveTimeoutNow(server: Server): void {
  const { name } = server.role;
  if (server.mayLead && (name === "follower" || name === "pre-candidate")) becomeCandidate(server, true);
}
