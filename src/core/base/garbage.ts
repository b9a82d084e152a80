/**
 * Frees memory sooner than the runtime would. Garbage collectors go by the JavaScript heap, where a buffer or a SQLite instance looks like
 * a small object, and they rarely run in an idle thread.
 */

/** Frees a buffer that is no longer used. Prefer this, because it needs no garbage collection. */
export function freeBytes({ buffer, length }: Uint8Array): void {
  // A larger buffer also holds other bytes. An empty one may be a constant that all requests share.
  if (length > 0 && buffer instanceof ArrayBuffer && length === buffer.byteLength) buffer.transfer(0);
}

/**
 * What to collect: "young" is this thread's newest objects, which takes a few ms, "all" is this thread's whole heap, and "other threads" is
 * the heaps of all other threads, as soon as each has time. "everything" is the heaps of all threads, and also their compiled JavaScript,
 * so the next requests are slower.
 */
export type Garbage = "young" | "all" | "other threads" | "everything";

/**
 * This thread's garbage collector, which the runtime's adapter installs. It is not a port, because a collection changes no result and
 * affects every node in the process. Each call site notes how much memory it saves.
 */
export const garbage: { collect(which: Garbage): void } = { collect: () => undefined };
