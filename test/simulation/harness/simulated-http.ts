import { answerRequest, type ConnectionInfo, type HttpApp, type ServeHttp } from "../../../src/core/ports/mod.ts";
import type { Rng } from "../../support/rng.ts";
import type { PeerPlace, SimulatedNetwork } from "./simulated-network.ts";
import { type Simulation, Violation } from "./simulation.ts";
import type { Thread } from "./thread.ts";

export interface HttpRequest {
  readonly method: "GET" | "POST" | "PATCH" | "DELETE";
  /** Path and query. */
  readonly target: string;
  readonly headers?: Readonly<Record<string, string>>;
  /** An array is sent without a length, chunk by chunk. */
  readonly body?: Uint8Array<ArrayBuffer> | readonly Uint8Array<ArrayBuffer>[];
  /** The client disconnects after this time. */
  readonly waitMsMax: number;
  /** It also disconnects when this is aborted. */
  readonly signal?: AbortSignal;
  /** Pause of the client after each chunk of the answer. */
  readonly pauseMs?: number;
  /** Receives each chunk of the answer, before the pause. */
  readonly received?: (chunk: Uint8Array) => void;
}

export type HttpReply =
  | {
      readonly type: "answer";
      readonly status: number;
      readonly body: Uint8Array<ArrayBuffer>;
      /** The header `X-RQLITE-SERVED-BY`. */
      readonly servedBy: string | null;
    }
  /** Nothing listened, so nothing happened. */
  | { readonly type: "refused" }
  /** The connection ended before the whole answer arrived. `heard` is the status, if it had arrived. */
  | { readonly type: "broken"; readonly heard: number | null; readonly body: Uint8Array<ArrayBuffer> };

/** The speed of the network between clients and a node. */
export interface NetworkTempo {
  readonly delayMs: number;
}

interface Exchange {
  cut(): void;
}

/** One thread's server on the port. */
interface Listener {
  readonly thread: Thread;
  /** Where the connections of guests end. */
  readonly place: PeerPlace;
  closeGuests(): void;
  /** Null once it has stopped listening. */
  app: HttpApp | null;
  readonly exchanges: Set<Exchange>;
  closing: (() => void) | null;
}

/** The HTTP side of one process: the port `serveHttp`, and the clients' access to it. */
export class SimulatedHttp {
  readonly #sim: Simulation;
  readonly #network: SimulatedNetwork;
  readonly #host: string;
  readonly #rng: Rng;
  readonly #tempo: NetworkTempo;
  readonly #listeners = new Set<Listener>();

  constructor(network: SimulatedNetwork, host: string, rng: Rng, tempo: NetworkTempo) {
    this.#sim = network.sim;
    this.#network = network;
    this.#host = host;
    this.#rng = rng;
    this.#tempo = tempo;
  }

  serveIn(thread: Thread): ServeHttp {
    return async (app, { port, acceptGuest }) => {
      await this.#on(thread, this.#delay());
      const place = { host: this.#host, main: thread };
      const closeGuests = this.#network.listenForGuests(place, port, acceptGuest);
      const listener: Listener = { thread, place, closeGuests, app, exchanges: new Set(), closing: null };
      this.#listeners.add(listener);
      return { port, renewTls: () => undefined, close: ({ graceMs }) => this.#close(listener, graceMs) };
    };
  }

  get isListening(): boolean {
    return this.#listening.length > 0;
  }

  get #listening(): readonly Listener[] {
    return [...this.#listeners].filter(({ app, thread }) => app !== null && !thread.isDead);
  }

  /** Ends every connection together with its thread, or with the process. */
  end(thread?: Thread, losesPower = false): void {
    for (const listener of this.#listeners) {
      if (thread !== undefined && listener.thread !== thread) continue;
      this.#listeners.delete(listener);
      this.#network.ended(listener.place, losesPower);
      listener.app = null;
      for (const exchange of [...listener.exchanges]) exchange.cut();
    }
  }

  /** Sends a client's request to any thread that listens. Resolves when the client has the answer. */
  request(request: HttpRequest): Promise<HttpReply> {
    return new Promise((resolve) => {
      // Until the request arrives it has no effect, even if the process ends.
      const refuse = (): void => this.#atClient(() => resolve({ type: "refused" }));
      const listening = this.#listening;
      const listener = listening[listening.length > 1 ? this.#rng.below(listening.length) : 0];
      if (listener === undefined) return refuse();
      const arriving = { cut: refuse };
      listener.exchanges.add(arriving);
      listener.thread.at(this.#sim.nowMs + this.#delay(), () => {
        listener.exchanges.delete(arriving);
        if (listener.app === null) refuse();
        else this.#begin(listener, listener.app, request, resolve);
      });
    });
  }

  #begin(listener: Listener, app: HttpApp, request: HttpRequest, resolve: (reply: HttpReply) => void): void {
    const { thread, exchanges } = listener;
    const sim = this.#sim;
    let isOver = false;
    let heard: number | null = null;
    let reader: ReadableStreamDefaultReader<Uint8Array> | null = null;
    const chunks: Uint8Array[] = [];
    const body = (): Uint8Array<ArrayBuffer> => new Uint8Array(Buffer.concat(chunks));
    const connection: ConnectionInfo = { isClosed: () => isOver, remoteAddress: "10.0.0.1" };
    const finish = (reply: HttpReply): void => {
      if (isOver) return;
      isOver = true;
      cancelTimeout();
      exchanges.delete(exchange);
      this.#atClient(() => resolve(reply));
      if (exchanges.size === 0) listener.closing?.();
    };
    const cut = (): void => {
      const open = reader;
      finish({ type: "broken", heard, body: body() });
      // The server notices the lost connection and drops the answer.
      if (open !== null) thread.at(sim.nowMs, () => drop(open.cancel("gone")));
    };
    const exchange = { cut };
    exchanges.add(exchange);
    const cancelTimeout = sim.after(request.waitMsMax, cut);
    request.signal?.addEventListener("abort", cut);
    const answered = async (response: Response): Promise<void> => {
      heard = response.status;
      reader = response.body?.getReader() ?? null;
      try {
        while (reader !== null && !isOver) {
          const { done, value } = await reader.read();
          if (done) break;
          chunks.push(value);
          // An event of its own, because errors here are those of the connection.
          sim.after(0, () => request.received?.(value));
          await this.#on(thread, this.#delay() + (request.pauseMs ?? 0));
        }
      } catch {
        finish({ type: "broken", heard, body: body() });
        return;
      }
      reader = null;
      const servedBy = response.headers.get("x-rqlite-served-by");
      finish({ type: "answer", status: response.status, body: body(), servedBy });
    };
    const failed = (error: unknown): void =>
      sim.fail(new Violation("HTTP handlers never reject", error instanceof Error ? (error.stack ?? "") : `${error}`));
    const received = requestOf(
      this.#host,
      request,
      () => this.#on(thread, this.#delay()),
      () => isOver,
    );
    Promise.resolve(answerRequest(app, received, connection)).then(answered, failed);
  }

  async #close(listener: Listener, graceMs: number): Promise<void> {
    const { thread, exchanges } = listener;
    listener.app = null;
    listener.closeGuests();
    if (exchanges.size > 0) {
      await new Promise<void>((resolve) => {
        listener.closing = resolve;
        thread.at(this.#sim.nowMs + graceMs, resolve);
      });
    }
    for (const exchange of [...exchanges]) exchange.cut();
    await this.#on(thread, 0);
  }

  #on(thread: Thread, delayMs: number): Promise<void> {
    return new Promise((resolve) => {
      thread.at(this.#sim.nowMs + delayMs, resolve);
    });
  }

  #atClient(run: () => void): void {
    this.#sim.after(this.#delay(), run);
  }

  #delay(): number {
    return this.#tempo.delayMs * this.#rng.random();
  }
}

/** Creates the request for the server. `next` lets time pass until a chunk is there. */
function requestOf(
  host: string,
  { method, target, headers, body }: HttpRequest,
  next: () => Promise<void>,
  isGone: () => boolean,
): Request {
  const url = `http://${host}:4001${target}`;
  if (body === undefined) return new Request(url, { method, headers: { ...headers } });
  if (body instanceof Uint8Array)
    return new Request(url, { method, headers: { ...headers, "content-length": `${body.length}` }, body });
  let at = 0;
  const stream = new ReadableStream<Uint8Array>(
    {
      async pull(controller) {
        await next();
        const chunk = body[at++];
        if (isGone()) controller.error(new Error("connection reset"));
        else if (chunk === undefined) controller.close();
        else controller.enqueue(chunk);
      },
    },
    { highWaterMark: 0 },
  );
  return new Request(url, { method, headers: { ...headers }, body: stream, duplex: "half" });
}

function drop(promise: Promise<unknown>): void {
  promise.catch(() => undefined);
}
