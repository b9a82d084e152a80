import type { Dialect, Kysely, Transaction } from "kysely";
import type { Database, TransactionMode } from "./client.js";
/**
 * Returns the `dialect` option for Kysely. `destroy` leaves the database open.
 * @example
 * const kysely = new Kysely<Tables>({ dialect: dialect(db) });
 */
export declare function dialect(
  database: Database,
  options?: {
    /** The mode of transactions that name none. The default is "immediate". */
    readonly transactionMode?: TransactionMode | undefined;
  },
): Dialect;
/**
 * Runs `work` in a transaction, and in the mode "parallel" runs it again after a conflict. The default mode is the dialect's.
 * @example
 * await transaction(kysely, (tx) => tx.deleteFrom("users").execute(), "parallel");
 */
export declare function transaction<Tables, T>(
  kysely: Kysely<Tables>,
  work: (tx: Transaction<Tables>) => Promise<T>,
  mode?: TransactionMode,
): Promise<T>;
