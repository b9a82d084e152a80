import { andThen } from "../base/mod.ts";
import type { ClusterKeys } from "./cluster-key.ts";
import type { Credentials, Identity, Recognition } from "./credentials.ts";
import type { ForeignTokens } from "./foreign-tokens.ts";
import { permissionsOf } from "./permission.ts";
import { type GivenSecret, hashOfSecret, hashOfSubject, secretOf } from "./secrets.ts";
import { webTokenOf } from "./web-tokens.ts";

type Found = Recognition | Promise<Recognition>;

/** Finds the tokens that the cluster keeps. With `mayBeNew`, it catches up with the leader before it calls one unknown. */
export interface TokenFinder {
  find(hash: string, mayBeNew: boolean): Found;
}

/** Hears of each request with a token that is not valid. `name` is that of `lastNameOf`. */
export type RefusalListener = (client: string, name: string | null, reason: string) => void;

const admin: Identity = { name: "admin", permissions: permissionsOf(["all"]) };
/** A node needs `query` to ask the leader for a read index. */
const node: Identity = { name: "node", permissions: permissionsOf(["join", "join-read-only", "remove", "query"]) };

const lastNamesMax = 4_096;

/** The users that the cluster key defines. */
export const keyUserNames: readonly string[] = [admin.name, node.name];

/** Recognizes the credentials that no file lists: the cluster key's secrets, the cluster's tokens, and those of another issuer. */
export class IssuedCredentials {
  readonly keys: ClusterKeys | null;
  /** Replaced once the node has a store. */
  tokens: TokenFinder = { find: () => (this.keys === null ? "nobody" : "unavailable") };
  readonly #onRefused: RefusalListener | undefined;
  /** By hash. A withdrawal deletes the token's row, so only this remembers whose it was. */
  readonly #lastNames = new Map<string, string>();
  readonly #foreign: ForeignTokens | null;
  readonly #keyUsers = new Map<string, Identity>();

  constructor(keys: ClusterKeys | null, foreign: ForeignTokens | null, onRefused?: RefusalListener) {
    this.#onRefused = onRefused;
    this.keys = keys;
    this.#foreign = foreign;
    const readKeys = (): void => {
      this.#keyUsers.clear();
      for (const { adminSecret, nodeSecret } of keys?.current ?? [])
        this.#keyUsers.set(hashOfSecret(adminSecret), admin).set(hashOfSecret(nodeSecret), node);
    };
    readKeys();
    keys?.onChange(readKeys);
  }

  /** Whether the header, valid or not, has the form of these credentials. */
  covers(authorization: string | null): boolean {
    return (this.#secretIn(authorization) ?? this.#foreignIn(authorization)) !== null;
  }

  /** Returns null for a header that this class doesn't cover. The users of `file` win over tokens with the same name or subject. */
  recognize(authorization: string | null, file: Credentials, mayBeNew: boolean): Found | null {
    const stored = (hash: string): Found =>
      andThen(this.tokens.find(hash, mayBeNew), (found) => {
        if (typeof found !== "object") return found;
        if (file.named(found.name)) return "nobody";
        if (!this.#lastNames.has(hash)) this.#remember(hash, found.name);
        return found;
      });
    const given = this.#secretIn(authorization);
    if (given !== null) {
      const hash = hashOfSecret(given.secret);
      const owner = given.secret.startsWith("qlt_") ? stored(hash) : (this.#keyUsers.get(hash) ?? "nobody");
      return andThen(owner, (found) =>
        typeof found === "object" && (given.name ?? found.name) !== found.name ? "nobody" : found,
      );
    }
    const token = this.#foreignIn(authorization);
    if (token === null || this.#foreign === null) return null;
    // The provider's token has not expired if only its subject's permissions have.
    const subjectOf = (subject: string): Found =>
      file.named(subject) ??
      andThen(stored(hashOfSubject(subject)), (found) => (found === "expired" ? "nobody" : found));
    return andThen(this.#foreign.check(token), (checked) =>
      typeof checked === "string" ? checked : subjectOf(checked.subject),
    );
  }

  /** Returns the name under which this node has accepted a token's secret, even if it no longer does. */
  lastNameOf(authorization: string | null): string | null {
    const given = this.#secretIn(authorization);
    return given === null ? null : (this.#lastNames.get(hashOfSecret(given.secret)) ?? null);
  }

  /** Reports credentials that were not recognized, if they are a secret of this cluster's kind. */
  refused(authorization: string | null, client: string, why: "nobody" | "expired"): void {
    if (this.#secretIn(authorization) === null) return;
    this.#onRefused?.(client, this.lastNameOf(authorization), why === "expired" ? why : "withdrawn or unknown");
  }

  #remember(hash: string, name: string): void {
    const [oldest = ""] = this.#lastNames.keys();
    if (this.#lastNames.size >= lastNamesMax) this.#lastNames.delete(oldest);
    this.#lastNames.set(hash, name);
  }

  get hasIssuer(): boolean {
    return this.#foreign !== null;
  }

  #secretIn(authorization: string | null): GivenSecret | null {
    return this.keys === null ? null : secretOf(authorization);
  }

  #foreignIn(authorization: string | null): string | null {
    const token = this.#foreign === null ? null : webTokenOf(authorization);
    return token !== null && this.#foreign?.isOwn(token) ? token : null;
  }
}
