/** The client's side of the subprotocol that `api/hrana/pipeline-socket.ts` describes. */
import type { Clock, Timers } from "../../ports/mod.ts";

const subprotocol = "quolite-pipeline1";
const route = "/v3/pipeline";
/** A handshake pays off only for a busy client, so this many requests without an idle period go over HTTP first. */
const warmUpRequests = 8;
/** An idle WebSocket is closed soon, because on Bun and Deno it keeps the process alive. */
const idleMs = 500;
/** The time between attempts to open a WebSocket, while they fail. */
const retryMs = 30_000;
/** While requests get no message, a ping goes out after the first of these times, and the socket counts as dead after the second. */
const pingAfterMs = 2_000;
const silenceMsMax = 20_000;
/** Browsers can't send a real ping. Every release turns this request away at once, unlogged, because the database's name is invalid. */
const ping = " ?db=%\n{}\n";
const pendingMax = 64;
const decoder = new TextDecoder();

/** Null if the node has not run the request, and asks for it over HTTP. */
type SocketResponse = { readonly status: number; readonly text: string } | null;

interface Pending {
  resolve(response: SocketResponse): void;
  reject(reason: unknown): void;
  /** The parts of a long response so far. They may end within a character. */
  parts?: { readonly decoder: typeof decoder; text: string };
}

export interface SocketPorts {
  readonly timers: Pick<Timers, "after">;
  readonly clock: Clock;
  /** Missing if the client must use only `fetch`. */
  readonly WebSocket?: typeof WebSocket | undefined;
  /** Returns the runtime's own options for a request or a WebSocket to a node, if it needs any. */
  readonly routeTo?: (url: string) => object | undefined;
}

interface SocketOwner {
  /** Called for each part of a long response. */
  heard(): void;
  /** Called when the socket has died silently. */
  sweep(): void;
}

/** A WebSocket to one node, shared by all transactions. It opens in the background, so no request waits for it. */
export class NodeSocket {
  readonly #url: string;
  readonly #ports: SocketPorts;
  readonly #node: SocketOwner;
  readonly #pending = new Map<number, Pending>();
  #socket: WebSocket | null = null;
  /** The node's limit for a message, or 0 while the socket is not ready. */
  #bytesMax = 0;
  /** The requests for the next message. */
  #unsent = "";
  #authorization = "";
  #requests = 0;
  #usedMs = 0;
  #retryAtMs = 0;
  #silentMs = 0;
  #cancelTimer = (): void => undefined;

  constructor(url: string, ports: SocketPorts, node: SocketOwner) {
    this.#node = node;
    this.#url = url;
    this.#ports = ports;
  }

  /** Sends a pipeline, or returns null if it has to go over HTTP. */
  send(path: string, body: string, authorization: string, signal: AbortSignal | null): Promise<SocketResponse> | null {
    // The timer may not have run, for example in a serverless function that was frozen.
    this.#closeIfIdle();
    // A socket keeps the credentials of its handshake, so it is replaced once its requests have ended.
    if (this.#socket !== null && authorization !== this.#authorization) {
      if (this.#pending.size === 0) this.abort();
      this.#retryAtMs = 0;
      return null;
    }
    this.#usedMs = this.#ports.clock.monotonicMs();
    const id = this.#nextId();
    if (this.#socket === null && id > warmUpRequests && this.#usedMs >= this.#retryAtMs) this.#open(authorization);
    const [socket, head] = [this.#socket, `${id} ${path.slice(route.length)}\n`];
    // A UTF-16 code unit takes up to three bytes.
    if (
      socket?.readyState !== 1 ||
      3 * (head.length + body.length + 1) > this.#bytesMax ||
      this.#pending.size === pendingMax
    )
      return null;
    this.#queue(`${head}${body}\n`);
    const response = new Promise<SocketResponse>((resolve, reject) => this.#pending.set(id, { resolve, reject }));
    if (signal === null) return response;
    const cancel = (): void => {
      this.#pending.get(id)?.reject(signal.reason);
      this.#pending.delete(id);
      if (socket === this.#socket) this.#queue(`${head}\n`);
    };
    signal.addEventListener("abort", cancel);
    return response.finally(() => signal.removeEventListener("abort", cancel));
  }

  #nextId(): number {
    return 1 + (this.#requests++ % 999_999_999);
  }

  /** Transactions that continue at the same time share a message, because the write is a third of a request's cost. */
  #queue(request: string): void {
    if (3 * (this.#unsent.length + request.length) > this.#bytesMax) this.#flush();
    if (this.#unsent === "")
      Promise.resolve()
        .then(() => this.#flush())
        .catch((error) => this.abort(error));
    this.#unsent += request;
  }

  #flush(): void {
    if (this.#unsent !== "") this.#socket?.send(this.#unsent);
    this.#unsent = "";
  }

  /** Closes the socket and rejects its requests. Later requests open a new one. */
  abort(reason?: unknown): void {
    const socket = this.#socket;
    this.#socket = null;
    this.#unsent = "";
    this.#bytesMax = this.#requests = 0;
    this.#cancelTimer();
    for (const { reject } of this.#pending.values()) reject(reason);
    this.#pending.clear();
    if (socket === null) return;
    socket.onopen = socket.onmessage = socket.onclose = null;
    // Bun has `terminate`, which doesn't wait for a node that hangs.
    (Object(socket).terminate ?? socket.close).call(socket);
  }

  #open(authorization: string): void {
    this.#authorization = authorization;
    this.#retryAtMs = this.#usedMs + retryMs;
    if (this.#ports.WebSocket === undefined) return;
    try {
      unrefOnNode();
      const options = this.#ports.routeTo?.(this.#url);
      // Browsers accept only subprotocols here.
      const init = options ? { ...options, protocols: [subprotocol] } : subprotocol;
      this.#socket = new this.#ports.WebSocket(this.#url.replace("http", "ws") + route, init as string);
    } catch {
      // A sandbox or a page's content security policy forbids it.
      return;
    }
    const socket = this.#socket;
    socket.binaryType = "arraybuffer";
    socket.onopen = () => socket.send(authorization);
    socket.onmessage = ({ data }) => {
      try {
        this.#received(data);
      } catch (error) {
        // The message is malformed, or the response is too long for a string.
        this.abort(error);
      }
    };
    socket.onclose = ({ code }) => {
      if (code === 4421) for (const { resolve } of this.#pending.values()) resolve(null);
      this.abort(new Error(`the WebSocket was closed with code ${code}`));
    };
    this.#watchIdle();
  }

  #received(data: ArrayBuffer): void {
    this.#silentMs = 0;
    const head = new DataView(data);
    const [id, status, body] = [head.getUint32(0), head.getUint16(4), new Uint8Array(data, 6)];
    if (id === 0) [this.#bytesMax, this.#retryAtMs] = [Number(decoder.decode(body)) || 0, 0];
    const pending = this.#pending.get(id);
    if (pending === undefined) return;
    if (status === 206) {
      this.#node.heard();
      pending.parts ??= { decoder: new TextDecoder(), text: "" };
      pending.parts.text += pending.parts.decoder.decode(body, { stream: true });
      return;
    }
    this.#pending.delete(id);
    this.#usedMs = this.#ports.clock.monotonicMs();
    pending.resolve(status === 421 ? null : { status, text: pending.parts?.text ?? decoder.decode(body) });
  }

  #watchIdle(): void {
    this.#cancelTimer = this.#ports.timers.after(idleMs, () => this.#watchIdle(), "background");
    this.#silentMs = this.#pending.size === 0 ? 0 : this.#silentMs + idleMs;
    if (this.#silentMs === pingAfterMs) this.#queue(this.#nextId() + ping);
    if (this.#silentMs >= silenceMsMax) {
      this.#node.sweep();
      this.abort(new Error(`the WebSocket was silent for ${silenceMsMax} ms`));
    }
    this.#closeIfIdle();
  }

  #closeIfIdle(): void {
    if (this.#pending.size === 0 && this.#ports.clock.monotonicMs() - this.#usedMs >= idleMs) this.abort();
  }
}

let handshakes: { subscribe(listener: (event: Handshake) => void): void } | undefined;

interface Handshake {
  readonly headers: string;
  readonly socket: { unref?(): void };
}

/**
 * Node's WebSocket has no `unref`, and its `close` waits for the peer forever, so a node that hangs would keep the process
 * alive. Only this diagnostics channel exposes the connection. Requests in flight keep the process alive by their timers.
 */
function unrefOnNode(): void {
  if (handshakes !== undefined) return;
  handshakes = Object(globalThis)
    .process?.getBuiltinModule?.("diagnostics_channel")
    ?.channel("undici:client:sendHeaders");
  handshakes?.subscribe(({ headers, socket }) => String(headers).includes(subprotocol) && socket.unref?.());
}
