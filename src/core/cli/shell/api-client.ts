import { protocolTexts } from "../../base/mod.ts";
import {
  backoffMs,
  type Channel,
  isHarmlessPragma,
  KeySlots,
  type NodeResponse,
  nextNode,
  retryMs,
  sendIdempotent,
  withDatabase,
} from "../../client/protocol/mod.ts";
import {
  type ClientTls,
  type Clock,
  delay,
  type Entropy,
  FileError,
  type HttpClient,
  HttpClientError,
  type HttpClientResponse,
  LinkHistory,
  randomHex,
  type StreamedBody,
  type Timers,
  withTransferTimeout,
} from "../../ports/mod.ts";
import { firstWord, readStatement, statementRanges, withExplainArguments } from "../../sql/words/mod.ts";
import { authorizationOf } from "../connection/mod.ts";
import type { ShellSettings } from "./shell-options.ts";

const redirectsMax = 21;
const { unknownEnding } = protocolTexts;

/** Returns whether a text changes no data. After a semicolon it may go on with a write. */
export function isRead(sql: string): boolean {
  if (statementRanges(sql).length > 1) return false;
  const words = readStatement(new TextEncoder().encode(sql));
  if (words.type !== "pragma") return words.type === "read" || firstWord(sql) === "explain";
  return isHarmlessPragma(words);
}

export const statementsBody = (statements: readonly string[]): string =>
  JSON.stringify(statements.map(withExplainArguments));

/** After these faults the request may have been carried out. */
const uncertainErrors: readonly string[] = ["reset", "timeout", "protocol"];

export interface ApiRequest {
  readonly method: "GET" | "POST" | "PATCH" | "DELETE";
  /** Behind the prefix: `db/query?pretty`. */
  readonly path: string;
  /** URL of another node that the path belongs to. */
  readonly base?: string;
  readonly type?: string;
  readonly body?: Uint8Array | StreamedBody;
  /** Files may take longer than the usual limit. */
  readonly isUnlimited?: boolean;
  /** Whether the caller sends it to another host after a timeout. */
  readonly isRetried?: boolean;
}

interface ApiClientPorts {
  readonly httpClient: HttpClient;
  readonly timers: Timers;
  readonly clock: Clock;
  readonly entropy: Entropy;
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
  /** The named database of all requests about data. Null and `(default)` are the default database, but only the latter excludes the others. */
  database: string | null = null;
  readonly slots: KeySlots = new KeySlots(() => randomHex(this.#ports.entropy, 16), {
    nowMs: () => this.#ports.clock.nowMs(),
    monotonicMs: () => this.#ports.clock.monotonicMs(),
  });
  readonly #link = new LinkHistory();
  #current = 0;
  #running: AbortController | null = null;

  constructor(ports: ApiClientPorts, settings: ShellSettings, tls: ClientTls | null) {
    this.#ports = ports;
    this.#settings = settings;
    this.#tls = tls;
    this.#headers = authorizationOf(settings.user, settings.token);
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
      throw error instanceof HttpClientError ? new NoResponseError(error.message, { cause: error.code }) : error;
    } finally {
      this.#running = null;
    }
  }

  /** Sends statements through `ask` with an idempotency key, and retries them on the next hosts. Throws NoResponseError. */
  async sendStatements<R extends NodeResponse>(
    statements: readonly string[],
    ask: (body: string, isRetried: boolean) => Promise<R>,
  ): Promise<R> {
    const { clock, timers } = this.#ports;
    const { hosts } = this.#settings;
    const keyless = statementsBody(statements);
    const onlyReads = statements.every(isRead);
    let hasRetried = false;
    let isClosed = false;
    const channel: Channel<R> = {
      nodeCount: hosts.length,
      retryMs,
      node: () => this.host,
      monotonicMs: () => clock.monotonicMs(),
      isClosed: () => isClosed,
      post: (body) =>
        ask(body, hosts.length > 1 && (onlyReads || body !== keyless)).catch((error) => {
          if (!(hasRetried || uncertainErrors.includes(error.cause))) throw error;
          // With one host, a retry would only defeat the user's time limit.
          isClosed = error.cause === "aborted" || (error.cause === "timeout" && hosts.length === 1);
          return { type: error.cause === "unreachable" ? "unsent" : "lost", reason: error.message };
        }),
      prepareRetry: async (rounds) => {
        hasRetried = true;
        this.#current = nextNode([...hosts.keys()], this.#current);
        this.#running = new AbortController();
        const { signal } = this.#running;
        await delay(timers, backoffMs(rounds), signal);
        this.#running = null;
        isClosed = signal.aborted;
      },
    };
    const end = await sendIdempotent(this.slots, keyless, channel, onlyReads);
    if (end.type === "response") return end.response;
    throw new NoResponseError(end.reason.replace(unknownEnding, "") + (end.type === "unknown" ? unknownEnding : ""));
  }

  async #ask(request: ApiRequest): Promise<HttpClientResponse> {
    const { hosts } = this.#settings;
    for (let tries = 0; tries < hosts.length; tries++) {
      try {
        return await this.#follow(request);
      } catch (error) {
        if (!(error instanceof HttpClientError)) throw error;
        // The file that was being sent has failed, not the node.
        if (error.cause instanceof FileError) throw error.cause;
        if (error.code === "aborted") throw new NoResponseError("interrupted", { cause: error.code });
        // No other node can answer for this one.
        if (request.base !== undefined) throw new NoResponseError(error.message);
        if (request.method !== "GET" && uncertainErrors.includes(error.code))
          throw new NoResponseError(error.message + unknownEnding, { cause: error.code });
        this.#ports.log(`host '${this.host}' is unavailable (${error.message}), retrying with the next available host`);
        this.#current = nextNode([...hosts.keys()], this.#current);
      }
    }
    this.#ports.log("none of the available hosts are responsive; name a running node with -H and -p, or start one");
    throw new NoResponseError("no host available to perform the request", { cause: "unreachable" });
  }

  /** Sends the request, also to where a 301 points. */
  async #follow(request: ApiRequest): Promise<HttpClientResponse> {
    const routes = this.database === protocolTexts.defaultDatabase ? /^(?:db\/backup|db\/load|boot)/ : /^(?:db\/|boot)/;
    const path = withDatabase(request.path, routes.test(request.path) ? this.database : null);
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

  #sendTo(url: string, { method, type, body, isUnlimited, isRetried }: ApiRequest): Promise<HttpClientResponse> {
    const running = new AbortController();
    this.#running = running;
    const { timeout, scheme } = this.#settings;
    const headers = type === undefined ? this.#headers : { ...this.#headers, "Content-Type": type };
    const tls = scheme === "https" ? this.#tls : null;
    const { httpClient } = this.#ports;
    const request = { method, url, headers, body: body ?? null, tls, usesProxy: true };
    if (timeout.limitMs === 0 || isUnlimited) return httpClient.request(request, running.signal);
    return withTransferTimeout(
      this.#ports,
      timeout,
      ({ signal, sent }) => httpClient.request({ ...request, sent }, AbortSignal.any([running.signal, signal])),
      isRetried ? this.#link : undefined,
    );
  }
}
