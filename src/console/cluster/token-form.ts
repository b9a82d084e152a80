/** Turns the fields of the form for a new token into its request. */

export type TokenFields = Readonly<Record<"perms" | "db" | "tables" | "expires", string>>;

/** The body of `POST /tokens/NAME`. */
interface TokenTerms {
  readonly perms: readonly string[];
  readonly db: string | undefined;
  readonly tables: unknown;
  readonly expires: string | undefined;
}

export const permissionsIn = (text: string): readonly string[] => text.match(/[^\s,]+/g) ?? [];

export const canLogIn = (perms: readonly string[]): boolean => perms.includes("ui") || perms.includes("all");

/** The node can't judge every name, because a browser resolves `..` in a path before it sends the request. */
export function checkedName(text: string): string {
  const name = text.trim();
  if (/^\w[\w.@-]{0,63}$/.test(name)) return name;
  throw new Error(
    "A token’s name has 1 to 64 ASCII letters, digits and _ . @ -, without spaces, and starts with a letter, a digit or _, such as my-app.",
  );
}

/** Returns undefined for a field that is empty, or has the word that its placeholder offers for "no limit". */
function limitIn(text: string, noLimit: string): string | undefined {
  const limit = text.trim();
  return limit === "" || limit.toLowerCase() === noLimit ? undefined : limit;
}

function parseTables(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    throw new Error('Tables must be empty, or JSON such as {"*":["read"], "password_hashes":[]}.');
  }
}

/** If a database is named "all", that word means this database, so that a token never gets more rights than were meant. */
export function termsOf({ perms, db, tables, expires }: TokenFields, hasDatabaseAll: boolean): TokenTerms {
  const rules = limitIn(tables, "all");
  return {
    perms: permissionsIn(perms),
    db: limitIn(db, hasDatabaseAll ? "" : "all"),
    tables: rules && parseTables(rules),
    expires: limitIn(expires, "never"),
  };
}
