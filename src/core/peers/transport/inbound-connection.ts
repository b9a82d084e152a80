import type { NodeId } from "../../base/mod.ts";
import { beginsAsGzip } from "../../base/streams/mod.ts";
import { isOtherDataDir, type Message } from "../../consensus/raft/mod.ts";
import type { Compression } from "../../ports/mod.ts";
import { decodeMessage } from "../wire/mod.ts";
import { type CallHandler, CallServer } from "./call-server.ts";
import { FrameQueue } from "./frame-queue.ts";
import { clusterError, otherDataDirText, type Peer } from "./handshake.ts";
import type { ConnectionEvents, Ending, PeerConnection } from "./peer-connection.ts";
import type { EntryPayload } from "./raft-link.ts";
import { expandedBytesMax } from "./shared-compressor.ts";

/** Messages are dropped while this much waits for decompression. It is more than Raft's window. */
const queuedBytesMax = 16 * 1024 * 1024;

interface InboundEvents extends CallHandler {
  readonly id: NodeId;
  /** Undefined until the data directory is open. */
  readonly dataDirId: string | undefined;
  readonly compression: Compression;
  clusterId(): string | null;
  greeted(inbound: InboundConnection, peer: Peer): void;
  raft(message: Message, batch: EntryPayload | null): void;
  ended(inbound: InboundConnection, ending: Ending): void;
}

/** A connection accepted from a peer. It carries Raft messages or calls. */
export class InboundConnection implements ConnectionEvents {
  readonly remoteAddress: string;
  readonly #events: InboundEvents;
  readonly #queue = new FrameQueue();
  #connection: PeerConnection | null = null;
  #server: CallServer | null = null;

  constructor(remoteAddress: string, events: InboundEvents) {
    this.remoteAddress = remoteAddress;
    this.#events = events;
  }

  /** The other node. Null before its hello. */
  get peer(): Peer | null {
    return this.#connection?.peer ?? null;
  }

  attach(connection: PeerConnection): void {
    this.#connection = connection;
  }

  end(reason: string): void {
    this.#server?.goodbye();
    this.#connection?.end({ reason, type: "lost" });
  }

  connected(peer: Peer): void {
    if (peer.lane === "call" && this.#connection !== null) {
      this.#server = new CallServer(this.#connection, peer.from, this.#events);
    }
    this.#events.greeted(this, peer);
  }

  frame(head: unknown, tail: Uint8Array<ArrayBuffer>): string | null {
    const mustWait = this.peer?.lane === "raft" && (this.#queue.bytes > 0 || beginsAsGzip(tail));
    if (!mustWait) return this.#handle(head, tail);
    if (this.#queue.bytes < queuedBytesMax) this.#queue.add(tail.length, () => this.#expand(head, tail));
    return null;
  }

  async #expand(head: unknown, tail: Uint8Array<ArrayBuffer>): Promise<void> {
    const connection = this.#connection;
    if (connection === null || connection.isOver) return;
    const entries = beginsAsGzip(tail) ? await this.#events.compression.decompress(tail, expandedBytesMax) : tail;
    if (!connection.isOpen) return;
    const fault = entries === null ? "compressed entries that are corrupt or too large" : this.#handle(head, entries);
    if (fault !== null) connection.end({ reason: fault, type: "malformed" });
  }

  #handle(head: unknown, tail: Uint8Array<ArrayBuffer>): string | null {
    const { peer } = this;
    // This node may have joined a cluster since the handshake.
    const fault = peer === null ? null : clusterError(this.#events.clusterId(), peer.lane, peer.clusterId);
    if (fault !== null) return fault.reason;
    if (this.#server !== null) return this.#server.frame(head, tail);
    const decoded = decodeMessage(head);
    if (!decoded.ok) return decoded.error;
    const { message, images } = decoded.value;
    if (message.from !== peer?.from.id || message.to !== this.#events.id)
      return `expected a message from ${peer?.from.id} to ${this.#events.id}, found another sender or recipient`;
    // The data directory may have been opened since the handshake.
    if (peer.to !== null && isOtherDataDir(peer.to, this.#events)) return otherDataDirText;
    if (images === null && tail.length > 0) return "unexpected log entries after a message";
    this.#events.raft(message, images === null ? null : { bytes: tail, images });
    return null;
  }

  beforeFlush(): boolean {
    this.#server?.leaving();
    return false;
  }

  drained(): void {
    this.#server?.drained();
  }

  isBusy(): boolean {
    return this.#server?.isBusy === true;
  }

  ended(ending: Ending): void {
    this.#server?.end(ending.reason);
    this.#events.ended(this, ending);
  }
}
