/** Log replication (§5.3): how a leader sends AppendEntries, and how a follower accepts them. */
import { assert, type LogIndex, logIndex, type NodeId, present, type Term, term } from "../../base/mod.ts";
import { type EntryRange, lastOf, rangeError, rangeFrom } from "../metadata/mod.ts";
import { follow } from "./follower.ts";
import type { AppendEntries } from "./messages.ts";
import type { Progress } from "./progress.ts";
import type { Leader, Server } from "./state.ts";

/**
 * Sends what the follower can receive now: a probe, or entries until its window is full (pipelining, thesis §10.2.1).
 */
export function replicate(server: Server, leader: Leader, to: NodeId): void {
  const progress = progressOf(leader, to);
  if (progress.state === "probe" && !progress.hasProbeInFlight) heartbeat(server, leader, to);
  if (progress.state !== "replicate") return;
  const { messageEntriesMax, messageBytesMax } = server.options;
  while (progress.nextIndex <= server.log.lastIndex && !progress.window.full) {
    const entries = server.log.slice(progress.nextIndex, messageEntriesMax, messageBytesMax);
    sendAppendEntries(server, leader, to, entries);
    if (progress.window.messages === 0) progress.inFlightSinceTick = server.nowTick;
    const last = lastOf(entries);
    progress.window.add(
      last,
      entries.bytes.reduce((sum, size) => sum + size, 0),
    );
    progress.nextIndex = logIndex(last + 1);
  }
}

/**
 * Sends an empty AppendEntries that follows the last entry sent. It suppresses elections (§5.2), carries the commit index and the ReadIndex
 * round, and doubles as a probe: the follower rejects it if an earlier message was lost.
 */
export function heartbeat(server: Server, leader: Leader, to: NodeId): void {
  const progress = progressOf(leader, to);
  // A follower that needs a snapshot lacks the log's base, so it rejects this until the snapshot is installed.
  const first = progress.state === "snapshot" ? logIndex(server.log.base.index + 1) : progress.nextIndex;
  if (progress.state === "probe") progress.probeSent();
  sendAppendEntries(server, leader, to, { first, runs: [], bytes: [], configurations: [] });
}

/**
 * Sends a heartbeat out of band, because on a slow link the entries in flight can take longer than an election timeout. It refers to the
 * last acknowledged entry, so that it passes the consistency check even though it overtakes newer ones.
 */
export function heartbeatAhead(server: Server, leader: Leader, to: NodeId): void {
  const progress = progressOf(leader, to);
  progress.sentAheadTick = server.nowTick;
  progress.isOvertaken = true;
  // If the acknowledged entry has been compacted, use index 0, where all logs match.
  const confirmedTerm = server.log.termAt(progress.matchIndex);
  const prevLogIndex = confirmedTerm === null ? logIndex(0) : progress.matchIndex;
  const message = server.message(to, {
    type: "append-entries",
    prevLogIndex,
    prevLogTerm: confirmedTerm ?? term(0),
    entries: { first: logIndex(prevLogIndex + 1), runs: [], bytes: [], configurations: [] },
    leaderCommit: server.commitIndex,
    round: leader.reads.sentRound,
  });
  server.outbox.push({ type: "send-ahead", message });
}

/** Offers a snapshot at the commit index, because the follower needs entries that have been compacted (§7). */
export function offerSnapshot(server: Server, leader: Leader, to: NodeId): void {
  const index = server.commitIndex;
  const lastTerm = present(server.log.termAt(index), "the commit index is in the log, or is its base");
  const snapshot = { index, term: lastTerm, configuration: server.log.configurationAt(index) };
  progressOf(leader, to).becomeSnapshot(snapshot, server.nowTick);
  server.send(to, { type: "install-snapshot", snapshot });
}

/** Resends InstallSnapshot, in case the request or its response was lost. */
export function resendOffer(server: Server, leader: Leader, to: NodeId): void {
  const progress = progressOf(leader, to);
  const snapshot = present(progress.offer, "an offer is out");
  progress.offerSent(server.nowTick);
  server.send(to, { type: "install-snapshot", snapshot });
}

/** Goes back to probing, which finds out whether the follower still needs a snapshot. */
export function withdrawOffer(server: Server, progress: Progress): void {
  progress.becomeProbe(logIndex(Math.max(server.log.base.index, progress.matchIndex) + 1));
}

/** After compaction through `index`, probes lagging followers at the new base. One that rejects the probe gets a snapshot. */
export function skipCompacted(leader: Leader, index: LogIndex): void {
  for (const progress of leader.progress.values()) {
    if (progress.state !== "snapshot" && progress.nextIndex <= index) {
      progress.becomeProbe(logIndex(Math.max(index, progress.matchIndex) + 1));
    }
  }
}

export const progressOf = (leader: Leader, id: NodeId): Progress =>
  present(leader.progress.get(id), () => `I9: no progress of ${id}`);

function sendAppendEntries(server: Server, leader: Leader, to: NodeId, entries: EntryRange): void {
  const progress = progressOf(leader, to);
  const prevLogIndex = logIndex(entries.first - 1);
  const prevLogTerm = present(server.log.termAt(prevLogIndex), () => `I7: entry ${prevLogIndex} is not in the log`);
  const leaderCommit = server.commitIndex;
  const last = lastOf(entries);
  progress.sentTick = server.nowTick;
  progress.sentCommitIndex = logIndex(Math.min(leaderCommit, last));
  const round = leader.reads.sentRound;
  server.send(to, { type: "append-entries", prevLogIndex, prevLogTerm, entries, leaderCommit, round });
}

/** Handles AppendEntries from the current leader (Figure 2, receiver implementation 2 to 5). */
export function receiveAppendEntries(server: Server, message: AppendEntries, bodies: unknown): void {
  follow(server, message.from);
  const { entries, prevLogIndex } = message;
  // Ignore a malformed message.
  if (entries.first !== prevLogIndex + 1 || rangeError(entries) !== null) return;
  if (server.log.isSameUpTo(prevLogIndex, message.prevLogTerm)) store(server, message, bodies);
  else refuse(server, message);
}

/** Removes conflicting entries and appends new ones (receiver implementation 3 to 5). The logs match through prevLogIndex. */
function store(server: Server, message: AppendEntries, bodies: unknown): void {
  const { entries } = message;
  const { base } = server.log;
  const last = lastOf(entries);
  const unknown = last <= base.index ? null : rangeFrom(entries, max(entries.first, logIndex(base.index + 1)));
  const missing = unknown === null ? null : server.log.firstMissing(unknown);
  if (unknown === null || missing === null) {
    // Nothing new. Acknowledge only what is durable; the rest is acknowledged after its sync or at the next heartbeat.
    server.send(message.from, success(message, min(last, server.durableIndex)));
  } else {
    const truncateFrom = missing <= server.log.lastIndex ? missing : null;
    const epoch = truncateFrom === null ? server.epoch : server.cut(truncateFrom);
    const added = rangeFrom(unknown, missing);
    server.log.append(added);
    const thenSend = [server.message(message.from, success(message, last))];
    server.outbox.push({ type: "store", epoch, truncateFrom, entries: added, bodies, thenSend });
  }
  // "If leaderCommit > commitIndex, set commitIndex = min(leaderCommit, index of last new entry)".
  server.commitTo(min(message.leaderCommit, last));
}

/** Rejects AppendEntries from an older term (receiver implementation 1). The newer term makes the sender step down. */
export function refuseStale(server: Server, message: AppendEntries): void {
  sendRefusal(server, message, server.log.lastIndex, server.log.lastTerm);
}

/**
 * "Reply false if log doesn't contain an entry at prevLogIndex whose term matches prevLogTerm" (Figure 2). The hint
 * skips whole terms (§5.3): the leader can't have entries with a term above prevLogTerm at these indexes.
 */
function refuse(server: Server, message: AppendEntries): void {
  const { prevLogIndex, prevLogTerm } = message;
  assert(prevLogIndex > server.commitIndex, `I5: the leader's entry ${prevLogIndex} differs from a committed one`);
  const hintIndex = server.log.lastWithTermAtMost(prevLogIndex, prevLogTerm);
  sendRefusal(server, message, hintIndex, server.log.termAt(hintIndex) ?? server.log.base.term);
}

function sendRefusal(server: Server, message: AppendEntries, hintIndex: LogIndex, hintTerm: Term): void {
  const { prevLogIndex, round } = message;
  const matchIndex = logIndex(0);
  server.send(message.from, {
    type: "append-entries-response",
    success: false,
    prevLogIndex,
    matchIndex,
    hintIndex,
    hintTerm,
    round,
  });
}

const success = ({ prevLogIndex, prevLogTerm, round }: AppendEntries, matchIndex: LogIndex) =>
  ({
    type: "append-entries-response",
    success: true,
    prevLogIndex,
    matchIndex,
    hintIndex: prevLogIndex,
    hintTerm: prevLogTerm,
    round,
  }) as const;

const min = (left: LogIndex, right: LogIndex): LogIndex => logIndex(Math.min(left, right));
const max = (left: LogIndex, right: LogIndex): LogIndex => logIndex(Math.max(left, right));
