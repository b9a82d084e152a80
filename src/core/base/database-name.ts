import type { Brand } from "./brand.ts";

const namePattern = /^[a-z0-9_-]{1,64}$/;

/** Returns the reason why a text is no name of a database, or null if it is one. */
export const databaseNameFault = (name: string): string | null =>
  namePattern.test(name) ? null : "a database's name has 1 to 64 characters: a-z, 0-9, - and _";

/**
 * Tells a database from earlier and later ones with the same name: a random number of up to 48 bits, which loads and renames keep.
 * A database that an earlier release has created has 0, and a negative number once it is renamed.
 */
export type DatabaseIdentity = Brand<number, "DatabaseIdentity">;

export const databaseIdentity = (value: unknown): DatabaseIdentity =>
  (Number.isSafeInteger(value) ? value : 0) as DatabaseIdentity;
