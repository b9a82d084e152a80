import { done, failed, messageOf, type Outcome } from "../base/mod.ts";
import {
  type ClientTls,
  type Clock,
  delay,
  type HttpClient,
  LinkHistory,
  type Logger,
  type Process,
  readResponse,
  type Timers,
  type TransferWatch,
  withTransferTimeout,
} from "../ports/mod.ts";
import type { WebhookBatch } from "./webhook-batches.ts";
import type { RetryPlan, WebhookEndpoint } from "./webhook-plan.ts";

export interface WebhookPorts {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly httpClient: HttpClient;
  readonly log: Logger;
  readonly sendOut: Process["sendOut"];
}

/** Counters of `/debug/vars` that the webhook increments. */
export interface WebhookCounters {
  batcher_events_write: number;
  batcher_writes: number;
  dropped_failed_to_send: number;
  num_bytes_tx: number;
  num_events_tx_failed: number;
  num_events_tx_ok: number;
  retries: number;
}

export const logModule = "cdc-service";
/** Longer responses are truncated, which closes their connection. */
const answerBytesMax = 64 * 1024;
const confirmingStatuses: readonly number[] = [200, 202];
/** After any other redirect a client sends a `GET`, whose success would acknowledge a batch that nobody has received. */
const redirectStatuses: readonly number[] = [307, 308];
/** The limit for one attempt, including its redirects, as in rqlite. */
const requestsMax = 10;

type Target = Pick<Extract<WebhookEndpoint, { type: "http" }>, "url" | "authorization" | "tls">;

/** Sends batches to the receiver, and retries until it acknowledges them. */
export class WebhookSender {
  /** Why the last request failed, or null if it was acknowledged. */
  fault: string | null = null;
  readonly #endpoint: WebhookEndpoint;
  readonly #retries: RetryPlan;
  readonly #ports: WebhookPorts;
  readonly #counters: WebhookCounters;
  readonly #link = new LinkHistory();
  /** The TLS settings for other origins than the endpoint's. It is one object, so that their connections are reused. */
  readonly #foreignTls: ClientTls | null;

  constructor(endpoint: WebhookEndpoint, retries: RetryPlan, ports: WebhookPorts, counters: WebhookCounters) {
    this.#endpoint = endpoint;
    this.#retries = retries;
    this.#ports = ports;
    this.#counters = counters;
    const tls = endpoint.type === "http" ? endpoint.tls : null;
    this.#foreignTls = tls && { ...tls, cert: null, key: null, serverName: null };
  }

  /**
   * Resolves to true once the batch has been acknowledged or dropped. Aborting `going` stops the retries, and aborting `signal` also
   * cancels the request in flight.
   */
  async send({ body, events }: WebhookBatch, going: AbortSignal, signal: AbortSignal): Promise<boolean> {
    const { timers, log } = this.#ports;
    const { attemptsMax, isExponential, pauseMsMin, pauseMsMax } = this.#retries;
    const counters = this.#counters;
    for (let attempts = 1; ; attempts++) {
      const fault = await this.#attempt(body, signal, attempts >= attemptsMax);
      if (signal.aborted) return false;
      if (fault === null) {
        if (this.fault !== null) log.log(logModule, `${this.#endpoint.name} confirms changes again`);
        this.fault = null;
        counters.num_events_tx_ok += events;
        counters.num_bytes_tx += body.length;
        return true;
      }
      if (this.fault === null) log.log(logModule, `failed to send changes to ${this.#endpoint.name}: ${fault}`);
      this.fault = fault;
      counters.num_events_tx_failed += events;
      if (attempts >= attemptsMax) {
        counters.dropped_failed_to_send += events;
        log.log(logModule, `dropped a batch of changes after ${attempts} attempts to send it: ${fault}`);
        return true;
      }
      counters.retries++;
      const pauseMs = isExponential ? Math.min(pauseMsMax, pauseMsMin * 2 ** attempts) : pauseMsMin;
      await delay(timers, pauseMs, going);
      if (going.aborted) return false;
    }
  }

  /** Returns the reason of a failure, or null. */
  async #attempt(body: Uint8Array<ArrayBuffer>, ending: AbortSignal, isLast: boolean): Promise<string | null> {
    const endpoint = this.#endpoint;
    if (endpoint.type === "stdout")
      return (await this.#ports.sendOut(`${new TextDecoder().decode(body)}\n`, ending))
        ? null
        : "the standard output is not being read";
    const post = ({ signal, sent }: TransferWatch): Promise<string | null> =>
      this.#post(endpoint, body, sent, AbortSignal.any([signal, ending]));
    try {
      return await withTransferTimeout(this.#ports, this.#retries.timeout, post, isLast ? undefined : this.#link);
    } catch (error) {
      return messageOf(error);
    }
  }

  /** Follows redirects. Returns the reason of a failure, or null. */
  async #post(
    endpoint: Target,
    body: Uint8Array<ArrayBuffer>,
    sent: TransferWatch["sent"],
    signal: AbortSignal,
  ): Promise<string | null> {
    let target = endpoint;
    for (let requests = 0; requests < requestsMax; requests++) {
      const { url, authorization, tls } = target;
      const headers = {
        "Content-Type": "application/json",
        ...(authorization === null ? {} : { Authorization: authorization }),
      };
      const request = { method: "POST", url, headers, body, tls, usesProxy: true, sent };
      const response = await this.#ports.httpClient.request(request, signal);
      // The body is read only so that the connection can be reused.
      await readResponse(response, answerBytesMax).catch(() => undefined);
      const { status, statusText } = response;
      if (confirmingStatuses.includes(status)) return null;
      const fault = `the response has the status ${status} ${statusText}`.trimEnd();
      const location = response.headers.get("location");
      if (location === undefined || status < 300 || status >= 400) return fault;
      const next = this.#redirected(target, status, location);
      if (!next.ok) return `${fault}, but ${next.error}: configure the final URL`;
      target = next.value;
    }
    return `stopped after ${requestsMax} redirects: configure the final URL`;
  }

  /** Credentials stay behind once a redirect leaves the origin. Errors don't quote the location, which may contain a secret. */
  #redirected(from: Target, status: number, location: string): Outcome<Target> {
    if (!redirectStatuses.includes(status)) return failed("only the redirects 307 and 308 keep the request's body");
    const before = new URL(from.url);
    const after = URL.parse(location, from.url);
    if (after === null || !/^https?:$/.test(after.protocol)) return failed("its location is not an HTTP or HTTPS URL");
    if (before.protocol === "https:" && after.protocol === "http:")
      return failed(`changes would go to ${after.origin} without encryption`);
    const url = `${after.origin}${after.pathname}${after.search}`;
    return done(
      after.origin === before.origin ? { ...from, url } : { url, authorization: null, tls: this.#foreignTls },
    );
  }
}
