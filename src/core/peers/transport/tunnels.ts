import { isOutboundAddress, type NodeId, sameSecret } from "../../base/mod.ts";
import type { NodeAddress } from "../wire/mod.ts";
import type { LocalNode, Peer } from "./handshake.ts";
import type { PeerConnection } from "./peer-connection.ts";
import { Tunnel, type TunnelOptions } from "./tunnel.ts";
import { type DiallerPorts, TunnelDialler } from "./tunnel-dialler.ts";

interface TunnelsPorts extends Pick<DiallerPorts, "timers" | "dial" | "log">, Pick<TunnelOptions, "accept"> {
  /** The tunnel through which a node was reached has closed. */
  lost(id: NodeId): void;
}

/**
 * A node's open tunnels: to the voters if it is an outbound-only replica, and otherwise from such replicas.
 *
 * Normally each node dials the others, once for its Raft messages and once for its calls, but nobody can dial such a replica. Its address
 * in the configuration (`base/outbound-address.ts`) tells every leader to use the tunnel and to send rare heartbeats, without a new log
 * format. A voter uses a tunnel only if its hello has named the member's data directory ID, which only members know. The replica's own
 * calls, which include the download of a snapshot, use ordinary connections.
 */
export class Tunnels {
  readonly #ports: TunnelsPorts;
  readonly #self: LocalNode;
  readonly #side: TunnelOptions["side"];
  readonly #open = new Set<Tunnel>();
  readonly #diallers = new Map<NodeId, TunnelDialler>();
  /** The outbound-only members, by their addresses. */
  #replicas: ReadonlyMap<string, NodeAddress> = new Map();

  constructor(ports: TunnelsPorts, self: LocalNode) {
    this.#ports = ports;
    this.#self = self;
    this.#side = isOutboundAddress(self.address) ? "replica" : "voter";
  }

  /** Closes the tunnels of removed replicas, which would otherwise take the leader's silence for idleness for up to a minute. */
  setMembers(members: readonly NodeAddress[]): void {
    const earlier = [...this.#replicas.keys()].flatMap((address) => this.fromReplica(address) ?? []);
    const replicas = members.filter(({ address }) => isOutboundAddress(address));
    this.#replicas = new Map(replicas.map((member) => [member.address, member]));
    for (const tunnel of earlier) {
      if (!this.#replicas.has(tunnel.peer.from.address)) tunnel.close("it has been removed from the cluster");
    }
  }

  /** Keeps tunnels to exactly these nodes. */
  keep(nodes: readonly NodeAddress[]): void {
    for (const [id, dialler] of [...this.#diallers]) {
      if (nodes.some((node) => node.id === id && node.address === dialler.to.address)) continue;
      this.#diallers.delete(id);
      dialler.close();
    }
    const ports: DiallerPorts = { ...this.#ports, opened: this.opened, closed: this.closed };
    for (const node of nodes) {
      if (!this.#diallers.has(node.id)) this.#diallers.set(node.id, new TunnelDialler(ports, node));
    }
  }

  /** Cuts short the pauses between dials, because this node has new certificates. */
  redial(): void {
    for (const dialler of this.#diallers.values()) dialler.redial();
  }

  /** Notes that this node calls an address, over a connection of its own. An outbound-only replica then checks its tunnel there too. */
  calling(address: string): void {
    for (const { to } of this.#diallers.values()) if (to.address === address) this.toVoter(to.id)?.pingSoon();
  }

  /** Returns the address at which this replica keeps a tunnel to a node, if it does. */
  dialledAddress(id: NodeId): string | undefined {
    return this.#diallers.get(id)?.to.address;
  }

  /** Returns the tunnel that this replica has opened to a node, if any. */
  toVoter(id: NodeId): Tunnel | undefined {
    return [...this.#open].find(({ peer }) => peer.from.id === id);
  }

  /**
   * Returns the tunnel of the member with this address, if it is connected. Whoever reaches the Raft port can open a tunnel under any
   * name, and would be sent the whole database. So its hello must have shown a secret: the ID of the data directory with which the member
   * has joined, or the cluster's ID after a recovery, which forgets the directories.
   */
  fromReplica(address: string): Tunnel | undefined {
    const member = this.#replicas.get(address);
    if (member === undefined) return undefined;
    const secret = member.dataDirId ?? this.#self.clusterId();
    return [...this.#open].find(({ peer: { from, clusterId } }) => {
      const shown = member.dataDirId === undefined ? clusterId : from.dataDirId;
      return from.id === member.id && secret !== null && sameSecret(secret, shown ?? "");
    });
  }

  /** Makes a tunnel of a connection whose handshake is done. It replaces that node's previous one, which a NAT may have forgotten. */
  readonly opened = (connection: PeerConnection, peer: Peer): Tunnel => {
    for (const older of [...this.#open]) {
      const { id, dataDirId } = older.peer.from;
      if (id !== peer.from.id || dataDirId !== peer.from.dataDirId) continue;
      const reason = "it has opened a new connection";
      this.closed(older, reason);
      older.displace(reason);
    }
    const { timers, accept } = this.#ports;
    const tunnel = new Tunnel(connection, peer, { side: this.#side, timers, accept });
    this.#open.add(tunnel);
    return tunnel;
  };

  readonly closed = (tunnel: Tunnel, reason: string): void => {
    const { id, address } = tunnel.peer.from;
    const wasUsed = this.#side === "replica" || this.fromReplica(address) === tunnel;
    this.#open.delete(tunnel);
    tunnel.ended(reason);
    if (wasUsed) this.#ports.lost(id);
  };
}
