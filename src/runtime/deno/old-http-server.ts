/**
 * The HTTP server on Deno 2.5 to 2.7. Their `node:http` can't take over a connection. In 2.5 it also ignores backpressure, so a slow client
 * would have its whole response buffered. Deno's own parser therefore reads the connections, and the shared guard limits them.
 */
import { EventEmitter } from "node:events";
import { messageOf } from "../../core/base/mod.ts";
import {
  answerRequest,
  asksForWebSocket,
  delay,
  guestSubprotocol,
  listenOn,
  type ServeHttp,
  webSocketRefusal,
} from "../../core/ports/mod.ts";
import { ConnectionGuard } from "../../core/server/guard/mod.ts";
import { DrainingApp, drain, guestAddress, type OpenWebSocket, WebSockets } from "../http/mod.ts";
import { checkKeyPair, lookupFirst, timers } from "../shared/mod.ts";
import { OldWebSocketStream } from "./old-web-socket-stream.ts";
import { sockets, tooOld } from "./sockets.ts";

/**
 * Runs Deno's HTTP engine on one connection. It is internal, but the releases that need it no longer change. The public
 * `Deno.serveHttp` has an older parser, which rejects unescaped UTF-8 in URLs.
 */
const serveHttpOnConnection: (
  connection: Deno.Conn,
  signal: Connection["signal"],
  handle: Deno.ServeHandler,
  onError: () => Response,
  onListen: () => void,
) => Deno.HttpServer = Reflect.get(Deno, Reflect.get(Deno, "internal")).serveHttpOnConnection;

/** The pause after a failed accept, which means that no descriptor is free. */
const acceptRetryMs = 100;
/** After this much silence Deno pings a WebSocket's client, and closes the connection unless it replies. */
const silenceSeconds = 60;
/** Deno reports a response as completed before it has written it, so a draining server waits this long before it closes the connection. */
const flushMs = 50;
const arrived = { complete: true, httpVersion: "1.1", headers: {} };
const decoder = new TextDecoder();

export const serveHttp: ServeHttp = async (served, options) => {
  const tls = options.https?.tls;
  if (options.sharing !== undefined) throw tooOld("-http-threads");
  if (tls?.verifiesClients === true) throw tooOld("-http-verify-client");
  if (tls !== undefined) checkKeyPair(sockets, tls.cert, tls.key);
  const listener = await listenOn<Deno.Listener<Deno.Conn<Deno.NetAddr>, Deno.NetAddr>>(
    options,
    lookupFirst,
    (hostname) => {
      const address = { hostname, port: options.port, tcpBacklog: 4096 };
      if (tls === undefined) return Deno.listen(address);
      return Deno.listenTls({ ...address, cert: tls.cert, key: tls.key, alpnProtocols: ["h2", "http/1.1"] });
    },
  );
  const app = new DrainingApp(served);
  const guard = new ConnectionGuard(options, timers);
  const webSockets = new WebSockets(options);
  let isListening = true;

  function respond(request: Request, connection: Connection): Response | Promise<Response> {
    let refusal: Response | undefined;
    const writeHead = (status: number, headers: Readonly<Record<string, string>>) => ({
      end: (text: string) => (refusal = new Response(text, { status, headers })),
    });
    guard.begins(connection, arrived, { headersSent: true, writeContinue: () => undefined, writeHead });
    if (refusal !== undefined) return refusal;
    const headerBytes = [...request.headers].flat().join(": ").length + request.url.length;
    if (headerBytes > options.headerBytesMax) return new Response(null, { status: 431 });
    if (asksForWebSocket(request)) return upgrade(request, connection.remoteAddress, webSockets);
    mergeLengths(request);
    // Over HTTP/2, the host is only in the URL.
    if (!request.headers.has("host")) replaceHeader(request, "host", request.url.split("/")[2] ?? "");
    return answerRequest(app, request, connection);
  }

  function serve(tcp: Deno.Conn<Deno.NetAddr> & Partial<Deno.TcpConn>): void {
    tcp.setNoDelay?.(true);
    tcp.setKeepAlive?.(true);
    const connection = new Connection(tcp.remoteAddr.hostname);
    const end = (): void => guard.ended(connection);
    const ended = (): void => (isListening ? end() : void timers.after(flushMs, end));
    const { closed } = connection;
    const handle: Deno.ServeHandler = (request, { completed }) => {
      connection.bytesRead++;
      completed.then(ended, ended);
      return respond(request, connection);
    };
    const onError = (): Response => new Response(null, { status: 500 });
    serveHttpOnConnection(tcp, connection.signal, handle, onError, () => undefined).finished.then(closed, closed);
    guard.connected(connection);
  }

  async function acceptAll(): Promise<void> {
    while (isListening) {
      try {
        serve(await listener.accept());
      } catch {
        if (isListening) await delay(timers, acceptRetryMs);
      }
    }
  }

  void acceptAll();
  return {
    port: listener.addr.port,
    renewTls() {
      throw tooOld("a new certificate without a restart");
    },
    async close(times) {
      const stopListening = (): void => {
        isListening = false;
        listener.close();
      };
      await drain({ app, guard, webSockets, inFlight: () => 0, stopListening }, times);
    },
  };
};

/** A connection as the guard and the app see it. Deno hides its bytes, so `bytesRead` counts requests. */
class Connection extends EventEmitter {
  /** Not a real `AbortSignal`, because Deno's listener throws if the connection has just closed, which would end the process. */
  readonly signal = { addEventListener: (_: "abort", abort: () => void): unknown => this.once("abort", abort) };
  readonly remoteAddress: string;
  readonly bytesWritten = 0;
  readonly writableLength = 0;
  readonly readableEnded = false;
  bytesRead = 0;
  destroyed = false;

  constructor(remoteAddress: string) {
    super();
    this.remoteAddress = remoteAddress;
  }

  readonly isClosed = (): boolean => this.destroyed;
  readonly end = (): void => this.destroy();
  readonly destroySoon = this.end;

  destroy(): void {
    try {
      this.emit("abort");
    } catch {
      // The connection is already closed.
    }
    this.closed();
  }

  readonly closed = (): void => {
    if (this.destroyed) return;
    this.destroyed = true;
    this.emit("close");
  };
}

/** Deno accepts a repeated `Content-Length` with equal values, but reports them as a list. */
function mergeLengths(request: Request): void {
  const length = request.headers.get("content-length");
  if (length?.includes(",")) replaceHeader(request, "content-length", length.slice(0, length.indexOf(",")));
}

function replaceHeader(request: Request, name: string, value: string): void {
  const headers = new Headers(request.headers);
  headers.set(name, value);
  Object.defineProperty(request, "headers", { value: headers });
}

function upgrade(request: Request, remoteAddress: string, webSockets: WebSockets): Response {
  const subprotocol = webSockets.app.subprotocolFor(request.headers);
  if (subprotocol === null) return new Response(`${webSocketRefusal}\n`, { status: 400 });
  // Deno only finds the subprotocol in a list that has a space after each comma.
  if (subprotocol !== "") replaceHeader(request, "sec-websocket-protocol", subprotocol);
  const url = webSockets.app.urlOf?.(request.url, request.headers) ?? request.url;
  const guest = subprotocol === guestSubprotocol ? guestAddress(remoteAddress, request.headers) : null;
  try {
    const { socket, response } = Deno.upgradeWebSocket(request, {
      idleTimeout: silenceSeconds,
      ...(subprotocol !== "" && { protocol: subprotocol }),
    });
    socket.binaryType = "arraybuffer";
    if (guest !== null) {
      socket.onopen = () => webSockets.addGuest(new OldWebSocketStream(socket), guest);
      return response;
    }
    let open: OpenWebSocket | null = null;
    socket.onopen = () => {
      open = webSockets.add({
        url,
        remoteAddress,
        subprotocol,
        unsentBytes: () => socket.bufferedAmount,
        send: (data, isText) => socket.send(isText && typeof data !== "string" ? decoder.decode(data) : data),
        close: (code, reason) => socket.close(code, reason),
        terminate: () => socket.close(),
      });
    };
    socket.onmessage = ({ data }) => open?.received(typeof data === "string" ? data : new Uint8Array(data));
    socket.onclose = () => open?.closed();
    return response;
  } catch (error) {
    return new Response(`${messageOf(error)}\n`, { status: 400 });
  }
}
