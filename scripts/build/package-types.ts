/** The types of the npm package. */
import { readFileSync } from "node:fs";
import { join } from "node:path";

/** Returns source files with nothing but types as one text without imports. */
const joined = (...names: readonly string[]): string =>
  names
    .map((name) => readFileSync(join(import.meta.dirname, `../../src/core/${name}.ts`), "utf8"))
    .join("")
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

const database = `import type { Database } from "./client.js";`;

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
  config?: DrizzleConfig<Schema>,
): LibSQLDatabase<Schema> & { $client: Database };
`;

const kysely = `import type { Dialect } from "kysely";
${database}
/**
 * Returns the \`dialect\` option for Kysely. \`destroy\` leaves the database open.
 * @example
 * const kysely = new Kysely<Tables>({ dialect: dialect(db) });
 */
export declare function dialect(database: Database): Dialect;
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
  },
): SqlDriverAdapterFactory;
`;

/** Returns the declarations of each export by its name. */
export function packageTypes(): Readonly<Record<string, string>> {
  const common = joined("sql/extensions/registry", "client/database");
  return {
    library:
      common +
      joined("library/node-options", "library/open-options") +
      functions("OpenOptions | RemoteOptions", 'dir: "data"'),
    client: common + functions("RemoteOptions", 'url: "http://localhost:4001"'),
    drizzle,
    kysely,
    prisma,
  };
}
