import type { Clock } from "../../ports/mod.ts";

/** The fields of a slot. Slot 0 has the time of the node's last reservation, and the last generation. */
const Field = { key: 0, generation: 1, usedMs: 2, schema: 3, last: 4, voided: 5, holders: 6, database: 7 } as const;
const slotLength = 8;
/** Number of slots in which a key may be. If all are in use, the table gets no sequence, and its inserts conflict. */
const probes = 8;
/** A sequence outlives its transactions by this long, because it also knows IDs that are newer than the next one's snapshot. */
const lifeMs = 30_000;
/** A sequence does not follow an explicit ID that is further ahead than this, because that insert may be rolled back. */
const followedMax = 1024n;
/** SQLite chooses the IDs beyond this one itself, because it has a fallback for when they run out. */
const idMax = 2n ** 63n - 2n ** 32n;

/** Consecutive IDs that belong to one statement. */
export interface RowIdBlock {
  readonly first: bigint;
  readonly last: bigint;
  /** The highest ID that a row has got. */
  used: bigint;
}

/**
 * The counter from which all threads take the row IDs of one table. Nothing is stored on disk, because losing a sequence only causes
 * conflicts: the writer checks each reserved ID before it uses it.
 */
export class RowIdSequence {
  readonly #slot: BigInt64Array;
  /** Differs between any two sequences of a node. */
  readonly generation: bigint;

  constructor(slot: BigInt64Array) {
    this.#slot = slot;
    this.generation = Atomics.load(slot, Field.generation);
  }

  /** Whether an open transaction has IDs from it. */
  get isHeld(): boolean {
    return Atomics.load(this.#slot, Field.holders) > 0n;
  }

  hold(change: 1n | -1n): void {
    if (Atomics.load(this.#slot, Field.generation) === this.generation) Atomics.add(this.#slot, Field.holders, change);
  }

  /** Returns `count` IDs above `largest` that nobody else has got, or null if there are none. `isCommitted` refers to `largest`. */
  reserve(count: bigint, largest: bigint, isCommitted: boolean): RowIdBlock | null {
    if (largest >= idMax || !(isCommitted || this.#isNear(largest))) return null;
    this.#raise(Field.last, largest);
    const before = Atomics.add(this.#slot, Field.last, count);
    return { first: before + 1n, last: before + count, used: before };
  }

  /** Takes back the unused end of a block, unless somebody has got later IDs. */
  giveBack({ last, used }: RowIdBlock): void {
    if (used < last && Atomics.load(this.#slot, Field.generation) === this.generation)
      Atomics.compareExchange(this.#slot, Field.last, last, used);
  }

  /** Records that an insert has used an ID without getting it here. It may belong to an open transaction. */
  taken(id: bigint): void {
    if (!this.#isNear(id) || !this.#raise(Field.last, id)) this.#raise(Field.voided, id);
  }

  /** Records that a write depends on the order of the table's rows, so that no ID given so far may appear below a newer one. */
  fixOrder(): void {
    this.#raise(Field.voided, Atomics.load(this.#slot, Field.last));
  }

  /** Returns the highest ID that may have been `taken`, or whose order is fixed. `largest` is the highest that the table has ever had. */
  voidedThrough(largest: bigint): bigint {
    const voided = Atomics.load(this.#slot, Field.voided);
    if (voided <= largest || voided <= Atomics.load(this.#slot, Field.last)) return voided;
    Atomics.compareExchange(this.#slot, Field.voided, voided, largest);
    return largest;
  }

  #isNear(id: bigint): boolean {
    return id <= Atomics.load(this.#slot, Field.last) + followedMax;
  }

  /** Returns false if the field had at least this value already. */
  #raise(field: number, value: bigint): boolean {
    for (let old = Atomics.load(this.#slot, field); old < value; old = Atomics.load(this.#slot, field))
      if (Atomics.compareExchange(this.#slot, field, old, value) === old) return true;
    return false;
  }
}

/** A hash table of sequences in shared memory. It takes no locks, because a reader thread may be terminated at any time. */
export class RowIdSequences {
  readonly #slots: BigInt64Array;
  /** The two halves of the time of the last reservation, which can be read without allocating a bigint. */
  readonly #usedMsWords: Int32Array;
  readonly #clock: Clock;

  constructor(clock: Clock, memory: ArrayBufferLike = new ArrayBuffer(1024)) {
    this.#slots = new BigInt64Array(memory);
    this.#usedMsWords = new Int32Array(memory, Field.usedMs * BigInt64Array.BYTES_PER_ELEMENT, 2);
    this.#clock = clock;
  }

  /** False if there is no sequence at all, as on a node without parallel transactions. */
  get isInUse(): boolean {
    const wasEverUsed = this.#usedMsWords[0] !== 0 || this.#usedMsWords[1] !== 0;
    return wasEverUsed && this.#isRecent(Atomics.load(this.#slots, Field.usedMs));
  }

  /** `key` is a 64-bit hash of the names of the database and the table. */
  find(key: bigint): RowIdSequence | null {
    const slot = this.#slotOf(key);
    return slot && new RowIdSequence(slot);
  }

  /** Fixes the order of all tables of a database, given the hash of its name. */
  fixOrder(databaseKey: bigint): void {
    const slots = this.#slots;
    for (let at = slots.indexOf(databaseKey); at >= 0; at = slots.indexOf(databaseKey, at + 1))
      if (at % slotLength === Field.database) new RowIdSequence(slots.subarray(at - Field.database)).fixOrder();
  }

  /** Finds or creates a sequence, and extends its life. One without holders restarts if `schema` has changed: the table may be new. */
  use(key: bigint, schema: bigint, databaseKey: () => bigint): RowIdSequence | null {
    const nowMs = BigInt(Math.ceil(this.#clock.nowMs()));
    Atomics.store(this.#slots, Field.usedMs, nowMs);
    const claims = (at: number): boolean => {
      const usedMs = Atomics.load(this.#slots, at + Field.usedMs);
      return (
        !this.#isRecent(usedMs) && Atomics.compareExchange(this.#slots, at + Field.usedMs, usedMs, nowMs) === usedMs
      );
    };
    const known = this.#slotOf(key);
    const slot = known ?? this.#probe(key, claims);
    if (slot === null) return null;
    if (known === null || (slot[Field.schema] !== schema && slot[Field.holders] === 0n)) {
      Atomics.store(slot, Field.key, 0n);
      slot[Field.generation] = Atomics.add(this.#slots, Field.generation, 1n) + 1n;
      slot[Field.database] = databaseKey();
      slot[Field.last] = slot[Field.holders] = 0n;
      // Nobody has watched the table so far, so any ID may have been taken.
      slot[Field.voided] = idMax;
      Atomics.store(slot, Field.key, key);
    }
    slot[Field.schema] = schema;
    Atomics.store(slot, Field.usedMs, nowMs);
    return new RowIdSequence(slot);
  }

  #slotOf(key: bigint): BigInt64Array | null {
    const slots = this.#slots;
    return this.#probe(
      key,
      (at) => Atomics.load(slots, at) === key && this.#isRecent(Atomics.load(slots, at + Field.usedMs)),
    );
  }

  #probe(key: bigint, matches: (at: number) => boolean): BigInt64Array | null {
    const first = 1 + (Number(key & 0xffffffn) % (this.#slots.length / slotLength - probes));
    for (let at = first * slotLength; at < (first + probes) * slotLength; at += slotLength)
      if (matches(at)) return this.#slots.subarray(at, at + slotLength);
    return null;
  }

  #isRecent(usedMs: bigint): boolean {
    return usedMs !== 0n && Math.abs(this.#clock.nowMs() - Number(usedMs)) < lifeMs;
  }
}
