import type { HttpRequest } from "./http-server.ts";

/** A text, or the bytes of a binary message. */
export type WebSocketMessage = string | Uint8Array<ArrayBuffer>;

/** A client's WebSocket, as the app sees it. */
export interface WebSocketPeer {
  /** The URL of the client's request, absolute. */
  readonly url: string;
  readonly remoteAddress: string;
  /** Empty: none. */
  readonly subprotocol: string;
  /** Size of the messages that the client has not taken yet. */
  readonly unsentBytes: number;
  /** `isText` with bytes: they are the UTF-8 of a text message. */
  send(message: WebSocketMessage, isText?: boolean): void;
  /** Sends what is waiting, and then closes the connection. */
  close(code: number, reason: string): void;
  /** Ends the connection at once, and drops what it has buffered. */
  end?(): void;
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
  connected(peer: WebSocketPeer): WebSocketListener;
}

/** Returns whether a request asks for a WebSocket. */
export const asksForWebSocket = ({ method, headers }: Pick<HttpRequest, "method" | "headers">): boolean =>
  method === "GET" && headers.get("upgrade")?.toLowerCase() === "websocket";

/** The message for a client to which `subprotocolFor` has denied a WebSocket. */
export const webSocketRefusal =
  "WebSocket refused: expected a subprotocol of libSQL (hrana1 to hrana3), and no foreign web page (see -http-allow-origin)";
