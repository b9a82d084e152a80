import { sha256 } from "@noble/hashes/sha2.js";
import { isUnchecked, joinBytes, type TableRules, type Unchecked } from "../base/mod.ts";
import { type BasicCredentials, bytesOf, byteText, textOfBytes } from "./basic-header.ts";
import type { User } from "./credentials-file.ts";
import type { PasswordChecks } from "./password-checks.ts";
import { narrowed, type Permissions, permissionsOf } from "./permission.ts";
import type { Claims } from "./token-claims.ts";
import type { TokenRejection } from "./web-tokens.ts";

/** An authenticated user. */
export interface Identity
  extends Pick<User, "name" | "permissions" | "database">,
    Pick<Claims, "namespaces" | "issuedAtMs"> {
  /** Present only for a token of the cluster that is limited to tables and actions. */
  readonly tableRules?: TableRules;
  /** True if such a token may name no database. Its rules keep it from their pages in the default database. */
  readonly isDefaultOnly?: boolean;
}

/** `nobody` means that the credentials are wrong. */
export type Recognition = Identity | TokenRejection | "nobody" | Unchecked;

const nothing = permissionsOf([]);
/** The identity of a token that names no user. No real user can have this name. */
const tokenHolder: Identity = { name: "", permissions: permissionsOf(["query", "execute"]) };

/** How many wrong credentials are cached, so that retrying them costs nothing. */
const wrongDigestsMax = 1024;

/**
 * The users from one version of the credentials file. Credentials are compared as keyed digests to prevent timing attacks. Once they
 * have matched a bcrypt hash, their digest is cached.
 */
export class Credentials {
  readonly everyone: Permissions;
  /** The users who are bound to one database, with names encoded as in `BasicCredentials`. */
  readonly bound = new Set<string>();
  readonly #key: Uint8Array;
  readonly #checks: PasswordChecks;
  /** Passwords are left out, so that they don't appear in heap snapshots. */
  readonly #byName = new Map<string, Identity>();
  readonly #hashed = new Map<string, User>();
  /** Each user's last matching digest. Several passwords can match, because bcrypt ignores everything after 72 bytes. */
  readonly #matchedDigests = new Map<User, string>();
  readonly #byDigest = new Map<string, Identity>();
  readonly #wrongDigests = new Set<string>();

  /** `key` is 32 random bytes. */
  constructor(users: readonly User[], key: Uint8Array, checks: PasswordChecks) {
    this.#key = key;
    this.#checks = checks;
    this.everyone = users.find(({ name }) => name === "*")?.permissions ?? nothing;
    for (const user of users) {
      const { secret, ...identity } = user;
      this.#byName.set(user.name, identity);
      const username = byteText(user.name);
      if (user.database !== undefined) this.bound.add(username);
      if (username === "" || username.includes(":")) continue;
      if (secret.type === "bcrypt") this.#hashed.set(username, user);
      else this.#byDigest.set(this.#digest({ username, password: byteText(secret.text) }), identity);
    }
  }

  named(name: string): Identity | undefined {
    return this.#byName.get(name);
  }

  /** Returns the identity that a token's claims describe. */
  withClaims({ subject, mayWrite, database, namespaces, issuedAtMs }: Claims): Identity | "nobody" {
    const user = subject === null ? tokenHolder : this.#byName.get(subject);
    if (user === undefined) return "nobody";
    // A token narrows what its user may do, and never widens it.
    if (database !== undefined && database !== (user.database ?? database)) return "nobody";
    const permissions = mayWrite ? user.permissions : narrowed(user.permissions, ["query"]);
    return {
      ...user,
      permissions,
      ...(database && { database }),
      ...(namespaces && { namespaces }),
      ...(issuedAtMs !== undefined && { issuedAtMs }),
    };
  }

  /** Checks credentials. `from` is the client's IP address. */
  recognize(given: BasicCredentials, from: string): Recognition | Promise<Recognition> {
    // A user without a password is only for tokens, and a hash of nothing comes from an unset variable.
    if (given.password === "") return "nobody";
    const digest = this.#digest(given);
    const known = this.#byDigest.get(digest);
    if (known !== undefined) return known;
    if (this.#wrongDigests.has(digest)) return "nobody";
    // Unknown names are checked against another user's hash, so that timing doesn't reveal which names exist.
    const [anyHashed] = this.#hashed.values();
    const user = this.#hashed.get(given.username);
    const hash = (user ?? anyHashed)?.secret.text;
    if (hash === undefined) return "nobody";
    return this.#checks.check({ digest, password: textOfBytes(given.password), hash }, from).then((end) => {
      if (isUnchecked(end)) return end;
      if (end === "right" && user !== undefined) {
        this.#byDigest.delete(this.#matchedDigests.get(user) ?? "");
        this.#matchedDigests.set(user, digest);
        this.#byDigest.set(digest, user);
        return user;
      }
      this.#rememberWrong(digest);
      return "nobody";
    });
  }

  #rememberWrong(digest: string): void {
    const [oldest] = this.#wrongDigests;
    if (this.#wrongDigests.size >= wrongDigestsMax && oldest !== undefined) this.#wrongDigests.delete(oldest);
    this.#wrongDigests.add(digest);
  }

  #digest({ username, password }: BasicCredentials): string {
    return String.fromCharCode(...sha256(joinBytes([this.#key, bytesOf(`${username}:${password}`)])));
  }
}
