import { messageOf } from "../../base/mod.ts";
import { unlessAborted } from "../../ports/mod.ts";
import {
  closedFailure,
  type DatabaseError,
  failure,
  type HranaFailure,
  refusalCode,
  statementFailure,
} from "../mod.ts";
import { backoffMs } from "../protocol/mod.ts";
import type { NodeList } from "./node-list.ts";
import type { RemoteNode, SilenceTimeouts, WebPorts } from "./remote-node.ts";
import { isUnsent, type RequestKind, sentOnce } from "./repetition.ts";

/** Time from a call's first failure until it gives up. An election or a restart takes far less. */
const retryMs = 10_000;
/** Age at which the member list is refreshed: normally, and after a failover. */
const membersMs = { usual: 60_000, afterFailover: 1_000 };
const tooLong = "the request is over -http-header-max. A live query has its values in its URL";

/** A request, and the way to read its response. */
export interface Order<T> {
  readonly path: string;
  readonly init: RequestInit;
  readonly kind: RequestKind;
  readonly signal: AbortSignal | null;
  /** Null: every status is a result. Otherwise only 200 is. */
  readonly errors: "codes" | null;
  read(response: Response, node: RemoteNode, stop: AbortController): Promise<T>;
}

/** End of one attempt. `unsent`: nothing has happened. `lost`: the node may have carried the request out. */
type Attempt<T> =
  | { readonly type: "done"; readonly value: T }
  | { readonly type: "refused"; readonly error: DatabaseError; readonly isOfTransaction: boolean }
  | { readonly type: "unsent" | "lost"; readonly reason: string };

/** Sends each request to a node that lives, and again if that is safe. */
export class Sender {
  readonly #ports: WebPorts;
  readonly #nodes: NodeList;
  readonly #authorization: string | null;
  /** Attempts and pauses under way. */
  readonly #stops = new Set<AbortController>();
  /** Responses whose bodies are still coming. */
  readonly #bodies = new Set<AbortController>();
  #learnedMs = Number.POSITIVE_INFINITY;
  isClosed = false;

  constructor(ports: WebPorts, nodes: NodeList, authorization: string | null) {
    this.#ports = ports;
    this.#nodes = nodes;
    this.#authorization = authorization;
  }

  /** Returns the result of the first attempt that has one. */
  async send<T>(order: Order<T>): Promise<T> {
    const { clock } = this.#ports;
    let endMs: number | null = null;
    /** Reason for which a write may have happened. */
    let lost: string | null = null;
    for (let failures = 1; ; failures++) {
      const node = this.#nodes.current;
      const attempt = await this.#attempt(node, order);
      if (attempt.type === "done") {
        if (clock.monotonicMs() - this.#learnedMs > (failures > 1 ? membersMs.afterFailover : membersMs.usual))
          void this.learn();
        return attempt.value;
      }
      order.signal?.throwIfAborted();
      // Only the transaction's own error tells what has become of an earlier attempt.
      if (attempt.type === "refused") throw lost === null || attempt.isOfTransaction ? attempt.error : unknown(lost);
      this.#nodes.leave(node);
      const reason = `${node.url}: ${attempt.reason}`;
      if (attempt.type === "lost" && order.kind !== "read") lost = reason;
      endMs ??= clock.monotonicMs() + retryMs;
      const { count } = this.#nodes;
      const isOver = this.isClosed || (failures >= count && clock.monotonicMs() >= endMs);
      if (lost !== null && (isOver || order.kind === "write")) throw unknown(lost);
      if (isOver) throw failure("UNAVAILABLE", `no node can answer. The last was ${reason}`);
      if (failures % count === 0) await this.pause(failures / count - 1, order.signal);
    }
  }

  async #attempt<T>(node: RemoteNode, { path, init, kind, signal, errors, read }: Order<T>): Promise<Attempt<T>> {
    signal?.throwIfAborted();
    // A write to a node that died a while ago would have an unknown outcome.
    const fault = kind === "write" ? await node.fault() : null;
    if (fault !== null) return { type: "unsent", reason: reasonOf(fault) };
    signal?.throwIfAborted();
    const stop = new AbortController();
    // The program's own signal for `fetch` also ends the body.
    const ended = init.signal ? AbortSignal.any([stop.signal, init.signal]) : stop.signal;
    const exchange = async (): Promise<Attempt<T>> => {
      const options = { ...(kind === "write" ? sentOnce(init) : init), signal: ended };
      const response = await node.watch(this.#request(node, path, options), stop);
      if (errors === null || (response.status === 200 && !isPage(response)))
        return { type: "done", value: await read(response, node, stop) };
      return attemptOf(response.status, await node.watch(response.text(), stop), init.method === "POST");
    };
    try {
      return await this.#until(signal, stop, exchange);
    } catch (error) {
      // After an abort the error is that of a check. A refused check proves nothing about this request.
      return { type: !stop.signal.aborted && isUnsent(error) ? "unsent" : "lost", reason: reasonOf(error) };
    }
  }

  #request(node: RemoteNode, path: string, init: RequestInit): Promise<Response> {
    const headers = new Headers(init.headers);
    // An empty header stands for a request that must not get the client's credentials.
    const authorization = headers.get("authorization") ?? this.#authorization ?? "";
    if (authorization === "") headers.delete("authorization");
    else headers.set("authorization", authorization);
    // Otherwise a browser would ask its user for another password after a 401.
    const credentials = authorization === "" ? {} : ({ credentials: "omit" } as const);
    return this.#ports.fetch(node.url + path, {
      redirect: "manual",
      cache: "no-store",
      ...credentials,
      ...init,
      headers,
    });
  }

  /** Runs work until `stop` is aborted. The signal aborts it, and so does `close`. */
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
    const reader = (response.body ?? new Blob([]).stream()).getReader();
    const pull = async (controller: ReadableStreamDefaultController<Uint8Array>): Promise<void> => {
      try {
        const { done, value } = await node.watch(unlessAborted(stop.signal, reader.read()), stop, timeouts);
        if (!done) return controller.enqueue(value);
        this.#bodies.delete(stop);
        controller.close();
      } catch (error) {
        // The program itself has left the stream, or closed the database.
        if (!this.#bodies.delete(stop)) return controller.error(error);
        this.#nodes.leave(node);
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

  /** Sends a request to the node of a stream, and aborts the stream's `stop` if the request fails. */
  async probe(node: RemoteNode, order: Order<unknown>, stop: AbortController): Promise<void> {
    const attempt = await this.#attempt(node, order);
    if (attempt.type !== "done") stop.abort(new Error("the node can't read"));
  }

  /** Goes on to the next node. */
  leave(node: RemoteNode): void {
    this.#nodes.leave(node);
  }

  /** Waits after so many rounds in which no node has answered. `close` ends the pause. */
  async pause(rounds: number, signal: AbortSignal | null): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const cancel = this.#ports.timers.after(backoffMs(rounds), resolve);
    await this.#until(signal, new AbortController(), () => promise).catch(cancel);
    signal?.throwIfAborted();
  }

  /** Asks the current node for the other members. A user without the permission `status` learns none. */
  async learn(): Promise<void> {
    const node = this.#nodes.current;
    this.#learnedMs = this.#ports.clock.monotonicMs();
    const read = async (response: Response, _: RemoteNode, stop: AbortController): Promise<void> =>
      this.#nodes.learn(node, JSON.parse(await node.watch(response.text(), stop)).nodes);
    const path = "/nodes?nonvoters&ver=2&timeout=1s";
    await this.#attempt(node, { path, init: {}, kind: "read", signal: null, errors: "codes", read });
  }

  close(): void {
    this.isClosed = true;
    const stops = [...this.#stops, ...this.#bodies];
    this.#bodies.clear();
    for (const stop of stops) stop.abort(closedFailure());
    this.#nodes.close();
  }
}

/** Returns the error of a write without an answer. */
export const unknown = (reason: string): DatabaseError =>
  failure("OUTCOME_UNKNOWN", `the write may have happened, but it has no answer from ${reason}`);

const isPage = ({ headers }: Response): boolean => headers.get("content-type")?.startsWith("text/html") === true;

/** Node's `fetch` has the reason in the cause. */
function reasonOf(error: unknown): string {
  const cause = error instanceof Error && error.cause instanceof Error ? error.cause : error;
  return messageOf(cause) || String(Object(cause).code);
}

/** Returns the meaning of an answer without a result. A node's errors for statements are JSON, so the others are a proxy's. */
function attemptOf(status: number, text: string, isStatement: boolean): Attempt<never> {
  const known = parseFailure(text);
  const message = known?.message ?? (text.trim().slice(0, 500) || `status ${status}`);
  const foreign = `status ${status}, as from no node of quolite: ${message}`;
  const refused = (error: DatabaseError, isOfTransaction = false): Attempt<never> => ({
    type: "refused",
    error,
    isOfTransaction,
  });
  if (status === 401 || status === 403) return refused(failure("UNAUTHORIZED", message));
  if (status === 414 || status === 431) return refused(failure("FAILED", tooLong));
  if (status === 200) return { type: "lost", reason: foreign };
  if (known === null && status >= 500) return { type: "lost", reason: message };
  if (known === null)
    return refused(isStatement ? failure("FAILED", foreign) : failure(refusalCode(status, message), message));
  if (known.code === "UNAVAILABLE") return { type: "unsent", reason: message };
  if (known.code === "OUTCOME_UNKNOWN") return { type: "lost", reason: message };
  const isGeneral = known.code === "INVALID_REQUEST" || known.code === "FAILED";
  return isGeneral ? refused(failure("FAILED", message)) : refused(statementFailure(known), true);
}

function parseFailure(text: string): HranaFailure | null {
  try {
    const error = JSON.parse(text);
    // Gateways have JSON errors, too. Only a node repeats its message.
    return typeof error.code === "string" && typeof error.error === "string" && error.error === error.message
      ? error
      : null;
  } catch {
    return null;
  }
}
