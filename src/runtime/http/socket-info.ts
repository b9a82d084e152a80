import type { ConnectionInfo } from "../../core/ports/mod.ts";
import type { IncomingRequest } from "./node-http.ts";

/** The connection of a request, over its socket. */
export class SocketInfo implements ConnectionInfo {
  readonly #socket: IncomingRequest["socket"];

  constructor(socket: IncomingRequest["socket"]) {
    this.#socket = socket;
  }

  isClosed(evenHalf = false): boolean {
    return this.#socket.destroyed || (evenHalf && this.#socket.readableEnded);
  }

  get remoteAddress(): string {
    return this.#socket.remoteAddress ?? "";
  }
}
