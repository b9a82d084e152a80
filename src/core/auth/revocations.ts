import { andThen } from "../base/mod.ts";
import type { Timers } from "../ports/mod.ts";
import type { Grant, OpenUse } from "./credential-store.ts";
import { mayBeRevoked } from "./secrets.ts";

const pollMs = 200;

/** Ends streams, WebSockets and transactions whose token is withdrawn, expires or changes. Polls only while one of them is open. */
export class Revocations {
  readonly isRevoked: (use: OpenUse) => boolean | Promise<boolean>;
  readonly #timers: Timers;
  /** By the header and the grant, so that each token is checked once, however many clients use it in the same way. */
  readonly #watched = new Map<string, { readonly use: OpenUse; readonly ends: Set<() => void> }>();

  constructor(isRevoked: (use: OpenUse) => boolean | Promise<boolean>, timers: Timers) {
    this.isRevoked = isRevoked;
    this.#timers = timers;
  }

  /** Once the credentials are revoked, calls `end` at every poll until the returned function is called. */
  watch(authorization: string | null, end: () => void, grant?: Grant): () => void {
    if (!mayBeRevoked(authorization)) return () => undefined;
    if (this.#watched.size === 0) this.#pollLater();
    const use = { authorization, remoteAddress: "", grant };
    const { ends } = this.#watched.getOrInsert(JSON.stringify(use), { use, ends: new Set() });
    ends.add(end);
    return () => void ends.delete(end);
  }

  #pollLater(): void {
    this.#timers.after(pollMs, () => this.#poll(), "background");
  }

  #poll(): void {
    for (const [key, { use, ends }] of this.#watched) {
      if (ends.size === 0) this.#watched.delete(key);
      else
        void andThen(this.isRevoked(use), (isRevoked) => {
          if (isRevoked) for (const end of ends) end();
        });
    }
    if (this.#watched.size > 0) this.#pollLater();
  }
}
