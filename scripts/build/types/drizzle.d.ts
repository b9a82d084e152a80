import type { DrizzleConfig } from "drizzle-orm";
import type { LibSQLDatabase } from "drizzle-orm/libsql/driver-core";
import type { Database, TransactionMode } from "./client.js";

/** What Drizzle accepts as its type argument: a schema before 1.0, and relations since. With nothing to infer from, `infer` yields the constraint. */
type AnySchema = never extends LibSQLDatabase<infer Schema> ? Schema : never;
/** Drizzle's default for that argument. */
type NoSchema = LibSQLDatabase extends LibSQLDatabase<infer Schema> ? Schema : never;
/**
 * Returns a Drizzle database.
 * @example
 * const orm = drizzle(db, { schema });
 */
export declare function drizzle<Schema extends AnySchema = NoSchema>(
  database: Database,
  config?: DrizzleConfig<Schema> & {
    /** The mode of transactions that name none. The default is "immediate". */
    readonly transactionMode?: TransactionMode | undefined;
  },
): {
  /**
   * Runs a transaction in any of quolite's modes.
   * @example
   * await orm.transaction((tx) => tx.delete(users), { behavior: "parallel" });
   */
  transaction<T>(
    work: (tx: Parameters<Parameters<LibSQLDatabase<Schema>["transaction"]>[0]>[0]) => Promise<T>,
    config?: { behavior?: TransactionMode | "exclusive" },
  ): Promise<T>;
} & LibSQLDatabase<Schema> & { $client: Database };
