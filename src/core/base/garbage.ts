/**
 * Frees memory sooner than the runtime would. Garbage collectors go by the JavaScript heap, where a buffer or a SQLite instance looks like
 * a small object, and they rarely run in an idle thread.
 */
import { isArrayBuffer } from "./realms.ts";

/** Frees a buffer that is no longer used. Prefer this, because it needs no garbage collection. */
export function freeBytes({ buffer, length }: Uint8Array): void {
  // A larger buffer also holds other bytes. An empty one may be a constant that all requests share.
  if (length > 0 && isArrayBuffer(buffer) && length === buffer.byteLength) buffer.transfer(0);
}

/** Like `freeBytes`, for hot paths, where collecting a short buffer costs less than freeing it. */
export function freeIfLong(bytes: Uint8Array): void {
  if (bytes.length >= 64 * 1024) freeBytes(bytes);
}

/** The buffers that nothing reads after a socket has sent them. */
const sentOnce = new WeakSet<ArrayBufferLike>();

/** Lets `freeIfSentOnce` free a chunk of a response. The caller must not keep it. */
export function markSentOnce({ buffer }: Uint8Array): void {
  sentOnce.add(buffer);
}

/** Call when a socket has sent the bytes. The next chunk then reuses their memory, which halves the CPU time of a backup on Node. */
export function freeIfSentOnce(bytes: Uint8Array): void {
  if (sentOnce.has(bytes.buffer)) freeBytes(bytes);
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

/** Receives the WASM memory of a SQLite instance that has grown, for `/status`. The runtime's adapter installs it in each thread, like `garbage`. */
export const sqliteSizes: { record(memory: { readonly buffer: ArrayBufferLike }): void } = { record: () => undefined };

/** Functions that drop the caches of this process's nodes. */
export const cacheOwners = new Set<() => void>();

/** Size from which a body is huge. The system's allocator unmaps such a buffer when it is freed, whereas it may keep smaller ones. */
export const hugeBodyBytes = 32 * 1024 * 1024;

/**
 * Call when a chunk has brought a body in memory to `bodyBytes`. A huge body displaces the caches, which saves a leader up to 100 MB.
 * The collection is repeated as it grows, because the threads take a moment to replace their SQLite instances.
 */
export function makeRoomFor(bodyBytes: number, chunkBytes: number): void {
  if (bodyBytes < hugeBodyBytes || bodyBytes % hugeBodyBytes >= chunkBytes) return;
  if (bodyBytes < 2 * hugeBodyBytes) for (const dropCaches of cacheOwners) dropCaches();
  garbage.collect("other threads");
  garbage.collect("all");
}
