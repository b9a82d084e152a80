import { IdMap, mayTakeMore, type RequestId, requestId } from "../../base/mod.ts";
import type { CancelTokenPool } from "../../storage/threads/mod.ts";
import { cancelTokensMax } from "../../storage/work/mod.ts";
import type { Task } from "../local/mod.ts";

/** Requests in progress, each with a cancel token. */
export class RequestTable {
  readonly #cancelTokens: CancelTokenPool;
  readonly #tasks = new IdMap<RequestId, Task>();
  /** Number of requests in flight per named database. Zero counts are removed. */
  readonly #counts = new Map<string, number>();
  #lastId = 0;

  constructor(cancelTokens: CancelTokenPool) {
    this.#cancelTokens = cancelTokens;
  }

  get size(): number {
    return this.#tasks.size;
  }

  get(id: RequestId): Task | undefined {
    return this.#tasks.get(id);
  }

  has(task: Task): boolean {
    return this.#tasks.get(task.id) !== undefined;
  }

  /** Assigns the ID and cancel token. Returns false if all tokens are in use, or the request's named database has used up its share. */
  add(task: Task): boolean {
    const database = task.namedDatabase;
    const count = database === undefined ? 0 : (this.#counts.get(database) ?? 0);
    const cancelToken = mayTakeMore(count, cancelTokensMax - this.#tasks.size) ? this.#cancelTokens.take() : null;
    if (cancelToken === null) return false;
    task.id = requestId(++this.#lastId);
    task.cancelToken = cancelToken;
    if (database !== undefined) this.#counts.set(database, count + 1);
    this.#tasks.add(task.id, task);
    return true;
  }

  remove(task: Task): void {
    if (!this.#tasks.delete(task.id)) return;
    this.#cancelTokens.release(task.cancelToken);
    const database = task.namedDatabase;
    if (database === undefined) return;
    const count = this.#counts.get(database) ?? 0;
    if (count > 1) this.#counts.set(database, count - 1);
    else this.#counts.delete(database);
  }

  /**
   * Cancels requests whose client has disconnected or has not read from the response for `idleMsMax`. A connection is first checked on the
   * second call after its request arrived.
   */
  cancelAbandoned(nowMs: number, idleMsMax: number): void {
    for (const [, task] of this.#tasks.entries()) {
      if ((task.firstCheckMs !== null && task.isAbandoned) || task.idleMs(nowMs) >= idleMsMax) task.cancel();
      task.firstCheckMs ??= nowMs;
    }
  }

  checkTime(nowMs: number): void {
    for (const [, task] of this.#tasks.entries()) task.checkTime(nowMs);
  }

  /** Returns whether a long write should make way for another database. `isDefaultWaiting` counts as a request of the default one. */
  isWriterContended(isDefaultWaiting: boolean): boolean {
    let first = isDefaultWaiting ? "" : null;
    let isContended = false;
    for (const [, { writerUser, mustKeepWriter }] of this.#tasks.entries()) {
      if (mustKeepWriter) return false;
      first ??= writerUser;
      isContended ||= writerUser !== null && writerUser !== first;
    }
    return isContended;
  }

  all(): readonly Task[] {
    return [...this.#tasks.entries()].map(([, task]) => task);
  }

  cancelAll(): void {
    for (const [, task] of this.#tasks.entries()) task.cancel();
  }

  /** Ends every request because the node has failed. */
  failAll(reason: string): void {
    for (const [, task] of this.#tasks.entries()) task.nodeFailed(reason);
  }
}
