import type { SharedMemory } from "../../sql/sqlite/mod.ts";

/** Sizes of caches and buffers in each thread that runs SQL. */
export interface MemorySizes {
  /** Page cache of a connection that writes. */
  readonly writerCacheBytes: number;
  /** Page cache of a connection that reads. Null: SQLite's own size, 16 MiB. */
  readonly readerCacheBytes: number | null;
  /** Page cache for short reads, in the main thread and in each serving thread. A page that it lacks makes a point read a fifth slower. */
  readonly shortCacheBytes: number;
  /** Memory in use by an instance from which on its page caches stop growing. Null: no limit. */
  readonly softHeapBytes: number | null;
  /** The same for a reader, which always has one: each of its sessions has page caches of its own. */
  readonly readerSoftHeapBytes: number;
  /** Memory that the sessions of a reader may keep, besides their changes. A quarter of the common limit comes on top. */
  readonly sessionBytes: number;
  /** Changed rows that an open transaction may hand to the engine. */
  readonly sessionRowBytesMax: number;
  /** Changed pages in memory: of the writer's transaction, and of all sessions of a reader together. The rest is in files. */
  readonly transactionBytes: number;
  /** Pages that one transaction may change, or that may pile up behind a snapshot. Every thread indexes them until a checkpoint. */
  readonly transactionPagesMax: number;
  /** SQLite's temporary files in memory. The rest is on disk. */
  readonly temporaryBytes: number;
  /** Memory of the writer's instance that needs no share of the common limit. Ordinary statements need less. */
  readonly writerFreeBytes: number;
  /** The same for other instances. */
  readonly readerFreeBytes: number;
  /** Size up to which an instance is kept. On a small node a statement with a text of 2 MB exceeds it. */
  readonly keptBytes: number;
  /** Answers that a reader produces at a time, each with a connection of its own. */
  readonly longAnswersMax: number;
}

const mebibyte = 1024 * 1024;

/** Returns the sizes for a node with this much memory. From 2 GiB on its caches don't grow any more. */
export function memorySizes(nodeBytes: number): MemorySizes {
  const part = (divisor: number, least: number, most: number): number =>
    Math.min(most * mebibyte, Math.max(least * mebibyte, Math.floor(nodeBytes / divisor)));
  return {
    writerCacheBytes: part(32, 4, 64),
    readerCacheBytes: nodeBytes >= 1024 * mebibyte ? null : part(64, 2, 16),
    shortCacheBytes: part(64, 4, 32),
    softHeapBytes: nodeBytes >= 1024 * mebibyte ? null : part(12, 10, 128),
    readerSoftHeapBytes: part(12, 10, 64),
    sessionBytes: part(10, 13, 96),
    sessionRowBytesMax: Math.min(64, Math.max(12, Math.floor(nodeBytes / mebibyte / 5) - 13)) * mebibyte,
    transactionBytes: part(32, 4, 64),
    transactionPagesMax: Math.floor(Math.max(nodeBytes - 68 * mebibyte, 60 * mebibyte) / 520),
    temporaryBytes: part(128, 1, 8),
    writerFreeBytes: part(4, 48, 192),
    readerFreeBytes: part(8, 32, 96),
    keptBytes: nodeBytes >= 256 * mebibyte ? Number.POSITIVE_INFINITY : 28.5 * mebibyte,
    longAnswersMax: Math.min(32, Math.max(4, Math.floor(nodeBytes / (64 * mebibyte)))),
  };
}

/** One thread's share of the memory for SQL. The main thread creates one for each thread, with the same `taken`. */
export interface MemoryShare {
  readonly bytesMax: number;
  /** Bytes in use by all threads. */
  readonly taken: BigInt64Array<SharedArrayBuffer>;
  /** Bytes in use by this thread. The main thread returns them if the thread ends. */
  readonly own: BigInt64Array<SharedArrayBuffer>;
  readonly sizes: MemorySizes;
}

const counter = (): BigInt64Array<SharedArrayBuffer> => new BigInt64Array(new SharedArrayBuffer(8));

/** Creates the shares on the main thread, and takes back those of ended threads. */
export class SqlMemory {
  readonly #bytesMax: number;
  readonly sizes: MemorySizes;
  readonly #taken = counter();

  constructor(bytesMax: number, sizes: MemorySizes = memorySizes(Number.POSITIVE_INFINITY)) {
    this.#bytesMax = bytesMax;
    this.sizes = sizes;
  }

  get takenBytes(): number {
    return Number(Atomics.load(this.#taken, 0));
  }

  /** Whether more than half of the memory is in use. More threads would only get errors then. */
  get isScarce(): boolean {
    return this.takenBytes > this.#bytesMax / 2;
  }

  /** Counts answers that wait for their clients. They exist already, so this never fails. */
  hold(bytes: number): void {
    Atomics.add(this.#taken, 0, BigInt(bytes));
  }

  release(bytes: number): void {
    Atomics.sub(this.#taken, 0, BigInt(bytes));
  }

  share(): MemoryShare {
    return { bytesMax: this.#bytesMax, taken: this.#taken, own: counter(), sizes: this.sizes };
  }

  /** Takes back the share of an ended thread. */
  end({ own }: MemoryShare): void {
    Atomics.sub(this.#taken, 0, Atomics.exchange(own, 0, 0n));
  }
}

/** The thread's side of its share. */
export class ThreadMemory implements SharedMemory {
  readonly unsharedBytes: number;
  readonly keptBytes: number;
  readonly #share: MemoryShare;

  constructor(share: MemoryShare, freeBytes: number) {
    this.unsharedBytes = freeBytes;
    this.keptBytes = share.sizes.keptBytes;
    this.#share = share;
  }

  reserve(bytes: number): boolean {
    const { taken, own, bytesMax } = this.#share;
    const wanted = BigInt(bytes);
    if (Atomics.add(taken, 0, wanted) + wanted > bytesMax) {
      Atomics.sub(taken, 0, wanted);
      return false;
    }
    Atomics.add(own, 0, wanted);
    return true;
  }

  release(bytes: number): void {
    Atomics.sub(this.#share.own, 0, BigInt(bytes));
    Atomics.sub(this.#share.taken, 0, BigInt(bytes));
  }
}
