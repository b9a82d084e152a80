/**
 * A dial that gets no answer may have been lost in an outage, and should then be repeated soon, because TCP's own retries become rare.
 * It may also be waiting in the buffer of a slow link, where no repetition would fare better. So the first attempt gets the whole
 * timeout, short attempts run beside it one after another, and the first to connect wins.
 */
import { present } from "../../base/mod.ts";
import type { PeerDialOptions, PeerSocket, PeerSocketEvents, RuntimePorts } from "../../ports/mod.ts";

const attemptMs = 3000;

type DialEvents = PeerSocketEvents & { opened(): void };
type DialPorts = Pick<RuntimePorts, "peers" | "timers">;

/** Like `Peers.dial`, except that the socket can't be used before it has opened. */
export class HedgedDial implements PeerSocket {
  isSecured = false;
  readonly #ports: DialPorts;
  readonly #options: PeerDialOptions;
  readonly #events: DialEvents;
  /** The attempts that still count, by number. Only one remains once the outcome is known. */
  readonly #attempts = new Map<number, PeerSocket>();
  #socket: PeerSocket;
  #chosen = 0;
  #cancelNext: () => void = () => {};

  constructor(ports: DialPorts, options: PeerDialOptions, events: DialEvents) {
    this.#ports = ports;
    this.#options = options;
    this.#events = events;
    this.#socket = this.#attempt(0, options.timeoutMs);
  }

  get remoteAddress(): string {
    return this.#socket.remoteAddress;
  }

  get unsentBytes(): number {
    return this.#socket.unsentBytes;
  }

  send(bytes: Uint8Array<ArrayBuffer>): void {
    this.#socket.send(bytes);
  }

  pause(on: boolean): void {
    this.#socket.pause(on);
  }

  close(): void {
    this.#choose(this.#chosen);
    this.#socket.close();
  }

  #attempt(number: number, timeoutMs: number): PeerSocket {
    const { peers, timers } = this.#ports;
    const events: DialEvents = {
      opened: () => {
        if (!this.#attempts.has(number)) return;
        this.#choose(number);
        this.isSecured = this.#options.tls !== null;
        this.#events.opened();
      },
      received: (bytes) => this.#events.received(bytes),
      drained: () => this.#events.drained(),
      closed: (reason, fault) => {
        if (!this.#attempts.has(number)) return;
        if (number === this.#chosen || fault === "no-listener") {
          this.#choose(number);
          this.#events.closed(reason, fault);
        } else this.#attempts.delete(number);
      },
    };
    const socket = peers.dial({ ...this.#options, timeoutMs }, events);
    this.#attempts.set(number, socket);
    this.#cancelNext = timers.after(attemptMs, () => this.#attempt(number + 1, attemptMs));
    return socket;
  }

  #choose(number: number): void {
    this.#cancelNext();
    this.#chosen = number;
    this.#socket = present(this.#attempts.get(number), "the chosen attempt still counts");
    for (const [other, socket] of this.#attempts) {
      if (other === number) continue;
      this.#attempts.delete(other);
      socket.close();
    }
  }
}
