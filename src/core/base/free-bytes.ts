/**
 * Frees the memory of bytes that are no longer used. Otherwise the runtime frees them in a full garbage collection, which
 * stops the thread. Such collections become more frequent as more of this memory waits for them.
 */
export function freeBytes({ buffer, length }: Uint8Array): void {
  // A larger buffer also holds other bytes. An empty one may be a constant that all requests share.
  if (length > 0 && buffer instanceof ArrayBuffer && length === buffer.byteLength) buffer.transfer(0);
}
