import { messageOf } from "../base/mod.ts";
import {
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

/** Sends batches to the receiver, and retries until it acknowledges them. */
export class WebhookSender {
  /** Why the last request failed, or null if it was acknowledged. */
  fault: string | null = null;
  readonly #endpoint: WebhookEndpoint;
  readonly #retries: RetryPlan;
  readonly #ports: WebhookPorts;
  readonly #counters: WebhookCounters;
  readonly #link = new LinkHistory();

  constructor(endpoint: WebhookEndpoint, retries: RetryPlan, ports: WebhookPorts, counters: WebhookCounters) {
    this.#endpoint = endpoint;
    this.#retries = retries;
    this.#ports = ports;
    this.#counters = counters;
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
    const { url, authorization, tls } = endpoint;
    const headers = {
      "Content-Type": "application/json",
      ...(authorization === null ? {} : { Authorization: authorization }),
    };
    const post = async ({ signal: limit, sent }: TransferWatch): Promise<string | null> => {
      const request = { method: "POST", url, headers, body, tls, usesProxy: true, sent };
      const response = await this.#ports.httpClient.request(request, AbortSignal.any([limit, ending]));
      // Only the status matters. The body is read so that the connection can be reused.
      await readResponse(response, answerBytesMax).catch(() => undefined);
      const { status, statusText } = response;
      return confirmingStatuses.includes(status)
        ? null
        : `the response has the status ${status} ${statusText}`.trimEnd();
    };
    try {
      return await withTransferTimeout(this.#ports, this.#retries.timeout, post, isLast ? undefined : this.#link);
    } catch (error) {
      return messageOf(error);
    }
  }
}
