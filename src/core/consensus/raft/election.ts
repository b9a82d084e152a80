/** Leader election (§5.2 and §5.4.1), with the PreVote phase (thesis §9.6). */
import { assert, type LogIndex, type NodeId, type Term, term } from "../../base/mod.ts";
import { type EntryId, isOnlyVoter } from "../metadata/mod.ts";
import { beginsEra, eraOf } from "./first-election.ts";
import { becomeFollower } from "./follower.ts";
import { becomeLeader } from "./leader.ts";
import type { PreVote, PreVoteResponse, RequestVote, RequestVoteResponse } from "./messages.ts";
import { tally } from "./progress.ts";
import type { Server } from "./state.ts";

/** Starts the PreVote phase, so that a server that cannot win an election never raises anyone's term (thesis §9.6). */
export function becomePreCandidate(server: Server): void {
  assert(server.mayLead && server.role.name !== "leader", "only voters stand for election");
  if (isOnlyVoter(server.configuration, server.id)) {
    // There is nobody else to ask.
    becomeCandidate(server, false);
    return;
  }
  server.role = { name: "pre-candidate", votes: new Map() };
  if (maySupport(server, { index: server.log.lastIndex, term: server.log.lastTerm }))
    server.role.votes.set(server.id, true);
  server.leader = null;
  requestPreVotes(server);
}

/** Sends PreVote to the other voters, and restarts the election timer. */
export function requestPreVotes(server: Server): void {
  server.resetElectionTimer(server.options.candidateTimeoutTicks);
  const { lastIndex: lastLogIndex, lastTerm: lastLogTerm } = server.log;
  for (const voter of server.voters) {
    if (voter !== server.id) server.send(voter, { type: "pre-vote", lastLogIndex, lastLogTerm });
  }
}

/** Applies `FirstElection` to a candidate's log. Non-voters can't lead, so their logs count only against an empty one. */
function maySupport({ firstElection, configuration, voters, nowTick }: Server, end: EntryId): boolean {
  if (firstElection === null) return true;
  return firstElection.supports(end, end.index === 0 ? configuration.members.map(({ id }) => id) : voters, nowTick);
}

/**
 * Starts an election: "Increment currentTerm, vote for self, reset election timer, send RequestVote RPCs to all other
 * servers" (Figure 2, Rules for Servers, Candidates).
 */
function becomeCandidate(server: Server, leadershipTransfer: boolean): void {
  assert(server.mayLead && server.role.name !== "leader", "only voters stand for election");
  server.setHardState(server.nextTerm(), server.id);
  server.role = { name: "candidate", votes: new Map(), jobId: server.jobId, sinceTick: server.nowTick };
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
  if (role.name === "candidate") becomeLeader(server, server.nowTick - role.sinceTick);
  // A server that withholds its own pre-vote is still waiting for a newer survivor.
  else if (role.votes.has(server.id)) becomeCandidate(server, false);
}

/** Grace period, on top of the heartbeat interval, for the winner of a contested election to send its first heartbeat. */
const contestTicks = 3;

/**
 * Handles a rival candidate in the same term, which suggests a split vote. The candidate with the lower ID retries early while the other
 * waits out its election timeout, so that they don't split the vote again.
 */
function handleRivalCandidate(server: Server, rival: NodeId): void {
  if (server.id < rival) server.scheduleEarlyElection(contestTicks + server.options.heartbeatTicks);
}

/** Handles RequestVote (Figure 2, receiver implementation 2). The response waits until the vote is on disk. */
export function receiveRequestVote(server: Server, message: RequestVote): void {
  const free = server.votedFor === null || server.votedFor === message.from;
  // A survivor that has missed the recovery may have higher terms, from an earlier one, and still lacks this one's entries.
  const isLate = beginsEra(message.term) && server.firstElection === null;
  const isForeign = isLate && eraOf(message.lastLogTerm) !== eraOf(server.log.lastTerm);
  const voteGranted = free && !isForeign && (isUpToDate(server, message) || isAhead(server, message.from));
  if (voteGranted) {
    if (server.votedFor === null) server.setHardState(server.currentTerm, message.from);
    if (server.role.name === "pre-candidate") becomeFollower(server, server.currentTerm, null);
    // A granted vote restarts the timer: "If election timeout elapses without … granting vote to candidate" (Figure 2).
    server.resetElectionTimer(server.options.electionTimeoutTicks);
  } else if (server.role.name === "candidate") handleRivalCandidate(server, message.from);
  server.send(message.from, { type: "request-vote-response", voteGranted });
}

/** Counts a vote in the current election (§5.2). */
export function receiveRequestVoteResponse(server: Server, message: RequestVoteResponse): void {
  const { role } = server;
  if (role.name !== "candidate") return;
  if (!message.voteGranted) server.firstElection?.ahead.add(message.from);
  role.votes.set(message.from, message.voteGranted);
  countVotes(server);
}

/**
 * The election restriction (§5.4.1): is the candidate's log at least as up-to-date as ours? The later last term wins, and with equal terms
 * the longer log does.
 */
function isUpToDate(server: Server, message: { readonly lastLogIndex: LogIndex; readonly lastLogTerm: Term }): boolean {
  const { lastIndex, lastTerm } = server.log;
  return message.lastLogTerm > lastTerm || (message.lastLogTerm === lastTerm && message.lastLogIndex >= lastIndex);
}

const isAhead = ({ firstElection }: Server, id: NodeId): boolean => firstElection?.ahead.has(id) ?? false;

/** Tells the sender whether this server would vote for it. A pre-vote is not binding and changes no state (thesis §9.6). */
export function receivePreVote(server: Server, message: PreVote): void {
  const proposedTerm = term(message.term + 1);
  const end = { index: message.lastLogIndex, term: message.lastLogTerm };
  server.firstElection?.recordLog(message.from, end);
  const isFit = (isUpToDate(server, message) && maySupport(server, end)) || isAhead(server, message.from);
  const voteGranted = proposedTerm > server.currentTerm && isFit;
  server.send(message.from, { type: "pre-vote-response", proposedTerm, voteGranted });
}

/** Counts a pre-vote, unless it was meant for another term (thesis §9.6). */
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
