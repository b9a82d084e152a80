import type {
  AcceptGuest,
  DialFault,
  DialHub,
  PeerDialOptions,
  PeerListener,
  PeerSocket,
  PeerSocketEvents,
  Peers,
} from "../../../src/core/ports/mod.ts";
import type { Rng } from "../../support/rng.ts";
import { Connection, type ConnectionEnd } from "./connection.ts";
import type { FrameFaultRates } from "./frame-faults.ts";
import type { Simulation } from "./simulation.ts";
import type { SlowLine } from "./slow-line.ts";
import type { Thread } from "./thread.ts";

/** Properties of the network between machines without faults. */
export interface LinkTempo {
  /** Longest delay in one direction, drawn for each piece of data. */
  readonly delayMs: number;
  readonly bytesPerMs: number;
  /** Bytes that the two systems hold in one direction of a connection. The sender has to keep the rest. */
  readonly bufferBytes: number;
  /** A connection without progress for this long is given up. */
  readonly givesUpMs: number;
  /** Probability that bytes sent at once are received in two pieces. */
  readonly splitChance: number;
}

/** A machine's slow link to all others, behind a NAT. */
interface Site {
  readonly up: SlowLine;
  readonly down: SlowLine;
  /** The NAT forgets a connection that is idle for this long. */
  readonly natIdleMs: number;
}

/** One direction between two machines. */
export interface Link {
  readonly from: string;
  readonly to: string;
  /** The bottleneck on the way. Between two sites, that is the sender's uplink. Null within a LAN. */
  readonly line: SlowLine | null;
  readonly natIdleMs: number;
  /** Number of reasons why the link is blocked. */
  blocks: number;
  /** Factor for the delay. */
  slowness: number;
  /** Data sent before this time arrives at this time, all at once. */
  heldUntilMs: number;
}

/** Times after which a dial is repeated while there is no answer. */
const knocksMs = [1_000, 3_000, 7_000, 15_000, 31_000] as const;

interface Listener {
  readonly place: PeerPlace;
  accept(socket: PeerSocket): PeerSocketEvents;
}

/** A process's place: its machine, and the thread that handles its connections. */
export interface PeerPlace {
  readonly host: string;
  readonly main: Thread;
}

/** All machines and the links between them. A machine's port belongs to one process at a time. */
export class SimulatedNetwork {
  readonly tempo: LinkTempo;
  readonly rng: Rng;
  readonly sim: Simulation;
  /** By host. Must be set before the first connection. */
  readonly sites = new Map<string, Site>();
  readonly #listeners = new Map<string, Listener>();
  /** The HTTP ports, each with its `host:port`. Several threads may share one. */
  readonly #hubs = new Map<Listener, string>();
  readonly #hosts: string[] = [];
  readonly #dark = new Set<string>();
  readonly #links = new Map<string, Link>();
  readonly #connections = new Set<Connection>();
  #losesMessages = false;
  /** Null if no message is lost. */
  frameFaults: FrameFaultRates | null = null;
  /** The longest delay so far. */
  delayMostMs = 0;
  /** The most unsent bytes of one connection so far. */
  unsentMost = 0;
  /** The most connections at a time so far. */
  connectionsMost = 0;

  constructor(sim: Simulation, tempo: LinkTempo) {
    this.sim = sim;
    this.tempo = tempo;
    this.rng = sim.rng("network");
  }

  /** Adds a machine with its host name. */
  addHost(host: string): void {
    this.#hosts.push(host);
  }

  /** Loses, doubles and delays messages from now on. */
  loseMessages(rates: FrameFaultRates): void {
    this.frameFaults = rates;
    this.#losesMessages = true;
  }

  link(from: string, to: string): Link {
    const name = `${from}>${to}`;
    let link = this.#links.get(name);
    if (link === undefined) {
      const line = from === to ? null : (this.sites.get(from)?.up ?? this.sites.get(to)?.down ?? null);
      const natIdleMs = (this.sites.get(from) ?? this.sites.get(to))?.natIdleMs ?? Number.POSITIVE_INFINITY;
      link = { from, to, line, natIdleMs, blocks: 0, slowness: 1, heldUntilMs: 0 };
      this.#links.set(name, link);
    }
    return link;
  }

  block(from: string, to: string): void {
    if (from !== to) this.link(from, to).blocks++;
  }

  unblock(from: string, to: string): void {
    const link = this.link(from, to);
    if (link.blocks === 0 || --link.blocks > 0) return;
    for (const connection of [...this.#connections]) connection.unblocked(link);
  }

  /** Ends all faults between all machines. */
  heal(): void {
    for (const link of this.#links.values()) {
      link.slowness = 1;
      link.heldUntilMs = 0;
      link.blocks = Math.min(link.blocks, 1);
      this.unblock(link.from, link.to);
    }
  }

  /** Cuts a connection, if there is one. Both ends notice, and data in transit arrives in part. */
  cutOne(): boolean {
    const open = [...this.#connections];
    const connection = open[this.rng.below(open.length)];
    connection?.cut("read: connection reset by peer");
    return connection !== undefined;
  }

  /** Lets a machine's NAT forget its connections. They drop all data from now on, and neither end is told. */
  forgetConnections(host: string): void {
    this.sim.line("sim", `network: the NAT of ${host} forgets its connections`);
    for (const connection of this.#connections) {
      const { dialler, acceptor } = connection;
      if (dialler.place?.host === host || acceptor.place?.host === host) connection.isUnmapped = true;
    }
  }

  /** Turns a machine off. It answers nothing, and its connections get no notice. */
  darken(host: string): void {
    this.#dark.add(host);
  }

  /** Turns a machine on. It has no connections. */
  lighten(host: string): void {
    if (!this.#dark.delete(host)) return;
    for (const connection of [...this.#connections]) connection.forgottenAt(host);
  }

  isDark(host: string): boolean {
    return this.#dark.has(host);
  }

  /** Ends a process. If its machine goes on, that closes its connections. */
  ended(place: PeerPlace, losesPower: boolean): void {
    for (const [name, listener] of this.#listeners) if (listener.place === place) this.#listeners.delete(name);
    for (const hub of this.#hubs.keys()) if (hub.place === place) this.#hubs.delete(hub);
    for (const connection of [...this.#connections]) connection.endedAt(place, losesPower);
  }

  peersOf(place: PeerPlace): Peers {
    return {
      listen: (options, accept) =>
        new Promise((resolve, reject) => {
          const name = `${place.host}:${options.port}`;
          place.main.at(this.sim.nowMs, () => {
            if (this.#listeners.has(name)) {
              reject(new Error(`listen tcp ${options.host}:${options.port}: bind: address already in use`));
              return;
            }
            const listener = { place, accept };
            this.#listeners.set(name, listener);
            const close = (): void => {
              if (this.#listeners.get(name) === listener) this.#listeners.delete(name);
            };
            resolve({ port: options.port, renewTls: () => {}, close } satisfies PeerListener);
          });
        }),
      dial: (options, events) => {
        const socket = this.#dial(place, options, events, (name) => this.#listeners.get(name));
        if (this.#losesMessages) socket.loseMessages();
        return socket;
      },
      resolve: async (host) => {
        const number = this.#numberOf(host, place);
        if (number < 0) throw new Error(`lookup ${host}: no such host`);
        return [addressOf(number)];
      },
    };
  }

  /** Accepts guests on an HTTP port. Returns a function that stops that, and closes their connections. */
  listenForGuests(place: PeerPlace, port: number, accept: AcceptGuest): () => void {
    const hub = { place, accept };
    this.#hubs.set(hub, `${place.host}:${port}`);
    return () => {
      this.#hubs.delete(hub);
      for (const { acceptor } of [...this.#connections]) if (acceptor.place === place) acceptor.close();
    };
  }

  /** The connection carries the bytes without HTTP, TLS and WebSocket frames. */
  dialHubOf(place: PeerPlace): DialHub {
    return ({ url, timeoutMs }, events) => {
      const { hostname: host, port, protocol } = new URL(url);
      const options = { host, port: Number(port || (protocol === "wss:" ? 443 : 80)), timeoutMs, tls: null };
      const hubAt = (name: string): Listener | undefined => {
        const hubs = [...this.#hubs.keys()].filter((hub) => this.#hubs.get(hub) === name);
        return hubs[this.rng.below(hubs.length)];
      };
      return this.#dial(place, options, events, hubAt, true);
    };
  }

  /** Called only by `Connection`. */
  closed(connection: Connection): void {
    this.#connections.delete(connection);
  }

  /** Returns the delay of data on this link, without the time for its length. */
  delay(link: Link): number {
    const local = link.from === link.to ? 0.01 : 1;
    return this.tempo.delayMs * link.slowness * local * this.rng.random() + (link.line?.delayMs(this.sim.nowMs) ?? 0);
  }

  /** Returns the number of the machine with this name, or -1. */
  #numberOf(name: string, place: PeerPlace): number {
    if (name === "localhost") return this.#hosts.indexOf(place.host);
    return this.#hosts.findIndex((host, at) => host === name || addressOf(at) === name);
  }

  #dial(
    place: PeerPlace,
    options: PeerDialOptions,
    events: PeerSocketEvents & { opened(): void },
    listenerAt: (name: string) => Listener | undefined,
    isWebSocket = false,
  ): ConnectionEnd {
    const { sim } = this;
    const { host, port, timeoutMs } = options;
    const number = this.#numberOf(host, place);
    const target = this.#hosts[number] ?? host;
    const connection = new Connection(this, place, `${addressOf(number)}:${port}`, events);
    connection.isWebSocket = isWebSocket;
    const socket = connection.dialler;
    const fail = (reason: string, fault: DialFault = "unreached"): void => {
      if (!connection.isOpened) socket.fail(reason, fault);
    };
    if (number < 0) {
      place.main.at(sim.nowMs, () => fail(`dial tcp: lookup ${host}: no such host`));
      return socket;
    }
    place.main.at(sim.nowMs + timeoutMs, () => fail(`dial tcp ${host}:${port}: i/o timeout`));
    const there = this.link(place.host, target);
    const back = this.link(target, place.host);
    const arriveMs = (link: Link, fromMs: number): number => Math.max(fromMs + this.delay(link), link.heldUntilMs);
    const startMs = sim.nowMs;
    const knock = (times: number): void => {
      if (socket.isOver || place.main.isDead) return;
      if (there.blocks > 0 || back.blocks > 0 || this.isDark(target)) {
        const againMs = knocksMs[times] ?? timeoutMs;
        if (againMs < timeoutMs) sim.at(arriveMs(there, startMs + againMs), () => knock(times + 1));
        return;
      }
      const answerAtMs = arriveMs(back, sim.nowMs);
      const listener = listenerAt(`${target}:${port}`);
      if (listener === undefined) {
        place.main.at(answerAtMs, () => fail(`dial tcp ${host}:${port}: connect: connection refused`, "no-listener"));
        return;
      }
      this.#connections.add(connection);
      this.connectionsMost = Math.max(this.connectionsMost, this.#connections.size);
      const from = addressOf(this.#hosts.indexOf(place.host));
      connection.open(listener.place, `${from}:${this.rng.within(32_768, 60_999)}`, answerAtMs, () => events.opened());
      const { acceptor } = connection;
      listener.place.main.at(sim.nowMs, () => {
        if (!acceptor.isOver) acceptor.listen(listener.accept(acceptor));
      });
    };
    // A slow link is in the open, where TLS takes one more round trip.
    const tlsMs = there.line === null ? 0 : this.delay(there) + this.delay(back);
    sim.at(arriveMs(there, startMs + tlsMs), () => knock(0));
    return socket;
  }
}

const addressOf = (number: number): string => `10.0.0.${number + 1}`;

/** A fast network without faults. */
export const lan = { delayMs: 0.5, bytesPerMs: 100_000, bufferBytes: 4 << 20, givesUpMs: 900_000, splitChance: 0 };
