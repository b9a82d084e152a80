/** The types of the npm package. */
import { readFileSync } from "node:fs";
import { join } from "node:path";

/** Returns source files with nothing but types as one text without imports. */
const joined = (...names: readonly string[]): string =>
  names
    .map((name) => readFileSync(join(import.meta.dirname, `../../src/core/${name}.ts`), "utf8"))
    .join("")
    .replaceAll("\r\n", "\n")
    .replace(/^import .*\n|^\/\/ .*\n/gm, "");

const functions = (options: string, example: string): string => `
/**
 * Opens a database. On failure it rejects with a \`DatabaseError\` and releases everything.
 * @example
 * const notes = await open({ ${example}, schema: "CREATE TABLE IF NOT EXISTS notes(body TEXT)" });
 */
export declare const open: (options: ${options}) => Promise<Database>;
/**
 * A template tag that binds interpolated values as parameters, which rules out SQL injection.
 * @example
 * await db.execute(sql\`INSERT INTO users(name) VALUES (\${"Grace"})\`);
 */
export declare const sql: SqlTemplate;
`;

const database = `import type { Database, TransactionMode } from "./client.js";`;

const modeOption = `/** The mode of transactions that name none. The default is "immediate". */
    readonly transactionMode?: TransactionMode | undefined;`;

const drizzle = `import type { DrizzleConfig } from "drizzle-orm";
import type { LibSQLDatabase } from "drizzle-orm/libsql/driver-core";
${database}
/**
 * Returns a Drizzle database.
 * @example
 * const orm = drizzle(db, { schema });
 */
export declare function drizzle<Schema extends Record<string, unknown> = Record<string, never>>(
  database: Database,
  config?: DrizzleConfig<Schema> & {
    ${modeOption}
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
`;

const kysely = `import type { Dialect, Kysely, Transaction } from "kysely";
${database}
/**
 * Returns the \`dialect\` option for Kysely. \`destroy\` leaves the database open.
 * @example
 * const kysely = new Kysely<Tables>({ dialect: dialect(db) });
 */
export declare function dialect(
  database: Database,
  options?: {
    ${modeOption}
  },
): Dialect;
/**
 * Runs \`work\` in a transaction, and in the mode "parallel" runs it again after a conflict. The default mode is the dialect's.
 * @example
 * await transaction(kysely, (tx) => tx.deleteFrom("users").execute(), "parallel");
 */
export declare function transaction<Tables, T>(
  kysely: Kysely<Tables>,
  work: (tx: Transaction<Tables>) => Promise<T>,
  mode?: TransactionMode,
): Promise<T>;
`;

const prisma = `import type { SqlDriverAdapterFactory } from "@prisma/client/runtime/client";
${database}
/**
 * Returns the \`adapter\` option for \`PrismaClient\`. \`$disconnect\` leaves the database open.
 * @example
 * const prisma = new PrismaClient({ adapter: adapter(db) });
 */
export declare function adapter(
  database: Database,
  options?: {
    /** The storage format of dates. Choose "unixepoch-ms" for data from Prisma 6 without an adapter. The default is "iso8601". */
    readonly timestampFormat?: "iso8601" | "unixepoch-ms";
    ${modeOption}
  },
): SqlDriverAdapterFactory;
/**
 * Returns a client extension with which \`$transaction\` runs a list of reads without the write lock, and runs a parallel
 * transaction again after a conflict. The default mode is the adapter's.
 * @example
 * const parallel = new PrismaClient({ adapter: adapter(db) }).$extends(transactions("parallel"));
 */
export declare function transactions(
  mode?: "immediate" | "parallel" | "deferred",
): (client: unknown) => { $extends: { extArgs: { result: {}; model: {}; query: {}; client: {} } } };
`;

/** Returns the declarations of each export by its name. */
export function packageTypes(): Readonly<Record<string, string>> {
  const common = joined("sql/extensions/registry", "client/database");
  return {
    library:
      common +
      joined("library/node-options", "library/open-options") +
      functions("OpenOptions | RemoteOptions<string | AuthFunction>", 'dir: "data"'),
    client: common + functions("RemoteOptions<string | AuthFunction>", 'url: "http://localhost:4001"'),
    drizzle,
    kysely,
    prisma,
  };
}
