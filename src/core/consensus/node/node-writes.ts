import { type RequestId, takeOut } from "../../base/mod.ts";
import type { Admission } from "../raft/mod.ts";
import { GroupCommitDelay } from "./group-commit-delay.ts";
import type { InFlightWrites } from "./in-flight-writes.ts";
import type { NodeEffect, RefusalReason } from "./node-effect.ts";
import type { WriteEvent } from "./node-event.ts";
import type { NodeLog } from "./node-log.ts";
import type { NodeRole } from "./node-role.ts";
import { type WriteLimits, WriteQueue } from "./write-queue.ts";

/** Number of groups for which a count of clients is remembered. */
const groupsRemembered = 3;

/**
 * Divides the clients of a node without followers into two groups that take turns. The main thread answers one half
 * and reads its next requests, while the engine runs and syncs the other half.
 *
 * Otherwise all clients would form one group, and the main thread would have nothing to do during its sync. On a slow
 * disk the late ones would form a third group, so that each client waited for three syncs.
 */
class GroupHalves {
  /** Most requests that waited or ran at once: since the last group, and before each of the latest groups. */
  #clients = 0;
  readonly #earlierClients: number[] = [];

  /** Records the number of requests that wait or run now. */
  counted(requests: number): void {
    if (requests > this.#clients) this.#clients = requests;
  }

  groupSent(): void {
    if (this.#earlierClients.push(this.#clients) > groupsRemembered) this.#earlierClients.shift();
    this.#clients = 0;
  }

  /** Returns whether a group of this size has half of the clients. */
  isHalf(requests: number): boolean {
    let clients = this.#clients;
    for (const earlier of this.#earlierClients) if (earlier > clients) clients = earlier;
    return requests >= clients >> 1;
  }
}

/** Limits for writes. */
export interface WriteOptions extends WriteLimits {
  /** Maximum number of groups that the engine has at once. While it syncs one, the next must already be there. */
  readonly groupsInFlightMax: number;
  /** Size from which a node without followers may send a group before the turn of the event loop has ended. */
  readonly earlyGroupRequestsMin: number;
  /** Time after a loss of leadership in which a write waits for the next leader's decision. */
  readonly outcomeWaitMsMax: number;
}

/** A request that never shares an entry with others. */
interface SingleWrite {
  readonly type: "install" | "append-settings";
  readonly request: RequestId;
}

/** The parts of the node that writes use. */
interface WriteContext {
  readonly effects: NodeEffect[];
  readonly inFlight: InFlightWrites;
  readonly log: NodeLog;
  readonly role: NodeRole;
}

/**
 * Requests that wait for the engine: statements, images, settings, and reads that pass through the log. Forms the groups of group
 * commit.
 */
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
  /** True if writes have arrived in this turn of the event loop. */
  #isTurnBusy = false;
  /** Monotonic time of the latest event. */
  #nowMs = 0;
  /** True while the engine must finish its jobs before a leadership transfer. */
  isPaused = false;

  constructor(options: WriteOptions, context: WriteContext) {
    this.#options = options;
    this.#context = context;
    this.#queue = new WriteQueue(options);
  }

  get length(): number {
    return this.#queue.length + this.#singles.length + this.#strongReads.length;
  }

  /** True if a request here has a time limit. */
  get isTimed(): boolean {
    return this.#queue.length > 0;
  }

  add(event: WriteEvent): void {
    this.#isTurnBusy = true;
    this.#delay.requestAdded();
    this.#nowMs = event.nowMs;
    if (!this.#queue.add(event)) this.#refuse(event.request, "full");
    this.#halves.counted(this.#queue.length + this.#context.inFlight.requests);
    // Nothing runs beside a direct group, so two halves would only take two syncs.
    const isEarly = event.isDirect !== true && this.#queue.length >= this.#options.earlyGroupRequestsMin;
    if (isEarly) this.pump();
  }

  setTime(nowMs: number): void {
    this.#nowMs = nowMs;
  }

  /** Continues after writes have been committed. */
  settled(): void {
    const answered = this.#context.inFlight.takeAnswered();
    if (answered === 0) return;
    this.#delay.requestsAnswered(answered, this.#nowMs);
    this.pump();
  }

  /** Closes a turn of the event loop. Its requests form one group, unless `GroupHalves` divides them. */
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

  /**
   * Adds a read that passes through the log. A no-op appended after it proves, once committed, that no other node led
   * in between.
   */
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
        const ticket = log.launch(type, [request], term);
        effects.push({ type, ticket, term, request });
      } else if (this.#queue.length > 0 && !this.#waitsForMore) {
        const requests = this.#queue.takeGroup();
        const ticket = log.launch("group", requests, term);
        this.#halves.groupSent();
        this.#delay.groupSent(requests.length, this.#nowMs);
        effects.push({ type: "run-group", ticket, term, requests });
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

  /** Refuses everything that waits. None of it has happened. */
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
