import type { OpenWebSocket, WebSockets } from "../shared/mod.ts";

/** Silence after which Bun sends a ping, and closes the connection if no answer comes. */
const silenceSeconds = 60;

/** The state that Bun keeps with a WebSocket. */
export interface SocketData {
  readonly url: string;
  readonly subprotocol: string;
  open: OpenWebSocket | null;
}

/** Returns the listener of one server for Bun's own WebSockets. */
export const socketHandler = (sockets: WebSockets): Bun.WebSocketHandler<SocketData> => ({
  idleTimeout: silenceSeconds,
  sendPings: true,
  perMessageDeflate: false,
  maxPayloadLength: sockets.app.messageBytesMax,
  // Bun would drop messages beyond its limit. The app looks at `unsentBytes` instead.
  backpressureLimit: 2 ** 32 - 1,
  open(socket) {
    socket.data.open = sockets.add({
      url: socket.data.url,
      remoteAddress: socket.remoteAddress,
      subprotocol: socket.data.subprotocol,
      unsentBytes: () => socket.getBufferedAmount(),
      send: (message) => void socket.send(message),
      close: (code, reason) => socket.close(code, reason),
      end: () => socket.terminate(),
    });
  },
  message: ({ data }, message) => data.open?.received(message),
  close: ({ data }) => data.open?.closed(),
});

/** Answers a request for a WebSocket. Returns undefined if the client has one now. */
export function upgrade(request: Request, server: Bun.Server<SocketData>, { app }: WebSockets): Response | undefined {
  const subprotocol = app.subprotocolFor(request.headers);
  const headers: Record<string, string> = subprotocol ? { "Sec-WebSocket-Protocol": subprotocol } : {};
  const { url } = request;
  if (subprotocol !== null && server.upgrade(request, { headers, data: { url, subprotocol, open: null } }))
    return undefined;
  return new Response(null, { status: 400 });
}
