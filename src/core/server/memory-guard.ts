import { garbage, isPromise, protocolTexts } from "../base/mod.ts";
import {
  type AcceptGuest,
  type Clock,
  type Files,
  type HttpApp,
  type HttpRequest,
  type HttpResponse,
  type PeerSocket,
  privateBytes,
  responseOf,
  type Timers,
  type WebSocketApp,
  type WebSocketListener,
  type WebSocketPeer,
} from "../ports/mod.ts";

/** The guard reads the process's memory use from `/proc`. */
interface MemoryGuardPorts {
  readonly clock: Clock;
  readonly timers: Pick<Timers, "after">;
  readonly files: Pick<Files, "exists" | "open">;
}

/** Fraction of the memory limit at which the node counts as full. The rest is for code pages and requests in flight. */
const fullShare = 0.8;
/** Fraction at which the guard drops WebSockets that are buffering data. */
const criticalShare = 0.86;
/** Incomplete messages and unread responses of up to this size are normal, for each WebSocket and for all together. */
const piledBytesMax = { each: 16 * 1024, all: 1024 * 1024 } as const;
/** Memory of a request on a WebSocket, besides its text. */
const requestBytes = 1024;
const passedBytesMax = 4 * 1024 * 1024;
/** Critical memory that has grown by this much since a collection can't wait for the next one. */
const surgeBytes = 2 * 1024 * 1024;
const checkIntervalMs = 10;
const collectIntervalMs = 250;
/** Minimum time between two collections that discard compiled code, which then has to be compiled again. */
const discardIntervalMs = 10_000;
/** After a garbage collection that freed too little, pause for this multiple of its duration: the next would hardly free more. */
const futilePause = 4;
/** Limits for requests that wait for memory. */
const waitMsMax = 5_000;
const waitingMax = 256;
/** Only this many of them may be large, and one for each user, because the runtime buffers the first part of each body. */
const largeWaitingMax = 4;
/** Maximum number of waiting requests released at once, because each might need a lot of memory. */
const begunAtOnceMax = 8;
const shortBytesMax = 16 * 1024;

const refusal: HttpResponse = Object.freeze({
  status: 503,
  headers: Object.freeze({
    "Content-Type": "text/plain; charset=utf-8",
    "Retry-After": "1",
    [protocolTexts.codeHeader]: "UNAVAILABLE",
  }),
  body: "not enough memory for more requests\n",
});

interface WaitingRequest {
  readonly endMs: number;
  readonly credentials: string | null;
  readonly isLarge: boolean;
  take(): Response | Promise<Response>;
  answer(response: Response | Promise<Response>): void;
}

type RequestHead = Pick<HttpRequest, "method" | "headers">;

const credentialsOf = ({ headers }: RequestHead): string | null => headers.get("authorization");

/** A body of unknown length counts as large. */
function hasLargeBody({ method, headers }: RequestHead): boolean {
  const length = headers.get("content-length");
  return length === null ? method !== "GET" : !(Number(length) <= shortBytesMax);
}

/**
 * Admission control for small nodes: delays or refuses requests while memory is nearly full, so that the process is not OOM-killed. A
 * request is always admitted if no other is in flight, so that the node keeps making progress.
 */
export class MemoryGuard {
  readonly #ports: MemoryGuardPorts;
  readonly #fullBytes: number;
  readonly #criticalBytes: number;
  #requests = 0;
  readonly #waiting: WaitingRequest[] = [];
  /** For each WebSocket, whether it has a large incomplete message, or a backlog of requests or unread responses. */
  readonly #sockets = new Map<WebSocketPeer, () => boolean>();
  readonly #guests = new Set<PeerSocket>();
  /** Credentials of the last waiting request that was admitted, so that another user can go next. */
  #lastCredentials: string | null = null;
  #isCheckScheduled = false;
  #isFull = false;
  #usedBytes = 0;
  /** Memory in use after the latest garbage collection. */
  #collectedToBytes = 0;
  /** Requests that are on their way from the fast path to `fetch`. Each already takes the memory of a waiting one. */
  #handedOver = 0;
  #passedBytes = 0;
  #checkedMs = Number.NEGATIVE_INFINITY;
  #collectFromMs = Number.NEGATIVE_INFINITY;
  #collectInThreadsFromMs = Number.NEGATIVE_INFINITY;
  #discardFromMs = Number.NEGATIVE_INFINITY;
  /** Duration of the latest garbage collection, which is also the estimate for other threads. */
  #collectionMs = 0;

  constructor(ports: MemoryGuardPorts, memoryBytesMax: number) {
    this.#ports = ports;
    this.#fullBytes = memoryBytesMax * fullShare;
    this.#criticalBytes = memoryBytesMax * criticalShare;
  }

  /** Wraps an app with the guard. */
  around(app: HttpApp): HttpApp {
    return {
      fetch: (request, connection) => {
        const take = (): Response | Promise<Response> => this.#count(app.fetch(request, connection));
        if (this.#isNext(request)) return take();
        return this.#mayWait(request) ? this.#wait(request, take) : responseOf(refusal);
      },
      fastPath: (request, connection) => {
        // A request that was handed over comes here a second time, as a standard `Request`, on its way to `fetch`.
        const hasArrived = "signal" in request;
        if (hasArrived) this.#handedOver = Math.max(0, this.#handedOver - 1);
        if (!this.#isNext(request)) {
          if (!this.#mayWait(request, this.#handedOver)) return refusal;
          // Returning null falls back to `fetch`, which can wait.
          if (!hasArrived) this.#handedOver++;
          return null;
        }
        const answer = app.fastPath(request, connection);
        return answer === null ? null : this.#count(answer);
      },
    };
  }

  /** Wraps a WebSocket app with the guard. Messages can't be delayed, so as a last resort the guard closes connections. */
  aroundSockets(app: WebSocketApp): WebSocketApp {
    const connected = (peer: WebSocketPeer): WebSocketListener => {
      const { url, remoteAddress, subprotocol } = peer;
      let [incompleteBytes, pending] = [0, 0];
      const isPiling = (): boolean =>
        incompleteBytes + pending * requestBytes + peer.unsentBytes >
        Math.min(piledBytesMax.each, piledBytesMax.all / this.#sockets.size);
      const isDropped = (): boolean => this.#usedBytes > this.#criticalBytes && isPiling();
      this.#sockets.set(peer, isPiling);
      const listener = app.connected({
        url,
        remoteAddress,
        subprotocol,
        get unsentBytes() {
          return peer.unsentBytes;
        },
        send: (message, isText) => {
          pending = Math.max(0, pending - 1);
          this.#passed(message.length);
          peer.send(message, isText);
        },
        pause: (on) => peer.pause?.(on),
        close: (code, reason) => peer.close(code, reason),
        terminate: () => peer.terminate(),
      });
      return {
        received: (message, isText) => {
          incompleteBytes = 0;
          pending++;
          this.#passed(requestBytes);
          if (isDropped()) peer.terminate();
          else listener.received(message, isText);
        },
        receiving: (bytes) => {
          this.#passed(Math.max(0, bytes - incompleteBytes));
          incompleteBytes = bytes;
          return !isDropped() && listener.receiving?.(bytes) !== false;
        },
        leave: () => listener.leave(),
        closed: () => {
          this.#sockets.delete(peer);
          listener.closed();
        },
      };
    };
    return { ...app, connected };
  }

  /** Counts the traffic of guests, and disconnects those with a backlog if memory is still critical after a garbage collection. */
  aroundGuests(accept: AcceptGuest): AcceptGuest {
    return (socket) => {
      this.#guests.add(socket);
      const events = accept({
        remoteAddress: socket.remoteAddress,
        get unsentBytes() {
          return socket.unsentBytes;
        },
        send: (bytes) => {
          this.#passed(bytes.length);
          socket.send(bytes);
        },
        pause: (on) => socket.pause(on),
        close: () => socket.close(),
      });
      return {
        received: (bytes) => {
          this.#passed(bytes.length);
          events.received(bytes);
        },
        drained: () => events.drained(),
        closed: (reason) => {
          this.#guests.delete(socket);
          events.closed(reason);
        },
      };
    };
  }

  /** Counts WebSocket traffic, whose buffers become garbage immediately and can pile up faster than the timer checks memory. */
  #passed(bytes: number): void {
    this.#passedBytes += bytes;
    if (this.#passedBytes > (this.#usedBytes > this.#criticalBytes ? passedBytesMax / 4 : passedBytesMax)) {
      this.#passedBytes = 0;
      this.#measure();
      if (this.#isFull) this.#collect(this.#ports.clock.monotonicMs());
    }
    this.#checkFull();
  }

  /** Returns whether a new request may start now. One that is able to wait must queue behind those already waiting. */
  #isNext(request: RequestHead): boolean {
    return (this.#waiting.length === 0 || !this.#mayWait(request)) && this.#mayTake();
  }

  #mayWait(request: RequestHead, arriving = 0): boolean {
    // A burst arrives before the next measurement, so it has to be smaller once memory is critical.
    const countMax = this.#usedBytes > this.#criticalBytes && arriving > 0 ? waitingMax / 4 : waitingMax;
    if (this.#waiting.length + arriving >= countMax) return false;
    if (!hasLargeBody(request)) return true;
    const large = this.#waiting.filter(({ isLarge }) => isLarge);
    return large.length < largeWaitingMax && large.every(({ credentials }) => credentials !== credentialsOf(request));
  }

  #wait(request: RequestHead, take: WaitingRequest["take"]): Promise<Response> {
    return new Promise((answer) => {
      const endMs = this.#ports.clock.monotonicMs() + waitMsMax;
      this.#waiting.push({ endMs, credentials: credentialsOf(request), isLarge: hasLargeBody(request), take, answer });
      this.#checkSoon();
    });
  }

  #checkSoon(): void {
    if (this.#isCheckScheduled) return;
    this.#isCheckScheduled = true;
    this.#ports.timers.after(checkIntervalMs, () => this.#check());
  }

  /** Polls memory while requests wait or run, because running ones produce garbage even when no new ones arrive. */
  #check(): void {
    this.#checkFull();
    for (let begun = 0; begun < begunAtOnceMax && this.#settleFirst(); begun++);
    this.#isCheckScheduled = false;
    if (this.#waiting.length + this.#requests > 0) this.#checkSoon();
    // A request whose client has left never arrives.
    else this.#handedOver = 0;
  }

  /**
   * Starts a waiting request if there is memory, or refuses the oldest if it has timed out. Returns false if it did neither. Users take
   * turns, so that one with many slow requests does not starve the others.
   */
  #settleFirst(): boolean {
    const [first] = this.#waiting;
    if (first === undefined) return false;
    const mayTake = this.#mayTake();
    if (!mayTake && this.#ports.clock.monotonicMs() < first.endMs) return false;
    const next = (mayTake && this.#waiting.find(({ credentials }) => credentials !== this.#lastCredentials)) || first;
    this.#waiting.splice(this.#waiting.indexOf(next), 1);
    if (mayTake) this.#lastCredentials = next.credentials;
    next.answer(mayTake ? next.take() : responseOf(refusal));
    return true;
  }

  #mayTake(): boolean {
    const isFull = this.#checkFull();
    return this.#requests === 0 || !isFull;
  }

  #count<T>(answer: T | Promise<T>): T | Promise<T> {
    if (isPromise(answer)) {
      this.#requests++;
      this.#checkSoon();
      answer.then(this.#answered, this.#answered);
    }
    return answer;
  }

  readonly #answered = (): void => {
    this.#requests--;
    this.#settleFirst();
  };

  #checkFull(): boolean {
    const nowMs = this.#ports.clock.monotonicMs();
    if (nowMs - this.#checkedMs < checkIntervalMs) return this.#isFull;
    this.#checkedMs = nowMs;
    this.#measure();
    const isSurging = this.#usedBytes > Math.max(this.#criticalBytes, this.#collectedToBytes + surgeBytes);
    if (isSurging || (this.#isFull && nowMs >= this.#collectFromMs)) this.#collect(nowMs);
    if (this.#isFull && (isSurging || nowMs >= this.#collectInThreadsFromMs)) {
      // On a node with 128 MB, the other threads' garbage is 15 to 20 MB, and the code that earlier requests needed is as much.
      const isStillFull = nowMs - this.#collectInThreadsFromMs < collectIntervalMs;
      const discards = nowMs >= this.#discardFromMs && (isStillFull || this.#usedBytes > this.#criticalBytes);
      garbage.collect(discards ? "everything" : "other threads");
      if (discards) this.#discardFromMs = nowMs + discardIntervalMs;
      this.#collectInThreadsFromMs = nowMs + Math.max(collectIntervalMs, this.#collectionMs);
    }
    return this.#isFull;
  }

  #collect(startMs: number): void {
    garbage.collect("all");
    const endMs = this.#ports.clock.monotonicMs();
    this.#collectionMs = endMs - startMs;
    this.#measure();
    this.#collectedToBytes = this.#usedBytes;
    if (this.#usedBytes > this.#criticalBytes) this.#dropPiling();
    const pauseMs = this.#isFull ? futilePause * this.#collectionMs : 0;
    this.#collectFromMs = endMs + Math.max(collectIntervalMs, pauseMs);
  }

  /** Spares the oldest guest with a backlog, because a download always has one. */
  #dropPiling(): void {
    for (const [peer, isPiling] of this.#sockets) if (isPiling()) peer.terminate();
    let keptBytes = 0;
    for (const guest of this.#guests) {
      if (keptBytes > piledBytesMax.all && guest.unsentBytes > piledBytesMax.each) guest.close();
      else keptBytes += guest.unsentBytes;
    }
  }

  #measure(): void {
    this.#usedBytes = privateBytes(this.#ports.files);
    this.#isFull = this.#usedBytes > this.#fullBytes;
  }
}
