import { andThen, isPromise, type LogFields } from "../../base/mod.ts";
import { type Histogram, secondsBounds } from "../../metrics/mod.ts";
import type { Caller } from "../../service/mod.ts";
import type { HttpConfig } from "./config.ts";

/** A request whose response is about to be sent. */
export interface FinishedRequest {
  readonly method: string;
  /** Without the query, which may hold SQL and values. */
  readonly path: string;
  /** The route's path in the route table, or "other". */
  readonly route: string;
  readonly caller: Caller;
  readonly status: number;
  /** The request has failed although the status is 200. */
  readonly hasFailed: boolean;
  readonly startedMs: number;
  /** The named database, if the request was admitted to one. */
  readonly database?: string | null;
  /** The result of `userOf`, if it was called earlier. */
  readonly user?: string | null | Promise<string | null> | undefined;
  /** Present if the request belongs in the audit log. */
  readonly details?: LogFields | null;
  /** The outcome for the audit log, if it is known only at the end of the response. */
  readonly ended?: Promise<string> | undefined;
}

/** `refused`: a status from 400 to 499. */
const outcomes = ["ok", "refused", "error"] as const;
type Outcome = (typeof outcomes)[number];
type Outcomes = Readonly<Record<Outcome, Histogram>>;

/** Measures the time to the start of each response, by route and outcome, and writes the request log and the audit log. */
export class RequestRecorder {
  readonly #config: HttpConfig;
  readonly #histogramsOf: (route: string) => Outcomes;
  readonly #routes = new Map<string, Outcomes>();

  constructor(config: HttpConfig) {
    this.#config = config;
    // These series exist from the start, because Prometheus misses the first increment of a series that is created on demand.
    config.registry.counter("quolite_http_requests_total", "HTTP requests, by outcome", () =>
      outcomes.map((outcome) => {
        const series = family.series.filter(({ labels }) => labels.outcome === outcome);
        return { labels: { outcome }, value: series.reduce((total, { histogram }) => total + histogram.count, 0) };
      }),
    );
    const family = config.registry.histograms(
      "quolite_http_request_duration_seconds",
      "Time from receiving a request's headers to starting its response",
      secondsBounds,
    );
    this.#histogramsOf = (route) => ({
      ok: family.with({ route, outcome: "ok" }),
      refused: family.with({ route, outcome: "refused" }),
      error: family.with({ route, outcome: "error" }),
    });
  }

  /** Returns the caller's name, but looks it up only if a log needs it. */
  userOf(caller: Caller, isAudited: boolean): string | null | Promise<string | null> {
    if ((this.#config.answered === null && !isAudited) || caller.authorization === null) return null;
    const user = this.#config.userOf(caller);
    return isPromise(user) ? user.catch(() => null) : user;
  }

  record(request: FinishedRequest): void {
    const { method, path, route, caller, status, hasFailed, startedMs, user, details = null, ended } = request;
    const { clock, answered, audited } = this.#config;
    const elapsedMs = clock.monotonicMs() - startedMs;
    let histograms = this.#routes.get(route);
    if (histograms === undefined) {
      histograms = this.#histogramsOf(route);
      this.#routes.set(route, histograms);
    }
    const outcome = hasFailed || status >= 500 ? "error" : status >= 400 ? "refused" : "ok";
    histograms[outcome].observe(elapsedMs / 1000);
    if (answered === null && details === null) return;
    const { remoteAddress } = caller;
    void andThen(user ?? this.userOf(caller, true), (name) => {
      const about = { remoteAddress, method, path, status, elapsedMs, user: name };
      answered?.({ ...about, database: request.database ?? null });
      // A redirect is logged where the client repeats the request.
      if (details === null || status === 301) return;
      audited?.(about, { ...details, outcome: ended === undefined ? (details.outcome ?? outcome) : "started" });
      void ended?.then((outcome) =>
        audited?.({ ...about, elapsedMs: clock.monotonicMs() - startedMs }, { ...details, outcome }),
      );
    });
  }
}
