import { asksForWebSocket, type ClientLimits, type Clock, type HttpRequest } from "../../core/ports/mod.ts";
import type { ClientSocket } from "../shared/mod.ts";
import type { GuardedRequest, GuardedResponse } from "./connection-guard.ts";
import type { LoadWebSockets, UpgradedSocket, UpgradingRequest } from "./web-socket-upgrades.ts";

// The slices of node:http and node:http2 that servers use. Node, Bun and Deno all have them.

type Bytes = Uint8Array<ArrayBuffer>;

/** A `Duplex` of `node:stream`. */
export interface SocketStream {
  readonly writableEnded: boolean;
  readonly writableFinished: boolean;
  /** Null is the end. */
  push(bytes: Bytes | null): unknown;
  on(event: "data" | "error", listener: () => void): unknown;
  end(finished: () => void): unknown;
  destroy(): unknown;
}

type Done = (error?: Error | null) => void;

/** A request, of either module. */
export interface IncomingRequest {
  url?: string | undefined;
  readonly method?: string | undefined;
  readonly destroyed: boolean;
  readonly headers: { readonly "content-length"?: string | undefined; host?: string | undefined };
  readonly socket: {
    readonly destroyed: boolean;
    readonly readableEnded: boolean;
    readonly remoteAddress?: string | undefined;
  };
  /** The whole body. If it is set, the stream is not read. */
  rawBody?: Uint8Array;
  on(event: "data", listener: (chunk: Uint8Array) => void): unknown;
  on(event: "end" | "close", listener: () => void): unknown;
  pause(): unknown;
  resume(): unknown;
}

/** A response, of either module. */
export interface OutgoingResponse {
  /** Always exists, but is missing in the types of `node:http2`. */
  flushHeaders?(): void;
  writeHead(status: number, ...rest: readonly unknown[]): this;
  end(...rest: readonly unknown[]): this;
  destroy(error: Error): unknown;
  on(event: "close", listener: () => void): unknown;
}

export type ResponseClass = new (request: never) => OutgoingResponse;
/** The type of a method, so that listeners may require more properties of both. */
export type HttpListener = { listen(incoming: IncomingRequest, outgoing: OutgoingResponse): void }["listen"];
/** A listener with the properties that `ConnectionGuard` needs. */
export type GuardedListener = {
  listen(incoming: IncomingRequest & GuardedRequest, outgoing: OutgoingResponse & GuardedResponse): void;
}["listen"];

/** A server of `node:http` that does not listen, but serves the connections that are passed to it. */
export interface HandedServer {
  emit(event: "connection", socket: SocketStream): unknown;
  on(event: "clientError", listener: (fault: HttpFault, socket: object) => void): unknown;
  on(event: "checkExpectation", listener: GuardedListener): unknown;
  /** The server lets go of the connection. */
  on(
    event: "upgrade" | "connect",
    listener: (request: UpgradingRequest & GuardedRequest, socket: UpgradedSocket, head: Uint8Array) => void,
  ): unknown;
}

/** The same of `node:http2`. */
export interface HandedHttp2Server {
  emit(event: "connection", socket: ClientSocket): unknown;
  on(event: "sessionError", listener: (error: Error) => void): unknown;
  on(event: "session", listener: (session: HttpSession) => void): unknown;
}

/** An error in the data of a client. */
export interface HttpFault extends Error {
  readonly code?: string | undefined;
  readonly reason?: string | undefined;
  /** The received data that has the error. */
  readonly rawPacket?: { readonly length: number } | undefined;
}

/** An HTTP/2 connection. */
export interface HttpSession {
  /** Closes the connection after the requests in progress. */
  close(): unknown;
  on(event: "close", listener: () => void): unknown;
}

/** Returns whether a request's offer of another protocol is taken. Other offers are answered as ordinary requests. */
export const shouldUpgradeCallback = ({ method = "", headers }: OfferingRequest): boolean =>
  asksForWebSocket({ method, headers: { get: () => headers.upgrade ?? null } });

interface OfferingRequest {
  readonly method?: string | undefined;
  readonly headers: { readonly upgrade?: string | undefined };
}

/** Options of `node:http`. */
export interface HttpOptions {
  shouldUpgradeCallback(request: OfferingRequest): boolean;
  readonly maxHeaderSize: number;
  readonly keepAliveTimeout: number;
  readonly requireHostHeader: boolean;
}

/** Returns the options of a server. `ConnectionGuard` enforces the other limits, and all times. */
export const httpOptions = ({ headerBytesMax }: ClientLimits): HttpOptions => ({
  shouldUpgradeCallback,
  maxHeaderSize: headerBytesMax,
  // No limit, which also saves a timer for each response.
  keepAliveTimeout: 0,
  // The library would refuse without saying why.
  requireHostHeader: false,
});

/** The calls of a runtime for servers of `node:http` and `node:http2`. */
export interface HttpCalls {
  readonly http: {
    readonly ServerResponse: ResponseClass;
    readonly STATUS_CODES: Readonly<Record<number, string | undefined>>;
    createServer(options: HttpOptions & { ServerResponse: ResponseClass }, listener: GuardedListener): HandedServer;
  };
  readonly http2: {
    readonly Http2ServerResponse: ResponseClass;
    createServer(
      options: {
        Http2ServerResponse: ResponseClass;
        settings: { maxConcurrentStreams: number; maxHeaderListSize: number };
      },
      listener: GuardedListener,
    ): HandedHttp2Server;
  };
  /** `getRequestListener` of `@hono/node-server`. */
  requestListener(
    fetch: (
      request: Request & HttpRequest,
      bindings: { readonly incoming: IncomingRequest; readonly outgoing: OutgoingResponse },
    ) => Response | Promise<Response>,
    options: { hostname: string; autoCleanupIncoming: boolean; errorHandler(error: unknown): Response },
  ): HttpListener;
  readonly loadWebSockets: LoadWebSockets;
  /** Puts received bytes back for a socket's next reader. With this, clients may speak HTTP/2 without TLS (RFC 9113, 3.3). */
  rewind?(socket: ClientSocket, bytes: Bytes): void;
  /** Called with the error of each request that is not valid. */
  refused?(fault: HttpFault): void;
  /** Closes a connection after `idleMs` without traffic; 0: never. */
  closeWhenStill(session: HttpSession, idleMs: number): void;
  readonly clock: Pick<Clock, "nowMs">;
  readonly Duplex: new (options: {
    read(): void;
    writev(pieces: readonly { readonly chunk: Bytes }[], written: Done): void;
    final(ended: Done): void;
    destroy(error: Error | null, destroyed: Done): void;
  }) => SocketStream;
  readonly Buffer: {
    from(text: string, encoding?: "latin1"): Bytes;
    from(
      buffer: ArrayBuffer,
      at: number,
      length: number,
    ): { toString(encoding: "latin1"): string; indexOf(text: string): number };
    concat(chunks: readonly Uint8Array[]): Bytes;
    allocUnsafe(sizeBytes: number): Bytes;
  };
}
