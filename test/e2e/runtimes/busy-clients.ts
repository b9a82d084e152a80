import { RawConnection, readResponses } from "../../support/raw-http.ts";

const tickMs = 10;
/** A draining server waits 100 ms for the next request. Clients that are descheduled for half of that can't be sure to make it. */
const stallMsMax = 50;

/** Clients that send one request after another, until the server accepts no more connections. */
export class BusyClients {
  /** Requests that got no response, although their client was not stalled. */
  readonly lost: string[] = [];
  /** Resolves when the last client has given up. */
  readonly ended: Promise<unknown>;
  /** Number of responses by client. */
  readonly #answers: number[];
  readonly #port: number;
  readonly #requestOf: (client: number, nth: number) => string;
  #tickedMs = performance.now();
  #stalledMs = 0;

  /** `requestOf` returns a whole request over HTTP/1.1. */
  constructor(port: number, count: number, requestOf: (client: number, nth: number) => string) {
    this.#port = port;
    this.#requestOf = requestOf;
    this.#answers = Array.from({ length: count }, () => 0);
    const ticker = setInterval(() => this.#tick(), tickMs).unref();
    this.ended = Promise.all(this.#answers.map((_, client) => this.#work(client))).finally(() => clearInterval(ticker));
  }

  /** Returns a function that tells whether this process has stalled since now for so long that a server may take it for idle. */
  watchStalls(): () => boolean {
    const beforeMs = this.#tick();
    return () => this.#tick() - beforeMs >= stallMsMax;
  }

  /** Returns the total time for which the event loop has been blocked. */
  #tick(): number {
    const gapMs = performance.now() - this.#tickedMs;
    this.#tickedMs += gapMs;
    if (gapMs > 2 * tickMs) this.#stalledMs += gapMs;
    return this.#stalledMs;
  }

  /** The smallest number of responses that any client has received. */
  get answersMin(): number {
    return Math.min(...this.#answers);
  }

  async #work(client: number): Promise<void> {
    let hasStalled = this.watchStalls();
    for (;;) {
      const connection = new RawConnection(this.#port);
      if (!(await connection.opened)) return;
      for (let isLast = false; !isLast;) {
        const nth = (this.#answers[client] ?? 0) + 1;
        const request = this.#requestOf(client, nth);
        const hasStalledSinceLast = hasStalled;
        hasStalled = this.watchStalls();
        connection.send(request);
        if (!(await connection.until(() => readResponses(connection.received).length > 0))) {
          if (!hasStalledSinceLast()) this.lost.push(request);
          return;
        }
        this.#answers[client] = nth;
        isLast = readResponses(connection.received)[0]?.headers.connection === "close";
        connection.forget();
      }
      connection.leave("fin");
    }
  }
}
