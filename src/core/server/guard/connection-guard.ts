import { modestBytes, protocolTexts } from "../../base/mod.ts";
import type { ClientLimits, Timers } from "../../ports/mod.ts";

export interface GuardedSocket {
  readonly bytesRead: number;
  readonly bytesWritten: number;
  readonly writableLength: number;
  readonly readableEnded: boolean;
  /** Node counts a long write in `bytesWritten` at once, and only this queue shrinks as the client reads. */
  readonly _handle?: { readonly writeQueueSize?: number } | null;
  end(text: string): unknown;
  destroy(): unknown;
  destroySoon(): void;
  on(event: "close", listener: () => void): unknown;
}

/** A request, whose body may still be arriving. */
export interface GuardedRequest {
  readonly complete: boolean;
  readonly httpVersion: string;
  readonly headers: Readonly<Partial<Record<"content-length" | "expect" | "host", string | undefined>>>;
}

/** The response to a request, which the guard may send in place of the app. */
export interface GuardedResponse {
  readonly headersSent: boolean;
  /** Sends a `100 Continue`, which HTTP/1.1 clients skip. */
  writeContinue(): void;
  writeHead(status: number, headers: Readonly<Record<string, string>>): { end(text: string): unknown };
}

const pollMs = 1_000;
/**
 * How long a half-closed connection may wait for its response, or for the next part of it. A client that has disconnected looks the
 * same until the second write to it fails.
 */
const halfClosedMsMax = 5_000;
/** The limit for unsent data over all clients. Above it, clients that don't read are disconnected. */
const unreadBytesMax = 64 * 1024 * 1024;
/** The budget for pipelined requests: this much per allowed connection, with a minimum because Bun receives up to 512 KiB at once. */
const pipelinedBytesEach = 4096;
const pipelinedBytesMin = 8 * 1024 * 1024;
/** A client counts as stuck after this many checks without progress. */
const stuckChecksMin = 5;
/** How fast a node can produce responses, which determines how often `unsentBytesMax` is checked. */
const responseBytesPerMs = 400_000;
/** This many connections above the limit are still accepted, so that they can get a 503. */
export const excessMax = 256;

class ConnectionState {
  /** Requests without a response. Pipelining allows more than one. */
  inFlight = 0;
  request: GuardedRequest | null = null;
  response: GuardedResponse | null = null;
  /** The number of checks since the last activity. */
  idleChecks = 0;
  bytesRead = 0;
  /** The bytes that belong to earlier requests. Any further bytes are the start of the next one. */
  earlierBytes = 0;
  /** The last request, if its body is still arriving after the response. */
  dropped: GuardedRequest | null = null;
  /** Whether a request's headers are incomplete. Their first bytes may have arrived with an earlier request. */
  hasBegunHead = false;
  /** The number of checks since the next request's headers began. */
  headChecks = 0;
  pipelinedBytes = 0;
  stuckChecks = 0;
  bytesWritten = 0;
  /** The bytes that had been sent at the last check of `unsentBytesMax`. */
  sentBytes = 0;
  /** Whether the client has sent invalid data. The connection then closes after the responses to earlier requests. */
  isBroken = false;
}

/**
 * Enforces the limits that `node:http` doesn't. At the connection limit, a new connection evicts the oldest idle one, and gets a 503
 * if none is idle.
 */
export class ConnectionGuard {
  readonly #limits: ClientLimits;
  readonly #timers: Timers;
  /** Oldest first. */
  readonly #connections = new Map<GuardedSocket, ConnectionState>();
  /** The number of connections with a request in flight. */
  #busy = 0;
  /** The number of exempt connections, which are not in `#connections`. */
  #exempt = 0;
  #pipelinedBytes = 0;
  #isChecking = false;
  #isWatchingUnsent = false;

  constructor(limits: ClientLimits, timers: Timers) {
    this.#limits = limits;
    this.#timers = timers;
  }

  connected(socket: GuardedSocket): void {
    const { connectionsMax } = this.#limits;
    if (this.#count() >= connectionsMax && !this.#evictIdle() && this.#count() >= connectionsMax + excessMax) {
      socket.destroy();
      return;
    }
    this.#connections.set(socket, new ConnectionState());
    this.#count();
    socket.on("close", () => this.#forget(socket));
    if (!this.#isChecking) this.#check();
  }

  /** Registers a request. If there are too many connections, sends a 503 and returns false. */
  begins(socket: GuardedSocket, request: GuardedRequest, response: GuardedResponse): boolean {
    const connection = this.#connections.get(socket);
    if (connection === undefined) return true;
    if (connection.inFlight++ === 0) this.#countBusy(1);
    connection.request = request;
    connection.response = response;
    connection.idleChecks = 0;
    if (this.#hasCapacity()) return true;
    refuse(response, 503, "too many connections");
    return false;
  }

  /** Marks the connection as upgraded, so that it never counts as idle. Returns false if there are too many connections. */
  upgraded(socket: GuardedSocket, request: GuardedRequest): boolean {
    const connection = this.#connections.get(socket);
    if (connection !== undefined) {
      if (connection.inFlight++ === 0) this.#countBusy(1);
      connection.request = request;
    }
    return this.#hasCapacity();
  }

  /** Leaves the timeouts and buffers of an upgraded connection to its owner. It still counts toward the connection limit. */
  exempt(socket: GuardedSocket): void {
    if (!this.#connections.has(socket)) return;
    this.#exempt++;
    this.#forget(socket);
    socket.on("close", () => {
      this.#exempt--;
      this.#countBusy(0);
      this.#count();
    });
  }

  ended(socket: GuardedSocket): void {
    const connection = this.#connections.get(socket);
    if (connection === undefined) return;
    connection.inFlight--;
    connection.idleChecks = 0;
    if (connection.inFlight > 0) return;
    this.#countBusy(-1);
    connection.earlierBytes = socket.bytesRead;
    connection.dropped = isReceiving(connection) ? connection.request : null;
    connection.headChecks = 0;
    connection.request = null;
    connection.response = null;
    if (connection.isBroken) socket.destroySoon();
  }

  /** Records how many pipelined bytes a connection holds, and closes it if they grow beyond the shared budget. */
  keepsPipelined(socket: GuardedSocket, bytes: number): void {
    const connection = this.#connections.get(socket);
    if (connection === undefined) return;
    const moreBytes = bytes - connection.pipelinedBytes;
    connection.pipelinedBytes = bytes;
    this.#pipelinedBytes += moreBytes;
    const bytesMax = Math.max(pipelinedBytesMin, this.#limits.connectionsMax * pipelinedBytesEach);
    if (moreBytes <= 0 || bytes <= pipelinedBytesEach || this.#pipelinedBytes <= bytesMax) return;
    this.#forget(socket);
    socket.destroy();
  }

  /** Records whether the connection is waiting for the rest of a request's headers. */
  awaitsHead(socket: GuardedSocket, hasBegunHead: boolean): void {
    const connection = this.#connections.get(socket);
    if (connection !== undefined) connection.hasBegunHead = hasBegunHead;
  }

  /** Handles an invalid request. Earlier requests still get their responses before the connection closes. */
  broken(socket: GuardedSocket, status: string, cause: string): void {
    const connection = this.#connections.get(socket);
    if (connection !== undefined && connection.inFlight > 0 && !isReceiving(connection)) {
      connection.isBroken = true;
      return;
    }
    if (connection?.response?.headersSent !== true) socket.end(refusalText(status, cause));
    socket.destroySoon();
  }

  closeIdle(): void {
    while (this.#evictIdle());
  }

  closeAll(): void {
    for (const socket of this.#connections.keys()) socket.destroy();
  }

  /** Counts the connections that are waiting for a response, or for the rest of one. */
  inFlight(): number {
    let count = 0;
    for (const [socket, { request, response }] of this.#connections)
      if (response !== null || (request === null && socket.writableLength > 0)) count++;
    return count;
  }

  /** Publishes this thread's number of connections, and returns the total over all threads that share the port. */
  #count(): number {
    const { sharing } = this.#limits;
    const count = this.#connections.size + this.#exempt;
    if (sharing === undefined) return count;
    sharing.connections[sharing.place] = count;
    return sum(sharing.connections);
  }

  #countBusy(change: number): void {
    const { sharing } = this.#limits;
    this.#busy += change;
    if (!this.#isWatchingUnsent) this.#watchUnsent();
    if (sharing !== undefined) sharing.busyConnections[sharing.place] = this.#busy + this.#exempt;
  }

  /** Returns whether a request may begin. Other threads evict their idle connections for it at their next check. */
  #hasCapacity(): boolean {
    const { sharing, connectionsMax } = this.#limits;
    return (sharing === undefined ? this.#count() : sum(sharing.busyConnections)) <= connectionsMax;
  }

  #forget(socket: GuardedSocket): void {
    if ((this.#connections.get(socket)?.inFlight ?? 0) > 0) this.#countBusy(-1);
    this.#pipelinedBytes -= this.#connections.get(socket)?.pipelinedBytes ?? 0;
    this.#connections.delete(socket);
    this.#count();
  }

  /** Closes the oldest idle connection. Returns false if there is none. */
  #evictIdle(): boolean {
    for (const [socket, { inFlight }] of this.#connections) {
      if (inFlight > 0 || socket.writableLength > 0) continue;
      this.#forget(socket);
      socket.destroySoon();
      return true;
    }
    return false;
  }

  #check(): void {
    this.#isChecking = this.#connections.size > 0;
    if (!this.#isChecking) return;
    this.#timers.after(pollMs, () => {
      let unreadBytes = 0;
      for (const [socket, connection] of this.#connections) {
        unreadBytes += socket.writableLength;
        const sentBytes = sentBytesOf(socket);
        connection.stuckChecks = connection.bytesWritten === sentBytes ? connection.stuckChecks + 1 : 0;
        connection.bytesWritten = sentBytes;
        this.#enforceTimeouts(socket, connection);
      }
      while (this.#limits.sharing !== undefined && this.#count() > this.#limits.connectionsMax && this.#evictIdle());
      if (unreadBytes > unreadBytesMax) this.#closeStuck(unreadBytes);
      this.#check();
    });
  }

  #enforceTimeouts(socket: GuardedSocket, connection: ConnectionState): void {
    const { headMsMax, idleMsMax } = this.#limits;
    const { request, response } = connection;
    connection.idleChecks = connection.bytesRead === socket.bytesRead ? connection.idleChecks + 1 : 0;
    connection.bytesRead = socket.bytesRead;
    const idleMs = connection.idleChecks * pollMs;
    if (request === null) {
      if (idleMsMax > 0 && idleMs >= idleMsMax) socket.destroySoon();
      else if (headMsMax > 0) this.#enforceHeadTimeout(socket, connection);
    } else if (socket.readableEnded && response?.headersSent === false) {
      if (idleMs >= halfClosedMsMax) socket.destroy();
      else if (request.httpVersion === "1.1") response.writeContinue();
    } else if (socket.readableEnded && response !== null && socket.writableLength === 0) {
      if (Math.min(idleMs, connection.stuckChecks * pollMs) >= halfClosedMsMax) socket.destroy();
    } else if (response !== null && headMsMax > 0 && idleMs >= headMsMax && isReceiving(connection)) {
      refuseSlow(request, response);
    }
  }

  /** Enforces the timeout for headers, which also applies to the rest of a body whose response has been sent. */
  #enforceHeadTimeout(socket: GuardedSocket, connection: ConnectionState): void {
    if (connection.dropped?.complete === true) {
      connection.dropped = null;
      connection.earlierBytes = socket.bytesRead;
      connection.headChecks = 0;
    }
    const hasNoNewBytes = socket.bytesRead > 0 && socket.bytesRead === connection.earlierBytes;
    const isIdle = hasNoNewBytes && connection.dropped === null && !connection.hasBegunHead;
    // A client with an unread response may be waiting for the server to continue.
    if (isIdle || socket.writableLength > 0 || connection.headChecks++ * pollMs < this.#limits.headMsMax) return;
    if (connection.dropped === null)
      this.broken(
        socket,
        "408 Request Timeout",
        "request timeout: the headers did not arrive within -http-request-timeout",
      );
    else socket.destroySoon();
  }

  /** Enforces `unsentBytesMax` while requests are in flight, since responses could fill the memory before `#closeStuck` acts. */
  #watchUnsent(): void {
    const { unsentBytesMax = Number.POSITIVE_INFINITY, processMemory } = this.#limits;
    this.#isWatchingUnsent = unsentBytesMax < Number.POSITIVE_INFINITY;
    if (!this.#isWatchingUnsent) return;
    this.#timers.after(Math.min(pollMs, Math.ceil(unsentBytesMax / responseBytesPerMs)), () => {
      let unsentBytes = 0;
      for (const [socket, connection] of this.#connections) {
        const { writableLength } = socket;
        if (writableLength === 0) continue;
        const sentBytes = sentBytesOf(socket);
        const isStuck = connection.stuckChecks > 0 && sentBytes === connection.bytesWritten;
        const isExcess =
          unsentBytes > unsentBytesMax ||
          (unsentBytes > modestBytes && processMemory?.allows(0, isStuck ? unsentBytes : 0) === false);
        if (isExcess && sentBytes === connection.sentBytes) socket.destroy();
        else unsentBytes += writableLength;
        connection.sentBytes = sentBytes;
      }
      this.#isWatchingUnsent = false;
      if (this.#busy + unsentBytes > 0) this.#watchUnsent();
    });
  }

  #closeStuck(unreadBytes: number): void {
    let leftBytes = unreadBytes;
    for (const [socket, { stuckChecks }] of this.#connections) {
      if (leftBytes <= unreadBytesMax) return;
      if (socket.writableLength === 0 || stuckChecks < stuckChecksMin) continue;
      leftBytes -= socket.writableLength;
      socket.destroy();
    }
  }
}

/** Bodies of up to this size are received completely before the app gets the request. */
export const collectedBytesMax = 16 * 1024;

/** Sends a 408 if a short body is late. Returns false for a long body, whose timeout the app enforces. */
export function refuseSlow({ complete, headers }: GuardedRequest, response: GuardedResponse): boolean {
  if (complete || response.headersSent || !(Number(headers["content-length"]) <= collectedBytesMax)) return false;
  refuse(response, 408, "request timeout");
  return true;
}

const sentBytesOf = (socket: GuardedSocket): number => socket.bytesWritten - (socket._handle?.writeQueueSize ?? 0);

const sum = (counts: Int32Array): number => counts.reduce((total, count) => total + count);

const isReceiving = ({ request }: ConnectionState): boolean => request !== null && !request.complete;

/** Returns a complete response that closes its connection. `status` includes the reason phrase, and `cause` must be ASCII. */
export const refusalText = (status: string, cause: string): string =>
  `HTTP/1.1 ${status}\r\nConnection: close\r\nContent-Type: text/plain; charset=utf-8\r\nContent-Length: ${cause.length + 1}\r\n\r\n${cause}\n`;

/** Rejects a request and closes its connection. */
export function refuse(response: GuardedResponse, status: 400 | 408 | 417 | 503, message: string): void {
  const headers = { "Content-Type": "text/plain; charset=utf-8", Connection: "close" };
  const retry = status === 503 && { "Retry-After": "1", [protocolTexts.codeHeader]: "UNAVAILABLE" };
  response.writeHead(status, { ...headers, ...retry }).end(`${message}\n`);
}
