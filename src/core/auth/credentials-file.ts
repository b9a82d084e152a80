import * as z from "zod/mini";
import {
  databaseNameError,
  done,
  failed,
  isJsonObject,
  type JsonObject,
  type Outcome,
  parseJson,
  resembledKey,
} from "../base/mod.ts";
import { expected, mismatch, parseObject, string } from "../base/schema/mod.ts";
import { isPermission, type Permissions, permissionsOf } from "./permission.ts";
import { type Restriction, restrictionIn } from "./restrictions.ts";

/** One entry of the credentials file. */
export interface User {
  readonly name: string;
  readonly secret: { readonly type: "password" | "bcrypt"; readonly text: string };
  readonly permissions: Permissions;
  /** The only database that the user can access. If absent, the user can access all of them. */
  readonly database?: string;
}

/** The content of a credentials file. */
export interface CredentialsFile {
  readonly users: readonly User[];
  /** Why each of the other entries is not among `users`. */
  readonly refusals: readonly string[];
  /** Unknown keys and permissions that can't be restrictions. */
  readonly warnings: readonly string[];
}

const userFields = {
  username: string,
  password: string,
  perms: z._default(z.array(z.string(expected("a string")), expected("an array of strings")), []),
  /** See `bindingRefusal`. */
  db: z.optional(z.unknown()),
};

/** Each increment doubles the time of a check: about 0.1 s at cost 10, and several seconds at this limit. */
const bcryptCostMax = 15;

const cures: Readonly<Record<Restriction, string>> = {
  tables: "only a token from POST /tokens can be limited to tables",
  database: 'bind the user to one database with "db"',
  permissions: 'list only what the user may do in "perms"',
  lifetime: "remove the user, or use a token from POST /tokens, which can expire",
};

/**
 * Parses an `-auth` file. A malformed file fails as a whole, whereas an entry that would grant more than its author intended is refused
 * alone. With `takesWebTokens`, a user needs no password, because a JSON Web Token can name that user as its subject.
 */
export function parseCredentials(text: string, takesWebTokens = false): Outcome<CredentialsFile> {
  const parsed = parseJson(text);
  if (!parsed.ok) return parsed;
  const { value } = parsed;
  const entries = isJsonObject(value) && Object.keys(value).length === 0 ? [] : value;
  if (!Array.isArray(entries)) return failed(mismatch("a JSON array of users", value));
  const users = new Map<string, User>();
  const names = new Set<string>();
  const refusals: string[] = [];
  const warnings: string[] = [];
  for (const [at, entry] of entries.entries()) {
    const user = parseUser(entry);
    if (!user.ok) return failed(`user ${at + 1}: ${user.error}`);
    const { name } = user.value;
    const refusal =
      name !== "" && names.has(name)
        ? `the name ${JSON.stringify(name)} is listed twice: merge the entries, or rename one`
        : (bindingRefusal(name, entry) ?? keyRefusal(entry) ?? (takesWebTokens ? null : passwordRefusal(user.value)));
    names.add(name);
    if (refusal === null) {
      users.set(name, user.value);
      warnings.push(...warningsOf(entry, user.value).map((warning) => `user ${at + 1}: ${warning}`));
    } else {
      users.delete(name);
      refusals.push(`user ${at + 1}: ${refusal}`);
    }
  }
  return done({ users: [...users.values()], refusals, warnings });
}

const unknownKeysOf = (entry: JsonObject): readonly string[] =>
  Object.keys(entry).filter((key) => !Object.hasOwn(userFields, key.toLowerCase()));

/** Returns why an entry's `db` can't bind its user, or null. */
function bindingRefusal(name: string, entry: JsonObject): string | null {
  const database = Object.entries(entry).findLast(([key]) => key.toLowerCase() === "db")?.[1];
  if (database === undefined) return null;
  if (database === null) return '"db" is null: name a database, or leave "db" out for a user of all databases';
  if (name === "*") return '"*" stands for all users, so it can\'t have a "db"';
  const error = typeof database === "string" ? databaseNameError(database) : mismatch("a string", database);
  return error === null ? null : `"db": ${error}`;
}

/** Returns why an entry's keys don't say what its author meant, or null. */
function keyRefusal(entry: JsonObject): string | null {
  for (const key of unknownKeysOf(entry)) {
    const meant = resembledKey(key, Object.keys(userFields));
    if (meant !== null) return `unknown key ${JSON.stringify(key)}: did you mean "${meant}"?`;
    const restriction = restrictionIn(key);
    if (restriction !== null)
      return `unknown key ${JSON.stringify(key)} looks like a restriction, which would not be enforced: ${cures[restriction]}. Put notes under "comment"`;
  }
  return null;
}

/** `*` stands for everybody, and nobody can log in without a name. */
function passwordRefusal({ name, secret }: User): string | null {
  if (secret.text !== "" || name === "*" || name === "") return null;
  return `${JSON.stringify(name)} has no password: set "password", or give the permissions to the user "*" if everybody may have them`;
}

function parseUser(entry: unknown): Outcome<User> {
  const parsed = isJsonObject(entry) ? parseObject(userFields, entry) : failed(mismatch("an object", entry));
  if (!parsed.ok) return parsed;
  const { username: name, password, perms: permissions, db: database } = parsed.value;
  const secret = parseSecret(password);
  if (!secret.ok) return secret;
  const user = { name, secret: secret.value, permissions: permissionsOf(permissions) };
  return done(typeof database === "string" ? { ...user, database } : user);
}

/** Returns warnings about the parts of a user's entry that have no effect. */
function warningsOf(entry: JsonObject, { permissions }: User): readonly string[] {
  const unknown = [...permissions].filter((name) => !isPermission(name));
  return [
    ...unknownKeysOf(entry).map((key) => `unknown key ${JSON.stringify(key)} has no effect`),
    ...unknown.map((name) => `unknown permission ${JSON.stringify(name)} has no effect`),
  ];
}

function parseSecret(text: string): Outcome<User["secret"]> {
  const cost = text.match(/^\$2[a-z]?\$(\d\d)\$/)?.[1];
  if (cost === undefined) return done({ type: "password", text });
  if (!/^\$2[aby]\$\d\d\$[./A-Za-z0-9]{53}$/.test(text) || Number(cost) < 4) return failed("a damaged bcrypt hash");
  if (Number(cost) > bcryptCostMax) return failed(`expected a bcrypt cost of at most ${bcryptCostMax}, found ${cost}`);
  return done({ type: "bcrypt", text });
}
