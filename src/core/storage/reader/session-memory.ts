import { Budget, modestBytes, type ProcessMemory, Reservation } from "../../base/mod.ts";
import type { Failure } from "../../sql/results/mod.ts";
import type { SqlConnection } from "../../sql/sqlite/mod.ts";
import type { MemoryShare } from "../work/mod.ts";

/** Baseline memory of a new session. */
const connectionBytes = 64 * 1024;
/** Enough for 128 small sessions. Up to this much is granted even when the process is short of memory. */
const ordinaryBytes = 128 * connectionBytes;
/** The part of `ordinaryBytes` that large sessions may use, because their real usage is several times what is counted. */
const ordinaryLargeBytes = ordinaryBytes / 2;
/** Page cache that is part of `connectionBytes`. */
const smallCacheBytes = 32 * 1024;

export const noSessionMemory: Failure = {
  code: "TRANSACTION_BUSY",
  message: "not enough memory for this database's open transactions and temporary objects: end some, and try again",
};

/** Accounts for the memory that a reader thread's sessions hold between requests. */
export class SessionMemory {
  /** Budget for changed pages and rows. The excess spills to files. */
  readonly changes: Budget;
  /** Budget for everything that can't spill: connections, schemas, statements, stored SQL and lists of page numbers. */
  readonly #state: Budget;
  readonly #processMemory: ProcessMemory;
  /** True if sessions had filled their share of the SQLite instance after the last request. The rest is for other databases. */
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

  /** Charges what a session holds after a request, including `otherBytes` outside of SQLite. False if over its database's share. */
  keep(kept: Reservation, connection: SqlConnection, otherBytes: number): boolean {
    let bytes = connectionBytes + otherBytes;
    let cacheBytes = 0;
    // Measuring a connection is slow, so do it only when memory is short.
    if (this.check(connection) || this.isProcessShort) {
      void connection.run("PRAGMA shrink_memory");
      const use = connection.memoryUse();
      bytes += use.schemaBytes();
      cacheBytes = Math.max(0, use.cacheBytes() - smallCacheBytes);
    }
    const hasGrown = bytes > Math.max(kept.bytes, modestBytes);
    const fits = !hasGrown || (!this.check(connection) && kept.covers(bytes) && this.#allowsLarge(kept));
    // Dirty pages in the cache never end a session, but they leave less of the budget for other sessions.
    kept.resize(bytes + cacheBytes);
    return fits;
  }

  #allowsLarge({ databaseBytes }: Reservation): boolean {
    return databaseBytes <= ordinaryLargeBytes || this.#processMemory.allows(0, databaseBytes);
  }

  /** Updates and returns `isInstanceFull`. `connection` is that of any session, or undefined if there is none. */
  check(connection: SqlConnection | undefined): boolean {
    this.isInstanceFull =
      connection?.isAborted === false && connection.memoryUse().instanceBytes > this.#state.bytesMax;
    return this.isInstanceFull;
  }
}
