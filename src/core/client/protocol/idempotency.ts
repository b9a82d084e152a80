/** An idempotency key, with a sequence number if the client reuses it. */
export type Once = readonly [key: string, seq?: number];

/** Wraps a JSON body. Nodes that don't know keys refuse the result, whereas they would ignore a header. */
export const withKey = (once: Once, body: string): string => `{"once":${JSON.stringify(once)},"request":${body}}`;

/** A client's automatic keys. Each is a row in the database, so there are only as many as there were writes in flight at once. */
export class KeySlots {
  readonly #randomHex: () => string;
  readonly #free: Once[] = [];

  constructor(randomHex: () => string) {
    this.#randomHex = randomHex;
  }

  take(): Once {
    return this.#free.pop() ?? [`quolite-${this.#randomHex()}`, 0];
  }

  /** The write may still be under way, because nodes refuse it once they have seen a higher number. */
  release([key, seq = 0]: Once): void {
    this.#free.push([key, seq + 1]);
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
  const once = slots.take();
  try {
    for (let [rounds, mayHaveRun] = [0, false]; ; rounds++) {
      const response = await post(withKey(once, body), mayHaveRun);
      const { status, text } = response ?? { status: 502, text: "" };
      const error = status !== 200 || text.startsWith('{"results":[],"error":') ? text : null;
      if (error === null || error.includes("its answer is lost")) return response;
      // A proxy may respond with 503 after the commit, and it does so with a page or with JSON.
      mayHaveRun ||= status === 503 ? /^\s*[<{]/.test(text) : status > 501 || error.includes("carried out is unknown");
      if (!mayHaveRun && status !== 503) return status === 400 || status === 501 ? await post(body, false) : response;
      if (!(await prepareRetry(rounds))) return mayHaveRun ? null : response;
    }
  } finally {
    slots.release(once);
  }
}
