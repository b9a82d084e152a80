import type { ClusterKeys } from "../../auth/mod.ts";
import type {
  Logger,
  PeerCertificate,
  PeerDialOptions,
  PeerListener,
  PeerSocket,
  PeerSocketEvents,
  Peers,
  PeerTls,
  RuntimePorts,
} from "../../ports/mod.ts";
import type { Issued } from "./key-certificates.ts";

/** The name in every node's certificate. It is fixed so that addresses may change. */
export const nodeName = "node.quolite.invalid";

/** Time that peers have after a change of the keys to present a certificate that is still accepted. */
const graceMs = 2000;

interface Connection {
  /** The latest certificate that the peer has presented, on any connection. */
  certificate: PeerCertificate;
  /** Null for an inbound connection. */
  readonly dialled: PeerDialOptions | null;
}

const ignore = (): void => undefined;

/**
 * Connections between nodes that last only as long as the peer holds an accepted cluster key.
 *
 * TLS checks a certificate only in the handshake, but reconnecting after a change of the keys would fail the calls in flight. So a node
 * keeps its connections and makes one more handshake with each peer that it has dialled. Both sides recognize each other by their public
 * keys, which a renewal doesn't change, and apply the new certificate to their older connections.
 */
export class KeyedPeers implements Peers {
  readonly #ports: Pick<RuntimePorts, "peers" | "timers">;
  readonly #keys: ClusterKeys;
  readonly #log: Logger;
  readonly #open = new Map<PeerSocket, Connection>();
  #issued: Issued;

  constructor(ports: Pick<RuntimePorts, "peers" | "timers">, keys: ClusterKeys, issued: Issued, log: Logger) {
    this.#ports = ports;
    this.#keys = keys;
    this.#issued = issued;
    this.#log = log;
  }

  get tls(): PeerTls {
    return { ...this.#issued, verifiesClients: true, commonName: null, trustsAnyServer: false, serverName: nodeName };
  }

  listen(...[options, accept, refused]: Parameters<Peers["listen"]>): Promise<PeerListener> {
    const accepted = (socket: PeerSocket): PeerSocketEvents => {
      const events = this.#tracking(() => socket, accept(socket));
      this.#admit(socket, null);
      return events;
    };
    return this.#ports.peers.listen(options, accepted, (from, reason) => refused(from, this.#explain(reason)));
  }

  dial(...[options, events]: Parameters<Peers["dial"]>): PeerSocket {
    const socket: PeerSocket = this.#ports.peers.dial(options, {
      ...this.#tracking(() => socket, events),
      opened: () => {
        if (this.#admit(socket, options)) events.opened();
      },
    });
    return socket;
  }

  resolve(host: string): Promise<readonly string[]> {
    return this.#ports.peers.resolve(host);
  }

  /** Presents a new certificate to the dialled peers, and after `graceMs` disconnects all peers whose key was removed. */
  renew(issued: Issued): void {
    this.#issued = issued;
    const { tls } = this;
    const dialled = [...this.#open.values()].flatMap((connection) => connection.dialled ?? []);
    const distinct = new Map(dialled.map((to) => [`${to.host} ${to.port}`, to]));
    const events = { opened: ignore, received: ignore, drained: ignore, closed: ignore };
    const probes = [...distinct.values()].map((to) => this.dial({ ...to, tls }, events));
    this.#ports.timers.after(graceMs, () => {
      for (const probe of probes) probe.close();
      // A later change has a grace period of its own.
      const authorities = issued.authorities + this.#issued.authorities;
      for (const [socket, { certificate }] of this.#open) if (!certificate.isSignedBy(authorities)) this.#expel(socket);
    });
  }

  /** Checks the certificate again, because the handshake may have begun, or resumed a session from, before its key was removed. */
  #admit(socket: PeerSocket, dialled: PeerDialOptions | null): boolean {
    const certificate = socket.certificate?.() ?? null;
    if (certificate === null || !certificate.isSignedBy(this.#issued.authorities)) {
      this.#expel(socket);
      return false;
    }
    for (const older of this.#open.values())
      if (older.certificate.publicKey === certificate.publicKey) older.certificate = certificate;
    this.#open.set(socket, { certificate, dialled });
    return true;
  }

  #expel(socket: PeerSocket): void {
    this.#log.log("mux", `connection with ${socket.remoteAddress} closed: its cluster key is no longer accepted`);
    socket.close();
  }

  #tracking(socket: () => PeerSocket, events: PeerSocketEvents): PeerSocketEvents {
    return {
      received: (bytes) => events.received(bytes),
      drained: () => events.drained(),
      closed: (reason, fault) => {
        this.#open.delete(socket());
        events.closed(reason !== null && /tls: |^EOF$/.test(reason) ? this.#explain(reason) : reason, fault);
      },
    };
  }

  #explain(reason: string): string {
    const own = this.#keys.current.map(({ fingerprint }) => fingerprint).join(" and ");
    return `${reason} (the other side may have a different cluster key, or none; this node has ${own})`;
  }
}
