import { andThen } from "../../core/base/mod.ts";
import {
  type ClosingTimes,
  delay,
  type HttpApp,
  type HttpResponse,
  type PortSharing,
  type Timers,
} from "../../core/ports/mod.ts";

const pollMs = 10;
/** A client that sends one request after another sends the next one within this time. */
const pauseMsMax = 100;
/** Longest time without answers. */
const heldMsMax = 500;

/** An app whose clients can be asked to leave. Until then it costs nothing. */
export class DrainingApp implements HttpApp {
  fetch: HttpApp["fetch"];
  fastPath: HttpApp["fastPath"];
  #lastRequests = 0;
  /** Answers wait for this promise. */
  #held: Promise<void> | null = null;

  constructor({ fetch, fastPath }: HttpApp) {
    this.fetch = fetch;
    this.fastPath = fastPath;
  }

  /** Number of requests since `part`. */
  get lastRequests(): number {
    return this.#lastRequests;
  }

  /** From now on, each answer closes its connection. So a client learns it before it sends another request. */
  part(): void {
    const { fetch: handle, fastPath } = this;
    this.fetch = (request, connection) => {
      this.#lastRequests++;
      return andThen(handle(request, connection), (response) => this.#unlessHeld(lastResponse(response)));
    };
    this.fastPath = (request, connection) => {
      const answer = fastPath(request, connection);
      if (answer === null) return null;
      this.#lastRequests++;
      return andThen(answer, (given) => this.#unlessHeld(lastAnswer(given)));
    };
  }

  /** Holds all answers back while `run` runs. Clients that wait for one open no connections. */
  async hold(run: () => Promise<void>): Promise<void> {
    this.#held = run();
    await this.#held;
    this.#held = null;
  }

  #unlessHeld<T>(answer: T): T | Promise<T> {
    return this.#held === null ? answer : this.#held.then(() => answer);
  }
}

const lastAnswer = ({ headers, ...rest }: HttpResponse): HttpResponse => ({
  ...rest,
  headers: { ...headers, Connection: "close" },
});

function lastResponse(response: Response): Response {
  response.headers.set("Connection", "close");
  return response;
}

/** A server that is about to close. */
export interface DrainingServer {
  readonly app: DrainingApp;
  readonly sharing?: PortSharing | undefined;
  /** Returns the number of requests that are being answered. */
  inFlight(): number;
  /** Returns whether a client has connected that the server has not accepted yet. Absent: the runtime can't detect that. */
  hasArrivals?(): boolean;
  /** Accepts no more connections, but leaves open ones alone. The system resets those that were not accepted yet. */
  stopListening(): void;
  closeIdle(): void;
}

/**
 * Lets clients leave. Resolves once all requests are answered and no client is about to send another, or after `graceMs`.
 * The remaining connections can be closed then.
 */
export async function untilParted(
  { app, sharing, inFlight, hasArrivals, stopListening, closeIdle }: DrainingServer,
  timers: Timers,
  { noticeMs, graceMs }: ClosingTimes,
): Promise<void> {
  let isLate = false;
  const cancel = timers.after(graceMs, () => {
    isLate = true;
  });
  let silentMs = 0;
  let isNoticing = true;
  const watch = async (): Promise<void> => {
    const seen = app.lastRequests;
    await delay(timers, pollMs);
    // Clients of a serving thread may be silent because the main thread is late.
    const isWaiting = isNoticing && sharing !== undefined && inFlight() > 0;
    silentMs = app.lastRequests === seen && !isWaiting ? silentMs + pollMs : 0;
  };
  app.part();
  const watchUntilSilent = async (limitMs: number): Promise<void> => {
    for (let atMs = 0; atMs <= limitMs && silentMs < pauseMsMax && !isLate; atMs += pollMs) await watch();
  };
  // An answer of one thread would send its client to another one, which may be about to stop listening.
  const awaitOthers = async (step: number): Promise<void> => {
    if (sharing === undefined) return;
    sharing.closingSteps[sharing.place] = step;
    while (!isLate && sharing.closingSteps.some((done) => done < step)) await watch();
  };
  await watchUntilSilent(noticeMs);
  await awaitOthers(1);
  isNoticing = false;
  await app.hold(async () => {
    await watchUntilSilent(heldMsMax);
    await awaitOthers(2);
    for (let atMs = 0; atMs <= heldMsMax && hasArrivals?.() === true; atMs += pollMs) await watch();
    stopListening();
    await awaitOthers(3);
  });
  while (!isLate && (silentMs < pauseMsMax || inFlight() > 0)) {
    await watch();
    if (silentMs >= pauseMsMax) closeIdle();
  }
  cancel();
}
