/** The state of a Raft server (Figure 2), and the status that callers see. */
import { assert, type LogIndex, logIndex, type NodeId, Prng, type RequestId, type Term, term } from "../../base/mod.ts";
import {
  type Configuration,
  type EntryId,
  type IndexedConfiguration,
  isForcedAt,
  isVoter,
  LogMetadata,
  type Member,
  type Snapshot,
  votersOf,
} from "../metadata/mod.ts";
import { eraChoices, FirstElection, laterEraStart } from "./first-election.ts";
import {
  type Epoch,
  type HardState,
  type JobId,
  Outbox,
  type RaftInput,
  type RaftOptions,
  type Refusal,
  type RoleName,
} from "./interface.ts";
import type { Message } from "./messages.ts";
import type { Progress, ReadQueue, ReadQuorum } from "./progress.ts";

interface Follower {
  readonly name: "follower";
}

/** A server that collects pre-votes, including its own (thesis §9.6). */
interface PreCandidate {
  readonly name: "pre-candidate";
  readonly votes: Map<NodeId, boolean>;
}

/** A server that stands for election in currentTerm. */
interface Candidate {
  readonly name: "candidate";
  readonly votes: Map<NodeId, boolean>;
  /** The server's vote for itself counts once this job ID is saved. */
  readonly jobId: JobId;
  readonly sinceTick: number;
}

/** A membership change that is in the log, or about to be. */
interface PendingChange {
  readonly request: RequestId;
  readonly configuration: Configuration;
  /** Null until the engine has appended the entry. */
  index: LogIndex | null;
}

/** A server that is catching up before it gets a vote (thesis §4.2.1). Cleared once the change is in the log. */
interface Joining {
  readonly request: RequestId;
  readonly member: Member;
  /** The current catch-up round, starting at 1. */
  round: number;
  /** The round ends when the server's matchIndex reaches this index. */
  roundTarget: LogIndex;
  roundStartTick: number;
}

/** A leadership transfer in progress (thesis §3.10). */
export interface Transfer {
  readonly request: RequestId;
  readonly target: NodeId;
  readonly deadlineTick: number;
  /** Tick of the last TimeoutNow. Null while the target is still catching up. */
  sentTick: number | null;
}

/** A transfer whose outcome is still unknown after the old leader has stepped down. */
type TransferTarget = Pick<Transfer, "request" | "target" | "deadlineTick">;

export interface Leader {
  readonly name: "leader";
  /** Progress of every other member and of the joining server. */
  readonly progress: Map<NodeId, Progress>;
  readonly reads: ReadQueue;
  readonly readQuorum: ReadQuorum;
  change: PendingChange | null;
  joining: Joining | null;
  transfer: Transfer | null;
  /** No response is expected before this tick, because the votes took as long to arrive. */
  readonly firstResponseTick: number;
  /** Tick at which the commit index last advanced. */
  commitTick: number;
  /** The ticks for which writes have waited for this server's disk alone, less all other ticks, up to `atTick`. */
  diskLag: { readonly ticks: number; readonly atTick: number };
}

type Role = Follower | PreCandidate | Candidate | Leader;

/** The fields that all messages share. */
type Addressed = Pick<Message, "from" | "to" | "term">;
/** A message without its envelope. */
type Unaddressed<M> = M extends Message ? Omit<M, keyof Addressed> : never;

/** The state of Figure 2, with the operations that all roles share. The protocol's rules are functions in the other files. */
export class Server {
  readonly options: RaftOptions;
  readonly id: NodeId;
  readonly log: LogMetadata;
  readonly outbox = new Outbox();
  role: Role = { name: "follower" };
  /** The leader of currentTerm; null if unknown. */
  leader: NodeId | null = null;
  /** The leader of currentTerm until there is evidence that it has ceased to lead. Unlike `leader`, it outlasts a timeout. */
  presumedLeader: NodeId | null = null;
  /** Never decreases (I12). */
  #commitIndex: LogIndex;
  /** The log is on disk up to this index. */
  durableIndex: LogIndex;
  /** The snapshot that the host is downloading. */
  fetching: Snapshot | null = null;
  /** A transfer that this node began as leader, until the next leader is known. */
  transferTarget: TransferTarget | null = null;
  /** The request of a bootstrap whose entry is not yet on disk. */
  bootstrapping: RequestId | null = null;
  nowTick = 0;
  /** Tick of the last message from `leader`. */
  leaderContactTick = 0;
  electionDeadlineTick = 0;
  #currentTerm: Term;
  #votedFor: NodeId | null;
  #epoch = 0 as Epoch;
  #jobId = 0 as JobId;
  #savedJobId = 0 as JobId;
  #unsaved = false;
  #votersFrom: Configuration | null = null;
  #voters: readonly NodeId[] = [];
  readonly #random: Prng;
  #firstElection: FirstElection | null;

  constructor(options: RaftOptions, start: Extract<RaftInput, { type: "start" }>) {
    const { hardState, log, commitIndex, entropy, isForced } = start;
    this.options = options;
    this.id = options.id;
    this.#currentTerm = hardState.term;
    this.#votedFor = hardState.votedFor;
    this.log = new LogMetadata(log);
    this.durableIndex = this.log.lastIndex;
    this.#commitIndex = commitIndex;
    this.#random = new Prng(entropy);
    this.#firstElection = isForced ? new FirstElection(this.id, log.base, options.electionTimeoutTicks) : null;
    this.resetElectionTimer(options.electionTimeoutTicks);
  }

  get currentTerm(): Term {
    return this.#currentTerm;
  }

  get votedFor(): NodeId | null {
    return this.#votedFor;
  }

  get commitIndex(): LogIndex {
    return this.#commitIndex;
  }

  get epoch(): Epoch {
    return this.#epoch;
  }

  /** Job ID of the latest change of the hard state. */
  get jobId(): JobId {
    return this.#jobId;
  }

  /** True if the current hard state is on disk. */
  get saved(): boolean {
    return this.#savedJobId === this.#jobId;
  }

  /** The latest configuration in the log, which is in force whether committed or not (thesis §4.1). */
  get configuration(): Configuration {
    return this.log.latest.configuration;
  }

  /** Voters of the current configuration. Cached, because every step needs them. */
  get voters(): readonly NodeId[] {
    const { configuration } = this;
    if (configuration !== this.#votersFrom) {
      this.#votersFrom = configuration;
      this.#voters = votersOf(configuration);
    }
    return this.#voters;
  }

  /**
   * Whether this server may be a candidate. Besides voters, that includes a server whose removal may still be uncommitted, since it may
   * have the only log that can win (thesis §4.2.2). Its own vote doesn't count in that case.
   */
  get mayLead(): boolean {
    return this.log.someConfiguration(this.#commitIndex, (configuration) => isVoter(configuration, this.id));
  }

  /** Non-null while the log still ends where its configuration was forced. */
  get firstElection(): FirstElection | null {
    return this.#firstElection?.end.index === this.log.lastIndex ? this.#firstElection : null;
  }

  /** Non-null until a later entry is known to be committed. Until then, another survivor's log may still prevail. */
  get unsettledRecovery(): FirstElection | null {
    return this.#firstElection?.end.index === this.#commitIndex ? this.#firstElection : null;
  }

  /** Returns the term in which this server stands for election. */
  nextTerm(): Term {
    if (this.firstElection === null) return term(this.#currentTerm + 1);
    return laterEraStart(this.#currentTerm, this.#random.below(eraChoices));
  }

  /** True for a leader that has committed an entry in its own term, so that its commit index is up to date (thesis §6.4). */
  get hasCommittedInTerm(): boolean {
    return this.role.name === "leader" && this.log.termAt(this.#commitIndex) === this.#currentTerm;
  }

  /** True if this server leads, or has heard from the leader within the minimum election timeout (thesis §4.2.3). */
  get hasRecentLeader(): boolean {
    if (this.role.name === "leader") return true;
    return this.leader !== null && this.nowTick - this.leaderContactTick < this.options.electionTimeoutTicks;
  }

  /** Changes the persistent state. Messages of this step wait until it is saved. */
  setHardState(term: Term, votedFor: NodeId | null): void {
    assert(term >= this.#currentTerm, `I1: term falls from ${this.#currentTerm} to ${term}`);
    assert(
      term > this.#currentTerm || this.#votedFor === null || this.#votedFor === votedFor,
      `I1: second vote in term ${term}`,
    );
    // An earlier leader's snapshot may continue another survivor's log than the next leader does.
    if (term > this.#currentTerm && this.unsettledRecovery !== null) this.fetching = null;
    if (term > this.#currentTerm) this.presumedLeader = null;
    this.#currentTerm = term;
    this.#votedFor = votedFor;
    if (this.#unsaved) return;
    this.#unsaved = true;
    this.#jobId = (this.#jobId + 1) as JobId;
  }

  /** Returns whether this step changed the hard state, and clears the flag. */
  takeUnsaved(): boolean {
    const unsaved = this.#unsaved;
    this.#unsaved = false;
    return unsaved;
  }

  hardStateSaved(jobId: JobId): void {
    assert(jobId > this.#savedJobId && jobId <= this.#jobId, `job ${jobId} saved, of ${this.#jobId}`);
    this.#savedJobId = jobId;
    this.outbox.saved(jobId);
  }

  commitTo(index: LogIndex): void {
    if (index <= this.#commitIndex) return;
    assert(index <= this.log.lastIndex, () => `I2: commit ${index} beyond the log's end ${this.log.lastIndex}`);
    this.#commitIndex = index;
    this.outbox.push({ type: "commit", index });
  }

  /** Truncates the log from `from` on. Returns the new epoch, which the caller sends to the engine with its output. */
  cut(from: LogIndex): Epoch {
    assert(from > this.#commitIndex, `I5: cut at ${from}, committed ${this.#commitIndex}`);
    this.log.truncateFrom(from);
    if (this.durableIndex >= from) this.durableIndex = logIndex(from - 1);
    return this.#nextEpoch();
  }

  /** Replaces the log by a snapshot. Returns the new epoch. */
  restore(snapshot: Snapshot): Epoch {
    assert(snapshot.index > this.#commitIndex, `I12: snapshot ${snapshot.index}, committed ${this.#commitIndex}`);
    if (this.unsettledRecovery !== null && isForcedAt(snapshot.configuration, snapshot.index))
      this.#firstElection = new FirstElection(this.id, snapshot, this.options.electionTimeoutTicks);
    this.log.reset(snapshot);
    this.#commitIndex = snapshot.index;
    this.durableIndex = logIndex(0);
    return this.#nextEpoch();
  }

  /** Randomizes the election timeout between `baseTicks` and twice that, so that split votes are rare (§5.2). */
  resetElectionTimer(baseTicks: number): void {
    this.electionDeadlineTick = this.nowTick + baseTicks + this.#random.below(baseTicks);
  }

  /** Records a message from the leader of currentTerm. */
  recordLeaderContact(leader: NodeId): void {
    assert(
      this.role.name === "follower",
      () => `I11: ${this.role.name} received a message of ${leader}, which leads its term`,
    );
    assert(this.leader === null || this.leader === leader, () => `I11: ${this.leader} and ${leader} lead one term`);
    this.leader = leader;
    this.presumedLeader = leader;
    this.leaderContactTick = this.nowTick;
    this.resetElectionTimer(Math.max(this.options.electionTimeoutTicks, this.options.leaderTimeoutTicksMin));
  }

  /** Starts the next election after `delayTicks` at the latest. */
  scheduleEarlyElection(delayTicks: number): void {
    const deadlineTick = this.nowTick + delayTicks;
    if (deadlineTick < this.electionDeadlineTick) this.electionDeadlineTick = deadlineTick;
  }

  /** Adds sender, receiver and term to a message. */
  message<Content extends Unaddressed<Message>>(to: NodeId, content: Content): Content & Addressed {
    return { ...content, from: this.id, to, term: this.#currentTerm };
  }

  /** Sends a message once the hard state, as it is at the end of this step, is on disk. */
  send(to: NodeId, content: Unaddressed<Message>): void {
    this.outbox.send(this.message(to, content));
  }

  refuse(request: RequestId, reason: Refusal): void {
    this.outbox.push({ type: "refused", request, reason });
  }

  #nextEpoch(): Epoch {
    this.#epoch = (this.#epoch + 1) as Epoch;
    return this.#epoch;
  }
}

/** A follower's state as its leader sees it. */
interface PeerStatus {
  readonly id: NodeId;
  readonly state: "probe" | "replicate" | "snapshot";
  readonly matchIndex: LogIndex;
  readonly nextIndex: LogIndex;
  /** Unacknowledged AppendEntries with entries, and their size. */
  readonly windowMessages: number;
  readonly windowBytes: number;
  /** Ticks since the follower's last response. */
  readonly silentTicks: number;
  /** True if it has not responded for an election timeout. */
  readonly isSilent: boolean;
}

/** A copy of Raft's state, for `/status`, logs and tests. */
export interface RaftStatus {
  readonly id: NodeId;
  readonly role: RoleName;
  readonly hardState: HardState;
  readonly leader: NodeId | null;
  readonly base: EntryId;
  readonly last: EntryId;
  readonly durableIndex: LogIndex;
  readonly commitIndex: LogIndex;
  readonly latest: IndexedConfiguration;
  readonly committed: IndexedConfiguration;
  readonly joining: Member | null;
  /** On a leader, all servers that it replicates to, in order of their IDs. Empty on others. */
  readonly peers: readonly PeerStatus[];
}

/** Copies the state, so that later steps do not change the result. */
export function statusOf(server: Server): RaftStatus {
  const { log, role, nowTick } = server;
  const leader = role.name === "leader" ? role : null;
  const peers = [...(leader?.progress ?? [])].sort(([left], [right]) => (left < right ? -1 : 1));
  return {
    id: server.id,
    role: role.name,
    hardState: { term: server.currentTerm, votedFor: server.votedFor },
    leader: server.leader,
    base: log.base,
    last: { index: log.lastIndex, term: log.lastTerm },
    durableIndex: server.durableIndex,
    commitIndex: server.commitIndex,
    latest: log.latest,
    committed: log.configurationAt(server.commitIndex),
    joining: leader?.joining?.member ?? null,
    peers: peers.map(([id, progress]) => ({
      id,
      state: progress.state,
      matchIndex: progress.matchIndex,
      nextIndex: progress.nextIndex,
      windowMessages: progress.window.messages,
      windowBytes: progress.window.bytes,
      silentTicks: nowTick - progress.contactTick,
      isSilent: nowTick - progress.contactTick > server.options.electionTimeoutTicks,
    })),
  };
}
