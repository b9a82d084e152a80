import { andThen, codeOf, messageOf, type ProcessMemory } from "../base/mod.ts";
import type { AcceptGuest, ServerTls } from "./peers.ts";

export interface ConnectionInfo {
  /**
   * Returns whether the client has closed the connection. Cheap enough for long requests to poll. With `evenHalf`, a half-closed connection
   * counts too, although that client may still be waiting for its response.
   */
  isClosed(evenHalf?: boolean): boolean;
  /** Returns whether the request's body is still arriving. */
  isReceiving?(): boolean;
  readonly remoteAddress: string;
}

/** A request. The web's `Request` has this shape. */
export interface HttpRequest {
  readonly method: string;
  /** Absolute. */
  readonly url: string;
  readonly headers: { get(name: string): string | null };
  readonly body: ReadableStream<Uint8Array> | null;
  /** The whole body, if it has already arrived. The app may keep the bytes. */
  readonly wholeBody?: Uint8Array<ArrayBuffer>;
  arrayBuffer(): Promise<ArrayBuffer>;
}

/** The parts of a `Response`. Responses with equal headers should share one frozen object, since adapters cache by identity. */
export interface HttpResponse {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string | Uint8Array<ArrayBuffer> | ReadableStream<Uint8Array> | null;
}

/** Converts to a standard `Response`. */
export const responseOf = ({ status, headers, body }: HttpResponse): Response =>
  new Response(body, { status, headers });

/** An app that a server serves. Hono apps have this `fetch`. */
export interface HttpApp {
  readonly fetch: (request: Request, connection: ConnectionInfo) => Response | Promise<Response>;
  /** Serves frequent requests without constructing a `Request` and a `Response`. Returns null to fall back to `fetch`. */
  readonly fastPath: (request: HttpRequest, connection: ConnectionInfo) => HttpResponse | Promise<HttpResponse> | null;
}

/** Serves a request for which the runtime has already created a `Request`. */
export function answerRequest(
  app: HttpApp,
  request: Request & HttpRequest,
  connection: ConnectionInfo,
  toResponse: (answer: HttpResponse) => Response = responseOf,
): Response | Promise<Response> {
  const answer = app.fastPath(request, connection);
  return answer === null ? app.fetch(request, connection) : andThen(answer, toResponse);
}

/** Shared counters of servers in several threads that listen on one port (Linux only). Each server writes those at index `place`. */
export interface PortSharing {
  readonly place: number;
  /** Numbers of open connections. `connectionsMax` is for all together. */
  readonly connections: Int32Array<SharedArrayBuffer>;
  /** Numbers of connections with a request in flight. */
  readonly busyConnections: Int32Array<SharedArrayBuffer>;
  /** Numbers of the steps of `close` that are done. The servers take each step together. */
  readonly closingSteps: Int32Array<SharedArrayBuffer>;
}

/** Limits for clients. If a runtime cannot enforce one, its adapter says so. */
export interface ClientLimits {
  /** Largest size of the request line and the headers together. */
  readonly headerBytesMax: number;
  /** Most open connections at a time. */
  readonly connectionsMax: number;
  /** Timeout for a request's headers, counted from the connection's start or from the first byte of a later request. */
  readonly headMsMax: number;
  /** Time after which a connection without a request is closed; 0: never. */
  readonly idleMsMax: number;
  /** Limit on buffered response bytes. Beyond it, clients that are not reading are disconnected immediately. Default: no limit. */
  readonly unsentBytesMax?: number;
  /** Limit on received bytes that wait for their turn to be parsed. Default: no limit. */
  readonly unparsedBytesMax?: number;
  /** While this has no memory for buffered responses, clients that have read nothing for a second are disconnected too. */
  readonly processMemory?: ProcessMemory;
  /** Absent: the server has the port for itself. */
  readonly sharing?: PortSharing | undefined;
}

/** The address to listen on, and the limits. */
export interface HttpServerOptions extends ClientLimits {
  readonly host: string;
  readonly port: number;
  /** Null: plain HTTP. */
  readonly https: HttpsOptions | null;
  readonly webSockets: WebSocketApp;
  /** Gets the WebSockets for which `webSockets` has chosen `guestSubprotocol`. A closing server ends them at once. */
  readonly acceptGuest: AcceptGuest;
}

export interface HttpsOptions {
  readonly tls: ServerTls;
  /** Called after a failed TLS handshake. The connection is closed. */
  refused(remoteAddress: string, reason: string): void;
}

/** Timeouts for connection draining. */
export interface ClosingTimes {
  /** How long new connections are still accepted, if clients are busy. */
  readonly noticeMs: number;
  /** Timeout for the whole shutdown. */
  readonly graceMs: number;
}

export interface HttpServer {
  readonly port: number;
  /**
   * Uses renewed certificates for new connections. Throws if certificate and key do not match, and changes nothing
   * then.
   */
  renewTls(tls: ServerTls): void;
  /**
   * Drains connections: the next response on each one closes it. Then stops accepting, waits for requests in flight, and closes the rest,
   * so that busy clients lose no request. WebSockets are asked to close.
   */
  close(times: ClosingTimes): Promise<void>;
}

/** Opens a server. Resolves once the port is open. Rejects with a `listen tcp …` error. */
export type ServeHttp = (app: HttpApp, options: HttpServerOptions) => Promise<HttpServer>;

/**
 * Opens a listener in the same way on every runtime. An empty host, `0.0.0.0` and `[::]` mean all addresses of both
 * families, and `localhost` means 127.0.0.1. `lookup` resolves other names. Rejects with `listen tcp HOST:PORT: …`.
 */
export async function listenOn<T>(
  { host, port }: Pick<HttpServerOptions, "host" | "port">,
  lookup: (name: string) => Promise<string>,
  listen: (address: string) => T | Promise<T>,
): Promise<T> {
  const name = host.replace(/^\[(.*)\]$/, "$1");
  try {
    if (name !== "" && name !== "0.0.0.0" && name !== "::") {
      return await listen(name === "localhost" ? "127.0.0.1" : await lookup(name));
    }
    try {
      return await listen("::");
    } catch (error) {
      // The machine has no IPv6.
      if (!["EAFNOSUPPORT", "EADDRNOTAVAIL"].includes(codeOf(error))) throw error;
      return await listen("0.0.0.0");
    }
  } catch (error) {
    const reason = listenErrors[codeOf(error)] ?? messageOf(error);
    throw new Error(`listen tcp ${host}:${port}: ${reason}`, { cause: error });
  }
}

const listenErrors: Readonly<Record<string, string>> = {
  EAFNOSUPPORT: "socket: address family not supported by protocol",
  EADDRINUSE: "bind: address already in use",
  EADDRNOTAVAIL: "bind: cannot assign requested address",
  EACCES: "bind: permission denied",
  ENOTFOUND: "no such host",
};

/** A text message, or the bytes of a binary one. */
export type WebSocketMessage = string | Uint8Array<ArrayBuffer>;

/** A client's WebSocket, as the app sees it. */
export interface WebSocketPeer {
  /** The URL of the client's request, absolute. */
  readonly url: string;
  readonly remoteAddress: string;
  /** Empty: none. */
  readonly subprotocol: string;
  /** Bytes buffered for the client. */
  readonly unsentBytes: number;
  /** `isText` with bytes: they are the UTF-8 of a text message. */
  send(message: WebSocketMessage, isText?: boolean): void;
  /** Stops or resumes reading from the client, if the runtime can. Messages that were already read still arrive. */
  pause?(on: boolean): void;
  /** Sends what is waiting, and then closes the connection. */
  close(code: number, reason: string): void;
  /** Ends the connection at once, and drops what it has buffered. */
  terminate(): void;
}

/** Receives the events of one WebSocket. */
export interface WebSocketListener {
  /** `isText` with bytes: they are the UTF-8 of a text message. The listener may keep or free them. */
  received(message: WebSocketMessage, isText?: boolean): void;
  /** Reports how many bytes of the next message have arrived, if the runtime knows. Returning false ends the connection. */
  receiving?(bytes: number): boolean;
  /** The server is about to stop. The listener closes the WebSocket as soon as its work is done. */
  leave(): void;
  /** The connection has ended, whoever ended it. */
  closed(): void;
}

/** An app that serves WebSockets. */
export interface WebSocketApp {
  /** Largest message of a client. Deno receives up to 64 MiB before it looks. */
  readonly messageBytesMax: number;
  /** Returns the subprotocol for a client; empty: none. Null: the client is refused with status 400. */
  subprotocolFor(headers: HttpRequest["headers"]): string | null;
  /** Returns the `url` of the peer, if the request's headers can change it. */
  urlOf?(url: string, headers: HttpRequest["headers"]): string;
  connected(peer: WebSocketPeer): WebSocketListener;
}

/** Returns whether a request asks for a WebSocket. */
export const asksForWebSocket = ({ method, headers }: Pick<HttpRequest, "method" | "headers">): boolean =>
  method === "GET" && headers.get("upgrade")?.toLowerCase() === "websocket";

/** The message for a client to which `subprotocolFor` has denied a WebSocket. */
export const webSocketRefusal =
  "WebSocket refused: expected a subprotocol of libSQL (hrana1 to hrana3), and no foreign web page (see -http-allow-origin)";
