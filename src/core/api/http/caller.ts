import type { ConnectionInfo, HttpRequest } from "../../ports/mod.ts";
import type { Caller } from "../../service/mod.ts";
import type { Logins } from "./logins.ts";

/** The sender of a request. The header and the address are read lazily, because most requests need neither. */
export class RequestCaller implements Caller {
  readonly #request: HttpRequest;
  readonly #connection: ConnectionInfo;
  readonly #logins: Logins;

  constructor(request: HttpRequest, connection: ConnectionInfo, logins: Logins) {
    this.#logins = logins;
    this.#request = request;
    this.#connection = connection;
  }

  get authorization(): string | null {
    return this.#request.headers.get("authorization") ?? this.#logins.authorizationOf(this.#request);
  }

  get remoteAddress(): string {
    return this.#connection.remoteAddress;
  }

  isClosed(evenHalf?: boolean): boolean {
    return this.#connection.isClosed(evenHalf);
  }
}
