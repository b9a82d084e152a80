import { EventEmitter } from "node:events";
import { connect, type ServerOpts } from "node:net";
import { isError } from "../../core/base/mod.ts";
import type { Tcp, TcpServer, TcpSocket } from "../shared/mod.ts";

type Native = Bun.Socket<BunSocket>;

/** Closes a connection gracefully, whereas `terminate` resets it. The method is missing from Bun's types. */
const close = (native: Native): void => {
  if ("close" in native && typeof native.close === "function") native.close();
};

const ignore = (): void => undefined;

/** A native socket of Bun, with the events of `node:net`. */
class BunSocket extends EventEmitter implements TcpSocket {
  bytesRead = 0;
  /** The bytes that the kernel has accepted. */
  bytesWritten = 0;
  readableEnded = false;
  writableLength = 0;
  remoteAddress?: string;
  remotePort?: number;
  localAddress?: string;
  localPort?: number;
  readonly #options: ServerOpts;
  #native: Native | null = null;
  /** Data that the kernel hasn't accepted yet. `from` is the offset of the first unsent byte. */
  readonly #unsent: { readonly bytes: Uint8Array<ArrayBuffer>; from: number; readonly written: () => void }[] = [];
  #state: "open" | "destroyed" | "closed" = "open";
  /** What to close once all data is sent. */
  #closing: "nothing" | "sending" | "all" = "nothing";

  constructor(options: ServerOpts) {
    super();
    this.#options = options;
  }

  get destroyed(): boolean {
    return this.#state !== "open";
  }

  write(bytes: Uint8Array<ArrayBuffer>, written = ignore): void {
    if (this.#state !== "open" || this.#closing !== "nothing") return;
    const from = this.#unsent.length > 0 ? 0 : this.#send(bytes, 0);
    if (from === bytes.length) {
      written();
      return;
    }
    this.#unsent.push({ bytes, from, written });
    this.writableLength += bytes.length - from;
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
    if (this.#state !== "open") return;
    this.#state = "destroyed";
    if (this.#native !== null) close(this.#native);
    setImmediate(() => this.#end());
  }

  opened(native: Native): void {
    if (this.#state !== "open") {
      close(native);
      return;
    }
    this.#native = native;
    const { remoteAddress, remotePort, localAddress, localPort } = native;
    Object.assign(this, { remoteAddress, remotePort, localAddress, localPort });
    const { noDelay, keepAlive, keepAliveInitialDelay } = this.#options;
    native.setNoDelay(noDelay);
    native.setKeepAlive(keepAlive, keepAliveInitialDelay);
    this.emit("connect");
  }

  /** Called when the kernel accepts data again. */
  drained(): void {
    for (let first = this.#unsent[0]; first !== undefined; first = this.#unsent[0]) {
      const sent = this.#send(first.bytes, first.from);
      first.from += sent;
      this.writableLength -= sent;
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

  /** Called when the peer has half-closed the connection. */
  ended(): void {
    this.readableEnded = true;
    this.emit("end");
    this.#closeIfSent();
  }

  /** Called by Bun when a connect has failed or the connection is closed. */
  closed(error: Error | undefined): void {
    // Bun also calls this within `close`.
    if (this.#state !== "open") return;
    if (error !== undefined) this.emit("error", error);
    this.#end();
  }

  /** Returns the number of bytes that the kernel has accepted. */
  #send(bytes: Uint8Array<ArrayBuffer>, from: number): number {
    const sent = Math.max(this.#native?.write(bytes, from, bytes.length - from) ?? 0, 0);
    this.bytesWritten += sent;
    return sent;
  }

  #closeIfSent(): void {
    if (this.#closing === "nothing" || this.#unsent.length > 0) return;
    if (this.#closing === "all" || this.readableEnded) this.destroy();
    else this.#native?.shutdown();
  }

  #end(): void {
    if (this.#state === "closed") return;
    this.#state = "closed";
    this.#unsent.length = 0;
    this.writableLength = 0;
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

class BunServer extends EventEmitter implements TcpServer {
  maxConnections = Number.POSITIVE_INFINITY;
  readonly #options: ServerOpts;
  readonly #accept: (socket: TcpSocket) => void;
  #listener: Bun.TCPSocketListener<BunSocket> | null = null;
  #connections = 0;

  constructor(options: ServerOpts, accept: (socket: TcpSocket) => void) {
    super();
    this.#options = options;
    this.#accept = accept;
  }

  listen({ host, port, reusePort = false }: Parameters<TcpServer["listen"]>[0], opened: () => void): void {
    const open = (native: Native): void => this.#opened(native);
    try {
      const options = { hostname: host, port, reusePort, allowHalfOpen: this.#options.allowHalfOpen === true };
      this.#listener = Bun.listen<BunSocket>({ ...options, socket: { ...handlers, open } });
    } catch (error) {
      // Bun's error has no code if the machine doesn't support the address family.
      const isCoded = !isError(error) || "code" in error;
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

/** The addresses that Bun is still connecting to although the attempt was abandoned. */
const abandoned = new Set<string>();

/**
 * Connections without TLS over Bun's native sockets. With Bun's `node:net`, a leader of three nodes takes about twice the processor
 * time for a short read over HTTP.
 */
export const tcp: Tcp = {
  createServer: (options, accept) => new BunServer(options, accept),
  connect(to) {
    const { host, port, ...options } = to;
    const address = `${host} ${port}`;
    // The kernel tries for two minutes to reach a missing machine, with one descriptor for each attempt. Only `node:net` can cancel an
    // attempt.
    if (abandoned.has(address)) return connect(to);
    const socket = new BunSocket(options);
    const abandon = (): void => void abandoned.add(address);
    socket.on("close", abandon);
    Bun.connect({ hostname: host, port, data: socket, socket: handlers })
      .catch((error) => socket.closed(error))
      .finally(() => {
        socket.off("close", abandon);
        abandoned.delete(address);
      });
    return socket;
  },
};
