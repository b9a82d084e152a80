/** The types of the npm package. */
import { readFileSync } from "node:fs";
import { join } from "node:path";

const read = (path: string): string => readFileSync(join(import.meta.dirname, path), "utf8").replaceAll("\r\n", "\n");

/** Returns source files with nothing but types as one text without imports. */
const joined = (...names: readonly string[]): string =>
  names
    .map((name) => read(`../../src/core/${name}.ts`))
    .join("")
    .replace(/^import .*\n|^\/\/ .*\n/gm, "");

/** The adapters' types refer to the ORMs' own, which only the application has installed. */
const adapterTypes = (name: string): string => read(`types/${name}.d.ts`).replace(/^ *\/\/ biome-ignore .*\n/gm, "");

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

/** Returns the declarations of each export by its name. */
export function packageTypes(): Readonly<Record<string, string>> {
  const common = joined("sql/extensions/registry", "client/calls/database");
  return {
    library:
      common +
      joined("library/node-options", "library/open-options") +
      functions("OpenOptions | RemoteOptions<string | AuthFunction>", 'dir: "data"'),
    client: common + functions("RemoteOptions<string | AuthFunction>", 'url: "http://localhost:4001"'),
    drizzle: adapterTypes("drizzle"),
    kysely: adapterTypes("kysely"),
    prisma: adapterTypes("prisma"),
  };
}
