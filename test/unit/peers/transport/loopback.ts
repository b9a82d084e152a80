/** Machines in memory, with a clock that the test moves. Connections cut, delay or lose their bytes. */
import { Prng } from "../../../../src/core/base/mod.ts";
import type { Clock, DialFault, PeerSocket, PeerSocketEvents, Peers, Timers } from "../../../../src/core/ports/mod.ts";

interface Due {
  readonly atMs: number;
  readonly order: number;
  readonly run: () => void;
}

/** Lets pending promise callbacks run. */
const settle = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

/** Behaviour of all connections. A test may change it at any time. */
export interface Conduct {
  latencyMs: number;
  /** Sent bytes wait at the sender. */
  stalled: boolean;
  /** Sent bytes are lost, and so is the end of a connection. */
  silent: boolean;
}

type Accept = (socket: PeerSocket) => PeerSocketEvents;

export class Loopback {
  nowMs = 1000;
  readonly conduct: Conduct = { latencyMs: 1, stalled: false, silent: false };
  /** Largest chunk in which bytes arrive. */
  pieceBytesMax = Number.POSITIVE_INFINITY;
  /** The speed of each connection. */
  bytesPerMs = Number.POSITIVE_INFINITY;
  /** Open connections, the oldest first. */
  readonly pairs: Pair[] = [];
  readonly prng: Prng;
  readonly #listeners = new Map<string, Accept>();
  readonly #due: Due[] = [];
  #order = 0;

  constructor(seed = 1) {
    this.prng = new Prng(seed);
  }

  readonly clock: Clock = { nowMs: () => this.nowMs, monotonicMs: () => this.nowMs };

  readonly timers: Timers = {
    after: (delayMs, run) => {
      const due = this.later(delayMs, run);
      return () => {
        const at = this.#due.indexOf(due);
        if (at >= 0) this.#due.splice(at, 1);
      };
    },
    soon: (run) => {
      this.later(0, run);
    },
  };

  /** Returns the port of one machine. Others dial the `host:port` on which it listens. */
  peers(): Peers {
    return {
      listen: async ({ host, port }, accept) => {
        const address = `${host}:${port}`;
        this.#listeners.set(address, accept);
        return { port, renewTls: () => {}, close: () => this.#listeners.delete(address) };
      },
      dial: ({ host, port, timeoutMs }, events) => {
        const address = `${host}:${port}`;
        const pair = new Pair(this, address, events);
        this.later(this.conduct.latencyMs, () => {
          if (this.conduct.silent) {
            this.later(timeoutMs, () => pair.dialler.finish(`dial tcp ${address}: i/o timeout`));
            return;
          }
          const accept = this.#listeners.get(address);
          if (accept === undefined)
            pair.dialler.finish(`dial tcp ${address}: connect: connection refused`, "no-listener");
          else if (!pair.dialler.isOver) {
            this.pairs.push(pair);
            pair.acceptor.events = accept(pair.acceptor);
            events.opened();
          }
        });
        return pair.dialler;
      },
      resolve: async (host) => [host],
    };
  }

  /** Lets a program that is not a node listen at an address. */
  listen(address: string, accept: Accept): void {
    this.#listeners.set(address, accept);
  }

  later(delayMs: number, run: () => void): Due {
    const due = { atMs: this.nowMs + delayMs, order: this.#order++, run };
    let at = this.#due.length;
    while (at > 0 && (this.#due[at - 1]?.atMs ?? 0) > due.atMs) at--;
    this.#due.splice(at, 0, due);
    return due;
  }

  /** Moves the clock, and runs what is due meanwhile. */
  async run(forMs: number): Promise<void> {
    const untilMs = this.nowMs + forMs;
    await settle();
    for (;;) {
      const [next] = this.#due;
      if (next === undefined || next.atMs > untilMs) break;
      this.#due.shift();
      this.nowMs = next.atMs;
      next.run();
      if (this.#due[0]?.atMs !== this.nowMs) await settle();
    }
    this.nowMs = untilMs;
  }
}

/** Both ends of a connection. */
export class Pair {
  readonly address: string;
  readonly dialler: LoopbackSocket;
  readonly acceptor: LoopbackSocket;

  constructor(harness: Loopback, address: string, dialler: PeerSocketEvents) {
    this.address = address;
    this.dialler = new LoopbackSocket(harness, this, "dialler");
    this.acceptor = new LoopbackSocket(harness, this, "acceptor");
    this.dialler.events = dialler;
  }

  other(socket: LoopbackSocket): LoopbackSocket {
    return socket === this.dialler ? this.acceptor : this.dialler;
  }

  /** Breaks the connection at both ends. */
  cut(reason = "connection reset by peer"): void {
    this.dialler.finish(reason);
    this.acceptor.finish(reason);
  }
}

class LoopbackSocket implements PeerSocket {
  readonly remoteAddress: string;
  events: PeerSocketEvents | null = null;
  isOver = false;
  unsentBytes = 0;
  readonly #harness: Loopback;
  readonly #pair: Pair;
  readonly #queue: Uint8Array<ArrayBuffer>[] = [];
  /** Time at which the last chunk arrives. Later chunks never overtake it. */
  #arrivesAtMs = 0;

  constructor(harness: Loopback, pair: Pair, end: string) {
    this.#harness = harness;
    this.#pair = pair;
    this.remoteAddress = `${end} of ${pair.address}`;
  }

  send(bytes: Uint8Array<ArrayBuffer>): void {
    if (this.isOver) return;
    this.#queue.push(bytes);
    this.unsentBytes += bytes.length;
    if (this.#harness.conduct.stalled) this.#harness.later(1, () => this.#take());
    else this.#take();
  }

  pause(): void {
    throw new Error("nobody pauses");
  }

  close(): void {
    this.finish(null);
    if (!this.#harness.conduct.silent) this.#deliver(() => this.#pair.other(this).finish(null));
  }

  finish(reason: string | null, fault?: DialFault): void {
    if (this.isOver) return;
    this.isOver = true;
    const at = this.#harness.pairs.indexOf(this.#pair);
    if (at >= 0) this.#harness.pairs.splice(at, 1);
    this.events?.closed(reason, fault);
  }

  #take(): void {
    if (this.isOver) return;
    if (this.#harness.conduct.stalled) {
      this.#harness.later(1, () => this.#take());
      return;
    }
    const hadBytes = this.unsentBytes > 0;
    for (const bytes of this.#queue.splice(0)) {
      this.unsentBytes -= bytes.length;
      if (this.#harness.conduct.silent) continue;
      for (let at = 0; at < bytes.length;) {
        const most = Math.min(this.#harness.pieceBytesMax, bytes.length - at);
        const size = most === bytes.length ? most : 1 + Math.floor(this.#harness.prng.below(most));
        const piece = bytes.slice(at, at + size);
        this.#deliver(() => {
          const other = this.#pair.other(this);
          if (!other.isOver) other.events?.received(piece);
        }, size);
        at += size;
      }
    }
    if (hadBytes) {
      this.#harness.later(0, () => {
        if (this.unsentBytes === 0 && !this.isOver) this.events?.drained();
      });
    }
  }

  #deliver(run: () => void, bytes = 0): void {
    this.#arrivesAtMs = Math.max(this.#arrivesAtMs, this.#harness.nowMs + this.#harness.conduct.latencyMs);
    this.#arrivesAtMs += bytes / this.#harness.bytesPerMs;
    this.#harness.later(this.#arrivesAtMs - this.#harness.nowMs, run);
  }
}
