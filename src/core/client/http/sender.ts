import { isError, messageOf, protocolTexts } from "../../base/mod.ts";
import { heartbeats, resumedKey } from "../../base/protocol/mod.ts";
import { streamOf } from "../../base/streams/mod.ts";
import { delay, randomHex, unlessAborted } from "../../ports/mod.ts";
import { closedFailure, type DatabaseError } from "../mod.ts";
import {
  type Attempt,
  attemptOf,
  backoffMs,
  beginCall,
  type CallState,
  decideRetry,
  type FailedAttempt,
  type IdempotencyKey,
  KeySlots,
  lastingTicketMs,
  outcomeCodes,
  type RequestKind,
  recordFailover,
  retryMs,
  ticketMs,
  ticketRequest,
  ticketSql,
  withDatabase,
  withKey,
} from "../protocol/mod.ts";
import { hedged } from "./attempt.ts";
import type { Credentials } from "./credentials.ts";
import { withoutHeartbeats } from "./heartbeat-reader.ts";
import type { NodeList } from "./node-list.ts";
import { type RemoteNode, type SilenceTimeouts, Transfer, type WebPorts } from "./remote-node.ts";
import { isUnsent, sentOnce } from "./retry-rules.ts";

/** Age at which the member list is refreshed: normally, and after a failover. */
const membersMs = { usual: 60_000, afterFailover: 1_000 };
/** How much longer than for its ticket `open` waits for a member list that includes the read replicas. */
const replicasMsMax = 50;

/** A request, and the function that reads its response. */
export interface Exchange<T> {
  readonly path: string;
  readonly init: RequestInit;
  readonly kind: RequestKind;
  readonly signal: AbortSignal | null;
  /** With null, every status is passed to `read`. Otherwise only 200 is, and the others become errors. */
  readonly errors: "codes" | null;
  /** The body of a pipeline that may go over the WebSocket instead. Its result is then the parsed response. */
  readonly message?: string | undefined;
  /** The body of a write that can have an idempotency key, and the application's own key. */
  readonly keyed?: { readonly body: string; readonly key: string | undefined } | undefined;
  /** Whether the application gets the response as it is, which rules out heartbeats. */
  readonly isRaw?: true;
  /** Whether an earlier attempt got no response. */
  readonly wasLost?: true;
  read(response: Response, node: RemoteNode, stop: AbortController): Promise<T>;
}

/** Sends each request to a live node, and retries it when that is safe. */
export class Sender {
  readonly #ports: WebPorts;
  readonly #nodes: NodeList;
  readonly #credentials: Credentials;
  /** Attempts and backoff delays in progress. */
  readonly #stops = new Set<AbortController>();
  /** Responses whose bodies are still arriving. */
  readonly #bodies = new Set<AbortController>();
  readonly #slots: KeySlots;
  /** Whether the last write with a key was accepted. */
  #acceptsKeys = false;
  #ticketTripMs = 0;
  #discoveredMs = Number.POSITIVE_INFINITY;
  /** Whether a call fails as soon as every node has said that it has no leader. Nodes wait for an election by themselves. */
  readonly #expectsOutages: boolean;
  isClosed = false;

  constructor(ports: WebPorts, nodes: NodeList, credentials: Credentials, expectsOutages: boolean) {
    this.#expectsOutages = expectsOutages;
    this.#ports = ports;
    this.#nodes = nodes;
    this.#credentials = credentials;
    this.#slots = new KeySlots(() => randomHex(ports.entropy, 16), ports.clock);
  }

  get failovers(): number {
    return this.#nodes.failovers + this.#credentials.renewals;
  }

  /** Returns the result of the first attempt that has one. `database` is the one that its path names. */
  async send<T>(exchange: Exchange<T>, database?: string): Promise<T> {
    const { keyed, signal } = exchange;
    if (keyed === undefined) return this.#retry(exchange, null);
    if (keyed.key !== undefined) return this.#retry(exchange, resumedKey(keyed.key) ?? [keyed.key]);
    const write = (idempotencyKey: IdempotencyKey): Promise<T> => this.#retry(exchange, idempotencyKey, database);
    return this.withAutomaticKey(write, signal, database, true);
  }

  /**
   * Returns an automatic key for a write to a database. Fails only if the write would find no node either. A write that `canRenew` its
   * ticket may get an old one.
   */
  async takeKey(signal: AbortSignal | null, database?: string, canRenew = false): Promise<IdempotencyKey> {
    await this.#refreshTicket(signal, database, canRenew);
    return this.#slots.take();
  }

  /** Makes a single attempt, because the user may not be allowed to write. */
  #prefetchTicket(): Promise<void> {
    return this.#slots.refresh(async () => {
      const attempt = await this.#attempt(this.#nodes.current, this.#ticketExchange());
      this.#acceptsKeys = attempt.type === "done";
      return attempt.type === "done" ? attempt.value : "";
    });
  }

  async #refreshTicket(signal: AbortSignal | null, database: string | undefined, canRenew: boolean): Promise<void> {
    const slots = this.#slots;
    const ask = (): Promise<string> =>
      this.#retry(this.#ticketExchange(database), null).catch((error) => {
        if (error.code === "UNAVAILABLE") throw error;
        return error.code === "UNAUTHORIZED" ? "" : messageOf(error);
      });
    const ageMsMax = canRenew && slots.isLasting ? lastingTicketMs : ticketMs;
    await this.#until(signal, new AbortController(), () => slots.refresh(ask, ageMsMax));
    // The next ticket is fetched in the background, early enough for the distance from the leader, but not right after the last one.
    const dueMs = slots.isLasting ? lastingTicketMs / 6 : Math.max(ticketMs / 2 - this.#ticketTripMs, ticketMs / 10);
    slots.refresh(ask, dueMs).catch(() => undefined);
  }

  #ticketExchange(database: string | null = null): Exchange<string> {
    const body = ticketRequest(`{"stmt":{"sql":"${ticketSql}"}}`);
    const init = { method: "POST", headers: { "content-type": "application/json" }, body };
    const { clock } = this.#ports;
    const askedMs = clock.monotonicMs();
    const read: Exchange<string>["read"] = (response, node, stop) => {
      this.#ticketTripMs = clock.monotonicMs() - askedMs;
      return node.watch(response.text(), stop);
    };
    return { path: withDatabase("/v1/execute", database), init, kind: "read", signal: null, errors: "codes", read };
  }

  async withAutomaticKey<T>(
    write: (idempotencyKey: IdempotencyKey) => Promise<T>,
    signal: AbortSignal | null,
    database?: string,
    canRenew = false,
  ): Promise<T> {
    const idempotencyKey = await this.takeKey(signal, database, canRenew);
    try {
      const result = await write(idempotencyKey);
      this.#slots.release(idempotencyKey);
      return result;
    } catch (error) {
      // The application may repeat the write with the error's key, which a higher number would make stale.
      if (Object(error).key === undefined) this.#slots.release(idempotencyKey);
      throw error;
    }
  }

  /** Makes attempts until one succeeds or `decideRetry` ends the call. */
  async #retry<T>(first: Exchange<T>, idempotencyKey: IdempotencyKey | null, database?: string): Promise<T> {
    let exchange = first;
    const call = beginCall(exchange.kind, idempotencyKey, exchange.keyed?.key);
    let renew = call.isUnseen ? this.#slots.beginWrite() : null;
    for (let attempts = 1; ; attempts++) {
      const node = this.#nodes.current;
      const keyed = call.key && (await this.#attemptWithKey(node, exchange, call.key, call.lost !== undefined));
      const attempt = keyed || (await this.#attemptAsUser(node, exchange, false, attempts === 1));
      if (attempt.type === "done") {
        this.#refreshMembers(attempts);
        return attempt.value;
      }
      exchange.signal?.throwIfAborted();
      this.#recordFailure(call, node, attempt);
      exchange = afterFailure(exchange, attempt);
      const { count } = this.#nodes;
      const decision = decideRetry(attempt, {
        ...call,
        hasKey: keyed !== null,
        hasTriedAll: attempts >= count,
        isClosed: this.isClosed,
        expectsOutages: this.#expectsOutages,
        monotonicMs: this.#ports.clock.monotonicMs(),
      });
      switch (decision.type) {
        case "fail":
          throw decision.error;
        case "renew":
          if (!renew?.(decision.error.message)) throw decision.error;
          call.key = this.#slots.withTicket(decision.key);
          break;
        case "retry":
          if (attempts % count === 0) await this.pause(attempts / count - 1, exchange.signal);
          if (call.key === null || !call.isUnseen) break;
          // The node may come back with another history.
          await this.#refreshTicket(exchange.signal, database, true);
          call.key = this.#slots.withTicket(call.key);
          renew = this.#slots.beginWrite();
      }
    }
  }

  /** Adds an attempt to the call's state, and fails over unless the node has refused the request. */
  #recordFailure(call: CallState, node: RemoteNode, attempt: FailedAttempt): void {
    call.isUnseen &&= "isUnconnected" in attempt;
    if (attempt.type === "refused") return;
    this.#nodes.failOver(node);
    this.#slots.isLasting = false;
    recordFailover(call, attempt, node.url, this.#ports.clock.monotonicMs() + retryMs);
  }

  #refreshMembers(attempts: number): void {
    const ageMs = this.#ports.clock.monotonicMs() - this.#discoveredMs;
    if (ageMs > (attempts > 1 ? membersMs.afterFailover : membersMs.usual)) void this.#discover();
  }

  /** Returns null if the write has not run, and has to go without a key. `mayHaveRun` refers to the earlier attempts. */
  async #attemptWithKey<T>(
    node: RemoteNode,
    exchange: Exchange<T>,
    idempotencyKey: IdempotencyKey,
    mayHaveRun: boolean,
  ): Promise<Attempt<T> | null> {
    const { body = "", key } = exchange.keyed ?? {};
    const init = { ...exchange.init, body: withKey(idempotencyKey, body) };
    const attempt = await this.#attemptAsUser(node, { ...exchange, init }, this.#acceptsKeys, false);
    if (attempt.type === "done") this.#acceptsKeys = true;
    if (attempt.type !== "refused") return attempt;
    const { code, message } = attempt.error;
    if (code === "IDEMPOTENCY_UNSUPPORTED") {
      this.#acceptsKeys = false;
      if (!mayHaveRun && key === undefined) return null;
    }
    return mayHaveRun && !outcomeCodes.test(code) ? { type: "unsent", reason: message } : attempt;
  }

  /** Makes an attempt with current credentials. If the node refuses them, makes one more with new ones. */
  async #attemptAsUser<T>(
    node: RemoteNode,
    exchange: Exchange<T>,
    isRepeatable: boolean,
    mayUseSocket: boolean,
  ): Promise<Attempt<T>> {
    const { init, signal } = exchange;
    const credentials = this.#credentials;
    if (exchange.errors === null && new Headers(init.headers).has("authorization"))
      return this.#attempt(node, exchange, isRepeatable);
    for (let mayRenew = true; ; mayRenew = false) {
      const renewal = credentials.renewal();
      const error = renewal && (await this.#until(signal, new AbortController(), () => renewal).catch((why) => why));
      if (error) return { type: "refused", error, isOfTransaction: false };
      const { renewals } = credentials;
      const mayRetry = (): boolean =>
        mayRenew && credentials.refused(renewals) && !(init.body instanceof ReadableStream);
      const attempt: Attempt<T> =
        (mayUseSocket && (await this.#attemptOnSocket(node, exchange))) ||
        (await this.#attempt(node, exchange, isRepeatable, mayRetry));
      if (attempt.type !== "refused" || !isAboutCredentials(attempt.error) || !mayRetry()) return attempt;
    }
  }

  /** Returns null if the request has not run, and has to go over HTTP. */
  async #attemptOnSocket<T>(node: RemoteNode, { path, message, signal }: Exchange<T>): Promise<Attempt<T> | null> {
    if (message === undefined || this.isClosed || signal?.aborted) return null;
    try {
      const sent = node.socket.send(path, message, this.#credentials.header ?? "", signal);
      const response = sent && (await node.watch(sent, node.socket));
      if (response === null) return null;
      const { status, text } = response;
      return status === 200 ? { type: "done", value: JSON.parse(text) } : attemptOf(status, text, true);
    } catch (error) {
      return { type: "lost", reason: reasonOf(error) };
    }
  }

  async #attempt<T>(
    node: RemoteNode,
    exchange: Exchange<T>,
    isRepeatable = false,
    mayRenew = (): boolean => false,
  ): Promise<Attempt<T>> {
    const { kind, signal } = exchange;
    signal?.throwIfAborted();
    const isFinal = kind === "write" && !isRepeatable;
    // Check the node first, because a write to one that died a while ago would have an unknown outcome.
    const unhealthy = isFinal ? await node.checkHealth() : null;
    if (unhealthy !== null) return { type: "unsent", reason: reasonOf(unhealthy), isUnconnected: true };
    signal?.throwIfAborted();
    const send = (transfer: Transfer): Promise<Attempt<T>> => {
      transfer.isPatient = isFinal || exchange.wasLost === true;
      return this.#transfer(node, exchange, transfer, mayRenew);
    };
    return isFinal ? send(new Transfer()) : hedged(send, kind === "read");
  }

  async #transfer<T>(
    node: RemoteNode,
    exchange: Exchange<T>,
    stop: Transfer,
    mayRenew: () => boolean,
  ): Promise<Attempt<T>> {
    const { init, signal, errors, read } = exchange;
    const perform = async (): Promise<Attempt<T>> => {
      const response = await node.watch(this.#request(node, exchange, stop), stop);
      if (
        (errors === null && !(response.status === 401 && mayRenew())) ||
        (response.status === 200 && !isPage(response))
      )
        return { type: "done", value: await read(response, node, stop) };
      return attemptOf(response.status, await node.watch(response.text(), stop), init.method === "POST");
    };
    try {
      return await this.#until(signal, stop, perform);
    } catch (error) {
      // After an abort the error comes from the health check, and a refused check proves nothing about this request.
      const reason = reasonOf(error);
      return stop.signal.aborted || !isUnsent(error)
        ? { type: "lost", reason }
        : { type: "unsent", reason, isUnconnected: true };
    }
  }

  async #request(node: RemoteNode, exchange: Exchange<unknown>, stop: Transfer): Promise<Response> {
    const { path, init: given, kind, isRaw } = exchange;
    const init = kind === "write" ? sentOnce(given) : given;
    // The application's own signal for `fetch` also cancels the body.
    const signal = init.signal ? AbortSignal.any([stop.signal, init.signal]) : stop.signal;
    const headers = new Headers(init.headers);
    // Streams of events have heartbeats of their own.
    const wantsHeartbeats = !isRaw && !headers.has("accept");
    if (wantsHeartbeats) headers.set("accept", heartbeats.accept);
    // An empty header marks a request that must not get the client's credentials.
    const authorization = headers.get("authorization") ?? this.#credentials.header ?? "";
    if (authorization === "") headers.delete("authorization");
    else headers.set("authorization", authorization);
    // Otherwise a browser would show its password prompt after a 401.
    const credentials = authorization === "" ? {} : ({ credentials: "omit" } as const);
    const options = { ...credentials, ...init, headers, signal };
    const response = await node.send(path, options, sizeOf(given.body), isRaw ? null : stop);
    return wantsHeartbeats ? withoutHeartbeats(response, () => node.heard(stop)) : response;
  }

  /** Runs `work` until `stop` is aborted, which both `signal` and `close` do. */
  async #until<T>(signal: AbortSignal | null, stop: AbortController, work: () => Promise<T>): Promise<T> {
    const abort = (): void => stop.abort(signal?.reason);
    signal?.addEventListener("abort", abort);
    this.#stops.add(stop);
    if (this.isClosed) stop.abort(closedFailure());
    try {
      return await unlessAborted(stop.signal, work());
    } finally {
      this.#stops.delete(stop);
      signal?.removeEventListener("abort", abort);
    }
  }

  /** Returns a response's body, which fails with `broken` if its node dies. */
  bodyOf(
    response: Response,
    node: RemoteNode,
    stop: AbortController,
    broken: (reason: string) => Error,
    timeouts?: SilenceTimeouts,
  ): ReadableStream<Uint8Array> {
    const reader = (response.body ?? streamOf(null)).getReader();
    const pull = async (controller: ReadableStreamDefaultController<Uint8Array>): Promise<void> => {
      try {
        const { done, value } = await node.watch(unlessAborted(stop.signal, reader.read()), stop, timeouts);
        if (!done) return controller.enqueue(value);
        this.#bodies.delete(stop);
        controller.close();
      } catch (error) {
        // The application has cancelled the stream or closed the database.
        if (!this.#bodies.delete(stop)) return controller.error(error);
        this.#nodes.failOver(node);
        controller.error(broken(`${node.url}: ${reasonOf(error)}`));
      }
    };
    const cancel = (): void => {
      this.#bodies.delete(stop);
      stop.abort();
    };
    this.#bodies.add(stop);
    return new ReadableStream({ pull, cancel }, { highWaterMark: 0 });
  }

  /** Sends a request to the node that serves a stream, and aborts the stream through `stop` if the request fails. */
  async probe(node: RemoteNode, exchange: Exchange<unknown>, stop: AbortController): Promise<void> {
    const attempt = await this.#attempt(node, exchange);
    if (attempt.type !== "done") stop.abort(new Error("the node can't read"));
  }

  /** Fails over to the next node. */
  failOver(node: RemoteNode): void {
    this.#nodes.failOver(node);
  }

  /** Backs off after `rounds` rounds in which no node responded. `close` ends the wait. */
  async pause(rounds: number, signal: AbortSignal | null): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const cancel = this.#ports.timers.after(backoffMs(rounds), resolve);
    await this.#until(signal, new AbortController(), () => promise).catch(cancel);
    signal?.throwIfAborted();
  }

  /** Fetches a ticket and the members. Waits only for the voters if the full list takes long, as it does while a read replica is away. */
  async prepare(): Promise<void> {
    const complete = new AbortController();
    const all = this.#discover().then(() => complete.abort());
    await this.#prefetchTicket();
    await delay(this.#ports.timers, replicasMsMax, complete.signal);
    if (!complete.signal.aborted) await Promise.race([all, this.#discover("", complete.signal)]);
  }

  /** Discovers the other members through the current node, which requires the `status` permission. */
  async #discover(filter = "nonvoters&", superseded?: AbortSignal): Promise<void> {
    const node = this.#nodes.current;
    this.#discoveredMs = this.#ports.clock.monotonicMs();
    const read = async (response: Response, _: RemoteNode, stop: AbortController): Promise<void> => {
      const { nodes } = JSON.parse(await node.watch(response.text(), stop));
      if (!superseded?.aborted) this.#nodes.discover(node, nodes);
    };
    const path = `/nodes?${filter}ver=2&timeout=1s`;
    await this.#attempt(node, { path, init: {}, kind: "read", signal: null, errors: "codes", read });
  }

  close(): void {
    this.isClosed = true;
    const stops = [...this.#stops, ...this.#bodies];
    this.#bodies.clear();
    for (const stop of stops) stop.abort(closedFailure());
    this.#nodes.close();
    this.#credentials.close();
  }
}

const afterFailure = <T>(exchange: Exchange<T>, { type }: FailedAttempt): Exchange<T> =>
  type === "lost" ? { ...exchange, wasLost: true } : exchange;

/** A node also ends a transaction whose token expires. Its retry fails again, but renews the token for a replay. */
const isAboutCredentials = ({ code, message }: DatabaseError): boolean =>
  code === "UNAUTHORIZED" || message === protocolTexts.rolledBack + protocolTexts.tokenEnded;

/** Returns about how many bytes a body has, or 0 for a stream. */
const sizeOf = (body: RequestInit["body"]): number =>
  typeof body === "string" ? body.length : (Object(body).size ?? Object(body).byteLength ?? 0);

const isPage = ({ headers }: Response): boolean => headers.get("content-type")?.startsWith("text/html") === true;

/** Node's `fetch` puts the real reason in `cause`. */
function reasonOf(error: unknown): string {
  const cause = isError(error) && isError(error.cause) ? error.cause : error;
  return messageOf(cause) || String(Object(cause).code);
}
