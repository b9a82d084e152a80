/** The memory of the whole process, from which all budgets draw. */
export interface ProcessMemory {
  /** Returns whether a database may take `bytes` more, after which it holds `heldBytes` of one budget. */
  allows(bytes: number, heldBytes: number): boolean;
}

/** Bytes of each budget that a database may hold even when the process is short of memory. */
export const modestBytes = 512 * 1024;

interface BudgetOptions {
  /** If absent, only the budget's own size limits it. */
  readonly processMemory?: ProcessMemory | undefined;
  /** `processMemory` treats a share of up to this size as zero, so that light users are the last to be refused. */
  readonly ordinaryBytes?: number;
  readonly headroomBytes?: number;
}

/**
 * Memory or temporary disk space that clients compete for. Reserve bytes before allocating them.
 *
 * One database may use all of `bytesMax`. So that it can't starve the others, `headroomBytes` more are kept for them: past
 * `bytesMax`, a database may hold only as much as it leaves free.
 */
export class Budget {
  readonly bytesMax: number;
  readonly #headroomBytes: number;
  readonly #processMemory: ProcessMemory | undefined;
  readonly #ordinaryBytes: number;
  #takenBytes = 0;
  /** Reserved bytes by database. The default database's key is null. */
  readonly #shares = new Map<string | null, number>();

  constructor(
    bytesMax: number,
    { processMemory, ordinaryBytes = 0, headroomBytes = bytesMax / 4 }: BudgetOptions = {},
  ) {
    this.#processMemory = processMemory;
    this.#ordinaryBytes = ordinaryBytes;
    this.bytesMax = bytesMax;
    this.#headroomBytes = headroomBytes;
  }

  /** Returns false, and reserves nothing, if the database's share is exhausted or the process is out of memory. */
  reserve(bytes: number, database: string | null = null): boolean {
    const excessBytes = this.#takenBytes + bytes - this.bytesMax;
    const heldBytes = this.heldBy(database) + bytes;
    if (excessBytes > 0 && heldBytes > this.#headroomBytes - excessBytes) return false;
    const countedBytes = heldBytes > this.#ordinaryBytes ? heldBytes : 0;
    if (heldBytes > modestBytes && this.#processMemory?.allows(bytes, countedBytes) === false) return false;
    this.charge(bytes, database);
    return true;
  }

  /** Counts bytes that are already allocated, even past the limit. A negative number releases bytes. */
  charge(bytes: number, database: string | null = null): void {
    const heldBytes = this.heldBy(database) + bytes;
    this.#takenBytes += bytes;
    if (heldBytes === 0) this.#shares.delete(database);
    else this.#shares.set(database, heldBytes);
  }

  heldBy(database: string | null): number {
    return this.#shares.get(database) ?? 0;
  }
}

/** The part of a budget that one request, connection or file holds. Release it with `resize(0)`. */
export class Reservation {
  readonly #budget: Budget;
  readonly #database: string | null;
  #bytes = 0;

  constructor(budget: Budget, database: string | null = null) {
    this.#budget = budget;
    this.#database = database;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** The total that this reservation's database holds of the budget. */
  get databaseBytes(): number {
    return this.#budget.heldBy(this.#database);
  }

  /** Grows the reservation to at least `bytes`. Returns false if the budget refuses. */
  covers(bytes: number): boolean {
    return bytes <= this.#bytes || this.add(bytes - this.#bytes);
  }

  /** Grows the reservation by `bytes`. Returns false if the budget refuses. */
  add(bytes: number): boolean {
    if (!this.#budget.reserve(bytes, this.#database)) return false;
    this.#bytes += bytes;
    return true;
  }

  /** Sets the size without asking the budget: to release bytes, or to count some that are already allocated. */
  resize(bytes: number): void {
    if (bytes !== this.#bytes) this.#budget.charge(bytes - this.#bytes, this.#database);
    this.#bytes = bytes;
  }
}

/**
 * Returns whether a named database that holds `own` shared slots may take another. It may hold at most as many as it leaves free, so that
 * it can't starve the others.
 */
export const mayTakeMore = (own: number, free: number): boolean => own < free;
