import type { ClusterKeys, Identity, Recognition, TokenFinder } from "../../auth/mod.ts";
import { andThen, type LogIndex } from "../../base/mod.ts";
import type { Clock } from "../../ports/mod.ts";
import type { TokenRow } from "../../sql/request/mod.ts";
import { grantOf } from "./stored-rights.ts";
import { successorOf } from "./token-change.ts";
import { isSealed } from "./token-terms.ts";

/** How far the cache may lag behind this node's commits. */
const lagMsMax = 200;
const tokensMax = 4_096;

interface TokenSource {
  readonly keys: ClusterKeys;
  readonly clock: Clock;
  commitIndex(): LogIndex;
  /** Returns this node's rows that match a condition, or null if they can't be read now. */
  read(condition: string, value: string): Promise<readonly TokenRow[] | null>;
  /** Returns whether this node now has every earlier commit. */
  catchUp(): Promise<boolean>;
}

type Cached = Identity & { readonly untilMs: number };

/**
 * The tokens in use on this node. Every change or withdrawal renews the epoch (see `ownTables`), so one point read validates them all.
 *
 * That read happens on demand, so an idle node does no work. It is at most 200 ms late, and has no delay for a token that is bound to a
 * database, or before a guest gets new entries.
 */
export class TokenCache implements TokenFinder {
  readonly #source: TokenSource;
  /** By hash. It is replaced instead of cleared, so that a lookup from before a withdrawal fills the discarded one. */
  #tokens = new Map<string, Cached>();
  #checked: { readonly epoch: string | undefined; readonly index: LogIndex; readonly atMs: number } | null = null;
  readonly catchUp: () => Promise<boolean> = shared(() => this.#source.catchUp());
  readonly #check = shared(() => this.#readEpoch());

  constructor(source: TokenSource) {
    this.#source = source;
  }

  clear(): void {
    this.#tokens = new Map();
  }

  find(hash: string, mayBeNew: boolean): Recognition | Promise<Recognition> {
    // A bound token must not lag, because the name of its database may already belong to another tenant.
    return this.#find(hash, mayBeNew, this.#tokens.get(hash)?.database === undefined ? lagMsMax : 0);
  }

  /** Finds a token as of this node's latest commit. */
  findWithoutLag(hash: string): Recognition | Promise<Recognition> {
    return this.#find(hash, false, 0);
  }

  #find(hash: string, mayBeNew: boolean, lagMs: number): Recognition | Promise<Recognition> {
    const { clock, commitIndex } = this.#source;
    const checked = this.#checked;
    const isFresh = checked !== null && (checked.index === commitIndex() || clock.monotonicMs() - checked.atMs < lagMs);
    return andThen(isFresh || this.#check(), (isValid) =>
      andThen(
        isValid ? (this.#tokens.get(hash) ?? this.#load(hash, mayBeNew)) : "unavailable",
        (token: Cached | "nobody" | "unavailable"): Recognition =>
          typeof token === "object" && clock.nowMs() >= token.untilMs ? "expired" : token,
      ),
    );
  }

  async #readEpoch(): Promise<boolean> {
    const [index, atMs] = [this.#source.commitIndex(), this.#source.clock.monotonicMs()];
    const rows = await this.#source.read("name = ?", "");
    if (rows === null) return false;
    const epoch = rows[0]?.seal;
    if (epoch !== this.#checked?.epoch) this.clear();
    this.#checked = { epoch, index, atMs };
    return true;
  }

  async #load(
    hash: string,
    mayBeNew: boolean,
    lostSuccessor: string | null = null,
  ): Promise<Cached | "nobody" | "unavailable"> {
    const tokens = this.#tokens;
    const own = await this.#read(hash);
    if (own === "missing" && mayBeNew) return (await this.catchUp()) ? this.#load(hash, false) : "unavailable";
    if (typeof own === "string") return own === "unavailable" ? own : "nobody";
    const successor = successorOf(own);
    const row = successor === null ? own : await this.#read(successor);
    // Another rotation may have come between the two reads.
    if (row === "missing" && successor !== lostSuccessor) return this.#load(hash, false, successor);
    if (typeof row === "string") return row === "unavailable" ? row : "nobody";
    const { name, perms, db } = row;
    const untilMs = Math.min(...[own, row].map(({ expires }) => expires ?? Number.POSITIVE_INFINITY));
    const token = { name, ...grantOf(perms), untilMs, ...(db !== null && { database: db }) };
    const [oldest = ""] = tokens.keys();
    if (tokens.size >= tokensMax) tokens.delete(oldest);
    tokens.set(hash, token);
    return token;
  }

  async #read(hash: string): Promise<TokenRow | "missing" | "unsealed" | "unavailable"> {
    const rows = await this.#source.read("hash = ?", hash);
    if (rows === null) return "unavailable";
    const [row] = rows;
    if (row === undefined) return "missing";
    return isSealed(this.#source.keys, row) ? row : "unsealed";
  }
}

/** Returns a function whose callers share the next run of `work`. One run is under way at a time, and each starts after its calls. */
export function shared<T>(work: () => Promise<T>): () => Promise<T> {
  let last: Promise<unknown> = Promise.resolve();
  let next: Promise<T> | null = null;
  const start = (): Promise<T> => {
    next = null;
    return work();
  };
  return () => {
    next ??= last.then(start, start);
    last = next;
    return next;
  };
}
