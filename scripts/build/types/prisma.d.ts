import type { SqlDriverAdapterFactory } from "@prisma/client/runtime/client";
import type { Database, TransactionMode } from "./client.js";
/**
 * Returns the `adapter` option for `PrismaClient`. `$disconnect` leaves the database open.
 * @example
 * const prisma = new PrismaClient({ adapter: adapter(db) });
 */
export declare function adapter(
  database: Database,
  options?: {
    /** The storage format of dates. Choose "unixepoch-ms" for data from Prisma 6 without an adapter. The default is "iso8601". */
    readonly timestampFormat?: "iso8601" | "unixepoch-ms";
    /** The mode of transactions that name none. The default is "immediate". */
    readonly transactionMode?: TransactionMode | undefined;
  },
): SqlDriverAdapterFactory;
/**
 * Returns a client extension with which `$transaction` runs a list of reads without the write lock, and runs a parallel
 * transaction again after a conflict. The default mode is the adapter's.
 * @example
 * const parallel = new PrismaClient({ adapter: adapter(db) }).$extends(transactions("parallel"));
 */
export declare function transactions(
  mode?: "immediate" | "parallel" | "deferred",
  // biome-ignore lint/complexity/noBannedTypes: Prisma's own type for an extension that adds nothing
): (client: unknown) => { $extends: { extArgs: { result: {}; model: {}; query: {}; client: {} } } };
