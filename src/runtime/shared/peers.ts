import { messageOf } from "../../core/base/mod.ts";
import {
  type DialFault,
  type DialHub,
  listenOn,
  type PeerDialOptions,
  type PeerListener,
  type PeerListenOptions,
  type PeerSocket,
  type PeerSocketEvents,
  type Peers,
} from "../../core/ports/mod.ts";
import { timers } from "./clock.ts";
import { addressText, lookupMessage } from "./network-errors.ts";
import { PeerDial } from "./peer-dial.ts";
import { type ByteStream, NetPeerSocket } from "./peer-socket.ts";
import {
  createTcpServer,
  listen,
  lookup,
  lookupFirst,
  net,
  type SocketQuirks,
  type TcpSocket,
  tcpOptions,
  withoutBrackets,
} from "./sockets.ts";
import { TlsGate } from "./tls.ts";

/** For two round trips, each of which may wait in the full buffer of a slow link. */
const handshakeTimeoutMs = 30_000;

/** Far more than a cluster needs. Connections count during their TLS handshake, too. */
const connectionsMax = 1024;
const backlog = 512;

/** The port `Peers` over `node:net` and `node:tls`. */
export class NetPeers implements Peers {
  readonly #quirks: SocketQuirks;

  constructor(quirks: SocketQuirks) {
    this.#quirks = quirks;
  }

  listen(
    options: PeerListenOptions,
    accept: (socket: PeerSocket) => PeerSocketEvents,
    refused: (remoteAddress: string, reason: string) => void,
  ): Promise<PeerListener> {
    const accepted = (socket: TcpSocket): void => {
      const peer = new NetPeerSocket(this.#quirks, addressText(socket.remoteAddress, socket.remotePort));
      peer.attach(socket);
      peer.setEvents(accept(peer));
    };
    return listenOn(options, lookupFirst, async (host): Promise<PeerListener> => {
      const gate =
        options.tls && new TlsGate(this.#quirks, options.tls, [], { secured: accepted, refused }, handshakeTimeoutMs);
      const server = gate?.server ?? createTcpServer(this.#quirks, tcpOptions, accepted);
      server.maxConnections = connectionsMax;
      return {
        port: await listen(server, { host, port: options.port, backlog }),
        renewTls: (renewed) => gate?.renew(renewed),
        close: () => void (gate ?? server).close(),
      };
    });
  }

  dial(options: PeerDialOptions, events: PeerSocketEvents & { opened(): void }): PeerSocket {
    return new PeerDial(this.#quirks, (host) => this.resolve(host), options, events).socket;
  }

  async resolve(host: string): Promise<readonly string[]> {
    const name = withoutBrackets(host);
    if (name === "" || name === "localhost") return ["127.0.0.1", "::1"];
    if (net().isIP(name) !== 0) return [name];
    try {
      return await lookup(name);
    } catch (error) {
      throw new Error(lookupMessage(host, error), { cause: error });
    }
  }
}

/** Returns the port `DialHub`, whose code is loaded for the first connection. */
export const createDialHub =
  (quirks: SocketQuirks): DialHub =>
  (options, events) => {
    const closing = new AbortController();
    const socket = new NetPeerSocket(quirks, URL.parse(options.url)?.host ?? "", () => {
      closing.abort();
      timers.soon(() => socket.end(null));
    });
    socket.setEvents(events);
    const failed = (reason: string, fault?: DialFault): void => timers.soon(() => socket.end(reason, fault));
    const opened = (stream: ByteStream): void => {
      socket.attachWebSocket(stream);
      events.opened();
    };
    import("./hub-dial.ts")
      .then(({ openHubStream }) => {
        if (!closing.signal.aborted) closing.signal.onabort = openHubStream(quirks, options, { opened, failed });
      })
      .catch((error) => failed(messageOf(error)));
    return socket;
  };
