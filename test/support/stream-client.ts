/** An error in the JSON of libSQL's clients. */
interface StreamError {
  readonly message: string;
}

export const execute = (sql: string, ...texts: readonly string[]): object => ({
  type: "execute",
  stmt: { sql, args: texts.map((value) => ({ type: "text", value })) },
});
export const script = (sql: string): object => ({ type: "sequence", sql });
export const close = { type: "close" };

/** One stream of a libSQL client. */
export class StreamClient {
  readonly #fetch: (path: string, init: RequestInit) => Promise<Response>;
  baton: string | null = null;

  constructor(fetch: (path: string, init: RequestInit) => Promise<Response>) {
    this.#fetch = fetch;
  }

  /** Returns the messages of the errors. */
  async send(...requests: readonly object[]): Promise<readonly string[]> {
    const body = JSON.stringify({ baton: this.baton, requests });
    const response = await this.#fetch("/v2/pipeline", { method: "POST", body });
    const text = await response.text();
    if (!response.ok) throw new Error(text);
    const { baton, results }: { baton: string | null; results: readonly { error?: StreamError }[] } = JSON.parse(text);
    this.baton = baton;
    return results.flatMap(({ error }) => error?.message ?? []);
  }
}
