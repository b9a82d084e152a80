import { answerLost, outcomeUnknown, wrongClock } from "../../base/protocol/mod.ts";
/** An idempotency key, with a sequence number if the client reuses it. */
export type Once = readonly [key: string, seq?: number];

/** Wraps a JSON body. Nodes that don't know keys refuse the result, whereas they would ignore a header. */
export const withKey = (once: Once, body: string): string => `{"once":${JSON.stringify(once)},"request":${body}}`;

/** The query parameter with the key of an import, whose body is the file. Nodes that don't know it ignore it. */
export const keyParameter = (once: Once): string => `once=${encodeURIComponent(JSON.stringify(once))}`;

/** How often a write is renumbered before it goes without a key. */
export const renewalsMax = 2;

/**
 * A client's automatic keys. Nodes remember the last write of each, so there are only as many as there were writes in flight at once.
 * A write's number is the time in microseconds, by which a node can tell a new write from one that it has forgotten.
 */
export class KeySlots {
  readonly #randomHex: () => string;
  readonly #nowMs: () => number;
  readonly #free: Once[] = [];
  /** How far the leader's clock is ahead of ours. */
  #offsetUs = 0;

  constructor(randomHex: () => string, nowMs: () => number) {
    this.#randomHex = randomHex;
    this.#nowMs = nowMs;
  }

  take(): Once {
    const [key = `quolite-at-${this.#randomHex()}`, seq = 0] = this.#free.pop() ?? [];
    return [key, Math.max(seq, Math.ceil(this.#nowMs() * 1000 + this.#offsetUs))];
  }

  /** The write may still be under way, because nodes refuse it once they have seen a higher number. */
  release([key, seq = 0]: Once): void {
    this.#free.push([key, seq + 1]);
  }

  /** If a refusal asks for another number, corrects the clock and returns a new key for the write. Otherwise returns null. */
  renew(refusal: string): Once | null {
    const [, advised] = new RegExp(`^${wrongClock}(\\d+)`).exec(refusal) ?? [];
    if (advised === undefined) return null;
    this.#offsetUs = Number(advised) - this.#nowMs() * 1000;
    this.#free.length = 0;
    return this.take();
  }
}

interface TextResponse {
  readonly status: number;
  readonly text: string;
}

interface Attempts<R> {
  /** Returns null if the response is lost. `mayHaveRun` refers to the earlier attempts. */
  post(body: string, mayHaveRun: boolean): Promise<R | null>;
  /** Chooses the next node and backs off. Returns false to give up. */
  prepareRetry(rounds: number): Promise<boolean>;
}

/** Sends statements to `/db/execute` or `/db/request` until their outcome is known. Returns null if it stays unknown. */
export async function sendIdempotent<R extends TextResponse>(
  slots: KeySlots,
  body: string,
  { post, prepareRetry }: Attempts<R>,
): Promise<R | null> {
  let once = slots.take();
  try {
    for (let [rounds, renewals, mayHaveRun] = [0, 0, false]; ; rounds++) {
      const response = await post(withKey(once, body), mayHaveRun);
      const { status, text } = response ?? { status: 502, text: "" };
      const error = status !== 200 || text.startsWith('{"results":[],"error":') ? text : null;
      if (error === null || error.includes(answerLost)) return response;
      // A proxy may respond with 503 after the commit, and it does so with a page or with JSON.
      mayHaveRun ||= status === 503 ? /^\s*[<{]/.test(text) : status > 501 || error.includes(outcomeUnknown);
      const renewed = mayHaveRun || status !== 409 ? null : slots.renew(text);
      once = renewed ?? once;
      if (renewed !== null && renewals++ < renewalsMax) continue;
      const needsNoKey = renewed !== null || status === 400 || status === 501;
      if (!mayHaveRun && status !== 503) return needsNoKey ? await post(body, false) : response;
      if (!(await prepareRetry(rounds))) return mayHaveRun ? null : response;
    }
  } finally {
    slots.release(once);
  }
}
