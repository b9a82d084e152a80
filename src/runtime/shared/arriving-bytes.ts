import { timers } from "./clock.ts";

const arrivalPollMs = 1_000;

interface ByteCounter {
  readonly bytesRead?: number;
}

/** No runtime has a public way from a TLS socket to the connection below it. */
interface LayeredSocket extends ByteCounter {
  /** Set if the socket wraps an existing one. */
  readonly _parent?: LayeredSocket | null;
  /** On Node, this also leads to a connection that the TLS socket has opened itself. */
  readonly _handle?: { readonly _parent?: ByteCounter } | null;
}

/** Counts below TLS where possible, because a record of 16 KiB is decrypted only when it is complete. */
function bytesReadBy(socket: LayeredSocket): number {
  const below = socket._parent ?? socket._handle?._parent;
  return (socket.bytesRead ?? 0) + (below ? bytesReadBy(below) : 0);
}

/** Tells `polled` once a second whether the socket has received anything meanwhile. Returns a function that stops this. */
export function pollArrivals(socket: object, polled: (hasReceived: boolean) => void): () => void {
  let countedBytes = bytesReadBy(socket);
  const poll = (): void => {
    const before = countedBytes;
    countedBytes = bytesReadBy(socket);
    cancel = timers.after(arrivalPollMs, poll, "background");
    polled(countedBytes > before);
  };
  let cancel = timers.after(arrivalPollMs, poll, "background");
  return () => cancel();
}
