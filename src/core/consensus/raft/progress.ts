/** Quorum arithmetic, and what a leader tracks: each follower's progress, the messages in flight, and ReadIndex rounds. */
import { assert, type LogIndex, logIndex, type NodeId, type RequestId } from "../../base/mod.ts";
import type { Snapshot } from "../metadata/mod.ts";
import type { RaftOptions } from "./interface.ts";

export const majorityOf = (count: number): number => Math.floor(count / 2) + 1;

/** Returns whether `has` is true of more than half of the voters. Returns false if there are none. */
export function hasMajority(voters: readonly NodeId[], has: (voter: NodeId) => boolean): boolean {
  let count = 0;
  for (const voter of voters) if (has(voter)) count++;
  return count >= majorityOf(voters.length);
}

/** Returns the highest index that a majority has, given each voter's index. Returns 0 without voters. */
export function heldByMajority(held: readonly LogIndex[]): LogIndex {
  const descending = [...held].sort((left, right) => right - left);
  return descending[majorityOf(held.length) - 1] ?? logIndex(0);
}

type Tally = "won" | "lost" | "open";

/** Tallies an election. Voters missing from `votes` may still respond, and votes of non-voters are ignored. */
export function tally(voters: readonly NodeId[], votes: ReadonlyMap<NodeId, boolean>): Tally {
  if (hasMajority(voters, (voter) => votes.get(voter) === true)) return "won";
  return hasMajority(voters, (voter) => votes.get(voter) !== false) ? "open" : "lost";
}

const compactAfter = 64;

/** Flow control window: a follower's unacknowledged AppendEntries, oldest first. Bounds the memory in transit and at the follower. */
export class Window {
  readonly #messagesMax: number;
  readonly #bytesMax: number;
  #last: LogIndex[] = [];
  #bytes: number[] = [];
  #head = 0;
  #bytesTotal = 0;

  constructor(messagesMax: number, bytesMax: number) {
    this.#messagesMax = messagesMax;
    this.#bytesMax = bytesMax;
  }

  get messages(): number {
    return this.#last.length - this.#head;
  }

  get bytes(): number {
    return this.#bytesTotal;
  }

  /** True if no more entries may be sent. An empty window is never full, so that an entry of any size can be sent. */
  get full(): boolean {
    return this.messages >= this.#messagesMax || (this.messages > 0 && this.#bytesTotal >= this.#bytesMax);
  }

  /** Adds a message that ends with entry `last`, which must be after all earlier ones. */
  add(last: LogIndex, bytes: number): void {
    this.#last.push(last);
    this.#bytes.push(bytes);
    this.#bytesTotal += bytes;
  }

  /** Removes the messages that end at or before `index`, because the follower has everything up to there. */
  freeThrough(index: LogIndex): void {
    while (this.#head < this.#last.length && (this.#last[this.#head] ?? 0) <= index) {
      this.#bytesTotal -= this.#bytes[this.#head] ?? 0;
      this.#head++;
    }
    if (this.#head === this.#last.length) this.clear();
    else if (this.#head >= compactAfter) {
      this.#last = this.#last.slice(this.#head);
      this.#bytes = this.#bytes.slice(this.#head);
      this.#head = 0;
    }
  }

  clear(): void {
    this.#last.length = 0;
    this.#bytes.length = 0;
    this.#head = 0;
    this.#bytesTotal = 0;
  }
}

/**
 * A follower's replication state, as in etcd.
 * - `probe`: the leader is searching for the last matching entry, with one empty AppendEntries at a time.
 * - `replicate`: the leader pipelines entries without waiting for responses.
 * - `snapshot`: the follower must install a snapshot first.
 *
 * Invariant I7: matchIndex < nextIndex. This also holds in `snapshot`, where nextIndex doesn't change.
 */
export class Progress {
  /** The logs match through this index, and the follower has synced those entries. */
  matchIndex: LogIndex = logIndex(0);
  nextIndex: LogIndex;
  readonly window: Window;
  /** The latest ReadIndex heartbeat round that the follower has acknowledged. */
  round = 0;
  /** Tick of the follower's last response, whatever its result. */
  contactTick: number;
  /** Tick of the last response which showed that the follower had entries that were not on its disk yet. */
  syncingTick = Number.NEGATIVE_INFINITY;
  /** Tick of the last message to the follower. */
  sentTick: number;
  /** Tick of the last out-of-band heartbeat. The initial value makes the first keep-alive due at once. */
  sentAheadTick = Number.NEGATIVE_INFINITY;
  /** Tick at which the window last became non-empty. */
  inFlightSinceTick = 0;
  /** Whether an out-of-band heartbeat was sent since the last loss, so that responses may arrive out of order. */
  isOvertaken = false;
  /** Messages of earlier rounds were sent before the leader noticed the last loss. */
  resentRound = 0;
  /** The commit index that the follower was last sent. */
  sentCommitIndex: LogIndex = logIndex(0);
  #state: "probe" | "replicate" | "snapshot" = "probe";
  /** While set, only a heartbeat sends another probe. */
  #hasProbeInFlight = false;
  #offer: Snapshot | null = null;
  #offerTick = 0;

  constructor(nextIndex: LogIndex, nowTick: number, options: RaftOptions) {
    this.nextIndex = nextIndex;
    this.contactTick = nowTick;
    this.sentTick = nowTick;
    this.window = new Window(options.windowMessagesMax, options.windowBytesMax);
  }

  get state(): "probe" | "replicate" | "snapshot" {
    return this.#state;
  }

  get hasProbeInFlight(): boolean {
    return this.#hasProbeInFlight;
  }

  /** The snapshot that the follower has to install; null unless in state `snapshot`. */
  get offer(): Snapshot | null {
    return this.#offer;
  }

  get offerTick(): number {
    return this.#offerTick;
  }

  /** Searches for the last common entry, from `nextIndex - 1` downwards. */
  becomeProbe(nextIndex: LogIndex): void {
    assert(nextIndex > this.matchIndex, `I7: probe at ${nextIndex}, matched ${this.matchIndex}`);
    this.#enter("probe");
    this.nextIndex = nextIndex;
    this.window.clear();
  }

  /** Starts pipelining at `nextIndex`. The logs must match before that index. */
  becomeReplicate(nextIndex: LogIndex): void {
    assert(nextIndex > this.matchIndex, `I7: replicate at ${nextIndex}, matched ${this.matchIndex}`);
    this.#enter("replicate");
    this.nextIndex = nextIndex;
  }

  becomeSnapshot(offer: Snapshot, nowTick: number): void {
    this.#enter("snapshot");
    this.window.clear();
    this.#offer = offer;
    this.#offerTick = nowTick;
  }

  offerSent(nowTick: number): void {
    this.#offerTick = nowTick;
  }

  probeSent(): void {
    this.#hasProbeInFlight = true;
  }

  /** Records that the follower has synced everything through `index`. Returns whether matchIndex increased. */
  advanceMatch(index: LogIndex): boolean {
    this.window.freeThrough(index);
    if (index <= this.matchIndex) return false;
    this.matchIndex = index;
    if (this.nextIndex <= index) this.nextIndex = logIndex(index + 1);
    return true;
  }

  /** Resets matchIndex, because the follower has lost its disk and started with an empty one. */
  forgetMatch(): void {
    this.matchIndex = logIndex(0);
  }

  #enter(state: "probe" | "replicate" | "snapshot"): void {
    this.#state = state;
    this.#hasProbeInFlight = false;
    this.#offer = null;
  }
}

/**
 * Reads that wait for a heartbeat round to confirm leadership (ReadIndex, thesis §6.4). One round is open at a time and serves all reads
 * that arrived before it began. Later reads are batched into the next round.
 */
export class ReadQueue {
  readonly #waitingMax: number;
  #waiting: RequestId[] = [];
  #roundRequests: readonly RequestId[] = [];
  #round = 0;
  #sentRound = 0;
  #readIndex: LogIndex | null = null;
  #roundStartTick = 0;

  constructor(waitingMax: number) {
    this.#waitingMax = waitingMax;
  }

  /** Number of the latest round. */
  get round(): number {
    return this.#round;
  }

  /** The number that messages carry. It is at least `round`. */
  get sentRound(): number {
    return this.#sentRound;
  }

  /** Uses up a number without beginning a round, to tell the responses to later messages from those to earlier ones. */
  skipRound(): number {
    return ++this.#sentRound;
  }

  get roundStartTick(): number {
    return this.#roundStartTick;
  }

  /** True while a round waits for responses. */
  get hasOpenRound(): boolean {
    return this.#readIndex !== null;
  }

  get size(): number {
    return this.#waiting.length + this.#roundRequests.length;
  }

  /** True if reads are waiting and no round is open. */
  get needsRound(): boolean {
    return this.#readIndex === null && this.#waiting.length > 0;
  }

  /** Returns false if the queue is full. */
  add(request: RequestId): boolean {
    if (this.size >= this.#waitingMax) return false;
    this.#waiting.push(request);
    return true;
  }

  /** Begins a round for all waiting reads. They are served at `readIndex` once a majority has responded. */
  beginRound(readIndex: LogIndex, nowTick: number): void {
    this.#roundStartTick = nowTick;
    this.#roundRequests = this.#waiting;
    this.#waiting = [];
    this.#readIndex = readIndex;
    this.#round = ++this.#sentRound;
  }

  /** Ends the open round once a majority has acknowledged it. Returns null if none is open. */
  endRound(): { readonly requests: readonly RequestId[]; readonly index: LogIndex } | null {
    const index = this.#readIndex;
    if (index === null) return null;
    const requests = this.#roundRequests;
    this.#roundRequests = [];
    this.#readIndex = null;
    return { requests, index };
  }

  /** Removes and returns all reads, because leadership has ended. */
  drain(): readonly RequestId[] {
    const all = [...this.#roundRequests, ...this.#waiting];
    this.#roundRequests = [];
    this.#waiting = [];
    this.#readIndex = null;
    return all;
  }
}

/** After this many rounds all voters are polled again, because the fastest ones may have changed. */
const roundsMax = 64;

/**
 * Chooses the voters for a ReadIndex round. A bare majority suffices, so it picks those that responded first when all were last polled.
 * With two followers this halves the messages per read.
 */
export class ReadQuorum {
  /** The voter list that `#fastest` was measured for. Compared by identity, which changes only with the configuration. */
  #voters: readonly NodeId[] = [];
  #fastest: readonly NodeId[] = [];
  #roundsLeft = 0;
  #includesAll = true;

  /** Returns the voters to ask in a new round. */
  startRound(voters: readonly NodeId[]): readonly NodeId[] {
    this.#includesAll = voters !== this.#voters || this.#roundsLeft === 0;
    if (this.#includesAll) return voters;
    this.#roundsLeft--;
    return this.#fastest;
  }

  /** Records the first voters that responded, if the round asked all of them. */
  endRound(first: () => readonly NodeId[], voters: readonly NodeId[]): void {
    if (!this.#includesAll) return;
    this.#voters = voters;
    this.#fastest = first();
    this.#roundsLeft = roundsMax;
  }

  /** Extends the round to all voters, because the chosen ones have not responded. */
  includeAll(): void {
    this.#includesAll = true;
  }
}
