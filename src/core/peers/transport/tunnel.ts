/**
 * A tunnel is the one connection between an outbound-only replica and a voter. The replica dials it, and then either side opens streams
 * in it. A stream is a `PeerSocket`, so Raft links and calls run over it with their usual handshakes and checks.
 *
 * Streams take turns in small pieces, and wait while the socket is full, so that a large entry doesn't hold up a call. They need no flow
 * control of their own, because a `PeerConnection` consumes whatever arrives.
 */
import { assert } from "../../base/mod.ts";
import type { PeerSocket, PeerSocketEvents, Timers } from "../../ports/mod.ts";
import { decodeTunnelFrame, encodeTunnelFrame, type TunnelFrame } from "../wire/mod.ts";
import type { Peer } from "./handshake.ts";
import { congestedSilenceMs } from "./liveness.ts";
import type { PeerConnection } from "./peer-connection.ts";

const pieceBytesMax = 16 * 1024;
const unsentBytesMax = 64 * 1024;
/** Two Raft links and the voter's calls, and as many again that are about to close. */
const streamsMax = 8;
/** Silence is counted in checks and not by the clock, so that a process that was paused first reads what has arrived. */
const checkIntervalMs = 2_500;
/** The replica pings after 20 s without traffic, because some NATs forget a connection after 30 s. */
const pingAfterChecks = 8;
const silentChecksMax = { replica: 12, voter: 18 } as const;
const displacedText =
  "another device has connected with a copy of this data directory: give each its own -node-id and an empty data directory";

export interface TunnelOptions {
  readonly side: "replica" | "voter";
  readonly timers: Timers;
  /** Called for a stream that the other side has opened. */
  accept(socket: PeerSocket): PeerSocketEvents;
}

class Stream implements PeerSocket {
  readonly isTunneled = true;
  readonly remoteAddress: string;
  readonly close: () => void;
  unsentBytes = 0;
  events: PeerSocketEvents | null = null;
  readonly #unsent: Uint8Array[] = [];
  readonly #queued: () => void;

  constructor(remoteAddress: string, queued: () => void, close: () => void) {
    this.remoteAddress = remoteAddress;
    this.#queued = queued;
    this.close = close;
  }

  send(bytes: Uint8Array): void {
    this.#unsent.push(bytes);
    this.unsentBytes += bytes.length;
    this.#queued();
  }

  pause(): void {
    assert(false, "connections between nodes are never paused");
  }

  /** Removes the next bytes to send. Returns null if there are none. */
  takePiece(): Uint8Array | null {
    const [first] = this.#unsent;
    if (first === undefined) return null;
    const piece = first.subarray(0, pieceBytesMax);
    if (piece.length === first.length) this.#unsent.shift();
    else this.#unsent[0] = first.subarray(piece.length);
    this.unsentBytes -= piece.length;
    return piece;
  }
}

export class Tunnel {
  readonly peer: Peer;
  readonly #connection: PeerConnection;
  readonly #options: TunnelOptions;
  readonly #streams = new Map<number, Stream>();
  #nextStream: number;
  #checksSinceReceived = 0;
  #checksSinceSent = 0;
  #cancelCheck: () => void;

  /** The connection must be open. Its owner passes its events on to `frame`, `pump` and `ended`. */
  constructor(connection: PeerConnection, peer: Peer, options: TunnelOptions) {
    this.peer = peer;
    this.#connection = connection;
    this.#options = options;
    this.#nextStream = options.side === "replica" ? 1 : 2;
    this.#cancelCheck = options.timers.after(checkIntervalMs, () => this.#check());
  }

  /** Opens a stream, as `Peers.dial` opens a connection. */
  dial(events: PeerSocketEvents & { opened(): void }): PeerSocket {
    const id = this.#nextStream;
    this.#nextStream += 2;
    const stream = this.#add(id);
    stream.events = events;
    this.#write({ type: "open", stream: id });
    this.#options.timers.soon(() => events.opened());
    return stream;
  }

  /** Pings at the next check unless something arrives first, so that a waiting client learns of an outage sooner than keepalives would tell. */
  pingSoon(): void {
    this.#checksSinceReceived = Math.max(this.#checksSinceReceived, pingAfterChecks - 1);
  }

  close(reason: string): void {
    this.#connection.end({ reason, type: "lost" });
  }

  /** Tells the replica that a newer tunnel has taken this one's place, and closes once that has had time to arrive. Call it after `ended`. */
  displace(reason: string): void {
    this.#cancelCheck = this.#options.timers.after(checkIntervalMs, () => this.close(reason));
    this.#write({ type: "close", stream: 0 });
  }

  /** Returns a protocol error, or null. */
  frame(head: unknown, tail: Uint8Array<ArrayBuffer>): string | null {
    const decoded = decodeTunnelFrame(head);
    if (!decoded.ok) return decoded.error;
    this.#checksSinceReceived = 0;
    const { type, stream: id } = decoded.value;
    // A frame for an unknown stream has crossed its closing.
    const events = this.#streams.get(id)?.events;
    switch (type) {
      case "open":
        return this.#accept(id);
      case "data":
        events?.received(tail);
        return null;
      case "close":
        if (id === 0) this.#connection.end({ reason: displacedText, type: "refused" });
        this.#streams.delete(id);
        events?.closed(null);
        return null;
      case "ping":
        // Whatever is still unsent will answer the ping just as well.
        if (this.#connection.unsentBytes === 0) this.#write({ type: "pong", stream: 0 });
        return null;
      case "pong":
        return null;
    }
  }

  /** Sends a piece of each stream in turn, until they are empty or the socket is full. */
  pump(): void {
    const connection = this.#connection;
    while (connection.isOpen && connection.unsentBytes < unsentBytesMax) {
      if (!this.#writePieces()) return;
    }
  }

  ended(reason: string): void {
    this.#cancelCheck();
    const streams = [...this.#streams.values()];
    this.#streams.clear();
    for (const { events } of streams) events?.closed(reason);
  }

  /** Returns whether any stream had something to send. */
  #writePieces(): boolean {
    let hasWritten = false;
    for (const [id, stream] of this.#streams) {
      const piece = stream.takePiece();
      if (piece === null) continue;
      hasWritten = true;
      this.#write({ type: "data", stream: id }, piece);
      if (stream.unsentBytes === 0) this.#options.timers.soon(() => stream.events?.drained());
    }
    return hasWritten;
  }

  #accept(id: number): string | null {
    if (id % 2 === this.#nextStream % 2 || this.#streams.has(id)) return `an invalid stream number ${id}`;
    if (this.#streams.size >= streamsMax) return `more than ${streamsMax} streams in a tunnel`;
    const stream = this.#add(id);
    stream.events = this.#options.accept(stream);
    return null;
  }

  #add(id: number): Stream {
    const close = (): void => {
      if (!this.#streams.delete(id)) return;
      this.#write({ type: "close", stream: id });
      this.#options.timers.soon(() => stream.events?.closed(null));
    };
    const stream = new Stream(this.peer.from.address, () => this.pump(), close);
    this.#streams.set(id, stream);
    return stream;
  }

  /** Flushes at once, so that only a full socket stops `pump`, which resumes when that has drained. */
  #write(frame: TunnelFrame, tail?: Uint8Array): void {
    if (!this.#connection.isOpen) return;
    this.#checksSinceSent = 0;
    this.#connection.write(encodeTunnelFrame(frame), tail);
    this.#connection.flush();
  }

  #check(): void {
    const { side, timers } = this.#options;
    this.#checksSinceReceived++;
    this.#checksSinceSent++;
    const excusedChecks = this.#connection.mayBeDelayed ? congestedSilenceMs / checkIntervalMs : 0;
    if (this.#checksSinceReceived >= silentChecksMax[side] + excusedChecks) {
      this.close("no sign of life");
      return;
    }
    const isPingDue = this.#checksSinceReceived === pingAfterChecks || this.#checksSinceSent === pingAfterChecks;
    if (side === "replica" && isPingDue) this.#write({ type: "ping", stream: 0 });
    this.#cancelCheck = timers.after(checkIntervalMs, () => this.#check());
  }
}
