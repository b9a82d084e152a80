import { isPortless, type NodeId } from "../../base/mod.ts";
import { isOtherDataDir, type Message } from "../../consensus/raft/mod.ts";
import type { PeerSocket, PeerSocketEvents } from "../../ports/mod.ts";
import type { CallName, DiallerRole, NodeAddress } from "../wire/mod.ts";
import type { IncomingCall, OutgoingReply } from "./call-types.ts";
import { acceptHandshake, type LocalNode, outboundOnlyText, type Peer } from "./handshake.ts";
import { InboundConnection } from "./inbound-connection.ts";
import { type ConnectionPorts, type Ending, PeerConnection } from "./peer-connection.ts";
import type { EntryPayload } from "./raft-link.ts";

const connectionsMax = 512;
/** Maximum number of remembered peers, which need not be members. */
const peersMax = 256;
/** An accepted connection is closed if the peer is unresponsive for this long. */
const silenceMs = 10_000;

/** A cluster member that dialled this node in the belief that it is a member too. */
export interface MembershipClaim {
  readonly clusterId: string;
  readonly by: NodeAddress;
  readonly role: DiallerRole;
}

interface InboundHandler {
  raft(message: Message, batch: EntryPayload | null): void;
  called<N extends CallName>(name: N, call: IncomingCall<N>): Promise<OutgoingReply<N>>;
  /** A peer has opened a link for its Raft messages. */
  linked(from: NodeAddress): void;
  claimed(claim: MembershipClaim): void;
  isTooOld(address: string): Promise<boolean>;
  log(text: string): void;
}

/** Accepts connections from peers, and remembers those that opened Raft links. */
export class InboundConnections {
  readonly #ports: ConnectionPorts;
  readonly #self: LocalNode;
  readonly #handler: InboundHandler;
  readonly #open = new Set<InboundConnection>();
  /** Peers that have opened links to this node, as described in their hellos, oldest first. */
  readonly #peers = new Map<NodeId, Peer>();
  /** The outbound-only members whose refusal has been logged. They redial for as long as they run. */
  readonly #refusedDevices = new Set<NodeId>();
  #claim: MembershipClaim | null = null;
  #isClosed = false;

  constructor(ports: ConnectionPorts, self: LocalNode, handler: InboundHandler) {
    this.#ports = ports;
    this.#self = self;
    this.#handler = handler;
  }

  get size(): number {
    return this.#open.size;
  }

  get claim(): MembershipClaim | null {
    return this.#claim;
  }

  /** Returns the address that a peer gave when it opened a link to this node, if it has. */
  addressOf(id: NodeId): NodeAddress | undefined {
    return this.#peers.get(id)?.from;
  }

  /** Returns the cluster ID that a peer gave when it opened a link to this node. */
  clusterOf(isIt: (node: NodeAddress) => boolean): string | null {
    return [...this.#peers.values()].find(({ from }) => isIt(from))?.clusterId ?? null;
  }

  accept(socket: PeerSocket): PeerSocketEvents {
    const self = this.#self;
    const inbound = new InboundConnection(socket.remoteAddress, {
      get id() {
        return self.id;
      },
      get dataDirId() {
        return self.dataDirId;
      },
      compression: this.#ports.compression,
      clusterId: () => self.clusterId(),
      nowMs: () => this.#ports.clock.monotonicMs(),
      greeted: (one, peer) => this.#greeted(one, peer),
      raft: (message, batch) => this.#handler.raft(message, batch),
      called: (name, call) => this.#handler.called(name, call),
      log: (text) => this.#handler.log(text),
      ended: (one, ending) => this.#ended(one, ending),
    });
    const handshake = acceptHandshake(self, {
      heard: ({ lane, clusterId, from, to }, role) => {
        if (isPortless(from.address)) this.#logDevice(from.id);
        if (lane !== "raft" || clusterId === null || to?.id !== self.id) return;
        this.#claim = { clusterId, by: from, role };
        this.#handler.claimed(this.#claim);
      },
      isTooOld: (address) => this.#handler.isTooOld(address),
    });
    const connection = new PeerConnection(this.#ports, handshake, silenceMs, inbound);
    inbound.attach(connection);
    this.#open.add(inbound);
    this.#ports.counters.accepted++;
    connection.attach(socket);
    if (this.#isClosed) inbound.end("the node is stopping");
    else if (this.#open.size > connectionsMax) this.#evictOne(inbound);
    return connection;
  }

  /** Closes links whose data directory is not the member's current one, because their messages must no longer count. */
  setMembers(members: ReadonlyMap<NodeId, NodeAddress>): void {
    for (const inbound of [...this.#open]) {
      const from = inbound.peer?.lane === "raft" ? inbound.peer.from : null;
      const member = from === null ? undefined : members.get(from.id);
      if (from !== null && member !== undefined && isOtherDataDir(from, member))
        inbound.end("it has a different data directory");
    }
  }

  close(): void {
    this.#isClosed = true;
    for (const inbound of [...this.#open]) inbound.end("the node is stopping");
  }

  /** Evicts the oldest connection that has not sent its hello, or the newest connection if all have. */
  #evictOne(newest: InboundConnection): void {
    let silent = newest;
    for (const inbound of this.#open) {
      if (inbound.peer !== null) continue;
      silent = inbound;
      break;
    }
    this.#ports.counters.refused++;
    silent.end("too many connections");
  }

  #logDevice(id: NodeId): void {
    if (this.#refusedDevices.has(id) || this.#refusedDevices.size >= peersMax) return;
    this.#refusedDevices.add(id);
    this.#handler.log(`refused node ${id}, because this node ${outboundOnlyText}`);
  }

  #greeted(inbound: InboundConnection, peer: Peer): void {
    const { lane, from } = peer;
    if (lane !== "raft") return;
    // Close any older link from this peer, whose messages would arrive out of order.
    for (const other of [...this.#open]) {
      const older = other === inbound ? null : other.peer;
      if (older?.lane === "raft" && older.from.id === from.id) other.end("it has opened a new connection");
    }
    this.#handler.linked(from);
    this.#peers.delete(from.id);
    this.#peers.set(from.id, peer);
    if (this.#peers.size > peersMax) {
      const [oldest] = this.#peers.keys();
      if (oldest !== undefined) this.#peers.delete(oldest);
    }
  }

  #ended(inbound: InboundConnection, { reason, type }: Ending): void {
    const { peer, remoteAddress } = inbound;
    this.#open.delete(inbound);
    if (type === "lost" || reason === outboundOnlyText || this.#isClosed) return;
    const who = peer === null ? remoteAddress : `node ${peer.from.id} at ${remoteAddress}`;
    this.#handler.log(`connection from ${who} closed: ${reason}`);
  }
}
