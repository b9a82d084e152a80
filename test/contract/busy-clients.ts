import { RawConnection, readResponses } from "./raw-http.ts";

/** Clients that send one request after another, until the server accepts no more connections. */
export class BusyClients {
  /** Requests that got no answer. */
  readonly lost: string[] = [];
  /** Resolves when the last client has given up. */
  readonly ended: Promise<unknown>;
  /** Answers by client. */
  readonly #answers: number[];
  readonly #port: number;
  readonly #requestOf: (client: number, nth: number) => string;

  /** `requestOf` returns a whole request over HTTP/1.1. */
  constructor(port: number, count: number, requestOf: (client: number, nth: number) => string) {
    this.#port = port;
    this.#requestOf = requestOf;
    this.#answers = Array.from({ length: count }, () => 0);
    this.ended = Promise.all(this.#answers.map((_, client) => this.#work(client)));
  }

  /** Number of answers that each client has got at least. */
  get answersMin(): number {
    return Math.min(...this.#answers);
  }

  async #work(client: number): Promise<void> {
    for (;;) {
      const connection = new RawConnection(this.#port);
      if (!(await connection.opened)) return;
      for (let isLast = false; !isLast; ) {
        const nth = (this.#answers[client] ?? 0) + 1;
        const request = this.#requestOf(client, nth);
        connection.send(request);
        if (!(await connection.until(() => readResponses(connection.received).length > 0))) {
          this.lost.push(request);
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
