import { tcpOptions } from "../shared/mod.ts";

/** The system's calls for sockets. They return -1 on failure. */
export interface SocketCalls {
  getsockopt(descriptor: number, level: number, option: number, value: Int32Array, sizeBytes: Uint32Array): number;
  setsockopt(descriptor: number, level: number, option: number, value: Int32Array, sizeBytes: number): number;
  getsockname(descriptor: number, address: Uint8Array, sizeBytes: Uint32Array): number;
  socket(domain: number, type: number, protocol: number): number;
  dup2(from: number, to: number): number;
  close(descriptor: number): number;
  poll(events: Int32Array, count: number, waitMs: number): number;
}

/** Numbers of socket options. */
interface SocketOptions {
  /** The level `SOL_SOCKET`, with the options `SO_ACCEPTCONN` and `SO_KEEPALIVE`. */
  readonly socket: number;
  readonly isListening: number;
  readonly keepAlive: number;
  /** Options of TCP: seconds before the first probe, seconds between probes, number of probes. */
  readonly tcpIdle: number;
  readonly tcpInterval: number;
  readonly tcpCount: number;
}

const tcp = 6;
const optionsOf: Readonly<Record<string, SocketOptions>> = {
  linux: { socket: 1, isListening: 30, keepAlive: 9, tcpIdle: 4, tcpInterval: 5, tcpCount: 6 },
  darwin: { socket: 0xffff, isListening: 2, keepAlive: 8, tcpIdle: 0x10, tcpInterval: 0x101, tcpCount: 0x102 },
};

/** libuv's values, which the connections of `node:net` have. */
const probeIntervalSeconds = 1;
const probesMax = 10;

/** The event `POLLIN` of `poll`. */
const readable = 1;

/** Highest descriptor that a listener can have. */
const descriptorsMax = 65_536;
const addressBytes = 28;
/** The domain `AF_INET` and the type `SOCK_STREAM`. */
const [ipv4, stream] = [2, 1];

/** The listening socket of a server on an old Deno, which does not expose it. */
export class ListeningSocket {
  readonly #calls: SocketCalls;
  readonly #options: SocketOptions;
  readonly #port: number;
  readonly #descriptor: number;

  private constructor(calls: SocketCalls, options: SocketOptions, port: number, descriptor: number) {
    this.#calls = calls;
    this.#options = options;
    this.#port = port;
    this.#descriptor = descriptor;
  }

  /**
   * Finds the socket of a server that has just opened a port, and makes the system probe silent clients. Connections
   * inherit that from the socket. Returns null if there is no such socket.
   */
  static probing(calls: SocketCalls | null, platform: string, port: number): ListeningSocket | null {
    const options = optionsOf[platform];
    if (calls === null || options === undefined) return null;
    for (let descriptor = 0; descriptor < descriptorsMax; descriptor++) {
      const socket = new ListeningSocket(calls, options, port, descriptor);
      // Another address of the machine may have the same port. Its listener is probing already.
      if (!socket.#isOpen || socket.#read(options.keepAlive) !== 0) continue;
      socket.#probe();
      return socket;
    }
    return null;
  }

  /** Whether a client has connected that the server has not accepted yet. */
  get hasArrivals(): boolean {
    return this.#isOpen && this.#calls.poll(Int32Array.of(this.#descriptor, readable), 1, 0) > 0;
  }

  /** Stops listening. Unlike the server's own method, this leaves open connections alone. Returns false on failure. */
  close(): boolean {
    if (!this.#isOpen) return false;
    // The server goes on to own the descriptor, so another socket takes its place.
    const unused = this.#calls.socket(ipv4, stream, 0);
    if (unused < 0) return false;
    const isReplaced = this.#calls.dup2(unused, this.#descriptor) >= 0;
    this.#calls.close(unused);
    return isReplaced;
  }

  /** Whether the descriptor still is this socket's. */
  get #isOpen(): boolean {
    if (this.#read(this.#options.isListening) === 0) return false;
    const address = new Uint8Array(addressBytes);
    this.#calls.getsockname(this.#descriptor, address, Uint32Array.of(addressBytes));
    return new DataView(address.buffer).getUint16(2) === this.#port;
  }

  #probe(): void {
    const { socket, keepAlive, tcpIdle, tcpInterval, tcpCount } = this.#options;
    this.#write(tcp, tcpIdle, tcpOptions.keepAliveInitialDelay / 1000);
    this.#write(tcp, tcpInterval, probeIntervalSeconds);
    this.#write(tcp, tcpCount, probesMax);
    this.#write(socket, keepAlive, 1);
  }

  /** Returns 0 if there is no such socket. */
  #read(option: number): number {
    const value = new Int32Array(1);
    this.#calls.getsockopt(this.#descriptor, this.#options.socket, option, value, Uint32Array.of(value.byteLength));
    return value[0] ?? 0;
  }

  #write(level: number, option: number, value: number): void {
    this.#calls.setsockopt(this.#descriptor, level, option, Int32Array.of(value), Int32Array.BYTES_PER_ELEMENT);
  }
}
