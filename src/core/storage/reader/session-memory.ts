import { Budget, modestBytes, type ProcessMemory, Reservation } from "../../base/mod.ts";
import type { HranaError } from "../../sql/results/mod.ts";
import type { SqlConnection } from "../../sql/sqlite/mod.ts";
import type { MemoryShare } from "../work/mod.ts";

/** Memory of a session that has done nothing yet. */
const connectionBytes = 64 * 1024;
/** Enough for 128 small transactions, which may use the last memory of the process. */
const ordinaryBytes = 128 * connectionBytes;
/** The part of that which large sessions may use, because they take several times what is counted. */
const ordinaryLargeBytes = ordinaryBytes / 2;
/** Page cache that is part of `connectionBytes`. */
const smallCacheBytes = 32 * 1024;

export const noSessionMemory: HranaError = {
  code: "TRANSACTION_BUSY",
  message: "not enough memory for this database's open transactions and temporary objects: end some, and try again",
};

/** The memory that the sessions of a reader thread keep between their requests. */
export class SessionMemory {
  /** Changed pages and rows. What does not fit goes to files. */
  readonly changes: Budget;
  /** All that can't go to a file: connections, schemas, statements, texts and the numbers of pages. */
  readonly #state: Budget;
  readonly #processMemory: ProcessMemory;
  /** True if the sessions had filled their instance of SQLite after the last request. The rest of it is for other databases. */
  isInstanceFull = false;

  constructor({ sizes, bytesMax }: MemoryShare, processMemory: ProcessMemory) {
    this.#processMemory = processMemory;
    this.changes = new Budget(sizes.transactionBytes, { processMemory });
    this.#state = new Budget(sizes.sessionBytes + sizes.sessionShare * bytesMax, { processMemory, ordinaryBytes });
  }

  get isProcessShort(): boolean {
    return !this.#processMemory.allows(0, Number.POSITIVE_INFINITY);
  }

  /** Returns the reservation for a new session, or null if its database has used up its share. */
  admit(database: string | null): Reservation | null {
    if (this.isInstanceFull && this.#state.heldBy(database) >= modestBytes) return null;
    const reservation = new Reservation(this.#state, database);
    return reservation.add(connectionBytes) ? reservation : null;
  }

  /**
   * Counts what a session keeps after a request, `otherBytes` of it outside of SQLite. Returns false if that is more than its
   * database may have.
   */
  keep(kept: Reservation, connection: SqlConnection, otherBytes: number): boolean {
    let bytes = connectionBytes + otherBytes;
    let cacheBytes = 0;
    // Measuring a connection takes time, so it waits until memory is short.
    if (this.check(connection) || this.isProcessShort) {
      connection.run("PRAGMA shrink_memory");
      const use = connection.memoryUse();
      bytes += use.schemaBytes();
      cacheBytes = Math.max(0, use.cacheBytes() - smallCacheBytes);
    }
    const hasGrown = bytes > Math.max(kept.bytes, modestBytes);
    const fits = !hasGrown || (!this.check(connection) && kept.covers(bytes) && this.#allowsLarge(kept));
    // Changed pages in the cache never end a session, but they leave less room for further ones.
    kept.resize(bytes + cacheBytes);
    return fits;
  }

  #allowsLarge({ databaseBytes }: Reservation): boolean {
    return databaseBytes <= ordinaryLargeBytes || this.#processMemory.allows(0, databaseBytes);
  }

  /** Updates and returns `isInstanceFull`. `connection`: that of any session, or none if there is no session. */
  check(connection: SqlConnection | undefined): boolean {
    this.isInstanceFull =
      connection?.isAborted === false && connection.memoryUse().instanceBytes > this.#state.bytesMax;
    return this.isInstanceFull;
  }
}
