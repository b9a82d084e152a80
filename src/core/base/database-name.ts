import type { Brand } from "./brand.ts";

const namePattern = /^[a-z0-9_-]{1,64}$/;

/** Returns why a string is not a valid database name, or null if it is valid. */
export const databaseNameError = (name: string): string | null =>
  namePattern.test(name) ? null : "a database's name has 1 to 64 characters: a-z, 0-9, - and _";

/**
 * Distinguishes a database from earlier and later ones with the same name. It is a random number of up to 48 bits that survives loads and
 * renames. A database that was stored without one has 0, or a negative number once it is renamed or gets a token for guests.
 */
export type DatabaseIdentity = Brand<number, "DatabaseIdentity">;

export const databaseIdentity = (value: unknown): DatabaseIdentity =>
  (Number.isSafeInteger(value) ? value : 0) as DatabaseIdentity;

/** Makes a load create the database `name`. The database that the load names stays as it is, and must have `identity` until the end. */
export interface LoadedCopy {
  readonly name: string;
  readonly identity: DatabaseIdentity;
}
