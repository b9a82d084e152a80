import { connect, createServer, type Server, type Socket } from "node:net";
import type { Hasher } from "../../../src/core/base/mod.ts";
import {
  decodeHello,
  FrameReader,
  helloBytesMax,
  matchPreamble,
  preamble,
  unpackHead,
} from "../../../src/core/peers/wire/mod.ts";
import type { Rng } from "../../support/rng.ts";

/** The state of a link from one node to another. */
export interface Road {
  /** Whether bytes wait, as on a TCP connection whose packets are lost. */
  readonly isBlocked: boolean;
  readonly delayMs: number;
  /** Bandwidth. Infinity means no limit. */
  readonly bytesPerMs: number;
  /** Probability for each chunk that it is sent again, which takes a while. */
  readonly lossChance: number;
  /** Probability for each chunk that the connection breaks. */
  readonly breakChance: number;
}

export const openRoad: Road = {
  isBlocked: false,
  delayMs: 0,
  bytesPerMs: Number.POSITIVE_INFINITY,
  lossChance: 0,
  breakChance: 0,
};

const heldBytesMax = 1024 * 1024;

/**
 * The network between nodes. Each node is reached through a port of this proxy, which reads the sender from its
 * handshake.
 */
export class PeerProxies {
  readonly #hasher: Hasher;
  readonly #rng: Rng;
  readonly #servers: Server[] = [];
  readonly #roads = new Map<string, Road>();
  readonly #connections = new Set<ProxiedConnection>();

  constructor(hasher: Hasher, rng: Rng) {
    this.#hasher = hasher;
    this.#rng = rng;
  }

  /** Forwards connections from `port` to `targetPort` of `node`. */
  async listen(node: string, port: number, targetPort: number): Promise<void> {
    const server = createServer({ noDelay: true }, (socket) => {
      const connection = new ProxiedConnection(this, this.#hasher, socket, node, targetPort, () =>
        this.#connections.delete(connection),
      );
      this.#connections.add(connection);
    });
    this.#servers.push(server);
    await new Promise<void>((resolve, reject) => {
      server.once("error", reject);
      server.listen(port, "127.0.0.1", resolve);
    });
  }

  get rng(): Rng {
    return this.#rng;
  }

  road(from: string, to: string): Road {
    return this.#roads.get(`${from} ${to}`) ?? openRoad;
  }

  /** Changes a link at once, also for bytes that are already waiting. */
  setRoad(from: string, to: string, road: Road): void {
    this.#roads.set(`${from} ${to}`, road);
    for (const connection of this.#connections) connection.pump();
  }

  /** Opens all links. With `breaks`, connections between nodes that could not communicate are closed. */
  heal(breaks: boolean): void {
    const hurt = new Set([...this.#roads].filter(([, road]) => road.isBlocked).map(([pair]) => pair));
    this.#roads.clear();
    for (const connection of this.#connections) {
      const { from, to } = connection;
      if (breaks && (hurt.has(`${from} ${to}`) || hurt.has(`${to} ${from}`))) connection.destroy();
      else connection.pump();
    }
  }

  close(): void {
    for (const server of this.#servers) server.close();
    for (const connection of this.#connections) connection.destroy();
  }
}

/** One connection from a node (`from`) to another. */
class ProxiedConnection {
  readonly to: string;
  /** Known after its handshake. */
  from = "?";
  readonly #hasher: Hasher;
  readonly #near: Socket;
  readonly #targetPort: number;
  readonly #closed: () => void;
  #far: Socket | null = null;
  #greeting: Uint8Array[] | null = [];
  readonly #there: Flow;
  readonly #back: Flow;

  constructor(proxies: PeerProxies, hasher: Hasher, near: Socket, to: string, targetPort: number, closed: () => void) {
    this.#hasher = hasher;
    this.#near = near;
    this.to = to;
    this.#targetPort = targetPort;
    this.#closed = closed;
    const { rng } = proxies;
    const broken = (): void => this.destroy();
    this.#there = new Flow(
      rng,
      near,
      () => proxies.road(this.from, to),
      () => this.#dial(),
      broken,
    );
    this.#back = new Flow(
      rng,
      null,
      () => proxies.road(to, this.from),
      () => near,
      broken,
    );
    near.on("data", (bytes: Buffer) => this.#heard(bytes));
    near.on("close", () => this.#there.end());
    near.on("error", () => {});
  }

  pump(): void {
    this.#there.pump();
    this.#back.pump();
  }

  destroy(): void {
    this.#near.destroy();
    this.#far?.destroy();
    this.#there.stop();
    this.#back.stop();
    this.#closed();
  }

  #heard(bytes: Uint8Array): void {
    if (this.#greeting === null) {
      this.#there.take(bytes);
      return;
    }
    this.#greeting.push(bytes);
    const name = senderOf(Buffer.concat(this.#greeting), this.#hasher);
    if (name === null) return;
    this.from = name;
    const chunks = this.#greeting;
    this.#greeting = null;
    for (const chunk of chunks) this.#there.take(chunk);
  }

  #dial(): Socket {
    if (this.#far !== null) return this.#far;
    const far = connect({ host: "127.0.0.1", port: this.#targetPort, noDelay: true });
    this.#far = far;
    this.#back.source = far;
    far.on("data", (bytes: Buffer) => this.#back.take(bytes));
    far.on("close", () => this.#back.end());
    far.on("error", () => {});
    return far;
  }
}

/**
 * Returns the sender's name from the first bytes of a connection. "?" means that they are not a node's, null that more
 * must come.
 */
function senderOf(bytes: Uint8Array, hasher: Hasher): string | null {
  const seen = matchPreamble(0, bytes);
  if (seen === null) return "?";
  if (seen < preamble.length) return null;
  const reader = new FrameReader(hasher, helloBytesMax);
  reader.feed(bytes.subarray(preamble.length));
  const frame = reader.next();
  if (frame === null) return reader.fault === null ? null : "?";
  const head = unpackHead(frame.head);
  const hello = head.ok ? decodeHello(head.value) : null;
  return hello?.ok === true ? hello.value.from.id : "?";
}

interface Held {
  readonly bytes: Uint8Array;
  readonly dueMs: number;
}

/** The bytes in one direction of a connection. */
class Flow {
  source: Socket | null;
  readonly #rng: Rng;
  readonly #road: () => Road;
  readonly #target: () => Socket;
  readonly #broken: () => void;
  readonly #held: Held[] = [];
  #heldBytes = 0;
  #lastDueMs = 0;
  #timer: NodeJS.Timeout | null = null;
  #hasEnded = false;
  #isStopped = false;

  constructor(rng: Rng, source: Socket | null, road: () => Road, target: () => Socket, broken: () => void) {
    this.#rng = rng;
    this.source = source;
    this.#road = road;
    this.#target = target;
    this.#broken = broken;
  }

  take(bytes: Uint8Array): void {
    const { delayMs, bytesPerMs, lossChance, breakChance } = this.#road();
    if (breakChance > 0 && this.#rng.chance(breakChance)) {
      this.#broken();
      return;
    }
    const repeatMs = lossChance > 0 && this.#rng.chance(lossChance) ? this.#rng.within(200, 1_000) : 0;
    const nowMs = performance.now();
    this.#lastDueMs = Math.max(nowMs + delayMs + repeatMs, this.#lastDueMs) + bytes.length / bytesPerMs;
    this.#held.push({ bytes, dueMs: this.#lastDueMs });
    this.#heldBytes += bytes.length;
    if (this.#heldBytes > heldBytesMax) this.source?.pause();
    this.pump();
  }

  /** Closes the connection after all bytes have been forwarded, because the sender has closed it. */
  end(): void {
    this.#hasEnded = true;
    this.pump();
  }

  stop(): void {
    this.#isStopped = true;
    if (this.#timer !== null) clearTimeout(this.#timer);
  }

  pump(): void {
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timer = null;
    if (this.#isStopped || this.#road().isBlocked) return;
    for (let first = this.#held[0]; first !== undefined; first = this.#held[0]) {
      const waitMs = first.dueMs - performance.now();
      if (waitMs > 0.5) {
        this.#timer = setTimeout(() => this.pump(), waitMs);
        return;
      }
      this.#held.shift();
      this.#heldBytes -= first.bytes.length;
      this.#target().write(first.bytes);
    }
    if (this.#heldBytes < heldBytesMax / 2) this.source?.resume();
    if (this.#hasEnded) this.#broken();
  }
}
