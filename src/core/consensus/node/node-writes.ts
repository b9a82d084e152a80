import { type RequestId, takeOut } from "../../base/mod.ts";
import type { Admission } from "../raft/mod.ts";
import { GroupCommitDelay } from "./group-commit-delay.ts";
import type { InFlightWrites } from "./in-flight-writes.ts";
import type { NodeEffect, RefusalReason } from "./node-effect.ts";
import type { WriteEvent } from "./node-event.ts";
import type { NodeLog } from "./node-log.ts";
import type { NodeRole } from "./node-role.ts";
import { type WriteLimits, WriteQueue } from "./write-queue.ts";

/** The number of clients is estimated over this many recent groups. */
const groupsRemembered = 3;

/**
 * Double-buffers group commit on a single node by splitting the clients into two halves. The main thread responds to one half and reads its
 * next requests while the engine runs and syncs the other.
 *
 * Otherwise all clients would form one group, and the main thread would idle during its sync. On a slow disk, stragglers would form a third
 * group, so that each client waited for three syncs.
 */
class GroupHalves {
  /** Peak number of concurrent requests since the last group, and the peaks before each recent group. */
  #clients = 0;
  readonly #earlierClients: number[] = [];

  /** Records the current number of queued and running requests. */
  counted(requests: number): void {
    if (requests > this.#clients) this.#clients = requests;
  }

  groupSent(): void {
    if (this.#earlierClients.push(this.#clients) > groupsRemembered) this.#earlierClients.shift();
    this.#clients = 0;
  }

  /** Returns whether a group of this size holds at least half of the estimated clients. */
  isHalf(requests: number): boolean {
    let clients = this.#clients;
    for (const earlier of this.#earlierClients) if (earlier > clients) clients = earlier;
    return requests >= clients >> 1;
  }
}

export interface WriteOptions extends WriteLimits {
  /** Maximum number of groups handed to the engine at once. The next group should be ready while the previous one syncs. */
  readonly groupsInFlightMax: number;
  /** Queue length at which a single node may send a group before the event loop iteration ends. */
  readonly earlyGroupRequestsMin: number;
  /** How long an orphaned write waits for the next leader to decide it before it fails with "outcome unknown". */
  readonly outcomeWaitMsMax: number;
}

/** A request that never shares an entry with others. */
interface SingleWrite {
  readonly type: "install" | "append-settings";
  readonly request: RequestId;
}

interface WriteContext {
  readonly effects: NodeEffect[];
  readonly inFlight: InFlightWrites;
  readonly log: NodeLog;
  readonly role: NodeRole;
}

/** Queues statements, database installs, settings changes and strong reads for the engine, and forms the groups for group commit. */
export class NodeWrites {
  readonly #options: WriteOptions;
  readonly #context: WriteContext;
  readonly #queue: WriteQueue;
  #singles: SingleWrite[] = [];
  /** Strong reads that wait for the next no-op. */
  #strongReads: RequestId[] = [];
  #admission: Admission = "closed";
  #delay = new GroupCommitDelay();
  readonly #halves = new GroupHalves();
  /** True if writes have arrived in the current event loop iteration. */
  #isTurnBusy = false;
  /** Monotonic time of the latest event. */
  #nowMs = 0;
  /** True while the engine is drained for a leadership transfer. */
  isPaused = false;

  constructor(options: WriteOptions, context: WriteContext) {
    this.#options = options;
    this.#context = context;
    this.#queue = new WriteQueue(options);
  }

  get length(): number {
    return this.#queue.length + this.#singles.length + this.#strongReads.length;
  }

  /** True if a queued request can time out. */
  get isTimed(): boolean {
    return this.#queue.length > 0;
  }

  add(event: WriteEvent): void {
    this.#isTurnBusy = true;
    this.#delay.requestAdded();
    this.#nowMs = event.nowMs;
    if (!this.#queue.add(event)) this.#refuse(event.request, "full");
    this.#halves.counted(this.#queue.length + this.#context.inFlight.requests);
    // A direct group runs inline, so nothing overlaps with it, and splitting it would only double the syncs.
    const isEarly = event.isDirect !== true && this.#queue.length >= this.#options.earlyGroupRequestsMin;
    if (isEarly) this.pump();
  }

  setTime(nowMs: number): void {
    this.#nowMs = nowMs;
  }

  /** Called after a commit, which may release a group that was being delayed. */
  settled(): void {
    const answered = this.#context.inFlight.takeAnswered();
    if (answered === 0) return;
    this.#delay.requestsAnswered(answered, this.#nowMs);
    this.pump();
  }

  /** Ends an event loop iteration. Its requests form one group, unless `GroupHalves` splits them. */
  endTurn(): void {
    this.#isTurnBusy = false;
    this.pump();
  }

  /** True if the open group is being delayed. `delayPassed` must follow. */
  get isDelayingGroup(): boolean {
    const { inFlight, role } = this.#context;
    return role.isSharing && this.#queue.length > 0 && !inFlight.hasGroups && this.#waitsForMore;
  }

  delayPassed(): void {
    this.#delay.delayPassed();
    this.pump();
  }

  /** True if the open group should wait for more requests. Without followers it never waits for a timer. */
  get #waitsForMore(): boolean {
    const { inFlight, role } = this.#context;
    if (!role.isSharing) {
      const isWorthSending = this.#halves.isHalf(this.#queue.length) || this.#queue.hasFullGroup;
      return !isWorthSending && (this.#isTurnBusy || inFlight.groupsRunning > 0);
    }
    return this.#isTurnBusy || this.#delay.shouldDelay(this.#queue.length, inFlight.hasGroups);
  }

  addSingle(write: SingleWrite): void {
    this.#singles.push(write);
    this.pump();
  }

  /** Queues a strong read. Committing a no-op appended after its arrival proves that this node was still the leader. */
  addStrongRead(request: RequestId): void {
    this.#strongReads.push(request);
  }

  admit(writes: Admission): void {
    this.#admission = writes;
    this.pump();
  }

  /** Sends the engine as much as it can take. */
  pump(): void {
    const { effects, inFlight, log, role } = this.#context;
    if (!role.leads || this.#admission !== "open" || this.isPaused) return;
    const { term } = role;
    while (inFlight.groupsRunning < this.#options.groupsInFlightMax) {
      const single = this.#singles.shift();
      if (single !== undefined) {
        const { type, request } = single;
        const jobId = log.launch(type, [request], term);
        effects.push({ type, jobId, term, request });
      } else if (this.#queue.length > 0 && !this.#waitsForMore) {
        const requests = this.#queue.takeGroup();
        const jobId = log.launch("group", requests, term);
        this.#halves.groupSent();
        this.#delay.groupSent(requests.length, this.#nowMs);
        effects.push({ type: "run-group", jobId, term, requests });
      } else break;
    }
    if (this.#strongReads.length === 0 || inFlight.hasStrongNoop) return;
    log.appendNoop(this.#strongReads, term);
    this.#strongReads = [];
  }

  /** Removes a waiting request. Returns false if it isn't waiting. */
  remove(request: RequestId): boolean {
    const single = this.#singles.find((write) => write.request === request);
    if (single !== undefined) return takeOut(this.#singles, single);
    return this.#queue.remove(request) || takeOut(this.#strongReads, request);
  }

  expire(nowMs: number): void {
    this.#queue.expire(nowMs, this.#context.effects);
    this.#context.inFlight.expire(nowMs, this.#options.outcomeWaitMsMax, this.#context.effects);
  }

  /** Refuses all queued requests, none of which has had any effect. */
  refuseAll(reason: RefusalReason): void {
    const singles = this.#singles.map(({ request }) => request);
    for (const request of [...this.#queue.takeAll(), ...singles, ...this.#strongReads]) this.#refuse(request, reason);
    this.#singles = [];
    this.#strongReads = [];
    this.#delay = new GroupCommitDelay();
  }

  describe(): string {
    return `queue ${this.#queue.length} (${this.#queue.bodyBytes} B) in flight ${this.#context.inFlight.length}`;
  }

  #refuse(request: RequestId, reason: RefusalReason): void {
    this.#context.effects.push({ type: "refuse", request, reason });
  }
}
