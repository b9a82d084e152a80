import type { ServerTls } from "../../core/ports/mod.ts";
import { type PeerCalls, type TlsServer, type TlsSocket, tcpOptions } from "./node-net.ts";
import { addressText, tlsFault } from "./peer-faults.ts";
import { PeerKeys } from "./peer-keys.ts";

/** Longest time for a TLS handshake. */
const handshakeTimeoutMs = 10_000;

/** Results of handshakes. */
export interface TlsGateEvents {
  secured(socket: TlsSocket): void;
  /** Called after a failed handshake. The connection is closed. */
  refused(remoteAddress: string, reason: string): void;
}

/** Accepts TLS connections and checks the certificates of clients. */
export class TlsGate {
  readonly server: TlsServer;
  readonly #keys: PeerKeys;
  readonly #events: TlsGateEvents;
  readonly #alpn: { readonly ALPNProtocols?: string[] };
  #tls: ServerTls;
  #isClosed = false;

  /** `protocols` are for ALPN, the preferred one first. Throws if certificate and key do not match. */
  constructor(calls: PeerCalls, tls: ServerTls, protocols: readonly string[], events: TlsGateEvents) {
    this.#keys = new PeerKeys(calls);
    this.#events = events;
    this.#tls = tls;
    this.#alpn = protocols.length > 0 ? { ALPNProtocols: [...protocols] } : {};
    const options = {
      ...tcpOptions,
      ...this.#keys.accepting(tls),
      requestCert: tls.verifiesClients,
      rejectUnauthorized: tls.verifiesClients,
      handshakeTimeout: handshakeTimeoutMs,
      ...this.#alpn,
    };
    this.server = calls.tls.createServer(options, (socket) => this.#judge(socket));
    // A failed connection no longer has its remote address.
    const addresses = new WeakMap<object, string>();
    this.server.on("connection", (raw) => {
      addresses.set(raw, addressText(raw.remoteAddress, raw.remotePort));
    });
    this.server.on("tlsClientError", (error, socket) => {
      const below = addresses.get(socket) ?? (socket._parent instanceof Object ? addresses.get(socket._parent) : null);
      events.refused(
        below ?? addressText(socket.remoteAddress, socket.remotePort),
        tlsFault(socket.authorizationError ?? error),
      );
    });
  }

  /**
   * Uses renewed certificates for new connections. Throws if certificate and key do not match, and changes nothing
   * then.
   */
  secure(tls: ServerTls): void {
    // Bun 1.4.0 forgets the protocols unless it gets them again.
    this.server.setSecureContext({ ...this.#keys.accepting(tls), ...this.#alpn });
    this.#tls = tls;
  }

  close(): void {
    this.#isClosed = true;
    this.server.close();
  }

  #judge(socket: TlsSocket): void {
    const reason = this.#isClosed ? "closed" : clientFault(socket, this.#tls);
    if (reason === null) {
      this.#events.secured(socket);
      return;
    }
    socket.on("error", () => undefined);
    if (!this.#isClosed) this.#events.refused(addressText(socket.remoteAddress, socket.remotePort), reason);
    socket.destroy();
  }
}

/** Returns the reason to reject a client after its handshake; null: none. */
function clientFault(socket: TlsSocket, { verifiesClients, commonName }: ServerTls): string | null {
  if (!verifiesClients) return null;
  // The runtime has usually rejected the client already.
  if (!socket.authorized) return tlsFault(socket.authorizationError);
  const names = [socket.getPeerCertificate().subject?.CN ?? []].flat();
  if (commonName === null || names.at(-1) === commonName) return null;
  return `client did not provide any valid certificate that matches CN "${commonName}"`;
}
