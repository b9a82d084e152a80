/** Finds out what a backup would contain, and a restore would replace. */
import { database, sendWithRetries } from "../client/connection.ts";
import { may, session } from "../client/session.ts";
import { read } from "../client/statements.ts";
import type { DatabasePage } from "../state/databases.ts";
import { loadSchema, tables } from "../state/schema.ts";
import type { Contents, Names } from "./backup-texts.ts";

/** Returns the named database in which the page's requests run, or null for the default one. */
export const namedDatabase = (): string | null => session.value?.database ?? database;

async function readTables(): Promise<Names> {
  await loadSchema();
  return tables.peek()?.map(({ name }) => name) ?? null;
}

async function readNamedDatabases(): Promise<Names> {
  const names: string[] = [];
  for (let after: string | null = ""; after !== null;) {
    const page: DatabasePage = await sendWithRetries(`databases?limit=5000&after=${after}`);
    names.push(...page.databases.map(({ name }) => name));
    after = page.next;
  }
  return names;
}

/** Unlike `/tokens`, this needs only the permission `query`. The names with `~` are former secrets. */
const boundTokensQuery = "SELECT name FROM sqlite_tokens WHERE db NOT NULL AND name NOT GLOB '*~*' ORDER BY name";

async function readBoundTokens(): Promise<Names> {
  const [result] = await read([boundTokensQuery]);
  // The first token creates the table.
  if (result?.error !== undefined) return result.error.startsWith("no such table") ? [] : null;
  return result?.values?.map(([name]) => String(name)) ?? [];
}

/** A database that can't be read must still be restorable. */
const orUnknown = async (readNames: () => Promise<Names>): Promise<Names> =>
  may("query") ? readNames().catch(() => null) : null;

export async function readContents(): Promise<Contents> {
  const name = namedDatabase();
  return {
    database: name,
    tables: await orUnknown(readTables),
    namedDatabases: name === null ? await orUnknown(readNamedDatabases) : [],
    boundTokens: name === null ? await orUnknown(readBoundTokens) : [],
  };
}
