/**
 * The write locks of one interactive transaction, and the rules by which it loses them.
 *
 * A transaction keeps its locks for as long as nobody waits for them. Otherwise it is rolled back after `-tx-lock-max`, or sooner if its client's
 * node is lost. A yielding transaction that has only read is not rolled back, but releases them. None of this decides about data, because the
 * engine validates every COMMIT, with or without the lock.
 *
 * A *yielding* transaction, which the Drizzle adapter begins, is a deferred one for which the main thread takes the lock in advance.
 */
import type { TransactionLimits } from "../../config/mod.ts";
import type { Timers } from "../../ports/mod.ts";
import type { Failure } from "../../sql/results/mod.ts";
import type { LockRequest, RequestContext } from "../local/mod.ts";
import { failure } from "./transaction-errors.ts";

/** How often the lock holder checks for waiting writes, and whether the client's node is still alive. */
const lockCheckMs = 250;
/** Grace period in which a client whose node has died can fail over to another node while other writes wait. */
const moveMsMax = 1_000;
/** How long a yielding transaction that has only read keeps the lock from a waiting write. */
const yieldMs = 1_000;

const lockTimeout = failure("SQLite error: database is locked", "SQLITE_BUSY");

/** A yielding transaction takes the lock as a precaution. Its session isn't told, so it asks for the lock before its first write. */
type LockPurpose = "writing" | "precaution";

/** Write locks that a transaction requested together, and holds or waits for. No names means the default database. */
interface Locks {
  readonly names: readonly string[];
  /** Null if the transaction already held all of them. */
  readonly lockRequest: LockRequest | null;
}

interface LockParts {
  readonly host: RequestContext;
  readonly timers: Pick<Timers, "after">;
  readonly limits: TransactionLimits;
  /** Null for the default database. */
  readonly database: string | null;
  /** Whether the node that the client is connected to has not responded for an election timeout. */
  isNodeSilent(): boolean;
}

/** The transaction, as its lock sees it. */
interface LockHolder {
  /** Whether one of its requests is in progress. */
  isBusy(): boolean;
  /** An active migration may hold the lock beyond `lockMsMax`, or a long one could never finish while others write. */
  isMigrating(): boolean;
  /** Called when it has to be rolled back for those who wait. */
  preempted(): void;
}

export class TransactionLock {
  readonly #parts: LockParts;
  readonly #holder: LockHolder;
  /** A write after an ATTACH adds the locks of the attached databases. */
  readonly #locks: Locks[] = [];
  #purpose: LockPurpose = "writing";
  /** Monotonic time at which the first lock was granted, or null. */
  #grantedMs: number | null = null;
  /** True from the loss of the client's node until the next request, or until the lock is released. */
  #isClientNodeLost = false;
  /** Fails the pending wait. Null if there is none. */
  #failWait: ((error: Failure) => void) | null = null;
  #cancelTimeout: (() => void) | null = null;
  #cancelNodeCheck: (() => void) | null = null;

  constructor(parts: LockParts, holder: LockHolder) {
    this.#parts = parts;
    this.#holder = holder;
  }

  get isWaiting(): boolean {
    return this.#failWait !== null;
  }

  get isHeld(): boolean {
    return this.#grantedMs !== null;
  }

  /** Whether the transaction holds or waits for any lock. */
  get isRequested(): boolean {
    return this.#locks.length > 0;
  }

  /** Whether the session may write without asking for the lock. */
  get allowsWriting(): boolean {
    return this.isRequested && this.#purpose === "writing";
  }

  /** The named databases whose locks the transaction holds or waits for. */
  get names(): readonly string[] {
    return this.#locks.flatMap(({ names }) => names);
  }

  /** Returns those of its own and the attached named databases that the transaction has not locked yet. */
  missing(attached: readonly string[]): readonly string[] {
    const { database } = this.#parts;
    const locked = this.names;
    return database === null ? [] : [...new Set([database, ...attached])].filter((name) => !locked.includes(name));
  }

  /** Waits up to `waitMsMax` for the exclusive locks of its own and the attached databases. Returns the error, or null. */
  acquire(purpose: LockPurpose, waitMsMax = Infinity, attached: readonly string[] = []): Promise<Failure | null> {
    const { host, timers, limits } = this.#parts;
    const names = this.missing(attached);
    this.#purpose = purpose;
    return new Promise((resolve) => {
      const cancelWait = timers.after(Math.min(waitMsMax, limits.waitMsMax), () => this.stopWaiting(lockTimeout));
      const settle = (error: Failure | null): void => {
        cancelWait();
        this.#failWait = null;
        resolve(error);
      };
      this.#failWait = (error) => {
        this.releaseNewest();
        settle(error);
      };
      const granted = (): void => {
        if (this.#grantedMs === null) {
          this.#grantedMs = host.nowMs();
          this.#timeOutAfter(limits.lockMsMax);
          this.#watchNode();
        }
        settle(null);
      };
      const hasAll = names.length === 0 && this.isRequested;
      const lockRequest = hasAll ? null : host.writeLock.acquire(granted, names, purpose === "precaution");
      this.#locks.push({ names, lockRequest });
      if (hasAll) granted();
    });
  }

  /** Fails the pending `acquire`, if there is one. */
  stopWaiting(error: Failure): void {
    this.#failWait?.(error);
  }

  /** Undoes the last `acquire`. */
  releaseNewest(): void {
    if (this.#locks.length > 1) this.#locks.pop()?.lockRequest?.leave();
    else this.release();
  }

  release(): void {
    this.#cancelTimeout?.();
    this.#cancelNodeCheck?.();
    const { host } = this.#parts;
    if (this.#grantedMs !== null)
      host.metrics.transactions.lock_duration_ms += Math.round(host.nowMs() - this.#grantedMs);
    this.#grantedMs = null;
    this.#isClientNodeLost = false;
    for (const { lockRequest } of this.#locks.splice(0)) lockRequest?.leave();
  }

  /** Shortens the timeout because the client's node is dead or unreachable, which usually means that the client is too. */
  clientNodeLost(): void {
    if (!this.isHeld || this.#holder.isBusy() || this.#isClientNodeLost) return;
    this.#isClientNodeLost = true;
    this.#timeOutAfter(Math.min(this.#leftMs, moveMsMax));
  }

  /** Call for each request. It shows that the client is alive, so the usual timeout applies again. */
  clientSeen(): void {
    if (!this.#isClientNodeLost) return;
    this.#isClientNodeLost = false;
    this.#timeOutAfter(this.#leftMs);
  }

  get #leftMs(): number {
    const { host, limits } = this.#parts;
    return Math.max(0, (this.#grantedMs ?? 0) + limits.lockMsMax - host.nowMs());
  }

  #timeOutAfter(ms: number): void {
    this.#cancelTimeout?.();
    this.#cancelTimeout = this.#parts.timers.after(ms, () => {
      if (!this.#mustGiveWay()) this.#timeOutAfter(lockCheckMs);
      else if (this.#purpose === "precaution") this.release();
      else this.#holder.preempted();
    });
  }

  #mustGiveWay(): boolean {
    const { writeLock, writerShares } = this.#parts.host;
    if (this.#isClientNodeLost) return writeLock.isWantedIn(this.names);
    return !this.#holder.isMigrating() && writeLock.preempts(this.names, writerShares);
  }

  #watchNode(): void {
    this.#cancelNodeCheck = this.#parts.timers.after(lockCheckMs, () => {
      if (this.#parts.isNodeSilent()) this.clientNodeLost();
      if (this.#hasReadTooLong) this.release();
      else this.#watchNode();
    });
  }

  /** The transaction may still write, so until `-tx-lock-max` it doesn't give way to another yielding one, which may only read. */
  get #hasReadTooLong(): boolean {
    const { host } = this.#parts;
    const dueMs = (this.#grantedMs ?? 0) + yieldMs;
    const how = this.#leftMs === 0 ? "isWanted" : "isNeeded";
    return this.#purpose === "precaution" && host.nowMs() >= dueMs && host.writeLock.isWantedIn(this.names, how);
  }
}
