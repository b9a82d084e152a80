/** A site's link to the internet, as TCP proxies on loopback. It passes bytes on unread, so it works with TLS. */
import { once } from "node:events";
import { connect, createServer, type Server, type Socket } from "node:net";
import { freePort } from "./free-port.ts";

export interface LinkShape {
  /** Bits per second toward the site, and away from it. All connections share them. */
  readonly downBitsPerSecond: number;
  readonly upBitsPerSecond: number;
  readonly roundTripMs: number;
  /** The bytes that a connection may have on the link in each direction. They delay all other connections, as in a modem's buffer. */
  readonly bufferBytes: number;
  /** The size of the pieces in which data arrives. The default is 4096. */
  readonly pieceBytes?: number;
}

/** Returns a symmetric link. */
export const linkOf = (bitsPerSecond: number, roundTripMs = 0): LinkShape => ({
  downBitsPerSecond: bitsPerSecond,
  upBitsPerSecond: bitsPerSecond,
  roundTripMs,
  bufferBytes: 256 * 1024,
});

/** One direction of the link, which delivers in the order of sending. */
class Line {
  readonly #queue: { readonly dueMs: number; readonly deliver: () => void }[] = [];
  #freeAtMs = 0;
  #timer: ReturnType<typeof setTimeout> | undefined;

  send(transmissionMs: number, delayMs: number, deliver: () => void): void {
    this.#freeAtMs = Math.max(this.#freeAtMs, performance.now()) + transmissionMs;
    this.#queue.push({ dueMs: this.#freeAtMs + delayMs, deliver });
    if (this.#timer === undefined) this.#deliverDue();
  }

  #deliverDue(): void {
    this.#timer = undefined;
    for (let [next] = this.#queue; next !== undefined; [next] = this.#queue) {
      const waitMs = next.dueMs - performance.now();
      if (waitMs > 0) {
        this.#timer = setTimeout(() => this.#deliverDue(), waitMs).unref();
        return;
      }
      this.#queue.shift();
      next.deliver();
    }
  }
}

type Direction = "down" | "up";
type Side = "site" | "outside";

export class SlowLink {
  /** May change at any time. */
  shape: LinkShape;
  /** The payload that has arrived in both directions, without the headers of TCP and IP. */
  bytes = 0;
  readonly #lines = { down: new Line(), up: new Line() };
  readonly #servers: Server[] = [];
  readonly #sockets = new Set<Socket>();
  readonly #forgotten = new WeakSet<Socket>();
  #isOffline = false;

  constructor(shape = linkOf(Number.POSITIVE_INFINITY)) {
    this.shape = shape;
  }

  /** Returns an address that leads over the link to a port, which is at the site or on the other side. */
  async addressOf(targetPort: number, side: Side): Promise<string> {
    const server = createServer({ noDelay: true, allowHalfOpen: true }, (near) => this.#carry(near, targetPort, side));
    this.#servers.push(server);
    const port = await freePort();
    await once(server.listen(port, "127.0.0.1"), "listening");
    return `127.0.0.1:${port}`;
  }

  /** Makes all open connections drop their data without telling either end, as a NAT does that has forgotten them. */
  forget(): void {
    for (const socket of this.#sockets) this.#forgotten.add(socket);
  }

  /** Forgets the open connections, and those that are made until `goOnline`. */
  goOffline(): void {
    this.#isOffline = true;
    this.forget();
  }

  goOnline(): void {
    this.#isOffline = false;
  }

  /** Closes the open connections at both ends. */
  disconnect(): void {
    for (const socket of this.#sockets) socket.destroy();
  }

  close(): void {
    for (const server of this.#servers) server.close();
    this.disconnect();
  }

  #carry(near: Socket, targetPort: number, side: Side): void {
    this.#track(near);
    if (this.#isOffline) return void near.resume();
    const far = connect({ host: "127.0.0.1", port: targetPort, noDelay: true, allowHalfOpen: true });
    this.#track(far);
    this.#copy(near, far, side === "site" ? "down" : "up");
    this.#copy(far, near, side === "site" ? "up" : "down");
  }

  #track(socket: Socket): void {
    this.#sockets.add(socket);
    socket.on("error", () => undefined).on("close", () => this.#sockets.delete(socket));
  }

  #copy(from: Socket, to: Socket, direction: Direction): void {
    let bytesOnLink = 0;
    const send = (bytes: number, deliver: () => void): void => {
      const transmissionMs = (8000 * bytes) / this.shape[`${direction}BitsPerSecond`];
      this.#lines[direction].send(transmissionMs, this.shape.roundTripMs / 2, () => {
        if (!this.#forgotten.has(to)) deliver();
      });
    };
    const regulate = (): void => {
      if (bytesOnLink + to.writableLength < this.shape.bufferBytes) from.resume();
      else from.pause();
    };
    from.on("data", (data: Buffer) => {
      if (this.#forgotten.has(to)) return;
      bytesOnLink += data.length;
      const { pieceBytes = 4096 } = this.shape;
      for (let at = 0; at < data.length; at += pieceBytes) {
        const piece = data.subarray(at, at + pieceBytes);
        send(piece.length, () => {
          bytesOnLink -= piece.length;
          this.bytes += piece.length;
          to.write(piece, regulate);
        });
      }
      regulate();
    });
    from.on("end", () => send(0, () => to.end()));
    from.on("close", () => send(0, () => to.destroySoon()));
  }
}
