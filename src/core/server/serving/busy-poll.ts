import { isPromise } from "../../base/mod.ts";
import type { Clock, HttpApp, Timers } from "../../ports/mod.ts";

/** A sequential client usually sends its next request within this time of a response. */
const pollMs = 0.3;
/** Backoff: the number of responses without polling after a fruitless poll. Doubles each time. */
const skipsMin = 4;
const skipsMax = 1024;

/**
 * Spins the event loop for 0.3 ms after the last response. A sequential client sends its next request within that time, and a thread that
 * has not gone to sleep responds up to twice as fast. Backs off exponentially if no request comes.
 */
export class BusyPoll {
  readonly #clock: Clock;
  readonly #timers: Pick<Timers, "soon">;
  /** Number of requests in flight. */
  #requests = 0;
  #isPolling = false;
  #untilMs = 0;
  /** Remaining responses of the current backoff. */
  #skips = 0;
  #skipsNext = skipsMin;

  constructor({ clock, timers }: { readonly clock: Clock; readonly timers: Pick<Timers, "soon"> }) {
    this.#clock = clock;
    this.#timers = timers;
  }

  /** Wraps an app so that it polls after its responses. */
  around(app: HttpApp): HttpApp {
    return {
      fetch: (request, connection) => this.#await(app.fetch(request, connection)),
      fastPath: (request, connection) => {
        const answer = app.fastPath(request, connection);
        return answer === null ? null : this.#await(answer);
      },
    };
  }

  #await<T>(answer: T | Promise<T>): T | Promise<T> {
    this.#requests++;
    if (this.#isPolling) this.#skipsNext = skipsMin;
    // Not `finally`, whose extra promise would delay the response.
    if (isPromise(answer)) answer.then(this.#answered, this.#answered);
    else this.#answered();
    return answer;
  }

  readonly #answered = (): void => {
    this.#requests--;
    if (this.#requests > 0) return;
    if (this.#skips > 0) {
      this.#skips--;
      return;
    }
    this.#untilMs = this.#clock.monotonicMs() + pollMs;
    if (this.#isPolling) return;
    this.#isPolling = true;
    this.#timers.soon(this.#poll);
  };

  readonly #poll = (): void => {
    if (this.#requests === 0 && this.#clock.monotonicMs() < this.#untilMs) {
      this.#timers.soon(this.#poll);
      return;
    }
    this.#isPolling = false;
    if (this.#requests > 0) return;
    this.#skips = this.#skipsNext;
    this.#skipsNext = Math.min(this.#skipsNext * 2, skipsMax);
  };
}
