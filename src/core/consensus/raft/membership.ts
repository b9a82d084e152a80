/** Single-server membership changes (thesis §4), and forced recovery after a loss of quorum. */
import {
  assert,
  done,
  failed,
  type LogIndex,
  logIndex,
  type NodeId,
  type Outcome,
  type RequestId,
  type Term,
} from "../../base/mod.ts";
import {
  type Configuration,
  type ConfigurationChange,
  changed,
  type EntryRange,
  isVoter,
  type LogSummary,
  type Member,
  memberOf,
  votersChanged,
} from "../metadata/mod.ts";
import { becomeFollower } from "./follower.ts";
import type { Refusal } from "./interface.ts";
import { Progress } from "./progress.ts";
import { heartbeat, progressOf } from "./replication.ts";
import type { Leader, Server } from "./state.ts";
import { bestVoter } from "./transfer.ts";

/** Changes the membership by one server at a time (thesis §4.1). Refuses a change while another is in progress. */
export function requestChange(server: Server, request: RequestId, change: ConfigurationChange): void {
  const leader = server.role;
  const after = leader.name === "leader" ? checkChange(server, leader, change) : failed("not leader" as const);
  if (!after.ok) server.refuse(request, after.error);
  if (!after.ok || leader.name !== "leader") return;
  const before = server.configuration;
  const gainsVote = change.type === "put" && change.member.voter && !isVoter(before, change.member.id);
  if (after.value === before) server.outbox.push({ type: "completed", request });
  else if (gainsVote) startJoining(server, leader, request, change.member);
  else propose(server, leader, request, after.value);
}

function checkChange(server: Server, leader: Leader, change: ConfigurationChange): Outcome<Configuration, Refusal> {
  // The 2015 erratum to the thesis: commit an entry first, or this change could overlap an uncommitted one from an earlier term.
  if (!server.hasCommittedInTerm) return failed("term not begun");
  if (leader.change !== null || leader.joining !== null || server.log.latest.index > server.commitIndex)
    return failed("configuration change in progress");
  if (leader.transfer !== null) return failed("leadership transfer in progress");
  return changed(server.configuration, change);
}

function startJoining(server: Server, leader: Leader, request: RequestId, member: Member): void {
  const roundTarget = server.log.lastIndex;
  leader.joining = { request, member, round: 1, roundTarget, roundStartTick: server.nowTick };
  trackMembers(server, leader);
  advanceJoining(server, leader);
}

/**
 * Catches a new server up before it gets a vote, so that commits never wait for it. Each round replicates the entries appended during the
 * previous one. The server is promoted after the first round that takes at most an election timeout (thesis §4.2.1).
 */
export function advanceJoining(server: Server, leader: Leader): void {
  const { joining } = leader;
  if (joining === null || leader.change !== null) return;
  const { electionTimeoutTicks, catchUpRoundsMax, leaderLeaseTicks } = server.options;
  const progress = progressOf(leader, joining.member.id);
  // A non-voter may have received everything and then crashed, so a matching log alone is not enough.
  if (server.nowTick - progress.contactTick > leaderLeaseTicks) return;
  while (progress.matchIndex >= joining.roundTarget) {
    if (server.nowTick - joining.roundStartTick <= electionTimeoutTicks) {
      const after = changed(server.configuration, { type: "put", member: joining.member });
      assert(after.ok, "a voter more leaves a voter");
      propose(server, leader, joining.request, after.value);
      return;
    }
    if (joining.round === catchUpRoundsMax) {
      abortJoining(server, leader);
      return;
    }
    joining.round++;
    joining.roundTarget = server.log.lastIndex;
    joining.roundStartTick = server.nowTick;
  }
}

/** Aborts the catch-up of a server that has stopped responding. */
export function tickJoining(server: Server, leader: Leader): void {
  const { joining } = leader;
  if (joining === null || leader.change !== null) return;
  const { contactTick } = progressOf(leader, joining.member.id);
  const lastTick = Math.max(contactTick, joining.roundStartTick);
  if (server.nowTick - lastTick > server.options.catchUpSilenceTicks) abortJoining(server, leader);
}

/** Applies a newly appended configuration, which takes effect without waiting for its commit (thesis §4.1). */
export function configurationAppended(server: Server, leader: Leader, entries: EntryRange): void {
  const indexed = entries.configurations.at(-1);
  if (indexed === undefined) return;
  if (leader.change !== null && leader.change.index === null) leader.change.index = indexed.index;
  leader.joining = null;
  trackMembers(server, leader);
  dropTransfer(server, leader);
}

/** Fails a transfer whose target has lost its vote. The timeout can't be relied on, because a single-node cluster gets no ticks. */
function dropTransfer(server: Server, leader: Leader): void {
  const { transfer } = leader;
  if (transfer === null || isVoter(server.configuration, transfer.target)) return;
  leader.transfer = null;
  server.refuse(transfer.request, "target is not a voter");
}

/**
 * Completes a membership change once its entry is committed. A leader that removed itself has kept leading until now without counting its
 * own vote. It steps down (thesis §4.2.2) and sends TimeoutNow to the most up-to-date voter.
 */
export function configurationCommitted(server: Server, leader: Leader): void {
  const { change } = leader;
  if (change !== null && change.index !== null && change.index <= server.commitIndex) {
    leader.change = null;
    server.outbox.push({ type: "completed", request: change.request });
  }
  if (server.log.latest.index > server.commitIndex || isVoter(server.configuration, server.id)) return;
  resign(server, leader);
}

/** Steps down, and tells the best voter to stand for election, so that the cluster need not wait for a timeout. */
export function resign(server: Server, leader: Leader): void {
  for (const id of leader.progress.keys()) heartbeat(server, leader, id);
  const successor = bestVoter(server, leader);
  if (successor !== null) server.send(successor, { type: "timeout-now" });
  becomeFollower(server, server.currentTerm, null);
}

/** Keeps a `Progress` for every other member and for the joining server, and for no other (I9). */
export function trackMembers(server: Server, leader: Leader): void {
  const tracked = new Set<NodeId>(server.configuration.members.map((member) => member.id));
  if (leader.joining !== null) tracked.add(leader.joining.member.id);
  tracked.delete(server.id);
  for (const id of leader.progress.keys()) if (!tracked.has(id)) leader.progress.delete(id);
  for (const id of tracked) {
    if (leader.progress.has(id)) continue;
    const progress = new Progress(server.log.nextIndex, server.nowTick, server.options);
    leader.progress.set(id, progress);
    heartbeat(server, leader, id);
  }
}

function propose(server: Server, leader: Leader, request: RequestId, configuration: Configuration): void {
  const { latest } = server.log;
  assert(
    server.hasCommittedInTerm && latest.index <= server.commitIndex,
    "I10: a change while another isn't committed",
  );
  assert(votersChanged(latest.configuration, configuration) <= 1, "I10: more than one vote changes");
  leader.change = { request, configuration, index: null };
  server.outbox.push({ type: "append-own", epoch: server.epoch, term: server.currentTerm, configuration });
}

function abortJoining(server: Server, leader: Leader): void {
  const { joining } = leader;
  if (joining === null) return;
  leader.joining = null;
  if (memberOf(server.configuration, joining.member.id) === undefined) trackMembers(server, leader);
  server.refuse(joining.request, "new voter did not catch up");
}

/** Initial state of a server that is recovering from a permanent loss of quorum. */
interface ForcedStart {
  /** A log without entries, based on the old log's last entry. Save it before Raft starts. */
  readonly log: LogSummary;
  readonly commitIndex: LogIndex;
}

/**
 * Forces the configuration from the operator's `raft/peers.json` after a permanent loss of quorum. This is outside Raft's guarantees: the
 * whole log is assumed to be committed, and the configuration takes effect at its end without an entry of its own. All survivors must get
 * the same configuration; the election restriction then applies as usual. Fails if there is no voter.
 */
export function forceConfiguration(log: LogSummary, configuration: Configuration): Outcome<ForcedStart> {
  if (!configuration.members.some((member) => member.voter)) return failed("no voter in configuration");
  const last: Term | undefined = log.runs.at(-1)?.term;
  const index = logIndex(log.base.index + log.bytes.length);
  const base = { index, term: last ?? log.base.term };
  return done({ log: { base, runs: [], bytes: [], configurations: [{ index, configuration }] }, commitIndex: index });
}
