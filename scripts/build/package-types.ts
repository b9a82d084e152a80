/** The types of the npm package. */
import { readFileSync } from "node:fs";
import { join } from "node:path";

/** Returns source files with nothing but types as one text without imports. */
const joined = (...names: readonly string[]): string =>
  names
    .map((name) => readFileSync(join(import.meta.dirname, `../../src/core/${name}.ts`), "utf8"))
    .join("")
    .replace(/^import .*\n|^\/\/ .*\n/gm, "");

const functions = (options: string): string => `
/** Opens a database. Rejects with a \`DatabaseError\`, and leaves nothing behind then. */
export declare const open: (options: ${options}) => Promise<Database>;
/** Makes statements whose values never become SQL. */
export declare const sql: SqlTemplate;
`;

const database = `import type { Database } from "./client.js";`;

const drizzle = `import type { DrizzleConfig } from "drizzle-orm";
import type { LibSQLDatabase } from "drizzle-orm/libsql/driver-core";
${database}
/** Returns Drizzle's database. */
export declare function drizzle<Schema extends Record<string, unknown> = Record<string, never>>(
  database: Database,
  config?: DrizzleConfig<Schema>,
): LibSQLDatabase<Schema> & { $client: Database };
`;

const kysely = `import type { Dialect } from "kysely";
${database}
/** Returns the option \`dialect\` of Kysely. Its \`destroy\` leaves the database open. */
export declare function dialect(database: Database): Dialect;
`;

const prisma = `import type { SqlDriverAdapterFactory } from "@prisma/client/runtime/client";
${database}
/** Returns the option \`adapter\` of \`PrismaClient\`. Its \`$disconnect\` leaves the database open. */
export declare function adapter(
  database: Database,
  options?: {
    /** The form in which dates are stored. Choose "unixepoch-ms" for data from Prisma 6 without an adapter. The default is "iso8601". */
    readonly timestampFormat?: "iso8601" | "unixepoch-ms";
  },
): SqlDriverAdapterFactory;
`;

/** Returns the declarations of each export by its name. */
export function packageTypes(): Readonly<Record<string, string>> {
  const common = joined("sql/extensions/registry", "client/database");
  return {
    library:
      common + joined("library/node-options", "library/open-database") + functions("OpenOptions | RemoteOptions"),
    client: common + functions("RemoteOptions"),
    drizzle,
    kysely,
    prisma,
  };
}
