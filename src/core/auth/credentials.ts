import { sha256 } from "@noble/hashes/sha2.js";
import { isUnchecked, joinBytes, type Unchecked } from "../base/mod.ts";
import { type BasicCredentials, bytesOf, byteText, textOfBytes } from "./basic-header.ts";
import type { User } from "./credentials-file.ts";
import type { PasswordChecks } from "./password-checks.ts";
import { narrowed, type Permissions, permissionsOf } from "./permission.ts";
import type { Claims } from "./token-claims.ts";
import type { TokenFault } from "./web-tokens.ts";

/** A recognised user. */
export type Identity = Pick<User, "name" | "permissions" | "database"> & Pick<Claims, "namespaces">;

/** `nobody`: wrong credentials. */
export type Recognition = Identity | TokenFault | "nobody" | Unchecked;

const nothing = permissionsOf([]);
/** The sender of a token without a user. Nobody can have this name. */
const tokenHolder: Identity = { name: "", permissions: permissionsOf(["query", "execute"]) };

/** Number of wrong credentials that are remembered, so that repeating them costs nothing. */
const wrongDigestsMax = 1024;

/**
 * The users of one version of the file. Credentials are compared as digests with a secret key, so the time reveals
 * nothing. Credentials that match a bcrypt hash are recognised by their digest from then on.
 */
export class Credentials {
  readonly everyone: Permissions;
  /** Users who reach one database only, named as in `BasicCredentials`. */
  readonly bound = new Set<string>();
  readonly #key: Uint8Array;
  readonly #checks: PasswordChecks;
  /** Without passwords: heap snapshots must not contain any. */
  readonly #byName = new Map<string, Identity>();
  readonly #hashed = new Map<string, User>();
  /** The last matching digest of each user. There may be many, since bcrypt ignores all after 72 bytes. */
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

  /** Returns the user for whom a token was made. */
  withClaims({ subject, mayWrite, database, namespaces }: Claims): Identity | "nobody" {
    const user = subject === null ? tokenHolder : this.#byName.get(subject);
    if (user === undefined) return "nobody";
    // A token narrows what its user may do, and never widens it.
    if (database !== undefined && database !== (user.database ?? database)) return "nobody";
    const permissions = mayWrite ? user.permissions : narrowed(user.permissions, ["query"]);
    return { ...user, permissions, ...(database && { database }), ...(namespaces && { namespaces }) };
  }

  /** Checks credentials. `from` is the client's IP address. */
  recognize(given: BasicCredentials, from: string): Recognition | Promise<Recognition> {
    const digest = this.#digest(given);
    const known = this.#byDigest.get(digest);
    if (known !== undefined) return known;
    if (this.#wrongDigests.has(digest)) return "nobody";
    // Unknown names are checked against another hash. Otherwise the time would reveal which names exist.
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
