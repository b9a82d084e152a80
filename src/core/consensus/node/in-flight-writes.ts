import { type LogIndex, logIndex, type RequestId, type Term } from "../../base/mod.ts";
import type { LossReason, NodeEffect } from "./node-effect.ts";

type WriteKind = "group" | "install" | "append-settings" | "noop";

/** Requests whose entries are in the log or about to be. */
interface InFlightWrite {
  readonly kind: WriteKind;
  readonly jobId: number;
  /** One request for an install or settings. For a no-op, the strong reads that wait for it. */
  readonly requests: readonly RequestId[];
  /** Index of the first entry. Null until the entry is reported to Raft, and for a write without entries. */
  firstIndex: LogIndex | null;
  /** Last index of the log after this write. Null until the engine reports it. */
  lastIndex: LogIndex | null;
  /** Term of the entry at `lastIndex`, which is an earlier write's entry if this write produced none. */
  term: Term | null;
  /** True once at least one of its entries is committed. */
  isPartlyCommitted: boolean;
  /**
   * - `own`: this node still leads the term that appended the entries.
   * - `orphaned`: leadership was lost. Whichever entry commits at the same index decides whether the write happened.
   * - `unsent`: the entries were never replicated, and the truncation with this job ID will remove them.
   */
  state: "own" | "orphaned" | { readonly unsent: number };
}

/** Returns the term of the entry at `index`, or null if the log begins later. */
type TermAt = (index: LogIndex) => Term | null;

/** Writes whose outcome is still open, in log order. Each is either running in the engine or waiting for its commit. */
export class InFlightWrites {
  readonly #termAt: TermAt;
  #writes: InFlightWrite[] = [];
  #groupsRunning = 0;
  #strongNoops = 0;
  #orphanedMs: number | null = null;
  #answered = 0;

  constructor(termAt: TermAt) {
    this.#termAt = termAt;
  }

  get length(): number {
    return this.#writes.length;
  }

  /** Number of groups, installs and changes of settings that the engine has not reported yet. */
  get groupsRunning(): number {
    return this.#groupsRunning;
  }

  /** Number of requests in all groups. */
  get requests(): number {
    let count = 0;
    for (const { kind, requests } of this.#writes) if (kind === "group") count += requests.length;
    return count;
  }

  /** True if a group of the current leadership is waiting for its commit. */
  get hasGroups(): boolean {
    return this.#writes.some(({ kind, state }) => kind === "group" && state === "own");
  }

  /** Returns the number of requests completed since the last call. */
  takeAnswered(): number {
    const answered = this.#answered;
    this.#answered = 0;
    return answered;
  }

  /** True if a no-op for strong reads is about to be appended. */
  get hasStrongNoop(): boolean {
    return this.#strongNoops > 0;
  }

  /** True if writes from an earlier term of leadership still wait for their outcome. */
  get hasOrphans(): boolean {
    return this.#writes.some(({ state }) => state !== "own");
  }

  add(kind: WriteKind, jobId: number, requests: readonly RequestId[]): void {
    if (kind !== "noop") this.#groupsRunning++;
    else if (requests.length > 0) this.#strongNoops++;
    this.#writes.push({ kind, jobId, requests, ...unknown, state: "own" });
  }

  /** Records the write's first entry just before it is reported to Raft, which may then replicate it. */
  logged(jobId: number, firstIndex: LogIndex, term: Term): void {
    const write = this.#find(jobId);
    if (write === undefined) return;
    write.firstIndex = firstIndex;
    write.term = term;
  }

  /** Records that the engine has the write on disk. */
  executed(jobId: number, lastIndex: LogIndex): void {
    const write = this.#find(jobId);
    if (write === undefined) return;
    write.lastIndex = lastIndex;
    if (write.firstIndex === null) write.term = this.#termAt(lastIndex);
    if (write.kind !== "noop") this.#groupsRunning--;
    else if (write.requests.length > 0) this.#strongNoops--;
  }

  /** Fails a database install or a settings change for which the log had no space. */
  refused(jobId: number, reason: string, effects: NodeEffect[]): void {
    const write = this.#find(jobId);
    // The request may have been abandoned.
    if (write === undefined) return;
    this.#writes.splice(this.#writes.indexOf(write), 1);
    this.#groupsRunning--;
    for (const request of write.requests) effects.push({ type: "refuse-install", request, reason });
  }

  /** Resolves the writes whose outcome is decided by the entries through `commitIndex`, which are committed and locally durable. */
  settle(commitIndex: LogIndex, effects: NodeEffect[]): void {
    if (this.#writes.length > 0) this.#removeIf((write) => this.#isSettled(write, commitIndex, effects));
  }

  /**
   * Decides a write's outcome by the Log Matching Property (Raft §5.3). If the committed entry at the write's last index has the write's
   * term, the whole write is committed. If the entry at its first index has another term, the write can never commit. Otherwise the next
   * leader had only a prefix of the write's entries, and the outcome is reported as unknown.
   */
  #isSettled(write: InFlightWrite, commitIndex: LogIndex, effects: NodeEffect[]): boolean {
    const { firstIndex, lastIndex, term, state } = write;
    if (lastIndex === null || typeof state === "object") return false;
    const first = firstIndex ?? lastIndex;
    if (first > commitIndex) return false;
    const seen = lastIndex < commitIndex ? lastIndex : commitIndex;
    if (this.#termAt(seen) === term) {
      write.isPartlyCommitted = true;
      if (seen < lastIndex) return false;
      if (write.kind === "group") this.#answered += write.requests.length;
      release(write, lastIndex, effects);
    } else if (write.isPartlyCommitted || this.#termAt(first) === term) this.#lose(write, "leadership-lost", effects);
    else refuse(write, effects);
    return true;
  }

  /**
   * Handles lost leadership. Writes wait for the next leader's log to decide them. No-ops fail immediately, because their reads can be
   * retried elsewhere.
   */
  orphan(effects: NodeEffect[]): void {
    this.#strongNoops = 0;
    this.#removeIf((write) => {
      if (write.kind !== "noop") {
        if (write.state === "own") write.state = "orphaned";
        return false;
      }
      for (const request of write.requests) effects.push({ type: "refuse", request, reason: "no-leader" });
      return true;
    });
  }

  /** Marks the writes that were never reported to Raft. The truncation with this job ID removes them. */
  truncateUnsent(jobId: number): void {
    for (const write of this.#writes)
      if (write.state === "orphaned" && write.firstIndex === null && write.lastIndex === null)
        write.state = { unsent: jobId };
  }

  /** Refuses the writes that the truncation has removed, which definitely did not happen. */
  truncated(jobId: number, effects: NodeEffect[]): void {
    this.#removeIf((write) => {
      const isOver = typeof write.state === "object" && write.state.unsent === jobId;
      if (isOver) refuse(write, effects);
      return isOver;
    });
  }

  /** Gives up on orphaned writes whose outcome is still unknown after `waitMsMax`. */
  expire(nowMs: number, waitMsMax: number, effects: NodeEffect[]): void {
    if (!this.hasOrphans) this.#orphanedMs = null;
    else if (this.#orphanedMs === null) this.#orphanedMs = nowMs;
    else if (nowMs - this.#orphanedMs >= waitMsMax) this.loseOrphans(effects);
  }

  /** Fails all orphaned writes with "outcome unknown". */
  loseOrphans(effects: NodeEffect[]): void {
    this.#orphanedMs = null;
    this.#removeIf((write) => write.state !== "own" && this.#lose(write, "leadership-lost", effects));
  }

  /** Fails all writes with "outcome unknown", because the node is stopping. */
  abandon(effects: NodeEffect[]): void {
    this.#removeIf((write) => this.#lose(write, "shutdown", effects));
  }

  #lose({ kind, jobId, requests, lastIndex }: InFlightWrite, reason: LossReason, effects: NodeEffect[]): true {
    if (kind === "noop") for (const request of requests) effects.push({ type: "refuse", request, reason: "stopping" });
    else {
      if (lastIndex === null) this.#groupsRunning--;
      effects.push({ type: "lose", jobId, reason });
    }
    return true;
  }

  #find(jobId: number): InFlightWrite | undefined {
    return this.#writes.find((one) => one.jobId === jobId);
  }

  #removeIf(hasEnded: (write: InFlightWrite) => boolean): void {
    let kept = 0;
    for (const write of this.#writes) if (!hasEnded(write)) this.#writes[kept++] = write;
    this.#writes.length = kept;
  }
}

function release({ kind, jobId, requests }: InFlightWrite, lastIndex: LogIndex, effects: NodeEffect[]): void {
  if (kind !== "noop") effects.push({ type: "release", jobId });
  else for (const request of requests) effects.push({ type: "run-read", request, strongIndex: lastIndex });
}

function refuse({ kind, jobId, requests }: InFlightWrite, effects: NodeEffect[]): void {
  if (kind !== "noop") effects.push({ type: "drop", jobId });
  for (const request of requests) effects.push({ type: "refuse", request, reason: "no-leader" });
}

const unknown = { firstIndex: null, lastIndex: null, term: null, isPartlyCommitted: false };

/** Marks a read that did not pass through the log. */
export const noIndex: LogIndex = logIndex(0);
