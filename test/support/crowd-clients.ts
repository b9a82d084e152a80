/** Many connections to one server, each with one request in progress at most and very little memory. */
import { connect, type Socket } from "node:net";

/** Connections being opened at a time. */
const openingMax = 200;

/** The results of a crowd's requests. */
export interface CrowdCount {
  /** Number of answers by status. 0 is a connection that closed without an answer. */
  readonly statuses: Readonly<Record<number, number>>;
  readonly slowestMs: number;
}

/** One connection that sends one request after another. */
class Visitor {
  readonly #socket: Socket;
  #expected = -1;
  #received = 0;
  #status = 0;
  #settle: ((status: number) => void) | null = null;
  #isGone = false;

  constructor(port: number, ready: (visitor: Visitor) => void) {
    this.#socket = connect({ port, host: "127.0.0.1", noDelay: true });
    this.#socket.once("connect", () => ready(this));
    this.#socket.on("data", (bytes: Buffer) => this.#take(bytes));
    this.#socket.on("error", () => undefined);
    this.#socket.once("close", () => {
      this.#isGone = true;
      this.#finish(0);
      ready(this);
    });
  }

  get isGone(): boolean {
    return this.#isGone;
  }

  /** Resolves to the answer's status, or to 0 if there was none. */
  ask(request: string): Promise<number> {
    return new Promise((resolve) => {
      if (this.#isGone) {
        resolve(0);
        return;
      }
      this.#expected = -1;
      this.#received = 0;
      this.#settle = resolve;
      this.#socket.write(request);
    });
  }

  leave(): void {
    this.#socket.destroy();
  }

  /** All three runtimes send the head in one piece, and small answers have a length. */
  #take(bytes: Buffer): void {
    if (this.#expected < 0) {
      const text = bytes.toString("latin1");
      const headEnd = text.indexOf("\r\n\r\n");
      this.#status = Number(text.slice(9, 12));
      this.#expected = headEnd + 4 + Number(/content-length: *(\d+)/i.exec(text)?.[1] ?? 0);
    }
    this.#received += bytes.length;
    if (this.#received >= this.#expected) this.#finish(this.#status);
  }

  #finish(status: number): void {
    const settle = this.#settle;
    this.#settle = null;
    settle?.(status);
  }
}

/** A number of connections to one server. */
export class Crowd {
  readonly #visitors: readonly Visitor[];

  private constructor(visitors: readonly Visitor[]) {
    this.#visitors = visitors;
  }

  static async gather(port: number, count: number): Promise<Crowd> {
    const visitors: Visitor[] = [];
    const open = async (): Promise<void> => {
      while (visitors.length < count) await new Promise((ready) => visitors.push(new Visitor(port, ready)));
    };
    await Promise.all(Array.from({ length: openingMax }, open));
    return new Crowd(visitors);
  }

  /** Connections that are still open. */
  get size(): number {
    return this.#visitors.filter((visitor) => !visitor.isGone).length;
  }

  /** Sends requests through all connections, `atOnce` at a time, until `rounds` are done or the time is over. */
  async ask(
    request: (visitor: number, round: number) => string,
    rounds: number,
    limitMs: number,
    atOnce = this.#visitors.length,
  ): Promise<CrowdCount> {
    const statuses: Record<number, number> = {};
    let slowestMs = 0;
    const endMs = performance.now() + limitMs;
    const visit = async (visitor: Visitor, place: number): Promise<void> => {
      for (let round = 0; round < rounds && performance.now() < endMs && !visitor.isGone; round++) {
        const startedMs = performance.now();
        const status = await visitor.ask(request(place, round));
        statuses[status] = (statuses[status] ?? 0) + 1;
        slowestMs = Math.max(slowestMs, performance.now() - startedMs);
      }
    };
    const places = this.#visitors.entries();
    const next = async (): Promise<void> => {
      for (const [place, visitor] of places) await visit(visitor, place);
    };
    await Promise.all(Array.from({ length: atOnce }, next));
    return { statuses, slowestMs };
  }

  leave(): void {
    for (const visitor of this.#visitors) visitor.leave();
  }
}
