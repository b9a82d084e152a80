import { present } from "../../base/mod.ts";
import type { Timers } from "../../ports/mod.ts";
import { type NodeAddress, rejectionPauseMs } from "../wire/mod.ts";
import type { Peer } from "./handshake.ts";
import type { ConnectionEvents, Ending, PeerConnection } from "./peer-connection.ts";
import type { Tunnel } from "./tunnel.ts";

const backoffMsMin = 250;
const backoffMsMax = 4_000;
/** A tunnel that closes sooner doesn't reset the backoff, because a voter of 0.6.0 lets clones displace each other without telling them. */
const steadyMs = 2 * backoffMsMax;

export interface DiallerPorts {
  readonly timers: Timers;
  /** Returns an error message if the address is invalid. */
  dial(to: NodeAddress, events: ConnectionEvents): PeerConnection | string;
  opened(connection: PeerConnection, peer: Peer): Tunnel;
  closed(tunnel: Tunnel, reason: string): void;
  log(text: string): void;
}

/**
 * Keeps an outbound-only replica's tunnel to one voter open, and redials with exponential backoff. The pauses of an outage stay short,
 * however long it lasts and however often it recurs. Those after a rejection grow to minutes: the voter has refused the replica, doesn't
 * share its key, or has given its place to a clone.
 */
export class TunnelDialler implements ConnectionEvents {
  readonly to: NodeAddress;
  readonly #ports: DiallerPorts;
  #connection: PeerConnection | null = null;
  #tunnel: Tunnel | null = null;
  #backoffMs = backoffMsMin;
  #cancelTimer: () => void = () => {};
  #rejections = 0;
  #isClosed = false;
  /** Whether the present outage has been logged. */
  #isLogged = false;

  constructor(ports: DiallerPorts, to: NodeAddress) {
    this.#ports = ports;
    this.to = to;
    this.#dial();
  }

  close(): void {
    this.#isClosed = true;
    this.#cancelTimer();
    this.#connection?.end({ reason: "not needed any more", type: "lost" });
  }

  redial(): void {
    if (this.#connection !== null) return;
    this.#cancelTimer();
    this.#dial();
  }

  connected(peer: Peer): void {
    this.#cancelTimer = this.#ports.timers.after(steadyMs, () => {
      this.#backoffMs = backoffMsMin;
    });
    if (this.#isLogged) this.#ports.log(`connected to node ${this.to.id} at ${this.to.address}`);
    this.#isLogged = false;
    this.#tunnel = this.#ports.opened(present(this.#connection, "the connection was dialled"), peer);
  }

  frame(head: unknown, tail: Uint8Array<ArrayBuffer>): string | null {
    return present(this.#tunnel, "frames follow the handshake").frame(head, tail);
  }

  beforeFlush(): boolean {
    return false;
  }

  drained(): void {
    this.#tunnel?.pump();
  }

  isBusy(): boolean {
    return false;
  }

  ended({ reason, type, fault }: Ending): void {
    this.#cancelTimer();
    const isRejected = type === "refused" || fault === "untrusted";
    if (isRejected) this.#rejections++;
    else if (this.#tunnel !== null) this.#rejections = 0;
    if (this.#tunnel !== null) this.#ports.closed(this.#tunnel, reason);
    this.#tunnel = null;
    this.#connection = null;
    if (this.#isClosed) return;
    if (!this.#isLogged || isRejected)
      this.#ports.log(`no connection to node ${this.to.id} at ${this.to.address}: ${reason}`);
    this.#isLogged = true;
    const delayMs = isRejected ? rejectionPauseMs(this.#rejections) : this.#backoffMs;
    this.#cancelTimer = this.#ports.timers.after(delayMs, () => this.#dial());
    this.#backoffMs = Math.min(2 * this.#backoffMs, backoffMsMax);
  }

  #dial(): void {
    const connection = this.#ports.dial(this.to, this);
    if (typeof connection === "string") this.ended({ reason: connection, type: "refused" });
    else if (!connection.isOver) this.#connection = connection;
  }
}
