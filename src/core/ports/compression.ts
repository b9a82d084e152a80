/** gzip for payloads between nodes. Neither call blocks the thread for long. The input must not change until the result is there. */
export interface Compression {
  /** Returns null if the codec fails, for example for lack of memory. */
  compress(bytes: Uint8Array): Promise<Uint8Array<ArrayBuffer> | null>;
  /** Returns null if the input is corrupt, or as soon as the output exceeds `bytesMax`. */
  decompress(bytes: Uint8Array, bytesMax: number): Promise<Uint8Array<ArrayBuffer> | null>;
}

/**
 * Decompresses a gzip file of any number of members, with backpressure. Calls `damaged` before the result errors because of corrupt
 * data. Cancelling the result cancels `body`, and an error in `body` reaches the reader.
 */
export type Gunzip = (body: ReadableStream<Uint8Array>, damaged: () => void) => ReadableStream<Uint8Array>;
