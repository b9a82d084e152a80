const namePattern = /^[a-z0-9_-]{1,64}$/;

/** Returns the reason why a text is no name of a database, or null if it is one. */
export const databaseNameFault = (name: string): string | null =>
  namePattern.test(name) ? null : "a database's name has 1 to 64 characters: a-z, 0-9, - and _";
