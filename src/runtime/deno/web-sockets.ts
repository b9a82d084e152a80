import { messageOf } from "../../core/base/mod.ts";
import { webSocketRefusal } from "../../core/ports/mod.ts";
import type { OpenWebSocket, WebSockets } from "../http/mod.ts";

/** Silence after which Deno sends a ping, and closes the connection if no answer comes. */
const silenceSeconds = 60;
const decoder = new TextDecoder();

/** Answers a request for a WebSocket. */
export function upgrade(request: Request, remoteAddress: string, sockets: WebSockets): Response {
  const subprotocol = sockets.app.subprotocolFor(request.headers);
  if (subprotocol === null) return new Response(`${webSocketRefusal}\n`, { status: 400 });
  // Deno finds the subprotocol only in a list with blanks behind its commas.
  const headers = new Headers(request.headers);
  if (subprotocol !== "") headers.set("sec-websocket-protocol", subprotocol);
  Object.defineProperty(request, "headers", { value: headers });
  const { url } = request;
  let upgraded: Deno.WebSocketUpgrade;
  try {
    upgraded = Deno.upgradeWebSocket(request, {
      idleTimeout: silenceSeconds,
      ...(subprotocol !== "" && { protocol: subprotocol }),
    });
  } catch (error) {
    return new Response(`${messageOf(error)}\n`, { status: 400 });
  }
  const { socket, response } = upgraded;
  socket.binaryType = "arraybuffer";
  let open: OpenWebSocket | null = null;
  socket.onopen = () => {
    open = sockets.add({
      url,
      remoteAddress,
      subprotocol,
      unsentBytes: () => socket.bufferedAmount,
      send: (message, isText) => socket.send(isText && typeof message !== "string" ? decoder.decode(message) : message),
      close: (code, reason) => socket.close(code, reason),
      // Deno has no other way to end one.
      end: () => socket.close(),
    });
  };
  socket.onmessage = ({ data }) => open?.received(typeof data === "string" ? data : new Uint8Array(data));
  socket.onerror = () => undefined;
  socket.onclose = () => open?.closed();
  return response;
}
