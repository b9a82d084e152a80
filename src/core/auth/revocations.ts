import { andThen } from "../base/mod.ts";
import type { Timers } from "../ports/mod.ts";
import type { RequestOrigin } from "./credential-store.ts";
import { mayBeRevoked } from "./secrets.ts";

const pollMs = 200;

/** Ends streams, WebSockets and transactions whose token is withdrawn or expires. Polls only while one of them is open. */
export class Revocations {
  readonly isRevoked: (origin: RequestOrigin) => boolean | Promise<boolean>;
  readonly #timers: Timers;
  /** By the `Authorization` header, so that each token is checked once, however many clients use it. */
  readonly #watched = new Map<string | null, Set<() => void>>();

  constructor(isRevoked: (origin: RequestOrigin) => boolean | Promise<boolean>, timers: Timers) {
    this.isRevoked = isRevoked;
    this.#timers = timers;
  }

  /** Once the credentials are revoked, calls `end` at every poll until the returned function is called. */
  watch(authorization: string | null, end: () => void): () => void {
    if (!mayBeRevoked(authorization)) return () => undefined;
    if (this.#watched.size === 0) this.#pollLater();
    const ends = this.#watched.get(authorization) ?? new Set();
    this.#watched.set(authorization, ends.add(end));
    return () => void ends.delete(end);
  }

  #pollLater(): void {
    this.#timers.after(pollMs, () => this.#poll(), "background");
  }

  #poll(): void {
    for (const [authorization, ends] of this.#watched) {
      if (ends.size === 0) this.#watched.delete(authorization);
      else
        void andThen(this.isRevoked({ authorization, remoteAddress: "" }), (isRevoked) => {
          if (isRevoked) for (const end of ends) end();
        });
    }
    if (this.#watched.size > 0) this.#pollLater();
  }
}
