/**
 * Memory or temporary disk space that clients compete for. Reserve bytes before allocating them.
 *
 * One database may use all of `bytesMax`. So that it can't starve the others, `headroomBytes` more are kept for them: past
 * `bytesMax`, a database may hold only as much as it leaves free.
 */
export class Budget {
  readonly bytesMax: number;
  readonly #headroomBytes: number;
  #takenBytes = 0;
  /** Reserved bytes by database. The key of the first database is null. */
  readonly #shares = new Map<string | null, number>();

  constructor(bytesMax: number, headroomBytes = bytesMax / 4) {
    this.bytesMax = bytesMax;
    this.#headroomBytes = headroomBytes;
  }

  /** Returns false, and reserves nothing, if the database's share is exhausted. */
  reserve(bytes: number, database: string | null = null): boolean {
    const excessBytes = this.#takenBytes + bytes - this.bytesMax;
    if (excessBytes > 0 && this.heldBy(database) + bytes > this.#headroomBytes - excessBytes) return false;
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

/** The bytes that one request, connection or file holds of a budget. End it with `resize(0)`. */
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
