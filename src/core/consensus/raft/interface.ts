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

/** Options of one node's Raft. The host determines the length of a tick. Sizes are those of entry bodies. */
export interface RaftOptions {
  readonly id: NodeId;
  /**
   * Minimum time without a leader's message before a follower starts an election. The maximum is twice as long; the
   * time is random. During the minimum, a follower also ignores candidates (thesis §4.2.3).
   */
  readonly electionTimeoutTicks: number;
  /** Minimum time before a candidate starts a new election. The maximum is twice as long. */
  readonly candidateTimeoutTicks: number;
  /** Time without responses of a majority after which a leader steps down (thesis §6.2). */
  readonly leaderLeaseTicks: number;
  /** Time without a message after which a follower gets a heartbeat. */
  readonly heartbeatTicks: number;
  /** Time without a message after which a follower that lacks the commit index gets a heartbeat. */
  readonly commitTicks: number;
  readonly messageEntriesMax: number;
  /** Size limit of a message. Only a single entry may exceed it. */
  readonly messageBytesMax: number;
  /** Limit for unanswered messages with entries, per follower. */
  readonly windowMessagesMax: number;
  /** Limit for unanswered bytes, per follower. At the limit no more entries are sent. */
  readonly windowBytesMax: number;
  /** Limit for the entries after the commit index. At the limit the host stops running groups. */
  readonly uncommittedBytesMax: number;
  readonly readsWaitingMax: number;
  /**
   * Limit for the rounds in which a new voter catches up. The last must be no longer than an election timeout (thesis
   * §4.2.1).
   */
  readonly catchUpRoundsMax: number;
  /** Time without a response after which the joining of a new voter ends. */
  readonly catchUpSilenceTicks: number;
  /** Interval at which an unanswered offer of a snapshot is repeated. */
  readonly snapshotRetryTicks: number;
  /** Time limit of a leadership transfer (thesis §3.10: an election timeout). */
  readonly transferTicks: number;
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
};

/** Returns the options if they are consistent. The error names the first inconsistency. */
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

/** Number of a `save-hard-state` output, ascending. */
export type Ticket = Brand<number, "Ticket">;

/**
 * Version of this node's log. Starts at 0 and increases with each truncation and restore. Every report of the engine
 * about the log names the epoch to which it applies.
 */
export type Epoch = Brand<number, "Epoch">;

/** The persistent state of Figure 2, except for the log. */
export interface HardState {
  readonly term: Term;
  readonly votedFor: NodeId | null;
}

/**
 * A server that requests an index for reads of its own. `term` is its term after those reads began, so by then it had
 * not voted in a later one.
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
      /** 32 random bits, from which all random numbers of this node derive. */
      readonly entropy: number;
    }
  /** One unit of time has passed. */
  | { readonly type: "tick" }
  /**
   * A message of another server. `bodies` has the bodies of an AppendEntries' entries. Raft passes them on in `store`
   * without reading them.
   */
  | { readonly type: "receive"; readonly message: Message; readonly bodies: unknown }
  /** The process of another server has ended: its address refuses connections. */
  | { readonly type: "peer-gone"; readonly id: NodeId }
  /** The hard state of this ticket is on disk, and so are all earlier ones. */
  | { readonly type: "hard-state-saved"; readonly ticket: Ticket }
  /**
   * The engine has appended entries of this node: a group of writes, or the entry of an `append-own`. Followers can
   * receive them before they are on disk. Reports of an older epoch are ignored, because those entries are truncated.
   */
  | { readonly type: "appended"; readonly epoch: Epoch; readonly entries: EntryRange }
  /** The log of this epoch is on disk through `index`. */
  | { readonly type: "persisted"; readonly epoch: Epoch; readonly index: LogIndex }
  /**
   * Requests an index for a linearizable read (thesis §6.4). The answer is `readable` or `refused`. `requester` is the
   * other server that reads, or null for a read of this one.
   */
  | { readonly type: "read"; readonly request: RequestId; readonly requester: ReadRequester | null }
  /**
   * Transfers leadership to `target`, or to the best voter if it is null. The answer is `completed` once the target
   * leads, `refused`, or `undecided` if no new leader becomes known. Let the engine finish its groups first: entries
   * appended after the target has caught up may be truncated.
   */
  | { readonly type: "transfer"; readonly request: RequestId; readonly target: NodeId | null }
  /**
   * Changes the membership. The answer is `completed` once the change is committed, `refused` if nothing has changed,
   * or `undecided`.
   */
  | { readonly type: "change"; readonly request: RequestId; readonly change: ConfigurationChange }
  /**
   * Makes an empty node a member of a new cluster. All first members get the same configuration. The answers are those
   * of `change`.
   */
  | { readonly type: "bootstrap"; readonly request: RequestId; readonly configuration: Configuration }
  /** A checkpoint has removed the entries through `index`. They are committed and on disk. */
  | { readonly type: "compacted"; readonly index: LogIndex }
  /** The image of `fetch-snapshot` is on this node: complete, checked and synced. */
  | { readonly type: "snapshot-fetched"; readonly snapshot: Snapshot }
  /** The image can't be fetched. A later offer starts again. */
  | { readonly type: "snapshot-missed"; readonly snapshot: Snapshot }
  /** The leader could not send the image to this follower. */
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
  /** The member has lost its disk, or another node has its ID. The old member must be removed first. */
  | "another data folder"
  | "new voter did not catch up"
  | "already leader"
  | "unknown target"
  | "target is not a voter"
  | "no other voter"
  | "bootstrap only works on new clusters";

/** Permission of the host to run groups of writes. `full`: too many bytes are uncommitted. */
export type Admission = "open" | "full" | "transferring" | "closed";

/**
 * Instructions for the host, which carries them out in this order. `save-hard-state`, `append-own`, `store`, `truncate`
 * and `restore` share the engine's queue, so that each of its reports covers all saves before. Messages that must wait
 * for the disk are not in a `send`, but in the `thenSend` of the output on which they depend.
 */
export type RaftOutput =
  /** Save the hard state. Report `hard-state-saved`, then send `thenSend`. */
  | {
      readonly type: "save-hard-state";
      readonly ticket: Ticket;
      readonly term: Term;
      readonly votedFor: NodeId | null;
      readonly thenSend: readonly Message[];
    }
  /** Append an entry of this node: a configuration, or a no-op if it is null. Report `appended`, later `persisted`. */
  | {
      readonly type: "append-own";
      readonly epoch: Epoch;
      readonly term: Term;
      readonly configuration: Configuration | null;
    }
  /**
   * Truncate the log from `truncateFrom` on, unless it is null. Then append `entries`. `bodies` has their bodies and
   * may have those of earlier entries. Report `persisted`. Send `thenSend` once a report of this epoch covers the last
   * entry. Drop it if a newer epoch is reported first: the leader will ask again.
   */
  | {
      readonly type: "store";
      readonly epoch: Epoch;
      readonly truncateFrom: LogIndex | null;
      readonly entries: EntryRange;
      readonly bodies: unknown;
      readonly thenSend: readonly Message[];
    }
  /**
   * Truncate the log from `from` on, because this node leads no more. The engine has appended these entries without
   * Raft's knowledge. Report `persisted`.
   */
  | { readonly type: "truncate"; readonly epoch: Epoch; readonly from: LogIndex }
  /**
   * Send a message that depends on nothing unsaved. Add the bodies of an AppendEntries by (index, term). If one is
   * missing, drop the message.
   */
  | { readonly type: "send"; readonly message: Message }
  /** Send a heartbeat that must not wait behind entries on their way to the same follower. */
  | { readonly type: "send-ahead"; readonly message: AppendEntries }
  /** Entries through `index` are committed. Indexes ascend. This node may not have the entries on disk yet. */
  | { readonly type: "commit"; readonly index: LogIndex }
  /** Run the read as soon as this node can read at `index`. */
  | { readonly type: "readable"; readonly request: RequestId; readonly index: LogIndex }
  | { readonly type: "completed"; readonly request: RequestId }
  | { readonly type: "refused"; readonly request: RequestId; readonly reason: Refusal }
  /**
   * The result is unknown: this node lost leadership while a change was in the log, or gave it away and knows no new
   * leader.
   */
  | { readonly type: "undecided"; readonly request: RequestId }
  | { readonly type: "became"; readonly role: RoleName; readonly term: Term; readonly leader: NodeId | null }
  | { readonly type: "admit"; readonly writes: Admission }
  /** The latest configuration in the log, committed or not (thesis §4.1), and the server that is catching up. */
  | { readonly type: "configured"; readonly latest: IndexedConfiguration; readonly joining: Member | null }
  /**
   * Fetch this image from the leader. Report `snapshot-fetched` or `snapshot-missed`. Comes once per offer; a newer
   * offer replaces it.
   */
  | { readonly type: "fetch-snapshot"; readonly from: NodeId; readonly snapshot: Snapshot }
  /**
   * Replace the database by the fetched image and begin a new log after it. Everything through the image's index is
   * committed. Report `persisted`, and send `thenSend` as for `store`.
   */
  | {
      readonly type: "restore";
      readonly epoch: Epoch;
      readonly snapshot: Snapshot;
      readonly thenSend: readonly Message[];
    }
  /** Delete the fetched image, which is not needed. */
  | { readonly type: "discard-snapshot"; readonly snapshot: Snapshot };

/** Limit for messages that wait for a save. More are dropped, as a network may drop them. */
const heldMax = 1024;

interface Held {
  readonly ticket: Ticket;
  readonly message: Message;
}

/**
 * Outputs of one step. No message may depend on a term or vote that is not on disk: "Updated on stable storage before
 * responding to RPCs" (Figure 2). If a step changes the hard state, its messages go into the `thenSend` of the save.
 * Messages of later steps wait here until the save is reported.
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

  /** Releases the messages that waited for this ticket or an earlier one. */
  saved(ticket: Ticket): void {
    while (this.#held.length > 0 && (this.#held[0]?.ticket ?? Number.POSITIVE_INFINITY) <= ticket) {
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

  /** Holds the step's messages until `ticket` is saved. */
  hold(ticket: Ticket): void {
    for (const message of this.takeMessages()) {
      if (this.#held.length < heldMax) this.#held.push({ ticket, message });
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
