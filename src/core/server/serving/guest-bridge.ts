/**
 * Bridges a guest's socket from the serving thread that accepted it to the main thread. Bytes cross as calls, whose results provide the
 * backpressure: a call with outgoing bytes returns once the system has accepted them, and one with incoming bytes once the main thread
 * wants more.
 */
import { freeIfLong, joinBytes } from "../../base/mod.ts";
import type { AcceptGuest, PeerSocket, PeerSocketEvents } from "../../ports/mod.ts";
import { type Link, packError } from "./link.ts";
import type { GuestCalls, GuestEvents, MainSide } from "./messages.ts";

type Bytes = Uint8Array<ArrayBuffer>;
type ToThread = Pick<Link<object, GuestCalls>, "call" | "notify">;
type ToMain = Pick<Link<object, GuestEvents & Pick<MainSide, "failed">>, "call" | "notify">;

const ignore = (): void => undefined;

/** The main thread's stand-in for a socket. */
class BridgedSocket implements PeerSocket {
  readonly remoteAddress: string;
  unsentBytes = 0;
  readonly #link: ToThread;
  readonly #id: number;
  readonly #events: PeerSocketEvents;
  #isOpen = true;
  /** Null unless the socket is paused. */
  #resumed: PromiseWithResolvers<void> | null = null;

  constructor(link: ToThread, id: number, remoteAddress: string, accept: AcceptGuest) {
    this.remoteAddress = remoteAddress;
    this.#link = link;
    this.#id = id;
    this.#events = accept(this);
  }

  send(body: Bytes): void {
    const { length } = body;
    if (!this.#isOpen || length === 0) return;
    this.unsentBytes += length;
    this.#link.call("sendToGuest", { id: this.#id, body }).then(() => {
      freeIfLong(body);
      if (!this.#isOpen) return;
      this.unsentBytes -= length;
      if (this.unsentBytes === 0) this.#events.drained();
    }, ignore);
  }

  pause(on: boolean): void {
    if (on) this.#resumed ??= Promise.withResolvers();
    else {
      this.#resumed?.resolve();
      this.#resumed = null;
    }
  }

  close(): void {
    if (this.#isOpen) this.#link.notify("closeGuest", { id: this.#id });
    this.#isOpen = false;
  }

  received(bytes: Bytes): Promise<void> | undefined {
    if (this.#isOpen) this.#events.received(bytes);
    return this.#resumed?.promise;
  }

  closed(reason: string | null): void {
    const wasOpen = this.#isOpen;
    this.#isOpen = false;
    this.unsentBytes = 0;
    this.pause(false);
    this.#events.closed(wasOpen ? reason : null);
  }
}

/** The main thread's end of the bridge to one serving thread. */
export function guestsOnMain(
  link: () => ToThread,
  accept: AcceptGuest,
): { readonly methods: GuestEvents; threadEnded(): void } {
  const sockets = new Map<number, BridgedSocket>();
  const methods: GuestEvents = {
    guestOpened: ({ id, remoteAddress }) => void sockets.set(id, new BridgedSocket(link(), id, remoteAddress, accept)),
    guestReceived: ({ id, body }) => sockets.get(id)?.received(body),
    guestClosed({ id, reason }) {
      sockets.get(id)?.closed(reason);
      sockets.delete(id);
    },
  };
  const threadEnded = (): void => {
    for (const id of sockets.keys()) methods.guestClosed({ id, reason: "the serving thread has ended" });
  };
  return { methods, threadEnded };
}

/** Forwards the events of the real socket. */
class ForwardedSocket implements PeerSocketEvents {
  readonly socket: PeerSocket;
  readonly #link: ToMain;
  readonly #id: number;
  readonly #forget: () => void;
  /** Chunks that wait for the result of the previous call. The socket is paused while there are any. */
  readonly #received: Bytes[] = [];
  #isForwarding = false;
  #sentBytes = 0;
  /** The unfinished calls of `send`, each with the value of `#sentBytes` at its end. */
  readonly #sends: { readonly endBytes: number; resolve(): void }[] = [];

  constructor(link: ToMain, id: number, socket: PeerSocket, forget: () => void) {
    this.socket = socket;
    this.#link = link;
    this.#id = id;
    this.#forget = forget;
    link.notify("guestOpened", { id, remoteAddress: socket.remoteAddress });
  }

  send(bytes: Bytes): Promise<void> {
    return new Promise((resolve) => {
      this.#sentBytes += bytes.length;
      this.#sends.push({ endBytes: this.#sentBytes, resolve });
      this.socket.send(bytes);
      this.#finishSends();
    });
  }

  received(bytes: Bytes): void {
    this.#received.push(bytes);
    if (this.#isForwarding) this.socket.pause(true);
    else this.#forward();
  }

  drained(): void {
    this.#finishSends();
  }

  closed(reason: string | null): void {
    this.#forward();
    this.#link.notify("guestClosed", { id: this.#id, reason });
    this.#finishSends();
    this.#forget();
  }

  #finishSends(): void {
    const acceptedBytes = this.#sentBytes - this.socket.unsentBytes;
    while (this.#sends[0] !== undefined && this.#sends[0].endBytes <= acceptedBytes) this.#sends.shift()?.resolve();
  }

  #forward(): void {
    this.#isForwarding = this.#received.length > 0;
    if (!this.#isForwarding) return;
    this.#link.call("guestReceived", { id: this.#id, body: joinBytes(this.#received.splice(0)) }).then(
      () => this.#forward(),
      (error) => {
        this.#link.notify("failed", packError(error));
        this.socket.close();
      },
    );
    this.socket.pause(false);
  }
}

/** A serving thread's end of the bridge. */
export function guestsInThread(link: () => ToMain): { readonly methods: GuestCalls; readonly accept: AcceptGuest } {
  const guests = new Map<number, ForwardedSocket>();
  let lastId = 0;
  return {
    methods: {
      sendToGuest: ({ id, body }) => guests.get(id)?.send(body),
      closeGuest: ({ id }) => guests.get(id)?.socket.close(),
    },
    accept(socket) {
      const id = ++lastId;
      const guest = new ForwardedSocket(link(), id, socket, () => guests.delete(id));
      guests.set(id, guest);
      return guest;
    },
  };
}
