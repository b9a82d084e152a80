import { basicHeader } from "../../auth/mod.ts";
import { nextNode, withDatabase } from "../../client/protocol/mod.ts";
import {
  type ClientTls,
  type Clock,
  type HttpClient,
  HttpClientError,
  type HttpClientResponse,
  type StreamedBody,
  type Timers,
  withTimeLimit,
} from "../../ports/mod.ts";
import type { ShellSettings } from "./shell-options.ts";

const redirectsMax = 21;
/** After these faults the request may have been carried out. */
const uncertainErrors: readonly string[] = ["reset", "timeout", "protocol"];

export interface ApiRequest {
  readonly method: "GET" | "POST" | "DELETE";
  /** Behind the prefix: `db/query?pretty`. */
  readonly path: string;
  /** URL of another node that the path belongs to. */
  readonly base?: string;
  readonly type?: string;
  readonly body?: Uint8Array | StreamedBody;
  /** Files may take longer than the usual limit. */
  readonly isUnlimited?: boolean;
}

interface ApiClientPorts {
  readonly httpClient: HttpClient;
  readonly timers: Timers;
  readonly clock: Clock;
  /** Writes a line to stderr. */
  log(text: string): void;
}

/** No node could be asked, or the last one did not answer. The message is for the user. */
export class NoResponseError extends Error {
  override readonly name = "NoResponseError";
}

/** Sends requests to the first node that can be reached, and remembers it. */
export class ApiClient {
  readonly #ports: ApiClientPorts;
  readonly #settings: ShellSettings;
  readonly #tls: ClientTls | null;
  readonly #headers: Readonly<Record<string, string>>;
  /** The named database of all requests about data. Null: the default database. */
  database: string | null = null;
  #current = 0;
  #running: AbortController | null = null;

  constructor(ports: ApiClientPorts, settings: ShellSettings, tls: ClientTls | null) {
    this.#ports = ports;
    this.#settings = settings;
    this.#tls = tls;
    const [name = "", ...password] = settings.user.split(":");
    this.#headers = settings.user === "" ? {} : { Authorization: basicHeader(name, password.join(":")) };
  }

  /** The node that responded last. */
  get host(): string {
    return this.#settings.hosts[this.#current] ?? "";
  }

  urlOf(path: string): string {
    const { scheme, prefix } = this.#settings;
    return `${scheme}://${this.host}${prefix}${path}`;
  }

  /** Ends the request in progress. Returns false if there is none. */
  interrupt(): boolean {
    this.#running?.abort();
    return this.#running !== null;
  }

  /** Sends a request, and returns what `read` makes of the response. Throws NoResponseError. */
  async send<T>(request: ApiRequest, read: (response: HttpClientResponse) => Promise<T>): Promise<T> {
    try {
      return await read(await this.#ask(request));
    } catch (error) {
      throw error instanceof HttpClientError ? new NoResponseError(error.message) : error;
    } finally {
      this.#running = null;
    }
  }

  async #ask(request: ApiRequest): Promise<HttpClientResponse> {
    const { hosts } = this.#settings;
    for (let tries = 0; tries < hosts.length; tries++) {
      try {
        return await this.#follow(request);
      } catch (error) {
        if (!(error instanceof HttpClientError)) throw error;
        if (error.code === "aborted") throw new NoResponseError("interrupted");
        // No other node can answer for this one.
        if (request.base !== undefined) throw new NoResponseError(error.message);
        if (request.method !== "GET" && uncertainErrors.includes(error.code))
          throw new NoResponseError(`${error.message}; whether this request was carried out is unknown`);
        this.#ports.log(`host '${this.host}' is unavailable (${error.message}), retrying with the next available host`);
        this.#current = nextNode([...hosts.keys()], this.#current);
      }
    }
    this.#ports.log("none of the available hosts are responsive; name a running node with -H and -p, or start one");
    throw new NoResponseError("no host available to perform the request");
  }

  /** Sends the request, also to where a 301 points. */
  async #follow(request: ApiRequest): Promise<HttpClientResponse> {
    const path = withDatabase(request.path, /^(?:db\/|boot)/.test(request.path) ? this.database : null);
    let url = request.base === undefined ? this.urlOf(path) : request.base + path;
    for (let redirects = 0; ; redirects++) {
      const response = await this.#sendTo(url, request);
      const location = response.status === 301 ? response.headers.get("location") : undefined;
      if (location === undefined) return response;
      if (redirects === redirectsMax) throw new HttpClientError("unreachable", "too many redirects");
      await response.body.cancel();
      url = new URL(location, url).href;
    }
  }

  #sendTo(url: string, { method, type, body, isUnlimited = false }: ApiRequest): Promise<HttpClientResponse> {
    const running = new AbortController();
    this.#running = running;
    const { timeoutMs, scheme } = this.#settings;
    const headers = type === undefined ? this.#headers : { ...this.#headers, "Content-Type": type };
    const tls = scheme === "https" ? this.#tls : null;
    const send = (signal: AbortSignal): Promise<HttpClientResponse> =>
      this.#ports.httpClient.request({ method, url, headers, body: body ?? null, tls, usesProxy: true }, signal);
    if (timeoutMs === 0 || isUnlimited) return send(running.signal);
    return withTimeLimit(this.#ports.timers, timeoutMs, (limit) => send(AbortSignal.any([running.signal, limit])));
  }
}
