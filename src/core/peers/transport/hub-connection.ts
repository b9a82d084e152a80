import type { PeerSocket, PeerSocketEvents } from "../../ports/mod.ts";
import { type CallArguments, type CallName, followMsMax, type GuestHello, type GuestWelcome } from "../wire/mod.ts";
import { CallClient } from "./call-client.ts";
import type { CallOptions, CallResult } from "./call-types.ts";
import type { GuestPorts } from "./guest-connection.ts";
import { dialGuestHandshake } from "./guest-handshake.ts";
import { Congestion } from "./liveness.ts";
import { noTraffic } from "./network-counters.ts";
import { type ConnectionEvents, type Ending, PeerConnection } from "./peer-connection.ts";

/** Silence is counted in checks and not by the clock, so that a process that was paused first reads what has arrived. */
const checkIntervalMs = 2_500;
const silenceMsMax = 2 * followMsMax;

export interface HubConnectionOptions {
  readonly hello: GuestHello;
  dial(events: PeerSocketEvents & { opened(): void }): PeerSocket;
  /** A part of a large reply has arrived. */
  arriving(): void;
  ended(): void;
}

/** A guest's connection to its hub. The first call dials it, and it is never dialled again. */
export class HubConnection {
  readonly #ports: GuestPorts;
  readonly #options: HubConnectionOptions;
  readonly #client: CallClient;
  #welcome: GuestWelcome | null = null;
  #ending: Ending | null = null;
  #cancelCheck: () => void = () => {};

  constructor(ports: GuestPorts, options: HubConnectionOptions) {
    this.#ports = ports;
    this.#options = options;
    const dial = (): PeerConnection | string => this.#ending?.reason ?? this.#dial();
    this.#client = new CallClient({ clock: ports.clock, timers: ports.timers, dial, idle: () => {} }, "hub");
  }

  /** Null until the hub has admitted this guest. */
  get welcome(): GuestWelcome | null {
    return this.#welcome;
  }

  /** Null until the connection has ended. */
  get ending(): Ending | null {
    return this.#ending;
  }

  /**
   * The hub judges each call by the token of the connection, so the credentials of a device's own users stay on the device.
   *
   * On a thin link, there is no telling whose reply is arriving, so a call waits for as long as data is moving slowly. A caller who
   * wouldn't even wait for a dead link to be noticed wants an answer in time, and gets the usual timeout.
   */
  call<N extends CallName>(name: N, args: CallArguments[N], options: CallOptions): Promise<CallResult<N>> {
    const isPatient = options.timeoutMs >= silenceMsMax;
    return this.#client.call(name, args, { ...options, ...(isPatient && { isTransfer: true }), authorization: null });
  }

  close(reason: string): void {
    this.#client.close(reason);
  }

  #dial(): PeerConnection {
    const { hello, dial, arriving, ended } = this.#options;
    const client = this.#client;
    const events: ConnectionEvents = {
      connected: () => client.connected(),
      frame: (head, tail) => client.frame(head, tail),
      beforeFlush: () => client.beforeFlush(),
      drained: () => client.drained(),
      isBusy: () => client.isBusy(),
      ended: (ending) => {
        this.#ending = ending;
        this.#cancelCheck();
        client.ended(ending);
        ended();
      },
    };
    const ports = { ...this.#ports, counters: noTraffic(), congestion: new Congestion(this.#ports.clock), arriving };
    const handshake = dialGuestHandshake(hello, (welcome) => {
      this.#welcome = welcome;
    });
    const connection = new PeerConnection(ports, handshake, Number.POSITIVE_INFINITY, events);
    connection.attach(dial(connection));
    this.#watch(connection, 0);
    return connection;
  }

  #watch(connection: PeerConnection, silentMs: number): void {
    if (silentMs >= silenceMsMax) {
      this.close(`no sign of life for ${silenceMsMax / 1000} s`);
      return;
    }
    const { receivedAtMs } = connection;
    this.#cancelCheck = this.#ports.timers.after(checkIntervalMs, () =>
      this.#watch(connection, receivedAtMs === connection.receivedAtMs ? silentMs + checkIntervalMs : 0),
    );
  }
}
