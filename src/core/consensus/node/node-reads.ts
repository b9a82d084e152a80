import type { LogIndex, RequestId } from "../../base/mod.ts";
import { lastOf, type Message } from "../raft/mod.ts";
import { noIndex } from "./in-flight-writes.ts";
import type { NodeEffect, RefusalReason } from "./node-effect.ts";
import type { ReadConsistency, ReadEvent } from "./node-event.ts";
import type { NodeLog } from "./node-log.ts";
import type { NodeRole } from "./node-role.ts";
import type { NodeWrites } from "./node-writes.ts";
import type { RaftRequestKind } from "./pending-raft-requests.ts";

/** Tracks messages from the leader, to bound the staleness of reads that specify `freshness`. */
export class LeaderContact {
  #lastMs: number | null = null;
  #currentMs: number | null = null;
  /** Indexes that this node has heard of but can't read yet, in ascending order, with the time it first heard of each. */
  #unreadable: { readonly index: LogIndex; readonly sinceMs: number }[] = [];

  /** Monotonic time; null if there was no message. */
  get lastMs(): number | null {
    return this.#lastMs;
  }

  /** Monotonic time of the last message whose commits are all readable here; null if there was none. */
  get currentMs(): number | null {
    return this.#currentMs;
  }

  /** The highest index that this node has heard of but can't read yet, or null if there is none. */
  get unreadableIndex(): LogIndex | null {
    return this.#unreadable.at(-1)?.index ?? null;
  }

  /** Records that everything that the leader had committed at this time is readable here. */
  wasCurrent(atMs: number): void {
    this.#currentMs = Math.max(atMs, this.#currentMs ?? atMs);
  }

  /** Records a message from the leader. `newest` is the highest index it mentions, `readable` the highest readable here. */
  messageReceived(nowMs: number, newest: LogIndex, readable: LogIndex): void {
    this.#lastMs = nowMs;
    const told = this.#unreadable[this.#unreadable.length - 1]?.index ?? readable;
    // When the list is full, keep the oldest items, since they decide staleness.
    if (newest > told && this.#unreadable.length < unreadableMax)
      this.#unreadable.push({ index: newest, sinceMs: nowMs });
  }

  readable(through: LogIndex): void {
    let seen = 0;
    while ((this.#unreadable[seen]?.index ?? Number.POSITIVE_INFINITY) <= through) seen++;
    if (seen > 0) for (const { sinceMs } of this.#unreadable.splice(0, seen)) this.wasCurrent(sinceMs);
  }

  /** Returns whether the leader was last heard from over `freshnessMs` ago or, with `isStrict`, an entry has been unreadable that long. */
  isStale(nowMs: number, freshnessMs: number, isStrict: boolean): boolean {
    if (freshnessMs === 0) return false;
    if (freshnessMs < 0 || this.#lastMs === null || nowMs - this.#lastMs > freshnessMs) return true;
    const [oldest] = this.#unreadable;
    return isStrict && oldest !== undefined && nowMs - oldest.sinceMs > freshnessMs;
  }
}

const unreadableMax = 64;

/** Reads that wait until this node can read at their index. */
export class WaitingReads {
  #waiting: { readonly request: RequestId; readonly index: LogIndex }[] = [];

  get length(): number {
    return this.#waiting.length;
  }

  add(request: RequestId, index: LogIndex): void {
    this.#waiting.push({ request, index });
  }

  /** Removes and returns the reads that can run now. */
  takeReadable(through: LogIndex): readonly RequestId[] {
    if (this.#waiting.length === 0) return none;
    const ready = this.#waiting.filter(({ index }) => index <= through);
    if (ready.length > 0) this.#waiting = this.#waiting.filter(({ index }) => index > through);
    return ready.map(({ request }) => request);
  }

  /** Returns false if the read isn't waiting. */
  remove(request: RequestId): boolean {
    const position = this.#waiting.findIndex((waiting) => waiting.request === request);
    if (position >= 0) this.#waiting.splice(position, 1);
    return position >= 0;
  }

  /** Removes and returns all reads. */
  takeAll(): readonly RequestId[] {
    const requests = this.#waiting.map(({ request }) => request);
    this.#waiting = [];
    return requests;
  }
}

const none: readonly RequestId[] = [];

interface ReadContext {
  readonly effects: NodeEffect[];
  readonly log: NodeLog;
  readonly role: NodeRole;
  readonly writes: NodeWrites;
  askRaft(request: RequestId, kind: RaftRequestKind): void;
}

/** Decides when a read may run, by its consistency level. */
export class NodeReads {
  readonly #context: ReadContext;
  readonly #waiting = new WaitingReads();
  readonly #contact = new LeaderContact();

  constructor(context: ReadContext) {
    this.#context = context;
  }

  get length(): number {
    return this.#waiting.length;
  }

  /** Monotonic time of the last message from the leader, or null if there was none. */
  get leaderContactMs(): number | null {
    return this.#contact.lastMs;
  }

  get currentMs(): number | null {
    return this.#contact.currentMs;
  }

  get unreadableIndex(): LogIndex | null {
    return this.#contact.unreadableIndex;
  }

  /** Returns whether a read may run on the newest snapshot without waiting for anything. */
  mayRunNow({ level, freshnessMs, freshnessStrict }: ReadConsistency, nowMs: number): boolean {
    const { log, role } = this.#context;
    if (level === "none") return role.leads || !this.#contact.isStale(nowMs, freshnessMs, freshnessStrict);
    if (level === "auto" && !role.hasVote) return true;
    // A new leader may not know the latest commit index yet.
    if (!role.leads || !role.hasCommittedInTerm(log.commitIndex)) return false;
    return level === "linearizable" ? role.isOnlyVoter : level !== "strong";
  }

  read(event: ReadEvent): void {
    const { request, level } = event;
    const { role, writes } = this.#context;
    if (this.mayRunNow(event, event.nowMs)) this.#run(request);
    else if (level === "none") this.#refuse(request, "stale");
    else if (!role.leads) this.#refuse(request, "no-leader");
    else if (level === "strong") writes.addStrongRead(request);
    else this.#context.askRaft(request, "read");
  }

  /** Runs the read once this node can read at `index`. */
  readAt(request: RequestId, index: LogIndex): void {
    if (index <= this.#context.log.commitIndex) this.#run(request);
    else this.#waiting.add(request, index);
  }

  /** Runs the reads that were waiting for `index` to become readable. */
  readable(index: LogIndex): void {
    this.#contact.readable(index);
    for (const request of this.#waiting.takeReadable(index)) this.#run(request);
  }

  leaderMessage(message: Message, nowMs: number): void {
    if (message.type !== "append-entries" && message.type !== "install-snapshot") return;
    const newest =
      message.type === "append-entries" ? later(lastOf(message.entries), message.leaderCommit) : message.snapshot.index;
    const readable = this.#context.log.commitIndex;
    this.#contact.messageReceived(nowMs, newest, readable);
    if (message.type === "append-entries" && message.leaderCommit <= readable) this.#contact.wasCurrent(nowMs);
  }

  /** Removes a waiting read. Returns false if it isn't waiting. */
  remove(request: RequestId): boolean {
    return this.#waiting.remove(request);
  }

  refuseAll(reason: RefusalReason): void {
    for (const request of this.#waiting.takeAll()) this.#refuse(request, reason);
  }

  #run(request: RequestId): void {
    this.#context.effects.push({ type: "run-read", request, strongIndex: noIndex });
  }

  #refuse(request: RequestId, reason: RefusalReason): void {
    this.#context.effects.push({ type: "refuse", request, reason });
  }
}

const later = (left: LogIndex, right: LogIndex): LogIndex => (left > right ? left : right);
