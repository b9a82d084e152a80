import { EventEmitter } from "node:events";
import net from "node:net";
import type { PlainHttpCalls } from "../http/mod.ts";
import type { ClientSocket, NetServer, StreamCalls, TcpOptions } from "../shared/mod.ts";

type Native = Bun.Socket<BunSocket>;

/** Closes a connection normally, while `terminate` resets it. The method is missing in Bun's types. */
const close = (native: Native): void => {
  if ("close" in native && typeof native.close === "function") native.close();
};

const ignore = (): void => undefined;

/** A connection of Bun's own API, with the events of `node:net`. */
class BunSocket extends EventEmitter implements ClientSocket {
  bytesRead = 0;
  /** Bytes that the system has accepted. */
  bytesWritten = 0;
  readableEnded = false;
  readonly #options: TcpOptions;
  #native: Native | null = null;
  /** Data that the system has not accepted yet. `from` counts the bytes that were sent. */
  readonly #unsent: { readonly bytes: Uint8Array<ArrayBuffer>; from: number; readonly written: () => void }[] = [];
  #unsentBytes = 0;
  #state: "going" | "destroyed" | "over" = "going";
  /** The part to close once all data is sent. */
  #closing: "nothing" | "sending" | "all" = "nothing";

  constructor(options: TcpOptions) {
    super();
    this.#options = options;
  }

  get remoteAddress(): string | undefined {
    return this.#native?.remoteAddress;
  }

  get remotePort(): number | undefined {
    return this.#native?.remotePort;
  }

  get localAddress(): string | undefined {
    return this.#native?.localAddress;
  }

  get localPort(): number | undefined {
    return this.#native?.localPort;
  }

  get writableLength(): number {
    return this.#unsentBytes;
  }

  get destroyed(): boolean {
    return this.#state !== "going";
  }

  write(bytes: Uint8Array<ArrayBuffer>, written = ignore): void {
    if (this.#state !== "going" || this.#closing !== "nothing") return;
    const from = this.#unsent.length > 0 ? 0 : this.#give(bytes, 0);
    if (from === bytes.length) {
      written();
      return;
    }
    this.#unsent.push({ bytes, from, written });
    this.#unsentBytes += bytes.length - from;
  }

  pause(): void {
    this.#native?.pause();
  }

  resume(): void {
    this.#native?.resume();
  }

  end(text?: string): void {
    if (text !== undefined) this.write(Buffer.from(text));
    if (this.#closing === "nothing") this.#closing = "sending";
    this.#closeIfSent();
  }

  destroySoon(): void {
    this.#closing = "all";
    this.#closeIfSent();
  }

  /** Closes the connection. Bun cannot cancel a connect: see `connect`. */
  destroy(): void {
    if (this.#state !== "going") return;
    this.#state = "destroyed";
    if (this.#native !== null) close(this.#native);
    setImmediate(() => this.#end());
  }

  opened(native: Native): void {
    if (this.#state !== "going") {
      close(native);
      return;
    }
    this.#native = native;
    const { noDelay, keepAlive, keepAliveInitialDelay } = this.#options;
    native.setNoDelay(noDelay);
    native.setKeepAlive(keepAlive, keepAliveInitialDelay);
    this.emit("connect");
  }

  /** Sends more data, since the system accepts it again. */
  drained(): void {
    for (let first = this.#unsent[0]; first !== undefined; first = this.#unsent[0]) {
      const given = this.#give(first.bytes, first.from);
      first.from += given;
      this.#unsentBytes -= given;
      if (first.from < first.bytes.length) return;
      this.#unsent.shift();
      first.written();
    }
    this.#closeIfSent();
  }

  received(bytes: Uint8Array): void {
    this.bytesRead += bytes.length;
    this.emit("data", bytes);
  }

  /** The other side has closed its sending side. */
  ended(): void {
    this.readableEnded = true;
    this.emit("end");
    this.#closeIfSent();
  }

  /** Called by Bun when a connect has failed or the connection is closed. */
  closed(error: Error | undefined): void {
    // Bun also calls this within `close`.
    if (this.#state !== "going") return;
    if (error !== undefined) this.emit("error", error);
    this.#end();
  }

  /** Returns the number of bytes that the system has accepted. */
  #give(bytes: Uint8Array<ArrayBuffer>, from: number): number {
    const given = Math.max(this.#native?.write(bytes, from, bytes.length - from) ?? 0, 0);
    this.bytesWritten += given;
    return given;
  }

  #closeIfSent(): void {
    if (this.#closing === "nothing" || this.#unsent.length > 0) return;
    if (this.#closing === "all" || this.readableEnded) this.destroy();
    else this.#native?.shutdown();
  }

  #end(): void {
    if (this.#state === "over") return;
    this.#state = "over";
    this.#unsent.length = 0;
    this.#unsentBytes = 0;
    this.emit("close");
  }
}

const handlers: Bun.SocketHandler<BunSocket> = {
  binaryType: "uint8array",
  open: (native) => native.data.opened(native),
  data: (native, bytes) => native.data.received(bytes),
  drain: (native) => native.data.drained(),
  end: (native) => native.data.ended(),
  close: (native, error) => native.data.closed(error),
};

type ServerOptions = TcpOptions & { readonly allowHalfOpen?: boolean };

class BunServer extends EventEmitter implements NetServer {
  maxConnections = Number.POSITIVE_INFINITY;
  readonly #options: ServerOptions;
  readonly #accept: (socket: ClientSocket) => void;
  #listener: Bun.TCPSocketListener<BunSocket> | null = null;
  #connections = 0;

  constructor(options: ServerOptions, accept: (socket: ClientSocket) => void) {
    super();
    this.#options = options;
    this.#accept = accept;
  }

  listen({ host, port, reusePort }: Parameters<NetServer["listen"]>[0], opened: () => void): void {
    const open = (native: Native): void => this.#opened(native);
    try {
      // `reusePort` is missing in the types.
      const options = { hostname: host, port, reusePort, allowHalfOpen: this.#options.allowHalfOpen === true };
      this.#listener = Bun.listen<BunSocket>({ ...options, socket: { ...handlers, open } });
    } catch (error) {
      // Bun gives no code if the machine lacks the address's family.
      const isCoded = !(error instanceof Error) || "code" in error;
      this.emit("error", isCoded ? error : Object.assign(error, { code: "EAFNOSUPPORT" }));
      return;
    }
    opened();
  }

  address(): { readonly port: number } | null {
    return this.#listener;
  }

  close(): void {
    this.#listener?.stop();
  }

  #opened(native: Native): void {
    const socket = new BunSocket(this.#options);
    native.data = socket;
    if (this.#connections >= this.maxConnections) {
      socket.destroy();
      socket.opened(native);
      return;
    }
    this.#connections++;
    socket.on("close", () => this.#connections--);
    socket.opened(native);
    this.#accept(socket);
  }
}

/** Addresses that Bun still tries to connect to after the attempt was given up. */
const inVain = new Set<string>();

/**
 * Plain connections between nodes over Bun's own sockets. For single messages, the streams of `node:net` would take a
 * third of the time between request and answer.
 */
export const bunStreams: PlainHttpCalls["net"] & StreamCalls = {
  createServer: (options: ServerOptions, accept: (socket: ClientSocket) => void) => new BunServer(options, accept),
  connect(to) {
    const { host, port, ...options } = to;
    const address = `${host} ${port}`;
    // The system tries for two minutes to reach a missing machine, with an open file for each attempt. `node:net` can
    // cancel one.
    if (inVain.has(address)) return net.connect(to);
    const socket = new BunSocket(options);
    const wasLeft = (): void => void inVain.add(address);
    socket.on("close", wasLeft);
    Bun.connect({ hostname: host, port, data: socket, socket: handlers })
      .catch((error) => socket.closed(error))
      .finally(() => {
        socket.off("close", wasLeft);
        inVain.delete(address);
      });
    return socket;
  },
  isIP: net.isIP,
};
