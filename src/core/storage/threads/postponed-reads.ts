import { takeOut } from "../../base/mod.ts";
import { databaseOf, type ReadJob } from "./read-job.ts";

/**
 * Reads that were tried, and now wait for their turn: slow ones for a thread, and those with a large result for a stream slot.
 *
 * Reads of one database that wait for the same thing form a queue, oldest first, and the queues are served round-robin. So no database
 * starves another, and a read never waits behind one that needs something else.
 */
export class PostponedReads {
  size = 0;
  /** In the order of their turns. None is empty. */
  readonly #queues = new Map<string, ReadJob[]>();
  readonly #large = new WeakSet<ReadJob>();

  /** The first read of each queue, in the order of their turns. */
  get heads(): readonly ReadJob[] {
    return [...this.#queues.values()].flatMap(([first]) => first ?? []);
  }

  get all(): readonly ReadJob[] {
    return [...this.#queues.values()].flat();
  }

  /** The databases that wait for a stream slot. */
  get slotQueue(): readonly (string | undefined)[] {
    return this.size === 0 ? [] : this.heads.filter((read) => this.isLarge(read)).map(databaseOf);
  }

  isLarge(read: ReadJob): boolean {
    return this.#large.has(read);
  }

  /** Notes that all further attempts of the read need a stream slot. Call it before `add`. */
  markLarge(read: ReadJob): void {
    this.#large.add(read);
  }

  /** The read's lane must not change while it waits. */
  add(read: ReadJob): void {
    const key = this.#keyOf(read);
    const queue = this.#queues.get(key) ?? [];
    queue.splice(queue.findLastIndex(({ id }) => id < read.id) + 1, 0, read);
    this.#queues.set(key, queue);
    this.size++;
  }

  /** Returns false if the read was not waiting. */
  remove(read: ReadJob): boolean {
    const key = this.#keyOf(read);
    const queue = this.#queues.get(key);
    if (queue === undefined || !takeOut(queue, read)) return false;
    if (queue.length === 0) this.#queues.delete(key);
    this.size--;
    return true;
  }

  /** Removes a read whose turn has come, and moves its queue behind the others. */
  take(read: ReadJob): void {
    this.remove(read);
    const key = this.#keyOf(read);
    const queue = this.#queues.get(key);
    this.#queues.delete(key);
    if (queue !== undefined) this.#queues.set(key, queue);
  }

  /** Removes and returns the whole queue of a read. */
  takeQueue(read: ReadJob): readonly ReadJob[] {
    const key = this.#keyOf(read);
    const queue = this.#queues.get(key) ?? [];
    this.#queues.delete(key);
    this.size -= queue.length;
    return queue;
  }

  #keyOf(read: ReadJob): string {
    return `${read.lane} ${this.isLarge(read)} ${databaseOf(read) ?? ""}`;
  }
}
