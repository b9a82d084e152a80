import { type AwsKeys, type FindAwsKeys, type FoundAwsKeys, withTimeLimit } from "../../ports/mod.ts";
import type { StorePorts } from "./object-store.ts";

/** Temporary keys are renewed this long before they expire. */
const renewalMs = 5 * 60_000;
/** The time that a source of keys gets, including its retries. */
const lookupMsMax = 30_000;

/** Returns the keys in the environment's variables, or null. They are read here, so that a node with keys never loads AWS's libraries. */
export function keysInEnvironment(env: (name: string) => string | undefined): AwsKeys | null {
  const accessKeyId = env("AWS_ACCESS_KEY_ID");
  const secretAccessKey = env("AWS_SECRET_ACCESS_KEY");
  if (!accessKeyId || !secretAccessKey) return null;
  return { accessKeyId, secretAccessKey, sessionToken: env("AWS_SESSION_TOKEN") || null };
}

/** Caches the keys that the runtime finds, and renews them before they expire. */
export class AwsCredentials {
  readonly #ports: StorePorts;
  readonly #find: FindAwsKeys;
  #found: FoundAwsKeys | null = null;

  constructor(ports: StorePorts, find: FindAwsKeys) {
    this.#ports = ports;
    this.#find = find;
  }

  /** Rejects with the reason if there are no keys. */
  async current(region: string, signal: AbortSignal): Promise<AwsKeys> {
    const { clock, timers } = this.#ports;
    if (this.#found === null || (this.#found.expiresMs ?? Number.POSITIVE_INFINITY) < clock.nowMs() + renewalMs)
      this.#found = await withTimeLimit(timers, lookupMsMax, (limit) =>
        this.#find(region, AbortSignal.any([signal, limit])),
      );
    return this.#found;
  }

  /** Discards the cached keys, because a server has rejected them as expired. */
  forget(): void {
    this.#found = null;
  }
}
