/**
 * A write's way through the writer. It first queues for its database's share of the writer, for the write lock, and for a place in a
 * group. The group runs inline or is posted to the engine thread, and its results are released when it is committed.
 *
 *     queued -> grouped -> posted -> started
 *     queued -> aside -> committing-aside
 *
 * The writer may give a slow write up without any effect. The write is then queued again, or runs aside (see `LongWrites`), from where
 * it also returns to `queued` if it had no effect. It goes aside only once.
 *
 * A write may be reported as refused only if it can no longer run. Until it is posted, the queue in which it waits decides that.
 * Afterwards this thread and the engine thread race for the cancel token, and only a write whose token was reclaimed is sure to be skipped.
 */

import { isBytes, protocolTexts, type Term } from "../../base/mod.ts";
import { StopSwitch } from "../../base/streams/mod.ts";
import type { ActivityState } from "../../service/mod.ts";
import { hasSql, hasType } from "../../sql/kinds/mod.ts";
import { writtenDatabases } from "../../sql/request/mod.ts";
import { rerun, type WriteRerun } from "../../sql/results/mod.ts";
import {
  isStopped,
  type PackedResults,
  type PageChanges,
  reclaimCancelToken,
  type StatementRequest,
  sizeOf,
  unpackResults,
} from "../../storage/work/mod.ts";
import type { LockRequest } from "./lock-request.ts";
import { type Fate, type LocalReply, refusalMsMax } from "./refusal-reply.ts";
import { gateRefusal, leadsIn, type RequestContext } from "./request-context.ts";
import type { TaskCall } from "./statement-payload.ts";
import type { Task } from "./task.ts";

/** Writes that the writer runs in this order. `results` is null until it has run them all. */
interface WriteGroup {
  readonly tasks: readonly Task[];
  readonly results: PackedResults | null;
}

/** `posted` becomes `started` when a periodic check sees that the engine thread has begun the write. */
interface InGroup {
  readonly type: "grouped" | "posted" | "started";
  readonly group: WriteGroup;
}

interface Aside {
  readonly type: "aside" | "committing-aside";
  readonly stop: StopSwitch;
  readonly term: Term;
}

type WriteState = { readonly type: "queued" } | InGroup | Aside;

const queued: WriteState = { type: "queued" };

/** The request to which a write belongs. It has the ID and the cancel token, and answers the caller. */
export interface WriteOwner extends Task {
  readonly work: StatementRequest;
  readonly isCommit: boolean;
  /** Restarts a request that has had no effect, unless it was cancelled. */
  rerun(next: WriteRerun): void;
  /** Commits the pages of a write that has run aside, as a request of its own. */
  commit(pages: PageChanges): Promise<readonly [LocalReply, Fate]>;
  /** Fails the request if it is still in one of the node's queues. */
  giveUp(message: string): void;
  finish(reply: LocalReply, fate: Fate): void;
}

export class WriteTask {
  readonly #host: RequestContext;
  readonly #owner: WriteOwner;
  readonly #call: TaskCall;
  /** Applications send CREATE TABLE IF NOT EXISTS at startup, which must not preempt another instance's running migration. */
  readonly #isPatient: boolean;
  #state: WriteState = queued;
  /** What earlier attempts have shown. `-raft-apply-timeout` limits only an `ordinary` write, and the writer finishes one that `was-aside`. */
  #history: "ordinary" | "was-slow" | "was-aside" = "ordinary";
  #share: LockRequest | null = null;
  #lockRequest: LockRequest | null = null;
  /** Time of the first `checkTime`. */
  #seenMs: number | null = null;
  /** Monotonic time until which the write waits for the next leader's decision. */
  #deadlineMs = Number.POSITIVE_INFINITY;

  constructor(host: RequestContext, owner: WriteOwner, call: TaskCall, isPatient: boolean) {
    this.#host = host;
    this.#owner = owner;
    this.#call = call;
    this.#isPatient = isPatient;
  }

  get isAside(): boolean {
    return this.#aside !== null;
  }

  get wasAside(): boolean {
    return this.#history === "was-aside";
  }

  /** True while the write waits for its share or the lock, so that the node doesn't know it yet. */
  get isHeld(): boolean {
    return (this.#lockRequest ?? this.#share)?.isWaiting === true;
  }

  get mustKeepWriter(): boolean {
    return this.#state.type === "started" && this.#dueMs - this.#host.nowMs() < refusalMsMax;
  }

  get stage(): Task["writeStage"] {
    if (this.wasAside) return "running";
    if (this.#share?.isWaiting) return null;
    return this.#lockRequest?.isWaiting ? "locked-out" : "running";
  }

  activityState(): ActivityState {
    const state = this.#state;
    switch (state.type) {
      case "queued":
        return "waiting";
      case "aside":
        return "aside";
      case "grouped":
      case "committing-aside":
        return "committing";
      case "posted":
      case "started": {
        const { tasks, results } = state.group;
        if (results !== null) return "committing";
        if (state.type === "posted" && !this.#hasBegun(this.#owner)) return "waiting";
        const later = tasks.slice(tasks.indexOf(this.#owner) + 1);
        return later.some((task) => this.#hasBegun(task)) ? "committing" : "writing";
      }
    }
  }

  /** Whether the writer has given the write up, which the task learns only when the rest of its group is committed. */
  get isAboutToRerun(): boolean {
    const results = this.#inGroup?.group.results ?? null;
    return results !== null && unpackResults(results).some(({ id, type }) => id === this.#owner.id && type === "rerun");
  }

  get #inGroup(): InGroup | null {
    return "group" in this.#state ? this.#state : null;
  }

  get #aside(): Aside | null {
    return "stop" in this.#state ? this.#state : null;
  }

  /** True once the group was sent to the engine thread, which unlike the inline writer obeys the cancel token. */
  get #isPosted(): boolean {
    return this.#state.type === "posted" || this.#state.type === "started";
  }

  get #dueMs(): number {
    return this.#call.followerWait?.dueMs ?? this.#call.startByMs ?? Number.POSITIVE_INFINITY;
  }

  #hasBegun({ cancelToken }: Task): boolean {
    return !isStopped(this.#host.cancelTokens.flags, cancelToken);
  }

  /** Queues the write for its share of the writer, then for the lock, and then passes it to the node. */
  submit(): void {
    const call = this.#call;
    const isCommit = call.kind.type === "commit";
    const database = this.#owner.namedDatabase;
    const { writerShares, longWrites } = this.#host;
    if (isCommit || database === undefined) {
      writerShares.note(database);
      // The COMMIT of an open transaction already holds the lock.
      if (isCommit) this.#dispatch();
      else if (hasType(call, "catalog")) {
        this.#share = longWrites.orderCommand(call.body, () => this.#lock(), call.requestOptions.timeoutMs) ?? null;
        if (this.#share?.isWaiting) call.followerWait?.extend();
      } else this.#lock();
    } else {
      const share = writerShares.enter(database, (begun) => {
        this.#share = begun;
        this.#lock();
      });
      share.isPatient = this.#isPatient;
      if (share.isWaiting) this.#share = share;
    }
  }

  #lock(): void {
    const begin = (begun: LockRequest): void => {
      this.#lockRequest = begun;
      this.#dispatch();
    };
    const { body, requestOptions } = this.#call;
    const isNamed = this.#owner.namedDatabase !== undefined && isBytes(body);
    const names = isNamed ? writtenDatabases(requestOptions.options.target, body) : undefined;
    const lockRequest = this.#host.writeLock.enter(begin, names, this.#isPatient);
    if (!lockRequest.isWaiting) return;
    this.#lockRequest = lockRequest;
    this.#host.metrics.transactions.writes_delayed++;
  }

  get #beginsAside(): boolean {
    const { longWrites, pool } = this.#host;
    if (longWrites.sizes.yieldAfterMs > 0 || this.wasAside || this.#owner.namedDatabase === undefined) return false;
    return hasSql(this.#call) && !this.#call.kind.isBatch && pool.longWritesMax > 0;
  }

  #dispatch(): void {
    const call = this.#call;
    const { write, requestOptions } = call;
    if (write?.isAllowed() === false) {
      this.#owner.finish({ type: "not-leader", isRead: false }, null);
      return;
    }
    const refusal = gateRefusal(this.#host);
    if (refusal !== null) return void this.#owner.finish(refusal, "refused");
    if (this.#beginsAside) return void this.#owner.rerun(rerun("steps_aside"));
    const nowMs = this.#host.nowMs();
    if (requestOptions.timeoutMs !== undefined) this.#deadlineMs = nowMs + requestOptions.timeoutMs;
    const isDirect = hasType(call, "values");
    const bodyBytes = isDirect ? call.body.bytes : sizeOf(call.body);
    const isSlow = this.#history !== "ordinary";
    const { id, isCommit } = this.#owner;
    this.#host.dispatch({ type: "write", request: id, bodyBytes, isDirect, isSlow, isCommit, nowMs });
  }

  /** Called when the node has put the write into a group. A write that was posted before keeps that state. */
  grouped(group: WriteGroup): void {
    this.#state = { type: this.#inGroup?.type ?? "grouped", group };
  }

  /** Called when the write's group is sent to the engine thread. */
  posted(): void {
    if (this.#state.type === "grouped") this.#state = { type: "posted", group: this.#state.group };
  }

  /** Called when the writer has run the request, which may not be committed yet. */
  executed(): void {
    this.#share?.leave();
  }

  /** Begins another attempt, after one that had no effect. */
  restart({ to }: WriteRerun): void {
    if (to === "group-head" && this.#history === "ordinary") this.#history = "was-slow";
    this.#state = queued;
    this.#lockRequest?.leave();
    this.#lockRequest = null;
    this.#owner.cancelToken = this.#host.cancelTokens.renew(this.#owner.cancelToken);
    if (to === "aside") void this.#stepAside();
    else this.submit();
    this.#host.longWrites.wake();
  }

  /** Runs the write beside the writer. If that has no effect, for whatever reason, the write goes back to the writer. */
  async #stepAside(): Promise<void> {
    const host = this.#host;
    const owner = this.#owner;
    const stop = new StopSwitch();
    this.#state = { type: "aside", stop, term: host.cluster.term };
    this.#history = "was-aside";
    this.#call.followerWait?.extend();
    this.#share?.leave();
    const commit: WriteOwner["commit"] = (pages) => {
      if (this.#state.type === "aside") this.#state = { ...this.#state, type: "committing-aside" };
      return owner.commit(pages);
    };
    const [reply, fate = null] = (await host.longWrites.run(owner.work, this.#dueMs, stop, commit)) ?? [];
    if (!host.isInProgress(owner)) return;
    this.#state = queued;
    const mayHaveEffect = fate !== null && fate !== "refused" && fate !== "stopped";
    if (reply !== undefined && mayHaveEffect) owner.finish(reply, fate);
    else owner.rerun(rerun("back_from_aside"));
  }

  /** Interrupts the write if it runs aside. */
  stopAside(): void {
    const aside = this.#aside;
    if (aside === null) return;
    this.#host.cancelTokens.stop(this.#owner.cancelToken);
    aside.stop.stop();
  }

  /** Tries to take a posted write back. Returns true if the engine thread is now sure to skip it. */
  reclaim(): boolean {
    return this.#isPosted && reclaimCancelToken(this.#host.cancelTokens.flags, this.#owner.cancelToken);
  }

  /** Ends an overdue write. A leader finishes one that has started, however long that takes. */
  checkTime(nowMs: number): void {
    const host = this.#host;
    const owner = this.#owner;
    if (this.#aside !== null) {
      if (!leadsIn(host, this.#aside.term)) this.stopAside();
      return;
    }
    this.#seenMs ??= nowMs;
    if (this.#state.type === "posted" && this.#hasBegun(owner)) {
      this.#state = { type: "started", group: this.#state.group };
      host.writeStartedMs = nowMs;
    }
    // Writes wait for an open transaction as long as its own limits allow.
    const mayWait = this.#history !== "ordinary" || owner.isCommit || (this.isHeld && host.writeLock.isTaken);
    const isBlocked = !mayWait && host.isBlockedTooLong(nowMs - this.#seenMs);
    if (nowMs >= this.#deadlineMs && host.cluster.role !== "leader") owner.outcomeUnknown("leadership-lost");
    else if (isBlocked || nowMs >= this.#dueMs) this.#refuseUnlessStarted();
  }

  #refuseUnlessStarted(): void {
    if (this.isHeld || this.reclaim()) this.#owner.refused("enqueue-timeout");
    else if (!this.#isPosted) this.#owner.giveUp(protocolTexts.enqueueTimeout);
  }

  /** Releases the lock and the share when the request has ended. */
  leave(): void {
    this.#lockRequest?.leave();
    this.#share?.leave();
    this.#host.longWrites.wake();
  }
}
