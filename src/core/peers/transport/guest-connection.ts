import { isBytes, portlessAddress, present } from "../../base/mod.ts";
import type { PeerSocket, PeerSocketEvents } from "../../ports/mod.ts";
import {
  type CallName,
  chunkBytesMax,
  decodeCallFrame,
  encodeAdmission,
  type GuestHello,
  type GuestRefusal,
  type GuestWelcome,
} from "../wire/mod.ts";
import { type CallHandler, CallServer } from "./call-server.ts";
import type { IncomingCall, OutgoingReply } from "./call-types.ts";
import { acceptGuestHandshake } from "./guest-handshake.ts";
import { Congestion, congestedSilenceMs } from "./liveness.ts";
import { noTraffic } from "./network-counters.ts";
import { type ConnectionEvents, type ConnectionPorts, type Ending, PeerConnection } from "./peer-connection.ts";
import { ReadAhead } from "./read-ahead.ts";

/** A chunk of a body with its header. */
const frameBytesMax = 2 * chunkBytesMax;
/** An estimate of the memory that a call in progress takes without its header and body. */
const callBytes = 4096;
/** A guest may send about 4,000 frames and calls, or 32 MB, a second. Beyond that, the hub stops reading for a while. */
const costMs = { frame: 0.25, byte: 1 / 32_000, reservedByte: 1 / 256_000 } as const;
const burstMs = 100;
/** Only a guest that announces large bodies and cancels them can get this far ahead. */
const owedMsMax = 2_000;
/** Input is parsed in pieces, because one message of the socket may hold thousands of frames. */
const pieceBytes = 16 * 1024;
/** A refused guest closes the connection itself, once it has read the reason. */
const refusalMsMax = 5_000;
/** Enough to return credit to the leader about twice a minute, if the reply comes from there. */
const readAheadBytesPerMs = 10;

export type GuestPorts = Pick<ConnectionPorts, "clock" | "timers" | "hasher" | "compression">;

export interface GuestEvents {
  /** Must be followed by `admit` or `refuse`. */
  greeted(hello: GuestHello): void;
  /** `heldBytes` may have changed. */
  buffered(): void;
  ended(ending: Ending): void;
}

/** Estimates the memory of a decoded header's strings and bytes. */
function memoryOf(value: unknown): number {
  if (Array.isArray(value)) return value.reduce((sum: number, item) => sum + memoryOf(item), 0);
  if (typeof value === "string") return 2 * value.length;
  return isBytes(value) ? value.length : 0;
}

/** The hub's end of a guest's connection. It shares no state with the connections between members, and carries only calls. */
export class GuestConnection implements PeerSocketEvents {
  readonly #ports: GuestPorts;
  readonly #socket: PeerSocket;
  readonly #events: GuestEvents;
  readonly #counters = noTraffic();
  readonly #connection: PeerConnection;
  readonly #streams = new Set<ReadAhead>();
  #server: CallServer | null = null;
  /** The memory of the calls whose handlers still run, which they do even after a cancellation. */
  #runningBytes = 0;
  /** A call keeps its header, so each is counted with the largest one so far. */
  #callBytes = callBytes;
  /** Input that waits for the end of a pause. */
  readonly #unparsed: Uint8Array<ArrayBuffer>[] = [];
  #unparsedBytes = 0;
  /** The time until which the guest has used up its share of the hub's attention. */
  #spentUntilMs = 0;
  #cancelPause: (() => void) | null = null;

  constructor(ports: GuestPorts, socket: PeerSocket, events: GuestEvents) {
    this.#ports = ports;
    this.#socket = socket;
    this.#events = events;
    let hello: GuestHello | null = null;
    const handshake = acceptGuestHandshake((heard) => {
      hello = heard;
    });
    const connectionEvents: ConnectionEvents = {
      connected: () => events.greeted(present(hello, "the hello has opened the connection")),
      frame: (head, tail) => this.#frame(head, tail),
      beforeFlush: () => {
        this.#server?.leaving();
        return false;
      },
      flushed: () => events.buffered(),
      drained: () => this.#server?.drained(),
      isBusy: () => false,
      ended: (ending) => {
        this.#cancelPause?.();
        this.#unparsed.length = 0;
        this.#server?.end(ending.reason);
        events.ended(ending);
      },
    };
    const own = { ...ports, counters: this.#counters, congestion: new Congestion(ports.clock), arriving: () => {} };
    this.#connection = new PeerConnection(own, handshake, Number.POSITIVE_INFINITY, connectionEvents);
    this.#connection.attach(socket);
  }

  get remoteAddress(): string {
    return this.#socket.remoteAddress;
  }

  get isOver(): boolean {
    return this.#connection.isOver;
  }

  get receivedAtMs(): number {
    return this.#connection.receivedAtMs;
  }

  /** Whether data has lately been seen to move slowly, in either direction. */
  get isCongested(): boolean {
    return this.#ports.clock.monotonicMs() - this.#connection.congestedAtMs < congestedSilenceMs;
  }

  /** The memory that this guest's requests and unsent replies take. */
  get heldBytes(): number {
    if (this.isOver) return this.#runningBytes;
    const { heldBytes = 0, callCount = 0 } = this.#server ?? {};
    let callsBytes = Math.max(this.#runningBytes, heldBytes + callCount * this.#callBytes);
    for (const stream of this.#streams) callsBytes += stream.heldBytes;
    return callsBytes + this.#unparsedBytes + this.#connection.arrivingBytes + this.#connection.unsentBytes;
  }

  /** Begins to serve calls, which come from a node with this name whatever the guest says. */
  admit({ name, database }: GuestWelcome, handler: Required<CallHandler>): void {
    const counting: CallHandler = { ...handler, called: (_, call) => this.#called(handler, call) };
    const from = { id: name, address: portlessAddress(name) };
    this.#server = new CallServer(this.#connection, from, counting);
    this.#connection.allowFrames(frameBytesMax);
    this.#connection.write(encodeAdmission({ type: "welcome", name, database }));
  }

  /** Keeps the sources of streamed replies from timing out. Call it once per interval while the link is congested. */
  readAhead(intervalMs: number): void {
    for (const stream of this.#streams) stream.advance(intervalMs * readAheadBytesPerMs);
    this.#events.buffered();
  }

  refuse(refusal: GuestRefusal): void {
    this.#connection.write(encodeAdmission(refusal));
    this.#ports.timers.after(refusalMsMax, () => this.end(refusal.reason), "background");
  }

  end(reason: string): void {
    this.#connection.end({ reason, type: "lost" });
  }

  received(bytes: Uint8Array<ArrayBuffer>): void {
    if (this.isOver) return;
    this.#unparsed.push(bytes);
    this.#unparsedBytes += bytes.length;
    this.#parse();
  }

  drained(): void {
    this.#connection.drained();
    this.#events.buffered();
  }

  closed(reason: string | null): void {
    this.#connection.closed(reason);
  }

  #parse(): void {
    while (this.#cancelPause === null) {
      const bytes = this.#unparsed.shift();
      if (bytes === undefined) break;
      const length = Math.min(bytes.length, pieceBytes);
      if (length < bytes.length) this.#unparsed.unshift(bytes.subarray(length));
      this.#unparsedBytes -= length;
      const framesBefore = this.#counters.framesReceived;
      // A copy, because the bytes in a call's header are views, which would keep the whole message alive.
      this.#connection.received(new Uint8Array(bytes.subarray(0, length)));
      const frames = this.#counters.framesReceived - framesBefore;
      this.#charge(Math.max(costMs.frame, frames * costMs.frame + length * costMs.byte));
    }
    this.#events.buffered();
  }

  /** Returns a protocol error, or null. */
  #frame(head: unknown, tail: Uint8Array<ArrayBuffer>): string | null {
    const server = this.#server;
    if (server === null) return "a frame before the welcome";
    const decoded = decodeCallFrame(head);
    // Guests send no groups. One frame would start thousands of calls, whose bodies share a buffer that the writer may take over.
    if (decoded.ok && decoded.value.type === "calls") return "a group of calls";
    if (this.#spentUntilMs - this.#ports.clock.monotonicMs() > owedMsMax) return "too many large calls";
    this.#callBytes = Math.max(this.#callBytes, callBytes + memoryOf(head));
    const { heldBytes } = server;
    const fault = server.frame(head, tail);
    this.#charge(Math.max(0, server.heldBytes - heldBytes) * costMs.reservedByte);
    this.#events.buffered();
    return fault;
  }

  async #called<N extends CallName>(handler: CallHandler, call: IncomingCall<N>): Promise<OutgoingReply<N>> {
    const bytes = this.#callBytes + (isBytes(call.body) ? call.body.length : 0);
    this.#charge(costMs.frame);
    this.#runningBytes += bytes;
    try {
      const reply = await handler.called(call.name, call);
      if (reply.type !== "answered" || !(reply.body instanceof ReadableStream)) return reply;
      const ahead: ReadAhead = new ReadAhead(reply.body, () => this.#streams.delete(ahead));
      this.#streams.add(ahead);
      return { ...reply, body: ahead.stream };
    } finally {
      this.#runningBytes -= bytes;
      this.#events.buffered();
    }
  }

  #charge(spentMs: number): void {
    const { clock, timers } = this.#ports;
    const nowMs = clock.monotonicMs();
    this.#spentUntilMs = Math.max(this.#spentUntilMs, nowMs) + spentMs;
    const owedMs = this.#spentUntilMs - nowMs;
    if (owedMs <= burstMs || this.#cancelPause !== null || this.isOver) return;
    this.#socket.pause(true);
    this.#cancelPause = timers.after(owedMs, () => {
      this.#cancelPause = null;
      this.#charge(0);
      this.#parse();
      if (this.#cancelPause === null && !this.isOver) this.#socket.pause(false);
    });
  }
}
