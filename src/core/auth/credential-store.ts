import { andThen, databaseNameError, isUnchecked, type TableRules, type Unchecked } from "../base/mod.ts";
import type { Entropy } from "../ports/mod.ts";
import { basicHeader, readBasicHeader } from "./basic-header.ts";
import { Credentials, type Identity, type Recognition } from "./credentials.ts";
import type { User } from "./credentials-file.ts";
import { IssuedCredentials, keyUserNames } from "./issued-credentials.ts";
import type { PasswordChecks } from "./password-checks.ts";
import { dataPermissions, hasPermission, isAboutData, narrowed, type Permission } from "./permission.ts";
import { claimsBinding, type TokenRejection, type WebTokens, webTokenOf } from "./web-tokens.ts";

/**
 * `elsewhere`: the token lists its databases, and the request names none of them. `default-only`: it may name none. `former`: it was issued
 * for an earlier database of that name.
 */
export type WrongDatabase = "elsewhere" | "default-only" | "former";

/** What authorization needs to know about the cluster's named databases. */
export interface DatabaseFacts {
  /** Returns whether the cluster may have any. */
  areUsed(): boolean;
  /** Returns the Unix time in ms at which a drop or a rename has last freed a name, or null if none has. */
  vacatedMs(name: string): number | null | "unavailable" | Promise<number | null | "unavailable">;
}

export type Denial = "deny" | Unchecked | WrongDatabase | TokenRejection;

/** Grants access to a single database, to some tables, or both. It differs from "allow", so code that is unaware of it treats it as a denial. */
export interface Binding {
  readonly database?: string;
  readonly tableRules?: TableRules;
}

export type Decision = "allow" | Binding | Denial;

/** The sender of a request. */
export interface RequestOrigin {
  /** The `Authorization` header; null without one. */
  readonly authorization: string | null;
  /** IP address. */
  readonly remoteAddress: string;
}

/** What a response that is still being sent was authorized with. */
export interface Grant {
  readonly permission: Permission;
  readonly tableRules: TableRules | undefined;
}

/** A use of credentials that outlasts their check. With `grant`, it must also end if they would now be granted something else. */
export interface OpenUse extends RequestOrigin {
  readonly grant?: Grant | undefined;
}

/** Decides whether a client has all of these permissions. `database` is the name in its request, if there is one. */
export type Authorizer = (
  origin: RequestOrigin,
  permissions: readonly Permission[],
  database?: string | null,
) => Decision | Promise<Decision>;

/** Returns the name of the authenticated user, or null if the credentials are missing or wrong. */
export type FindUser = (origin: RequestOrigin) => string | null | Promise<string | null>;

/** The namespace in which libSQL's server runs a request that names none. */
const defaultNamespace = "default";

/** The users of this node and their permissions, as in the current credentials file. */
export class CredentialStore {
  readonly #entropy: Entropy;
  readonly #checks: PasswordChecks;
  readonly #ownName: string | null;
  readonly #databases: DatabaseFacts;
  readonly #issued: IssuedCredentials;
  #current: Credentials;
  #tokens: WebTokens | null;
  #own: string | null | "hashed" = null;

  /** `ownName` is the user that this node authenticates as to its peers. Only that user's password is kept in memory. */
  constructor(
    users: readonly User[],
    tokens: WebTokens | null,
    ownName: string | null,
    entropy: Entropy,
    checks: PasswordChecks,
    databases: DatabaseFacts,
    issued = new IssuedCredentials(null, null),
  ) {
    this.#issued = issued;
    this.#databases = databases;
    this.#entropy = entropy;
    this.#checks = checks;
    this.#ownName = ownName;
    this.#current = this.#read(users);
    this.#tokens = tokens;
  }

  /** Replaces all users, and the key for tokens, after a file has changed. */
  replace(users: readonly User[], tokens: WebTokens | null): void {
    this.#current = this.#read(users);
    this.#tokens = tokens;
  }

  #read(users: readonly User[]): Credentials {
    const key = new Uint8Array(32);
    this.#entropy.fill(key);
    this.#own = headerOf(users.find(({ name }) => name === this.#ownName));
    return new Credentials(users, key, this.#checks);
  }

  /** Skips authentication if the user `*` has the permissions, unless the credentials may select the database. */
  readonly authorize: Authorizer = (origin, permissions, database = null) => {
    const { everyone } = this.#current;
    const missing = permissions.filter((permission) => !hasPermission(everyone, permission));
    if (missing.length === 0 && !(this.#mayBeBound(origin) && permissions.some(isAboutData))) return "allow";
    return andThen(this.#recognize(origin), (recognition) => {
      if (recognition === "nobody" || recognition === "expired")
        this.#issued.refused(origin.authorization, origin.remoteAddress, recognition);
      const identity = typeof recognition === "string" ? recognition : this.#inNamespace(recognition, database);
      const decision = decide(identity, missing);
      if (typeof identity === "string" || typeof decision === "string") return decision;
      return this.#unlessFormer(decision, identity);
    });
  };

  /** A signed token names its database, so it would reach a new owner of that name. The cluster's own tokens end with their database. */
  #unlessFormer(binding: Binding, { database, issuedAtMs }: Identity): Decision | Promise<Decision> {
    if (database === undefined || issuedAtMs === undefined) return binding;
    return andThen(this.#databases.vacatedMs(database), (vacatedMs): Decision => {
      if (vacatedMs === "unavailable") return vacatedMs;
      return vacatedMs !== null && issuedAtMs <= vacatedMs ? "former" : binding;
    });
  }

  /** Checks that a token is valid in the database in which its request will run, and narrows a libSQL token to that one. */
  #inNamespace(identity: Identity, requested: string | null): Identity | WrongDatabase {
    if (identity.isDefaultOnly === true && requested !== null) return "default-only";
    const { namespaces, permissions } = identity;
    if (namespaces === undefined) return identity;
    const [only] = namespaces.size === 1 ? namespaces.keys() : [];
    const database = identity.database ?? requested ?? only ?? defaultNamespace;
    const access = namespaces.get(database);
    if (access === undefined || databaseNameError(database) !== null) return "elsewhere";
    const holder = { ...identity, permissions: access === "rw" ? permissions : narrowed(permissions, ["query"]) };
    // The default database holds the pages of all named ones, so it can serve as a namespace only while there are none.
    const isFirst =
      database === defaultNamespace && (identity.database ?? requested) === null && !this.#databases.areUsed();
    return isFirst
      ? { ...holder, permissions: narrowed(holder.permissions, dataPermissions) }
      : { ...holder, database };
  }

  readonly userOf: FindUser = (origin) =>
    andThen(this.#recognize(origin), (recognition) => (typeof recognition === "string" ? null : recognition.name));

  readonly isRevoked = (use: OpenUse): boolean | Promise<boolean> =>
    andThen(this.#issued.recognize(use.authorization, this.#current, false), (found) => {
      const { grant } = use;
      if (typeof found === "string") return !isUnchecked(found);
      if (found === null || grant === undefined) return false;
      return andThen(this.authorize(use, [grant.permission]), (decision) =>
        typeof decision === "object" ? decision.tableRules !== grant.tableRules : decision === "deny",
      );
    });

  readonly conflictOf = (name: string, subject: string | null): string | null => {
    if (keyUserNames.includes(name)) return `the name ${name} is reserved for the cluster key`;
    const user = this.#current.named(name) ?? this.#current.named(subject ?? name);
    return user === undefined
      ? null
      : `${user.name} is a user in the file of -auth, which takes precedence over a token`;
  };

  #mayBeBound({ authorization }: RequestOrigin): boolean {
    const { bound } = this.#current;
    if (this.#issued.covers(authorization)) return true;
    if (authorization === null || (bound.size === 0 && this.#tokens === null)) return false;
    const token = this.#tokens === null ? null : webTokenOf(authorization);
    if (token !== null) return claimsBinding(token, bound);
    return bound.has(readBasicHeader(authorization)?.username ?? "");
  }

  #recognize({ authorization, remoteAddress }: RequestOrigin): Recognition | Promise<Recognition> {
    const issued = this.#issued.recognize(authorization, this.#current, true);
    if (issued !== null) return issued;
    const token = webTokenOf(authorization);
    if (token !== null)
      return andThen(this.#tokens?.check(token) ?? "issuer", (claims) => {
        if (typeof claims !== "string") return this.#current.withClaims(claims);
        return claims === "algorithm" && this.#issued.hasIssuer ? "issuer" : claims;
      });
    const given = readBasicHeader(authorization);
    return given === null || given.username === "" ? "nobody" : this.#current.recognize(given, remoteAddress);
  }

  /** This node's `Authorization` header, null if it has none, or `hashed` if the file has only a hash of its password. */
  get own(): string | null | "hashed" {
    return this.#own;
  }
}

function headerOf(user: User | undefined): string | null | "hashed" {
  if (user === undefined) return null;
  return user.secret.type === "bcrypt" ? "hashed" : basicHeader(user.name, user.secret.text);
}

function decide(recognition: Recognition | WrongDatabase, needed: readonly Permission[]): Decision {
  if (recognition === "nobody") return "deny";
  if (typeof recognition === "string") return recognition;
  const { permissions, database, tableRules } = recognition;
  if (!needed.every((permission) => hasPermission(permissions, permission))) return "deny";
  if (tableRules !== undefined) return database === undefined ? { tableRules } : { database, tableRules };
  return database === undefined ? "allow" : { database };
}
