import { modestBytes } from "../../core/base/mod.ts";
import type { ClientLimits, Timers } from "../../core/ports/mod.ts";
import type { ClientSocket } from "../shared/mod.ts";

/** The slice of a socket that the guard uses. */
type GuardedSocket = Omit<ClientSocket, "on" | "write" | "pause" | "resume">;

/** A request that may not have arrived completely. */
export interface GuardedRequest {
  readonly complete: boolean;
  readonly httpVersion: string;
  readonly headers: Readonly<Partial<Record<"content-length" | "expect" | "host", string | undefined>>>;
}

/** The response, which the guard may send instead of the app. */
export interface GuardedResponse {
  readonly headersSent: boolean;
  /** Sends the interim response 100, which clients of HTTP/1.1 skip. */
  writeContinue(): void;
  writeHead(status: number, headers: Readonly<Record<string, string>>): { end(text: string): unknown };
}

const pollMs = 1_000;
/**
 * Time for the answer to a client that has closed its sending side, and for each further piece of it. A client that has left looks
 * the same until the second write to it fails.
 */
const halfClosedMsMax = 5_000;
/** Most unsent data for all clients together. Above it, connections of clients that read nothing are closed. */
const untakenBytesMax = 64 * 1024 * 1024;
/** Most bytes of requests that wait behind others: for each allowed connection, and at least. Bun receives up to 512 KiB at once. */
const pipelinedBytesEach = 4096;
const pipelinedBytesMin = 8 * 1024 * 1024;
/** Number of checks without progress after which a client counts as stuck. */
const stuckLooksMin = 5;
/** Speed at which a node can produce answers. It sets how often `unsentBytesMax` is checked. */
const answerBytesPerMs = 400_000;
/** Number of connections above the limit that are accepted, to answer them with 503. */
const excessMax = 256;

/** The state of a connection. `looks` counts the checks since its last activity. */
interface Guarded {
  /** Number of unanswered requests. Pipelining allows several. */
  inFlight: number;
  request: GuardedRequest | null;
  response: GuardedResponse | null;
  looks: number;
  bytesRead: number;
  /** Bytes that belong to earlier requests. All later ones are the next head. */
  earlierBytes: number;
  /** The last request, if its body is still arriving after the answer. */
  dropped: GuardedRequest | null;
  /** Whether a head is incomplete. Its bytes may have come with an earlier request. */
  hasBegunHead: boolean;
  /** Number of checks since the next head has begun. */
  headLooks: number;
  pipelinedBytes: number;
  stuckLooks: number;
  bytesWritten: number;
  /** Bytes that had been sent at the last check of `unsentBytesMax`. */
  sentBytes: number;
  /** Whether the client has sent invalid data. The connection closes after the responses to earlier requests. */
  isBroken: boolean;
}

/**
 * Enforces the limits that a `node:http` server does not enforce itself. At the limit, the oldest idle connection is
 * closed for a new one. If all are busy, the new one is answered with 503.
 */
export class ConnectionGuard {
  readonly #limits: ClientLimits;
  readonly #timers: Timers;
  /** Oldest first. */
  readonly #connections = new Map<GuardedSocket, Guarded>();
  /** Number of connections with a request. */
  #busy = 0;
  #pipelinedBytes = 0;
  #isLooking = false;
  #isWatchingUnsent = false;

  constructor(limits: ClientLimits, timers: Timers) {
    this.#limits = limits;
    this.#timers = timers;
  }

  connected(socket: GuardedSocket): void {
    const { connectionsMax } = this.#limits;
    if (this.#count() >= connectionsMax && !this.#makeRoom() && this.#count() >= connectionsMax + excessMax) {
      socket.destroy();
      return;
    }
    this.#connections.set(socket, {
      inFlight: 0,
      request: null,
      response: null,
      looks: 0,
      bytesRead: 0,
      earlierBytes: 0,
      dropped: null,
      hasBegunHead: false,
      headLooks: 0,
      pipelinedBytes: 0,
      stuckLooks: 0,
      bytesWritten: 0,
      sentBytes: 0,
      isBroken: false,
    });
    this.#count();
    socket.once("close", () => this.#forget(socket));
    if (!this.#isLooking) this.#check();
  }

  /** Returns false if there are too many connections. The request has been answered then. */
  begins(socket: GuardedSocket, request: GuardedRequest, response: GuardedResponse): boolean {
    const connection = this.#connections.get(socket);
    if (connection === undefined) return true;
    if (connection.inFlight++ === 0) this.#countBusy(1);
    connection.request = request;
    connection.response = response;
    connection.looks = 0;
    if (this.#hasRoom()) return true;
    say(response, 503, "too many connections");
    return false;
  }

  /** The connection has become a WebSocket, which is never idle. Returns false if there are too many connections. */
  upgraded(socket: GuardedSocket, request: GuardedRequest): boolean {
    const connection = this.#connections.get(socket);
    if (connection !== undefined) {
      if (connection.inFlight++ === 0) this.#countBusy(1);
      connection.request = request;
    }
    return this.#hasRoom();
  }

  ended(socket: GuardedSocket): void {
    const connection = this.#connections.get(socket);
    if (connection === undefined) return;
    connection.inFlight--;
    connection.looks = 0;
    if (connection.inFlight > 0) return;
    this.#countBusy(-1);
    connection.earlierBytes = socket.bytesRead;
    connection.dropped = isReceiving(connection) ? connection.request : null;
    connection.headLooks = 0;
    connection.request = null;
    connection.response = null;
    if (connection.isBroken) socket.destroySoon();
  }

  /** Notes the bytes that wait behind a request of the connection. Closes it if they grow beyond the limit for all connections. */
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

  /** Notes whether the connection waits for the rest of a head. */
  awaitsHead(socket: GuardedSocket, hasBegunHead: boolean): void {
    const connection = this.#connections.get(socket);
    if (connection !== undefined) connection.hasBegunHead = hasBegunHead;
  }

  /** Handles data that is not a valid request. Earlier requests are still answered before the connection closes. */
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
    while (this.#makeRoom());
  }

  closeAll(): void {
    for (const socket of this.#connections.keys()) socket.destroy();
  }

  /** Returns the number of connections that wait for an answer, or for the rest of one. */
  inFlight(): number {
    let count = 0;
    for (const [socket, { request, response }] of this.#connections)
      if (response !== null || (request === null && socket.writableLength > 0)) count++;
    return count;
  }

  /** Returns the number of connections to the port, and tells other threads that of this one. */
  #count(): number {
    const { sharing } = this.#limits;
    if (sharing === undefined) return this.#connections.size;
    sharing.connections[sharing.place] = this.#connections.size;
    return sum(sharing.connections);
  }

  #countBusy(change: number): void {
    const { sharing } = this.#limits;
    this.#busy += change;
    if (!this.#isWatchingUnsent) this.#watchUnsent();
    if (sharing !== undefined) sharing.busyConnections[sharing.place] = this.#busy;
  }

  /** Returns whether a request may begin. Other threads close their idle connections for it at their next check. */
  #hasRoom(): boolean {
    const { sharing, connectionsMax } = this.#limits;
    return (sharing === undefined ? this.#connections.size : sum(sharing.busyConnections)) <= connectionsMax;
  }

  #forget(socket: GuardedSocket): void {
    if ((this.#connections.get(socket)?.inFlight ?? 0) > 0) this.#countBusy(-1);
    this.#pipelinedBytes -= this.#connections.get(socket)?.pipelinedBytes ?? 0;
    this.#connections.delete(socket);
    this.#count();
  }

  /** Closes the connection that has been idle for longest. Returns false if there is none. */
  #makeRoom(): boolean {
    for (const [socket, { inFlight }] of this.#connections) {
      if (inFlight > 0 || socket.writableLength > 0) continue;
      this.#forget(socket);
      socket.destroySoon();
      return true;
    }
    return false;
  }

  #check(): void {
    this.#isLooking = this.#connections.size > 0;
    if (!this.#isLooking) return;
    this.#timers.after(pollMs, () => {
      let untakenBytes = 0;
      for (const [socket, connection] of this.#connections) {
        untakenBytes += socket.writableLength;
        const sentBytes = sentBytesOf(socket);
        connection.stuckLooks = connection.bytesWritten === sentBytes ? connection.stuckLooks + 1 : 0;
        connection.bytesWritten = sentBytes;
        this.#judge(socket, connection);
      }
      while (this.#limits.sharing !== undefined && this.#count() > this.#limits.connectionsMax && this.#makeRoom());
      if (untakenBytes > untakenBytesMax) this.#cutStuck(untakenBytes);
      this.#check();
    });
  }

  #judge(socket: GuardedSocket, connection: Guarded): void {
    const { headMsMax, idleMsMax } = this.#limits;
    const { request, response } = connection;
    connection.looks = connection.bytesRead === socket.bytesRead ? connection.looks + 1 : 0;
    connection.bytesRead = socket.bytesRead;
    const stillMs = connection.looks * pollMs;
    if (request === null) {
      if (idleMsMax > 0 && stillMs >= idleMsMax) socket.destroySoon();
      else if (headMsMax > 0) this.#judgeHead(socket, connection);
    } else if (socket.readableEnded && response?.headersSent === false) {
      if (stillMs >= halfClosedMsMax) socket.destroy();
      else if (request.httpVersion === "1.1") response.writeContinue();
    } else if (socket.readableEnded && response !== null && socket.writableLength === 0) {
      if (Math.min(stillMs, connection.stuckLooks * pollMs) >= halfClosedMsMax) socket.destroy();
    } else if (response !== null && headMsMax > 0 && stillMs >= headMsMax && isReceiving(connection)) {
      refuseSlow(request, response);
    }
  }

  /** Limits the time for a head. The rest of an answered request has the same limit. */
  #judgeHead(socket: GuardedSocket, connection: Guarded): void {
    if (connection.dropped?.complete === true) {
      connection.dropped = null;
      connection.earlierBytes = socket.bytesRead;
      connection.headLooks = 0;
    }
    const hasNoNewBytes = socket.bytesRead > 0 && socket.bytesRead === connection.earlierBytes;
    const isIdle = hasNoNewBytes && connection.dropped === null && !connection.hasBegunHead;
    // A client that has an answer to read may be waiting for the server to continue.
    if (isIdle || socket.writableLength > 0 || connection.headLooks++ * pollMs < this.#limits.headMsMax) return;
    if (connection.dropped === null)
      this.broken(
        socket,
        "408 Request Timeout",
        "request timeout: the headers did not arrive within -http-request-timeout",
      );
    else socket.destroySoon();
  }

  /** Enforces `unsentBytesMax` while requests are in progress. Answers could fill the memory before `#cutStuck` acts. */
  #watchUnsent(): void {
    const { unsentBytesMax = Number.POSITIVE_INFINITY, processMemory } = this.#limits;
    this.#isWatchingUnsent = unsentBytesMax < Number.POSITIVE_INFINITY;
    if (!this.#isWatchingUnsent) return;
    this.#timers.after(Math.min(pollMs, Math.ceil(unsentBytesMax / answerBytesPerMs)), () => {
      let unsentBytes = 0;
      for (const [socket, connection] of this.#connections) {
        const { writableLength } = socket;
        if (writableLength === 0) continue;
        const sentBytes = sentBytesOf(socket);
        const isStuck = connection.stuckLooks > 0 && sentBytes === connection.bytesWritten;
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

  #cutStuck(untakenBytes: number): void {
    let leftBytes = untakenBytes;
    for (const [socket, { stuckLooks }] of this.#connections) {
      if (leftBytes <= untakenBytesMax) return;
      if (socket.writableLength === 0 || stuckLooks < stuckLooksMin) continue;
      leftBytes -= socket.writableLength;
      socket.destroy();
    }
  }
}

/** Bodies of up to this size are received completely before the app gets the request. */
export const collectedBytesMax = 16 * 1024;

/**
 * Answers 408 to a request whose short body does not arrive. Returns false for long bodies, which the app waits for.
 */
export function refuseSlow({ complete, headers }: GuardedRequest, response: GuardedResponse): boolean {
  if (complete || response.headersSent || !(Number(headers["content-length"]) <= collectedBytesMax)) return false;
  say(response, 408, "request timeout");
  return true;
}

const sentBytesOf = (socket: GuardedSocket): number => socket.bytesWritten - (socket._handle?.writeQueueSize ?? 0);

const sum = (counts: Int32Array): number => counts.reduce((total, count) => total + count);

const isReceiving = ({ request }: Guarded): boolean => request !== null && !request.complete;

/** Returns a whole response that ends its connection. `status` is the code and its words, and `cause` is ASCII. */
export const refusalText = (status: string, cause: string): string =>
  `HTTP/1.1 ${status}\r\nConnection: close\r\nContent-Type: text/plain; charset=utf-8\r\nContent-Length: ${cause.length + 1}\r\n\r\n${cause}\n`;

/** Refuses a request, and closes its connection. */
export function say(response: GuardedResponse, status: 400 | 408 | 417 | 503, message: string): void {
  const headers = { "Content-Type": "text/plain; charset=utf-8", Connection: "close" };
  response.writeHead(status, status === 503 ? { ...headers, "Retry-After": "1" } : headers).end(`${message}\n`);
}
