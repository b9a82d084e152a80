/** The interface of a Raft server: its options, the inputs that it takes, and the outputs that it returns. */
import {
  type Brand,
  done,
  failed,
  type LogIndex,
  type NodeId,
  type Outcome,
  type RequestId,
  type Term,
} from "../../base/mod.ts";
import type {
  Configuration,
  ConfigurationChange,
  EntryRange,
  IndexedConfiguration,
  LogSummary,
  Member,
  Snapshot,
} from "../metadata/mod.ts";
import type { AppendEntries, Message } from "./messages.ts";

/** Options of one Raft server. The host sets the length of a tick. Byte limits count entry bodies. */
export interface RaftOptions {
  readonly id: NodeId;
  /**
   * A follower starts an election after a random time between this and twice this without hearing from the leader. Within this minimum it
   * also ignores candidates (thesis §4.2.3).
   */
  readonly electionTimeoutTicks: number;
  /** Minimum time before a candidate starts a new election. The maximum is twice as long. */
  readonly candidateTimeoutTicks: number;
  /** CheckQuorum: a leader steps down if no majority has responded for this long (thesis §6.2). */
  readonly leaderLeaseTicks: number;
  /** The leader sends a heartbeat after sending a follower nothing for this long. */
  readonly heartbeatTicks: number;
  /** Shorter heartbeat interval for a follower that has not been sent the latest commit index. */
  readonly commitTicks: number;
  readonly messageEntriesMax: number;
  /** Size limit of a message. Only a single entry may exceed it. */
  readonly messageBytesMax: number;
  /** Flow control: maximum number of unacknowledged AppendEntries with entries, per follower. */
  readonly windowMessagesMax: number;
  /** Flow control: the leader stops sending entries to a follower once this many bytes are unacknowledged. */
  readonly windowBytesMax: number;
  /** Backpressure: the host stops running writes once this many bytes follow the commit index. */
  readonly uncommittedBytesMax: number;
  readonly readsWaitingMax: number;
  /** Maximum number of catch-up rounds for a new voter. The last must fit into an election timeout (thesis §4.2.1). */
  readonly catchUpRoundsMax: number;
  /** Adding a voter is aborted, and the offer of a snapshot is withdrawn, if the server does not respond for this long. */
  readonly catchUpSilenceTicks: number;
  /** Retry interval for an unacknowledged InstallSnapshot. */
  readonly snapshotRetryTicks: number;
  /** Timeout of a leadership transfer. Thesis §3.10 suggests one election timeout. */
  readonly transferTicks: number;
  /** A leader steps down once its disk has stalled for this long on entries that a majority has stored without it. */
  readonly diskStallTicks: number;
  /** Interval between out-of-band heartbeats to an idle voter. */
  readonly keepAliveTicks: number;
  /** A follower waits at least this long for its leader's next message. It exceeds the election timeout only on a guest. */
  readonly leaderTimeoutTicksMin: number;
}

/** Options for a tick of 50 ms. Equal to rqlite's defaults where it has the same option. */
export const defaultRaftOptions: Omit<RaftOptions, "id"> = {
  electionTimeoutTicks: 20,
  candidateTimeoutTicks: 20,
  leaderLeaseTicks: 10,
  heartbeatTicks: 2,
  commitTicks: 1,
  messageEntriesMax: 64,
  messageBytesMax: 1 << 20,
  windowMessagesMax: 64,
  windowBytesMax: 8 << 20,
  uncommittedBytesMax: 256 << 20,
  readsWaitingMax: 10_000,
  catchUpRoundsMax: 10,
  catchUpSilenceTicks: 200,
  snapshotRetryTicks: 20,
  transferTicks: 20,
  diskStallTicks: 100,
  keepAliveTicks: 200,
  leaderTimeoutTicksMin: 1,
};

/** Validates the options. The error names the first violated constraint. */
export function checkRaftOptions(options: RaftOptions): Outcome<RaftOptions> {
  const { id, ...numbers } = options;
  if (id === "") return failed("id must not be empty");
  for (const [name, value] of Object.entries(numbers)) {
    if (!Number.isSafeInteger(value) || value < 1) return failed(`${name} must be a positive integer, not ${value}`);
  }
  if (options.heartbeatTicks >= options.leaderLeaseTicks)
    return failed("heartbeatTicks must be below leaderLeaseTicks");
  if (options.leaderLeaseTicks > options.electionTimeoutTicks)
    return failed("leaderLeaseTicks must not be above electionTimeoutTicks");
  if (options.candidateTimeoutTicks < options.electionTimeoutTicks)
    return failed("candidateTimeoutTicks must not be below electionTimeoutTicks");
  if (options.messageBytesMax > options.windowBytesMax)
    return failed("messageBytesMax must not be above windowBytesMax");
  return done(options);
}

/** Sequence number of a `save-hard-state` output. */
export type JobId = Brand<number, "JobId">;

/**
 * Version of this server's log: starts at 0 and increases with each truncation and restore. The engine tags its reports with the epoch, so
 * that Raft can ignore those about entries that have since been removed.
 */
export type Epoch = Brand<number, "Epoch">;

/** The persistent state of Figure 2, except for the log. */
export interface HardState {
  readonly term: Term;
  readonly votedFor: NodeId | null;
}

/**
 * A follower that asks for a read index (thesis §6.4.1). `term` is its term at a moment after its reads began, which proves that it had not
 * voted in a later term by then.
 */
export interface ReadRequester {
  readonly id: NodeId;
  readonly term: Term;
}

/**
 * Events, in the order in which they happen. `start` comes first and only once. The engine's reports
 * (`hard-state-saved`, `appended`, `persisted`) come in the order of its work.
 */
export type RaftInput =
  | {
      readonly type: "start";
      readonly hardState: HardState;
      readonly log: LogSummary;
      /** Index up to which entries are known to be committed. At least the checkpoint's index. */
      readonly commitIndex: LogIndex;
      /** 32 random bits that seed this server's random number generator. */
      readonly entropy: number;
      /** True if the log has no entries after a forced configuration. */
      readonly isForced?: boolean;
    }
  /** One unit of time has passed. */
  | { readonly type: "tick" }
  /** A message from a peer. `bodies` holds the entry bodies of an AppendEntries; Raft passes it on to `store` unread. */
  | { readonly type: "receive"; readonly message: Message; readonly bodies: unknown }
  /** A peer's address refuses connections, so its process has probably died. */
  | { readonly type: "peer-gone"; readonly id: NodeId }
  /** Data from a peer is arriving, but no message can be delivered yet. */
  | { readonly type: "peer-sending"; readonly id: NodeId }
  /** The engine has been waiting for one disk access for `ticks`. Repeated as long as it does. */
  | { readonly type: "disk-stalled"; readonly ticks: number; readonly isCheckpointing: boolean }
  /** The hard state of this job ID is on disk, and so are all earlier ones. */
  | { readonly type: "hard-state-saved"; readonly jobId: JobId }
  /**
   * The engine has appended a group of writes or the entry of an `append-own` on this server. The entries may be replicated before they are
   * durable. A report from an older epoch is ignored, because its entries have been truncated.
   */
  | { readonly type: "appended"; readonly epoch: Epoch; readonly entries: EntryRange }
  /** The log of this epoch is on disk through `index`. */
  | { readonly type: "persisted"; readonly epoch: Epoch; readonly index: LogIndex }
  /**
   * ReadIndex for a linearizable read (thesis §6.4). Results in `readable` or `refused`. `requester` is the follower that will run the
   * read, or null for a local read.
   */
  | { readonly type: "read"; readonly request: RequestId; readonly requester: ReadRequester | null }
  /**
   * Transfers leadership to `target`, or to the most up-to-date voter if null. Results in `completed` once the target leads, `refused`, or
   * `undecided` if no new leader is heard from. Drain the engine first, because entries appended after the target has caught up may be
   * truncated.
   */
  | { readonly type: "transfer"; readonly request: RequestId; readonly target: NodeId | null }
  /** Changes the membership. Results in `completed` once committed, `refused` if the change did not happen, or `undecided`. */
  | { readonly type: "change"; readonly request: RequestId; readonly change: ConfigurationChange }
  /** Bootstraps an empty server. All initial members must get the same configuration. Results are as for `change`. */
  | { readonly type: "bootstrap"; readonly request: RequestId; readonly configuration: Configuration }
  /** A checkpoint has compacted the log through `index`. Those entries were committed and durable. */
  | { readonly type: "compacted"; readonly index: LogIndex }
  /** The database image requested by `fetch-snapshot` has been downloaded, verified and synced. */
  | { readonly type: "snapshot-fetched"; readonly snapshot: Snapshot }
  /** The download failed. The leader's next InstallSnapshot restarts it. */
  | { readonly type: "snapshot-missed"; readonly snapshot: Snapshot }
  /** The leader failed to send the database image to this follower. */
  | { readonly type: "snapshot-unsent"; readonly to: NodeId };

export type RoleName = "follower" | "pre-candidate" | "candidate" | "leader";

/** Reason for a refusal. A refusal is definite: the request has not entered the log and never will. */
export type Refusal =
  | "not leader"
  /** Only for reads, and for changes that had not reached the log. */
  | "leadership lost"
  | "too many reads"
  /** No entry of the leader's term is committed yet. Membership changes must wait for it. */
  | "term not begun"
  | "configuration change in progress"
  | "leadership transfer in progress"
  | "leadership transfer timeout"
  | "no voter left"
  /** The member has lost its data directory, or another node uses its ID. The old member must be removed first. */
  | "another data directory"
  | "new voter did not catch up"
  | "already leader"
  | "unknown target"
  | "target is not a voter"
  | "no other voter"
  | "bootstrap only works on new clusters";

/** Whether the host may run writes. `full` means that `uncommittedBytesMax` is reached. */
export type Admission = "open" | "full" | "transferring" | "closed";

/**
 * Instructions that the host carries out in order. `save-hard-state`, `append-own`, `store`, `truncate` and `restore` share the engine's
 * FIFO queue, so a report implies that all earlier writes are done. A message that must wait for the disk is never a `send`: it is in the
 * `thenSend` of the output that it depends on.
 */
export type RaftOutput =
  /** Save the hard state. Report `hard-state-saved`, then send `thenSend`. */
  | {
      readonly type: "save-hard-state";
      readonly jobId: JobId;
      readonly term: Term;
      readonly votedFor: NodeId | null;
      readonly thenSend: readonly Message[];
    }
  /** Append a configuration entry, or a no-op if `configuration` is null. Report `appended`, and later `persisted`. */
  | {
      readonly type: "append-own";
      readonly epoch: Epoch;
      readonly term: Term;
      readonly configuration: Configuration | null;
    }
  /**
   * Truncate the log at `truncateFrom` unless that is null, then append `entries` and report `persisted`. `bodies` may also cover earlier
   * entries. Send `thenSend` once a report in this epoch covers the last entry; if a newer epoch is reported first, drop the messages,
   * since the leader will retry.
   */
  | {
      readonly type: "store";
      readonly epoch: Epoch;
      readonly truncateFrom: LogIndex | null;
      readonly entries: EntryRange;
      readonly bodies: unknown;
      readonly thenSend: readonly Message[];
    }
  /** After stepping down: truncate at `from` to remove entries that the engine has not reported to Raft. Report `persisted`. */
  | { readonly type: "truncate"; readonly epoch: Epoch; readonly from: LogIndex }
  /** Send immediately. For an AppendEntries, attach the bodies by (index, term), and drop the message if one is missing. */
  | { readonly type: "send"; readonly message: Message }
  /** Send a heartbeat out of band, so that it does not queue behind the entries in flight to this follower. */
  | { readonly type: "send-ahead"; readonly message: AppendEntries }
  /** Entries through `index` are committed, though perhaps not yet durable on this server. `index` only increases. */
  | { readonly type: "commit"; readonly index: LogIndex }
  /** Run the read as soon as this node can read at `index`. */
  | { readonly type: "readable"; readonly request: RequestId; readonly index: LogIndex }
  | { readonly type: "completed"; readonly request: RequestId }
  | { readonly type: "refused"; readonly request: RequestId; readonly reason: Refusal }
  /** The outcome is unknown: leadership was lost with the change uncommitted, or was handed over and no new leader is known. */
  | { readonly type: "undecided"; readonly request: RequestId }
  | { readonly type: "became"; readonly role: RoleName; readonly term: Term; readonly leader: NodeId | null }
  | { readonly type: "admit"; readonly writes: Admission }
  /** The latest configuration in the log, committed or not (thesis §4.1), and the server that is catching up. */
  | { readonly type: "configured"; readonly latest: IndexedConfiguration; readonly joining: Member | null }
  /** Download the snapshot from the leader, superseding any earlier download. Report `snapshot-fetched` or `snapshot-missed`. */
  | { readonly type: "fetch-snapshot"; readonly from: NodeId; readonly snapshot: Snapshot }
  /**
   * Replace the database with the downloaded snapshot and start a new log after it. Everything through the snapshot's index is committed.
   * Report `persisted`, and handle `thenSend` as for `store`.
   */
  | {
      readonly type: "restore";
      readonly epoch: Epoch;
      readonly snapshot: Snapshot;
      readonly thenSend: readonly Message[];
    }
  /** Delete the downloaded snapshot, which is no longer needed. */
  | { readonly type: "discard-snapshot"; readonly snapshot: Snapshot };

/** Maximum number of messages that wait for a save. Dropping the rest is safe, because Raft tolerates message loss. */
const heldMax = 1024;

interface Held {
  readonly jobId: JobId;
  readonly message: Message;
}

/**
 * Collects the outputs of one step, and enforces that term and vote are "updated on stable storage before responding to RPCs" (Figure 2).
 * The messages of a step that changes the hard state go into the `thenSend` of its save. Those of later steps are held here until the save
 * is reported.
 */
export class Outbox {
  #outputs: RaftOutput[] = [];
  #messages: Message[] = [];
  #held: Held[] = [];

  /** True if no message waits for a save. */
  get idle(): boolean {
    return this.#held.length === 0;
  }

  push(output: Exclude<RaftOutput, { type: "send" | "save-hard-state" | "became" | "configured" | "admit" }>): void {
    this.#outputs.push(output);
  }

  send(message: Message): void {
    this.#messages.push(message);
  }

  /** Releases the messages that waited for this job ID or an earlier one. */
  saved(jobId: JobId): void {
    while (this.#held.length > 0 && (this.#held[0]?.jobId ?? Number.POSITIVE_INFINITY) <= jobId) {
      const held = this.#held.shift();
      if (held !== undefined) this.#outputs.push({ type: "send", message: held.message });
    }
  }

  /** Returns the step's messages, for the `thenSend` of a save. */
  takeMessages(): readonly Message[] {
    const messages = this.#messages;
    this.#messages = [];
    return messages;
  }

  /** Holds the step's messages until `jobId` is saved. */
  hold(jobId: JobId): void {
    for (const message of this.takeMessages()) {
      if (this.#held.length < heldMax) this.#held.push({ jobId, message });
    }
  }

  /** Returns the step's outputs. Its messages come last. */
  take(): readonly RaftOutput[] {
    const outputs = this.#outputs;
    for (const message of this.takeMessages()) outputs.push({ type: "send", message });
    this.#outputs = [];
    return outputs;
  }
}
