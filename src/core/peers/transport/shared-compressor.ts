import type { Hasher } from "../../base/mod.ts";
import type { Compression, Timers } from "../../ports/mod.ts";

/** Larger payloads are never compressed, so a receiver refuses to expand one beyond this. */
export const expandedBytesMax = 8 * 1024 * 1024;
/** Limits for the results that are kept for further peers. */
const keptBytesMax = 8 * 1024 * 1024;
const keptCountMax = 1024;
const idleMsMax = 60_000;

type Bytes = Uint8Array<ArrayBuffer>;

interface CompressorPorts {
  readonly compression: Compression;
  readonly timers: Timers;
  readonly hasher: Hasher;
}

/**
 * Compresses each payload once for all peers that need it, and one payload at a time, so that compression takes at most one core.
 *
 * The codec is an asynchronous port, so both ends of a Raft link queue later messages behind one that is in the codec. A fast link
 * bypasses these queues.
 */
export class SharedCompressor {
  readonly #ports: CompressorPorts;
  readonly #pending = new Map<string, Promise<Bytes>>();
  /** Oldest first. */
  readonly #kept = new Map<string, Bytes>();
  #keptBytes = 0;
  #last: Promise<unknown> = Promise.resolve();
  #cancelIdle: () => void = () => {};
  #isClosed = false;

  constructor(ports: CompressorPorts) {
    this.#ports = ports;
  }

  /**
   * Returns the payload compressed, or as it is if that saves nothing. The caller may free `bytes` at once, but must only read the result.
   * `place` says where the payload belongs, so that a crafted hash collision can't put one in the place of another.
   */
  compress(place: string, bytes: Uint8Array): Promise<Bytes> {
    const key = `${place} ${bytes.length} ${this.#ports.hasher.hash64(bytes)}`;
    const known = this.#kept.get(key) ?? this.#pending.get(key);
    if (known !== undefined) return Promise.resolve(known);
    const copy = bytes.slice();
    const result = this.#last.then(() => this.#run(key, copy));
    this.#pending.set(key, result);
    this.#last = result.then(() => this.#pending.delete(key));
    return result;
  }

  close(): void {
    this.#isClosed = true;
    this.#cancelIdle();
  }

  async #run(key: string, bytes: Bytes): Promise<Bytes> {
    const compressed = this.#isClosed ? null : await this.#ports.compression.compress(bytes);
    const result = compressed !== null && compressed.length < bytes.length ? compressed : bytes;
    if (this.#isClosed) return result;
    this.#kept.set(key, result);
    this.#keptBytes += result.length;
    this.#evictBeyond(keptCountMax);
    this.#cancelIdle();
    this.#cancelIdle = this.#ports.timers.after(idleMsMax, () => this.#evictBeyond(0));
    return result;
  }

  #evictBeyond(countMax: number): void {
    for (const [key, { length }] of this.#kept) {
      if (this.#keptBytes <= keptBytesMax && this.#kept.size <= countMax) return;
      this.#kept.delete(key);
      this.#keptBytes -= length;
    }
  }
}
