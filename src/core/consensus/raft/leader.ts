/** The leader's rules (§5.3 and §5.4): taking office, handling responses, and advancing the commit index. */
import { assert, logIndex, type NodeId } from "../../base/mod.ts";
import { becomeFollower } from "./follower.ts";
import { advanceJoining, configurationCommitted, resign, tickJoining, trackMembers } from "./membership.ts";
import type { AppendEntriesResponse } from "./messages.ts";
import { hasMajority, heldByMajority, type Progress, ReadQueue, ReadQuorum } from "./progress.ts";
import { advanceReads, tickReads } from "./reads.ts";
import { heartbeat, heartbeatAhead, offerSnapshot, replicate, resendOffer, withdrawOffer } from "./replication.ts";
import type { Leader, Server } from "./state.ts";
import { advanceTransfer, resolveTransfer, tickTransfer } from "./transfer.ts";

/**
 * Advances the commit index: "If there exists an N such that N > commitIndex, a majority of matchIndex[i] ≥ N, and log[N].term ==
 * currentTerm: set commitIndex = N" (Figure 2). §5.4.2 and Figure 8 explain the condition on the term. The leader counts its own
 * `durableIndex`, so that it can sync in parallel with replication (thesis §10.2.1).
 */
export function advanceCommit(server: Server, leader: Leader): void {
  const held = server.voters.map((voter) =>
    voter === server.id ? server.durableIndex : (leader.progress.get(voter)?.matchIndex ?? logIndex(0)),
  );
  const index = heldByMajority(held);
  if (index <= server.commitIndex || server.log.termAt(index) !== server.currentTerm) return;
  server.commitTo(index);
  leader.commitTick = server.nowTick;
  advanceReads(server, leader);
  configurationCommitted(server, leader);
}

/**
 * Becomes leader: "Upon election: send initial empty AppendEntries RPCs (heartbeat) to each server" (Figure 2). Also appends a no-op,
 * because entries from earlier terms commit only together with an entry of the current term (§5.4.2, §8).
 */
export function becomeLeader(server: Server, electionTicks: number): void {
  assert(server.saved && server.votedFor === server.id, "I6: a leader's vote for itself is on disk");
  const leader: Leader = {
    name: "leader",
    progress: new Map(),
    reads: new ReadQueue(server.options.readsWaitingMax),
    readQuorum: new ReadQuorum(),
    change: null,
    joining: null,
    transfer: null,
    firstResponseTick: server.nowTick + electionTicks,
    commitTick: server.nowTick,
    diskLag: { ticks: 0, atTick: server.nowTick },
  };
  server.role = leader;
  server.leader = server.id;
  resolveTransfer(server, server.id);
  const { epoch, currentTerm: term } = server;
  server.outbox.push({ type: "append-own", epoch, term, configuration: null });
  trackMembers(server, leader);
}

/** Resumes whatever was waiting for this follower's response. `advanced` tells whether its matchIndex increased. */
export function advanceLeader(server: Server, leader: Leader, from: NodeId, advanced: boolean): void {
  if (advanced) {
    advanceCommit(server, leader);
    if (server.role !== leader) return;
    advanceTransfer(server, leader);
  }
  advanceJoining(server, leader);
  advanceReads(server, leader);
  if (leader.progress.has(from)) replicate(server, leader, from);
}

/** Runs the leader's timers: CheckQuorum, heartbeats, InstallSnapshot retries, and those of reads, catch-up and transfer. */
export function tickLeader(server: Server, leader: Leader): void {
  const { nowTick, options } = server;
  // A round trip may take longer than the lease. Later responses still arrive as often as heartbeats leave.
  const isStarting = !server.hasCommittedInTerm && nowTick - leader.firstResponseTick <= options.leaderLeaseTicks;
  if (!isStarting && !hasMajorityContact(server, leader)) {
    becomeFollower(server, server.currentTerm, null);
    return;
  }
  for (const [id, progress] of leader.progress) {
    if (progress.state === "snapshot" && nowTick - progress.offerTick >= options.snapshotRetryTicks) {
      // An offer holds back checkpoints, so a silent follower loses it. It gets a new one when it rejects a probe.
      if (nowTick - progress.contactTick > options.catchUpSilenceTicks) withdrawOffer(server, progress);
      else resendOffer(server, leader, id);
    }
    if (nowTick >= heartbeatTick(server, progress)) heartbeat(server, leader, id);
    if (nowTick >= nextAheadTick(server, id, progress)) heartbeatAhead(server, leader, id);
  }
  tickReads(server, leader);
  tickJoining(server, leader);
  tickTransfer(server, leader);
}

/** Returns the tick of the follower's next heartbeat, which is early if it lacks the commit index. */
function heartbeatTick({ commitIndex, options }: Server, progress: Progress): number {
  const { state, sentTick, sentCommitIndex, nextIndex } = progress;
  const lacksCommit = state === "replicate" && sentCommitIndex < commitIndex && sentCommitIndex + 1 < nextIndex;
  const ticks = options.heartbeatTicks;
  return sentTick + (lacksCommit ? Math.min(options.commitTicks, ticks) : ticks);
}

/**
 * Returns the tick of the next out-of-band heartbeat, or infinity if none is needed. Voters also get them as keep-alives, so
 * that the connection stays open. Opening it takes several round trips, for which the lease leaves no time on a distant link.
 */
function nextAheadTick({ options, voters }: Server, id: NodeId, progress: Progress): number {
  const isKeptOpen = progress.state === "replicate" && voters.includes(id);
  const keepAliveTick = isKeptOpen ? progress.sentAheadTick + options.keepAliveTicks : Number.POSITIVE_INFINITY;
  if (progress.window.messages === 0) return keepAliveTick;
  const sinceTick = Math.max(progress.inFlightSinceTick, progress.sentAheadTick);
  return Math.min(keepAliveTick, sinceTick + options.heartbeatTicks);
}

/** Returns how many ticks a leader can take in one step without delaying anything that is due. */
export function leaderTicksAtOnce(server: Server, leader: Leader): number {
  const { progress, reads, joining, transfer } = leader;
  if (reads.hasOpenRound || joining !== null || transfer !== null) return 1;
  // A membership change can cost the leader its quorum before any timer expires.
  if (!hasMajorityContact(server, leader)) return 1;
  const { nowTick, options } = server;
  let dueTick = Number.POSITIVE_INFINITY;
  for (const [id, follower] of progress) {
    if (follower.state === "snapshot") return 1;
    const silentTick = follower.contactTick + options.leaderLeaseTicks + 1;
    dueTick = Math.min(dueTick, heartbeatTick(server, follower), nextAheadTick(server, id, follower));
    if (silentTick > nowTick) dueTick = Math.min(dueTick, silentTick);
  }
  return dueTick - nowTick;
}

/**
 * CheckQuorum: has a majority responded within `leaderLeaseTicks`? If not, the leader steps down so that clients look for another (thesis
 * §6.2).
 */
const hasMajorityContact = (server: Server, leader: Leader): boolean =>
  hasMajority(server.voters, (voter) => {
    if (voter === server.id) return true;
    const contactTick = leader.progress.get(voter)?.contactTick ?? Number.NEGATIVE_INFINITY;
    return server.nowTick - contactTick <= server.options.leaderLeaseTicks;
  });

/**
 * Steps down if the disk has stalled while a majority of other voters respond and have not been waiting for theirs. Without an entry that
 * they have stored meanwhile, their disks may be just as slow, so the leader waits twice as long. Shorter stalls add up to that
 * longer limit.
 */
export function diskStalled(server: Server, ticks: number, isCheckpointing: boolean): void {
  const { role, nowTick, options } = server;
  if (role.name !== "leader" || role.transfer !== null) return;
  const isSlow = addDiskLag(server, role, ticks, isCheckpointing) >= 2 * options.diskStallTicks;
  const ticksMax = isSlow ? ticks / 2 : options.diskStallTicks * (server.commitIndex > server.durableIndex ? 1 : 2);
  if (ticks < ticksMax) return;
  const isHealthy = (voter: NodeId): boolean => {
    const { contactTick = Number.NEGATIVE_INFINITY, syncingTick = nowTick } = role.progress.get(voter) ?? {};
    return nowTick - contactTick <= options.leaderLeaseTicks && nowTick - syncingTick >= ticksMax;
  };
  if (hasMajority(server.voters, isHealthy)) resign(server, role);
}

/** A sync of more than this may be slow on a sound disk. */
const ordinarySyncBytesMax = 1024 * 1024;

/**
 * Adds a stall to `diskLag` and returns the sum, or returns 0 if the stall says nothing against this disk. It counts only if a majority
 * stored the entry quickly, so the successor's disk is much faster and the leadership won't come back. The time between stalls is
 * subtracted, so the sum grows only while writes wait more than half of the time.
 */
function addDiskLag(server: Server, leader: Leader, ticks: number, isCheckpointing: boolean): number {
  const { nowTick, commitIndex, durableIndex, log, options } = server;
  const { ticks: before, atTick } = leader.diskLag;
  const sinceTick = nowTick - ticks;
  const isOvertaken = commitIndex > durableIndex && leader.commitTick - sinceTick <= options.diskStallTicks / 10;
  const counts = isOvertaken && !isCheckpointing && log.bytesAfter(durableIndex) <= ordinarySyncBytesMax;
  const left = Math.max(0, before - Math.max(0, sinceTick - atTick));
  leader.diskLag = { ticks: left + (counts ? Math.min(ticks, nowTick - atTick) : 0), atTick: nowTick };
  return counts ? leader.diskLag.ticks : 0;
}

/** Handles the result of AppendEntries: updates nextIndex and matchIndex (Figure 2, Rules for Servers, Leaders). */
export function receiveAppendEntriesResponse(server: Server, message: AppendEntriesResponse): void {
  const leader = server.role;
  const progress = leader.name === "leader" ? leader.progress.get(message.from) : undefined;
  // The follower may have left the cluster, or this server may have lost leadership since.
  if (leader.name !== "leader" || progress === undefined) return;
  progress.contactTick = server.nowTick;
  // Even a rejection acknowledges this server as leader, which is all that ReadIndex needs (thesis §6.4).
  if (message.round > progress.round) progress.round = message.round;
  let advanced = false;
  if (message.success) {
    assert(message.matchIndex <= server.log.lastIndex, () => `I7: ${message.from} matches beyond the leader's log`);
    if (message.matchIndex < message.prevLogIndex) progress.syncingTick = server.nowTick;
    advanced = progress.advanceMatch(message.matchIndex);
    startReplicating(server, progress, message);
  } else backtrack(server, leader, progress, message);
  advanceLeader(server, leader, message.from, advanced);
}

/** Switches to `replicate`, since a successful response proves that the logs match through prevLogIndex. */
function startReplicating(server: Server, progress: Progress, message: AppendEntriesResponse): void {
  if (progress.state === "replicate") return;
  // A follower that is still syncing a snapshot accepts a heartbeat at the log's base. Starting there would resend what the snapshot covers.
  if (progress.state === "snapshot" && message.matchIndex < message.prevLogIndex) return;
  const common = Math.max(message.prevLogIndex, progress.matchIndex);
  if (common >= server.log.base.index) progress.becomeReplicate(logIndex(common + 1));
}

/**
 * "If AppendEntries fails because of log inconsistency: decrement nextIndex and retry" (Figure 2), skipping whole terms (§5.3). The next
 * probe is at our last entry whose index and term do not exceed the follower's hint.
 */
function backtrack(server: Server, leader: Leader, progress: Progress, message: AppendEntriesResponse): void {
  const { prevLogIndex, hintIndex, hintTerm } = message;
  const newest = prevLogIndex === progress.nextIndex - 1;
  // A rejection is stale if the follower has since acknowledged these entries, or if a newer probe is in flight.
  const stale = progress.state === "replicate" ? prevLogIndex <= progress.matchIndex : true;
  if (progress.state === "snapshot" || prevLogIndex === 0 || (stale && !newest)) return;
  // All messages that follow a lost one are rejected. On a slow link that goes on long after the entries have been sent again.
  if (message.round < progress.resentRound) return;
  if (progress.isOvertaken) progress.resentRound = leader.reads.skipRound();
  progress.isOvertaken = false;
  if (hintIndex < progress.matchIndex) progress.forgetMatch();
  const below = logIndex(Math.min(hintIndex, prevLogIndex - 1));
  const common = Math.max(server.log.lastWithTermAtMost(below, hintTerm), progress.matchIndex);
  if (common < server.log.base.index) offerSnapshot(server, leader, message.from);
  else progress.becomeProbe(logIndex(common + 1));
}
