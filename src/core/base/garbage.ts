/**
 * Ways to get memory back sooner than the runtime would. Runtimes judge by their own heap, in which a buffer or an instance of
 * SQLite is a small object. They hardly ever collect in an idle thread.
 */

/** Frees the memory of bytes that are no longer used. This needs no collection, so it is the first choice. */
export function freeBytes({ buffer, length }: Uint8Array): void {
  // A larger buffer also holds other bytes. An empty one may be a constant that all requests share.
  if (length > 0 && buffer instanceof ArrayBuffer && length === buffer.byteLength) buffer.transfer(0);
}

/**
 * The garbage to collect. "young": this thread's objects of the last moment, which takes a few ms. "all": all of this thread.
 * "other threads": all of theirs, as soon as each has time.
 */
export type Garbage = "young" | "all" | "other threads";

/**
 * This thread's collector, which the runtime's `garbage.ts` fills in. It is no port, because a collection changes no result and
 * concerns all nodes of a process. Each call has a figure beside it for what it saves.
 */
export const garbage: { collect(which: Garbage): void } = { collect: () => undefined };
