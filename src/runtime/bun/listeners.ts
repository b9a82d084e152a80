import { closeSync, openSync } from "node:fs";
import process from "node:process";
import type { ClientLimits, ClosingTimes } from "../../core/ports/mod.ts";
import { ListeningSocket, type PartingApp, untilParted, type WebSockets } from "../shared/mod.ts";
import { ArrivalSignal } from "./arrival-signal.ts";
import { timers } from "./clock.ts";
import { systemCalls } from "./system-calls.ts";
import type { SocketData } from "./web-sockets.ts";

/** Interval between counts of connections. At most about 2000 arrive in that time. */
const countingIntervalMs = 50;
/** Number of equal counts after which the system reports the next client instead. */
const equalCountsMax = 20;
/** Most files that a node has open besides connections. */
const ownFilesMax = 100;
/** Number of servers without requests that may still have connections. Those of older ones are closed. */
const idleServersMax = 8;

export type Server = Bun.Server<SocketData>;

/**
 * Limits the number of connections. Bun would accept them until the system's limit, and then end the process. At the
 * limit the server stops listening. Once there is room again, another server takes its place.
 */
export class Listeners {
  readonly port: number;
  readonly #app: PartingApp;
  readonly #webSockets: WebSockets;
  readonly #listen: (port: number) => Server;
  readonly #limits: ClientLimits;
  /** The last server listens, unless there are too many connections. */
  #servers: Server[];
  #isListening = true;
  /** The last server's. Null: it could not be found. */
  #socket: ListeningSocket | null = null;
  #arrival: ArrivalSignal | null = null;
  #cancelCount: (() => void) | null = null;
  #openFiles = 0;
  #equalCounts = 0;

  constructor(app: PartingApp, webSockets: WebSockets, listen: (port: number) => Server, limits: ClientLimits) {
    const first = listen(0);
    this.port = first.port ?? 0;
    this.#app = app;
    this.#webSockets = webSockets;
    this.#servers = [first];
    this.#listen = listen;
    this.#limits = limits;
    this.#findSocket();
    this.#countLater();
  }

  /** Closes all servers. `stop` alone would wait for connections that never send a request. */
  async close(times: ClosingTimes): Promise<void> {
    const parting = {
      app: this.#app,
      sharing: this.#limits.sharing,
      underWay: () =>
        this.#servers.reduce((sum, { pendingRequests }) => sum + pendingRequests, this.#webSockets.underWay()),
      hasArrivals: () => this.#isListening && this.#socket?.hasArrivals === true,
      stopListening: () => {
        this.#cancelCount?.();
        this.#arrival?.turnOff();
        if (this.#isListening) this.#stopListening();
      },
      closeIdle: () => {
        for (const server of this.#servers) server.closeIdleConnections();
      },
    };
    this.#webSockets.leave();
    await untilParted(parting, timers, times);
    await Promise.all(this.#servers.map((server) => server.stop(true)));
  }

  /** Counts until the number stays the same, and goes on when a client connects. */
  #countLater(): void {
    this.#cancelCount = timers.after(countingIntervalMs, () => {
      this.#cancelCount = null;
      const before = this.#openFiles;
      this.#openFiles = openFiles();
      this.#limit();
      this.#equalCounts = this.#isListening && this.#openFiles === before ? this.#equalCounts + 1 : 0;
      if (this.#equalCounts === equalCountsMax && this.#arrival?.turnOn() !== true) this.#equalCounts = 0;
      // One more count follows, for clients that connected just before the signal was on.
      if (this.#equalCounts <= equalCountsMax) this.#countLater();
    });
  }

  readonly #arrived = (): void => {
    this.#equalCounts = 0;
    if (this.#cancelCount === null) this.#countLater();
  };

  #limit(): void {
    const isFull = this.#openFiles >= this.#limits.connectionsMax + ownFilesMax;
    if (isFull === !this.#isListening) return;
    if (isFull) {
      this.#isListening = false;
      this.#arrival?.turnOff();
      this.#stopListening();
      return;
    }
    try {
      this.#servers.push(this.#listen(this.port));
      this.#isListening = true;
      this.#findSocket();
      this.#endOldest();
    } catch {
      // The next count tries again.
    }
  }

  /** Leaves open connections alone. The server's own method closes those whose client is about to send a request. */
  #stopListening(): void {
    if (this.#socket?.close() !== true) this.#servers.at(-1)?.stop();
  }

  #findSocket(): void {
    const port = this.#servers.at(-1)?.port ?? 0;
    this.#socket = ListeningSocket.probing(systemCalls, process.platform, port);
    // Only the main thread receives signals.
    if (this.#limits.sharing === undefined)
      this.#arrival = this.#socket && new ArrivalSignal(this.#socket.descriptor, this.#arrived);
  }

  #endOldest(): void {
    const idle = this.#servers.slice(0, -1).filter(({ pendingRequests }) => pendingRequests === 0);
    const ended = new Set(idle.slice(0, -idleServersMax));
    for (const server of ended) server.stop();
    this.#servers = this.#servers.filter((server) => !ended.has(server));
  }
}

/** Estimates the number of open files: the system assigns the lowest free descriptor. */
function openFiles(): number {
  try {
    const lowest = openSync("/dev/null", "r");
    closeSync(lowest);
    return lowest;
  } catch {
    return Number.POSITIVE_INFINITY;
  }
}
