/**
 * Credentials may have keys that we don't know: administrators keep notes in the `-auth` file, and applications put their own claims into
 * tokens. Ignoring such a key is safe unless its author meant it to take rights away. So credentials with an unknown key that looks like a
 * restriction grant nothing.
 */
import { resembledKey } from "../base/mod.ts";

/** The words with which people name each kind of restriction. */
const vocabulary = {
  tables: ["table", "tables"],
  database: ["db", "dbs", "database", "databases", "dbname", "namespace", "namespaces", "ns", "tenant", "tenants"],
  permissions: ["perms", "permissions", "readonly"],
  lifetime: ["exp", "expires", "expiry", "expiration", "disabled"],
} as const;

export type Restriction = keyof typeof vocabulary;

const restrictions = Object.keys(vocabulary) as readonly Restriction[];
const noteWords = ["comment", "description", "note", "notes"];

/** Returns the restriction that an unknown key looks like, as a whole (`tabels`) or in one of its words (`allowedTables`), or null. */
export function restrictionIn(key: string): Restriction | null {
  const words = key.split(/[^A-Za-z]+|(?<=[a-z])(?=[A-Z])/).map((word) => word.toLowerCase());
  if (words.some((word) => noteWords.includes(word))) return null;
  const isNamedBy = (known: readonly string[]): boolean =>
    resembledKey(key, known) !== null || words.some((word) => known.includes(word));
  return restrictions.find((restriction) => isNamedBy(vocabulary[restriction])) ?? null;
}
