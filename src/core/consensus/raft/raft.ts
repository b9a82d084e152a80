/** The entry point: dispatches each input to the rule that handles it, and collects the outputs. */

import {
  assert,
  type LogIndex,
  logIndex,
  type NodeId,
  present,
  type RequestId,
  type Term,
  term,
  unreachable,
} from "../../base/mod.ts";
import type { LogView } from "../metadata/mod.ts";
import {
  type Configuration,
  type EntryRange,
  type IndexedConfiguration,
  isOnlyVoter,
  type Member,
} from "../metadata/mod.ts";
import {
  becomePreCandidate,
  countOwnVote,
  receivePreVote,
  receivePreVoteResponse,
  receiveRequestVote,
  receiveRequestVoteResponse,
  receiveTimeoutNow,
  requestPreVotes,
} from "./election.ts";
import { contradicts, eraOf } from "./first-election.ts";
import { becomeFollower, leaderGone, leaderSending } from "./follower.ts";
import {
  type Admission,
  checkRaftOptions,
  type Epoch,
  type RaftInput,
  type RaftOptions,
  type RaftOutput,
  type RoleName,
} from "./interface.ts";
import { checkInvariants } from "./invariants.ts";
import { advanceCommit, diskStalled, leaderTicksAtOnce, receiveAppendEntriesResponse, tickLeader } from "./leader.ts";
import { configurationAppended, requestChange } from "./membership.ts";
import type { AppendEntries, Message } from "./messages.ts";
import { requestRead } from "./reads.ts";
import { receiveAppendEntries, refuseStale, replicate, skipCompacted } from "./replication.ts";
import {
  receiveInstallSnapshot,
  receiveInstallSnapshotResponse,
  snapshotFetched,
  snapshotMissed,
  snapshotUnsent,
} from "./snapshots.ts";
import { type RaftStatus, Server, statusOf } from "./state.ts";
import { requestTransfer, tickTransferTarget } from "./transfer.ts";

/** Handles entries that the engine has appended. The leader replicates them in parallel with its own sync (thesis §10.2.1). */
function appended(server: Server, epoch: Epoch, entries: EntryRange): void {
  // Stale report: the engine appended these entries before it processed a truncation that removed them.
  if (epoch !== server.epoch) return;
  const leader = server.role;
  const own = entries.runs.every((run) => run.term === server.currentTerm);
  assert(own && (leader.name === "leader" || server.bootstrapping !== null), "I14: only a leader makes entries");
  server.log.append(entries);
  if (leader.name !== "leader") return;
  configurationAppended(server, leader, entries);
  // In a smaller configuration, entries may already have a majority.
  if (entries.configurations.length > 0) advanceCommit(server, leader);
  if (server.role !== leader) return;
  for (const id of leader.progress.keys()) replicate(server, leader, id);
}

/** Handles a completed sync of the log. On the leader, this counts toward the quorum like a follower's acknowledgement. */
function persisted(server: Server, epoch: Epoch, index: LogIndex): void {
  if (epoch !== server.epoch) return;
  assert(index <= server.log.lastIndex, () => `I3: ${index} on disk, the log ends at ${server.log.lastIndex}`);
  if (index <= server.durableIndex) return;
  server.durableIndex = index;
  if (server.role.name === "leader") advanceCommit(server, server.role);
  bootstrapPersisted(server);
}

/** Drops the metadata of entries that a checkpoint has compacted (§7). */
function compacted(server: Server, index: LogIndex): void {
  // An installed snapshot may have replaced the log in the meantime.
  if (index <= server.log.base.index) return;
  assert(index <= server.commitIndex, `compacted through ${index}, committed ${server.commitIndex}`);
  assert(index <= server.durableIndex, `compacted through ${index}, on disk ${server.durableIndex}`);
  server.log.compactThrough(index);
  if (server.role.name === "leader") skipCompacted(server.role, index);
}

/**
 * Bootstraps a cluster: each initial member appends the configuration at index 1, term 1, without an election. This is safe only if all of
 * them use the same configuration.
 */
function bootstrap(server: Server, request: RequestId, configuration: Configuration): void {
  const empty = server.log.lastIndex === 0 && server.configuration.members.length === 0;
  // The node may have crashed between saving the term and the entry, or a faster member may have sent a pre-vote.
  const unused = server.currentTerm <= 1 && server.votedFor === null && server.leader === null;
  const voter = configuration.members.some((member) => member.voter);
  if (!empty || !unused || server.bootstrapping !== null || !voter) {
    server.refuse(request, voter ? "bootstrap only works on new clusters" : "no voter left");
    return;
  }
  server.bootstrapping = request;
  server.setHardState(term(1), null);
  server.outbox.push({ type: "append-own", epoch: server.epoch, term: term(1), configuration });
}

function bootstrapPersisted(server: Server): void {
  const { bootstrapping: request } = server;
  if (request === null) return;
  server.bootstrapping = null;
  server.outbox.push({ type: "completed", request });
  if (isOnlyVoter(server.configuration, server.id)) becomePreCandidate(server);
}

/** Handles a message: first by the rules for all servers (Figure 2), then by those of its type. */
function receive(server: Server, message: Message, bodies: unknown): void {
  if (showsEndOfLeadership(server, message)) server.presumedLeader = null;
  if (message.to !== server.id || isDisruptive(server, message)) return;
  // The bootstrap entry is still being written, so the message would be checked against an incomplete log.
  if (server.bootstrapping !== null) return;
  if (message.term > server.currentTerm) becomeFollower(server, message.term, null);
  if (message.term < server.currentTerm) rejectStale(server, message);
  else apply(server, message, bodies);
}

/**
 * A leader asks for votes only after it has stepped down. If its disk hangs, it can't save a later term and so asks for none, but the
 * pre-votes of the other voters then carry that term.
 */
function showsEndOfLeadership(server: Server, message: Message): boolean {
  if (message.type !== "pre-vote") return false;
  if (message.from === server.presumedLeader) return true;
  return message.term > server.currentTerm && server.voters.includes(message.from);
}

function apply(server: Server, message: Message, bodies: unknown): void {
  switch (message.type) {
    case "pre-vote":
      receivePreVote(server, message);
      break;
    case "pre-vote-response":
      receivePreVoteResponse(server, message);
      break;
    case "request-vote":
      receiveRequestVote(server, message);
      break;
    case "request-vote-response":
      receiveRequestVoteResponse(server, message);
      break;
    case "append-entries":
      receiveAppendEntries(server, message, bodies);
      break;
    case "append-entries-response":
      receiveAppendEntriesResponse(server, message);
      break;
    case "install-snapshot":
      receiveInstallSnapshot(server, message);
      break;
    case "install-snapshot-response":
      receiveInstallSnapshotResponse(server, message);
      break;
    case "timeout-now":
      receiveTimeoutNow(server);
      break;
    default:
      unreachable(message);
  }
}

/**
 * "If a server receives a RequestVote request within the minimum election timeout of hearing from a current leader, it
 * does not update its term or grant its vote" (thesis §4.2.3). Removed and partitioned servers therefore can't disrupt
 * the cluster.
 */
function isDisruptive(server: Server, message: Message): boolean {
  if (message.type === "request-vote") return !message.leadershipTransfer && server.hasRecentLeader;
  return message.type === "pre-vote" && server.hasRecentLeader;
}

/** Rejects a request from an older term, so that the sender learns the current term. Stale responses are ignored (§5.1). */
function rejectStale(server: Server, message: Message): void {
  const { from } = message;
  switch (message.type) {
    case "append-entries":
      refuseStale(server, message);
      break;
    case "install-snapshot":
      server.send(from, { type: "install-snapshot-response", matchIndex: logIndex(0) });
      break;
    case "request-vote":
      server.send(from, { type: "request-vote-response", voteGranted: false });
      break;
    case "pre-vote":
      receivePreVote(server, message);
      break;
  }
}

/** Advances the time by one tick: "If election timeout elapses: start new election" (Figure 2). */
function tick(server: Server): void {
  server.nowTick++;
  tickTransferTarget(server);
  const waited = server.nowTick >= server.electionDeadlineTick;
  if (server.role.name === "leader") tickLeader(server, server.role);
  else if (waited && server.bootstrapping === null) {
    if (server.mayLead) becomePreCandidate(server);
    else {
      // A server that can't be a candidate just forgets the leader.
      server.leader = null;
      // It may hold the only data, which the voters learn from its request.
      if (server.firstElection !== null) requestPreVotes(server);
    }
  }
}

/**
 * Returns how many ticks the host may batch if no other input arrives; only the last of them can have an effect. The tick that starts an
 * election is never batched, so that a busy process first gets to read the leader's pending messages.
 */
function ticksAtOnce(server: Server): number {
  if (server.transferTarget !== null) return 1;
  const { role, nowTick, electionDeadlineTick } = server;
  const ticks = role.name === "leader" ? leaderTicksAtOnce(server, role) : electionDeadlineTick - 1 - nowTick;
  return Math.max(1, ticks);
}

/** The state last reported to the host, used to report only changes. */
interface ReportedState {
  role: RoleName | null;
  term: Term | null;
  leader: NodeId | null;
  writes: Admission | null;
  latest: IndexedConfiguration | null;
  joining: Member | null;
}

/** One Raft server as a deterministic state machine: it has no clock, no source of randomness and no I/O. */
export class Raft {
  readonly #options: RaftOptions;
  #server: Server | null = null;
  readonly #reported: ReportedState = {
    role: null,
    term: null,
    leader: null,
    writes: null,
    latest: null,
    joining: null,
  };

  constructor(options: RaftOptions) {
    const checked = checkRaftOptions(options);
    assert(checked.ok, checked.ok ? "" : checked.error);
    this.#options = options;
  }

  /** Processes one input. Returns the instructions for the host, in order. Throws only if an invariant is broken. */
  step(input: RaftInput): readonly RaftOutput[] {
    if (input.type === "start") {
      assert(this.#server === null, "start comes once");
      const server = new Server(this.#options, input);
      this.#server = server;
      if (isOnlyVoter(server.configuration, server.id)) becomePreCandidate(server);
      return this.#flush(server);
    }
    const server = this.#started;
    const isIdle = input.type === "tick" && ticksAtOnce(server) > 1;
    this.#handle(server, input);
    const outputs = this.#flush(server);
    assert(!isIdle || outputs.length === 0, "a tick that the host may delay has no effect");
    return outputs;
  }

  get ticksAtOnce(): number {
    return ticksAtOnce(this.#started);
  }

  get role(): RoleName {
    return this.#started.role.name;
  }

  get currentTerm(): Term {
    return this.#started.currentTerm;
  }

  get leader(): NodeId | null {
    return this.#started.leader;
  }

  get commitIndex(): LogIndex {
    return this.#started.commitIndex;
  }

  get log(): LogView {
    return this.#started.log;
  }

  /** Whether the host has been told to download a snapshot, and has not reported back yet. */
  get isFetching(): boolean {
    return this.#started.fetching !== null;
  }

  /** Returns the term of the entry at `index`, or null if the log doesn't contain it. */
  termAt(index: LogIndex): Term | null {
    return this.#started.log.termAt(index);
  }

  /** Returns whether the message passes the consistency check on prevLogIndex and prevLogTerm (§5.3). */
  continuesLog({ prevLogIndex, prevLogTerm }: AppendEntries): boolean {
    return this.#started.log.isSameUpTo(prevLogIndex, prevLogTerm);
  }

  /**
   * Returns whether the message comes from the leader of a recovered cluster that lacks entries which this server treats as committed.
   * The host must not deliver it, because Raft can't reconcile the two logs. Within one era, that would be a bug, and fails an assertion.
   */
  isContradictedBy(message: Message): boolean {
    const { unsettledRecovery, commitIndex: index, currentTerm, log } = this.#started;
    const own = { index, term: present(log.termAt(index), "the commit index is in the log, or is its base") };
    const isForced = unsettledRecovery !== null;
    if (message.term < currentTerm || (!isForced && eraOf(message.term) === eraOf(own.term))) return false;
    return contradicts(message, own, isForced);
  }

  /** Returns whether a leader's message names another term for a committed entry, which only voters that lost synced writes can cause. */
  isCommitDeniedBy(message: Message): boolean {
    const { commitIndex, currentTerm, log } = this.#started;
    if (message.term < currentTerm) return false;
    const differs = (index: LogIndex, term: Term): boolean =>
      index <= commitIndex && (index < log.base.index ? term > log.base.term : log.termAt(index) !== term);
    if (message.type === "install-snapshot") return differs(message.snapshot.index, message.snapshot.term);
    if (message.type !== "append-entries") return false;
    const { prevLogIndex, prevLogTerm, entries } = message;
    // Terms never decrease, so it is enough to compare both ends of each run.
    const runDiffers = entries.runs.some(({ first, term }, nth) => {
      const next = entries.runs[nth + 1]?.first ?? entries.first + entries.bytes.length;
      return first <= commitIndex && (differs(first, term) || differs(logIndex(Math.min(next - 1, commitIndex)), term));
    });
    return runDiffers || differs(prevLogIndex, prevLogTerm);
  }

  /** See `FirstElection.mayLoseEntriesTo`. The host saves its database before it delivers such a message. */
  mayLoseEntriesTo(message: Message): boolean {
    const { unsettledRecovery, currentTerm } = this.#started;
    return message.term >= currentTerm && (unsettledRecovery?.mayLoseEntriesTo(message) ?? false);
  }

  get status(): RaftStatus {
    return statusOf(this.#started);
  }

  get #started(): Server {
    return present(this.#server, "start comes first");
  }

  #handle(server: Server, input: Exclude<RaftInput, { type: "start" }>): void {
    switch (input.type) {
      case "tick":
        tick(server);
        break;
      case "receive":
        receive(server, input.message, input.bodies);
        break;
      case "peer-gone":
        leaderGone(server, input.id);
        break;
      case "peer-sending":
        leaderSending(server, input.id);
        break;
      case "disk-stalled":
        diskStalled(server, input.ticks, input.isCheckpointing);
        break;
      case "hard-state-saved":
        server.hardStateSaved(input.jobId);
        countOwnVote(server);
        break;
      case "appended":
        appended(server, input.epoch, input.entries);
        break;
      case "persisted":
        persisted(server, input.epoch, input.index);
        break;
      case "read":
        requestRead(server, input.request, input.requester);
        break;
      case "transfer":
        requestTransfer(server, input.request, input.target);
        break;
      case "change":
        requestChange(server, input.request, input.change);
        break;
      case "bootstrap":
        bootstrap(server, input.request, input.configuration);
        break;
      case "compacted":
        compacted(server, input.index);
        break;
      case "snapshot-fetched":
        snapshotFetched(server, input.snapshot);
        break;
      case "snapshot-missed":
        snapshotMissed(server, input.snapshot);
        break;
      case "snapshot-unsent":
        snapshotUnsent(server, input.to);
        break;
      default:
        unreachable(input);
    }
  }

  /**
   * Returns the step's outputs. Saving the hard state comes first, since the engine's later jobs may depend on it, then any role change.
   */
  #flush(server: Server): readonly RaftOutput[] {
    const outputs: RaftOutput[] = [];
    const { currentTerm: term, votedFor, jobId, outbox } = server;
    if (server.takeUnsaved()) {
      outputs.push({ type: "save-hard-state", jobId, term, votedFor, thenSend: outbox.takeMessages() });
    } else if (!server.saved) outbox.hold(jobId);
    this.#reportRole(server, outputs);
    outputs.push(...outbox.take());
    this.#reportConfiguration(server, outputs);
    this.#reportAdmission(server, outputs);
    checkInvariants(server);
    return outputs;
  }

  #reportRole(server: Server, outputs: RaftOutput[]): void {
    const { currentTerm: term, leader } = server;
    const { name: role } = server.role;
    const reported = this.#reported;
    if (reported.role === role && reported.term === term && reported.leader === leader) return;
    reported.role = role;
    reported.term = term;
    reported.leader = leader;
    outputs.push({ type: "became", role, term, leader });
  }

  #reportConfiguration(server: Server, outputs: RaftOutput[]): void {
    const { latest } = server.log;
    const joining = server.role.name === "leader" ? (server.role.joining?.member ?? null) : null;
    const reported = this.#reported;
    if (reported.latest === latest && reported.joining === joining) return;
    reported.latest = latest;
    reported.joining = joining;
    outputs.push({ type: "configured", latest, joining });
  }

  #reportAdmission(server: Server, outputs: RaftOutput[]): void {
    const writes = admissionOf(server);
    if (this.#reported.writes === writes) return;
    this.#reported.writes = writes;
    outputs.push({ type: "admit", writes });
  }
}

function admissionOf(server: Server): Admission {
  const { role, options } = server;
  if (role.name !== "leader") return "closed";
  if (role.transfer !== null) return "transferring";
  return server.log.bytesAfter(server.commitIndex) >= options.uncommittedBytesMax ? "full" : "open";
}
