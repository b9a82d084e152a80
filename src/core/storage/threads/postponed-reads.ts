import { takeOut } from "../../base/mod.ts";
import type { PostponeCause } from "../work/mod.ts";
import { databaseOf, type ReadJob, type ReadJobState } from "./read-job.ts";

const guessesMax = 16;

/**
 * Reads that were tried, and now wait for their turn: slow ones for a thread, and those with a large result for a stream slot.
 *
 * Reads of one database that wait for the same thing form a queue, oldest first, and the queues are served round-robin. So no database
 * starves another, and a read never waits behind one that needs something else.
 *
 * Preempting a read wastes its work. So the next reads with the same SQL count as long as soon as they have outlasted their trial.
 * The number of such guesses is limited, so that a wrong one can't keep itself alive.
 */
export class PostponedReads {
  size = 0;
  /** In the order of their turns. None is empty. */
  readonly #queues = new Map<string, ReadJob[]>();
  readonly #large = new WeakSet<ReadJob>();
  /** The database and SQL of reads that have outlasted their trial. */
  readonly #slowSql = new WeakMap<ReadJob, string>();
  /** The database and SQL of the read that was preempted last. */
  #longSql = "";
  #guessesLeft = 0;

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

  /** The caller must not change the read's lane while it waits. */
  add(read: ReadJob, cause: PostponeCause | null = null): void {
    if (cause?.type === "large") this.#large.add(read);
    if (cause?.type === "slow") this.#slowSql.set(read, `${databaseOf(read) ?? ""} ${cause.sql}`);
    this.#insert(read);
    const sql = this.#slowSql.get(read);
    if (sql === undefined) return;
    if (read.lane === "long") {
      this.#slowSql.delete(read);
      this.#longSql = sql;
      this.#guessesLeft = guessesMax;
    }
    if (sql !== this.#longSql) return;
    const similar = this.#queues.get(this.#keyOf(read, "fresh"))?.filter((one) => this.#slowSql.get(one) === sql) ?? [];
    for (const guessed of similar.slice(0, this.#guessesLeft)) {
      this.#guessesLeft--;
      this.remove(guessed);
      this.#slowSql.delete(guessed);
      guessed.lane = "long";
      this.#insert(guessed);
    }
  }

  #insert(read: ReadJob): void {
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

  #keyOf(read: ReadJob, lane: ReadJobState = read.lane): string {
    return `${lane} ${this.isLarge(read)} ${databaseOf(read) ?? ""}`;
  }
}
