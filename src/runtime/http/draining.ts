import { andThen } from "../../core/base/mod.ts";
import { type ClosingTimes, delay, type HttpApp, type HttpResponse, type PortSharing } from "../../core/ports/mod.ts";
import type { ConnectionGuard } from "../../core/server/guard/mod.ts";
import { timers } from "../shared/mod.ts";
import type { WebSockets } from "./web-sockets.ts";

const pollMs = 10;
/** A busy client sends its next request within this time. */
const pauseMsMax = 100;
/** Responses are held back for at most this long. */
const heldMsMax = 500;

/** Wraps an app for graceful connection draining. It adds no overhead until draining starts. */
export class DrainingApp implements HttpApp {
  fetch: HttpApp["fetch"];
  fastPath: HttpApp["fastPath"];
  #lastRequests = 0;
  /** Responses wait for this promise. */
  #held: Promise<void> | null = null;

  constructor({ fetch, fastPath }: HttpApp) {
    this.fetch = fetch;
    this.fastPath = fastPath;
  }

  /** The number of requests since draining started. */
  get lastRequests(): number {
    return this.#lastRequests;
  }

  /** Adds `Connection: close` to every response from now on, so that clients find out before they send another request. */
  startDraining(): void {
    const { fetch: handle, fastPath } = this;
    this.fetch = (request, connection) => {
      this.#lastRequests++;
      return andThen(handle(request, connection), (response) => this.#unlessHeld(lastResponse(response)));
    };
    this.fastPath = (request, connection) => {
      const response = fastPath(request, connection);
      if (response === null) return null;
      this.#lastRequests++;
      return andThen(response, (given) => this.#unlessHeld(lastFastResponse(given)));
    };
  }

  /** Holds back all responses during `run`. A client that is waiting for a response doesn't open a new connection. */
  async hold(run: () => Promise<void>): Promise<void> {
    this.#held = run();
    await this.#held;
    this.#held = null;
  }

  #unlessHeld<T>(response: T): T | Promise<T> {
    return this.#held === null ? response : this.#held.then(() => response);
  }
}

const lastFastResponse = ({ headers, ...rest }: HttpResponse): HttpResponse => ({
  ...rest,
  headers: { ...headers, Connection: "close" },
});

function lastResponse(response: Response): Response {
  response.headers.set("Connection", "close");
  return response;
}

export interface DrainingServer {
  readonly app: DrainingApp;
  readonly guard: ConnectionGuard;
  readonly webSockets: WebSockets;
  readonly sharing?: PortSharing | undefined;
  /** Counts the requests in flight that `guard` doesn't know about. */
  inFlight(): number;
  /** Stops accepting connections but leaves open ones alone. The kernel resets those that it has queued. */
  stopListening(): void;
}

/**
 * Drains a server. Waits until every request has its response and no client is about to send another, but at most `graceMs`, and then
 * closes the remaining connections.
 */
export async function drain(server: DrainingServer, { noticeMs, graceMs }: ClosingTimes): Promise<void> {
  const { app, guard, webSockets, sharing } = server;
  const inFlight = (): number => server.inFlight() + guard.inFlight() + webSockets.inFlight();
  let isLate = false;
  const cancel = timers.after(graceMs, () => {
    isLate = true;
  });
  let silentMs = 0;
  let isNoticing = true;
  const watch = async (): Promise<void> => {
    const seen = app.lastRequests;
    await delay(timers, pollMs);
    // The clients of a serving thread may be silent only because the main thread is slow.
    const isWaiting = isNoticing && sharing !== undefined && inFlight() > 0;
    silentMs = app.lastRequests === seen && !isWaiting ? silentMs + pollMs : 0;
  };
  webSockets.leave();
  app.startDraining();
  const watchUntilSilent = async (limitMs: number): Promise<void> => {
    for (let atMs = 0; atMs <= limitMs && silentMs < pauseMsMax && !isLate; atMs += pollMs) await watch();
  };
  // A response from one thread would send its client to another thread, which may be about to stop listening.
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
    server.stopListening();
    await awaitOthers(3);
  });
  while (!isLate && (silentMs < pauseMsMax || inFlight() > 0)) {
    await watch();
    if (silentMs >= pauseMsMax) guard.closeIdle();
  }
  cancel();
  webSockets.terminate();
  guard.closeAll();
}
