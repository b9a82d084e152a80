import type { GrowthCheck, SharedMemory } from "../../sql/sqlite/mod.ts";

/** Sizes of caches and buffers in each thread that runs SQL. */
interface MemorySizes {
  /** Whether the node has less than 256 MiB, which is too little for a second instance of SQLite in a thread. */
  readonly isSmall: boolean;
  /** Page cache of a connection that writes. */
  readonly writerCacheBytes: number;
  /** Page cache of a connection that reads. Null: SQLite's own size, 16 MiB. */
  readonly readerCacheBytes: number | null;
  /** The larger cache of one connection per reader, within `readerSoftHeapBytes`. 0 for none. */
  readonly readerScanBytes: number;
  /** Page cache for short reads, in the main thread and in each serving thread. A miss makes a point read 20 % slower. */
  readonly shortCacheBytes: number;
  /** Soft heap limit of an instance, above which its page caches stop growing. Null for no limit. */
  readonly softHeapBytes: number | null;
  /** Soft heap limit of a reader. It always has one, because each of its sessions has its own page caches. */
  readonly readerSoftHeapBytes: number;
  /** Memory that the sessions of a reader may keep, besides their changes. */
  readonly sessionBytes: number;
  /** Connections that a thread keeps for its next sessions. */
  readonly idleSessionsMax: number;
  /** The fraction of the shared SQL memory limit that sessions may hold on top of `sessionBytes`. */
  readonly sessionShare: number;
  /** Maximum size of the captured row changes that a session may pass to the engine. */
  readonly sessionRowBytesMax: number;
  /** Memory for dirty pages: of the writer's transaction, or of all of a reader's sessions together. The excess spills to files. */
  readonly transactionBytes: number;
  /** Pages that one transaction may change, or that may accumulate after a pinned snapshot. Every thread has to index them. */
  readonly transactionPagesMax: number;
  /** Memory for SQLite's temporary files. The excess spills to disk. */
  readonly temporaryBytes: number;
  /** Memory of the writer's instance that is not charged to the shared limit. Ordinary statements need less. */
  readonly writerFreeBytes: number;
  /** The same for other instances. */
  readonly readerFreeBytes: number;
  /** An instance that grows beyond this is replaced. On a small node, a 2 MB statement is enough for that. */
  readonly keptBytes: number;
  /** Maximum concurrent streamed responses per reader. Each needs its own connection. */
  readonly longAnswersMax: number;
  /** Once the results of a group of writes reach this size, requests that could return large results are postponed. */
  readonly groupResultBytes: number;
  /** Size of a streamed result's chunks after the first. A client that stops reading holds about ten of them. */
  readonly streamChunkBytes: number;
  /** While memory is short, the main thread collects garbage whenever a reader has sent it this much. */
  readonly receivedBytesPerCollection: number;
}

const mebibyte = 1024 * 1024;

/** Returns the sizes for a node with this much memory. Caches reach their maximum at 2 GiB. */
export function memorySizes(nodeBytes: number): MemorySizes {
  const part = (divisor: number, least: number, most: number): number =>
    Math.min(most * mebibyte, Math.max(least * mebibyte, Math.floor(nodeBytes / divisor)));
  const isSmall = nodeBytes < 256 * mebibyte;
  return {
    isSmall,
    writerCacheBytes: part(32, 4, 16),
    readerCacheBytes: nodeBytes >= 1024 * mebibyte ? null : part(64, 2, 16),
    readerScanBytes: nodeBytes > 1536 * mebibyte ? 52 * mebibyte : 0,
    shortCacheBytes: part(64, 4, 16),
    softHeapBytes: nodeBytes >= 1024 * mebibyte ? null : part(12, 10, 128),
    readerSoftHeapBytes: part(12, 10, 64),
    sessionBytes: part(10, 13, 96),
    idleSessionsMax: isSmall ? 0 : Math.min(64, Math.floor(nodeBytes / (32 * mebibyte))),
    sessionShare: nodeBytes > 3072 * mebibyte ? 0.9 : 0.25,
    sessionRowBytesMax: Math.min(64, Math.max(12, Math.floor(nodeBytes / mebibyte / 5) - 13)) * mebibyte,
    transactionBytes: part(32, 4, 64),
    transactionPagesMax: Math.floor(Math.max(nodeBytes - 68 * mebibyte, 60 * mebibyte) / 520),
    temporaryBytes: part(128, 1, 8),
    writerFreeBytes: part(4, 48, 192),
    readerFreeBytes: part(8, 32, 96),
    keptBytes: isSmall ? 28.5 * mebibyte : Number.POSITIVE_INFINITY,
    groupResultBytes: part(512, 1 / 4, 2),
    streamChunkBytes: part(4096, 1 / 32, 1 / 4),
    receivedBytesPerCollection: nodeBytes > 128 * mebibyte ? Number.POSITIVE_INFINITY : 2 * mebibyte,
    longAnswersMax: Math.min(32, Math.max(4, Math.floor(nodeBytes / (64 * mebibyte)))),
  };
}

/** Bytes in use. Counter 0 is the total, and the others break it down by database (`slotOf`). */
type Counters = BigInt64Array<SharedArrayBuffer>;

/** One thread's handle on the shared SQL memory limit. The main thread creates one per thread, all with the same `taken`. */
export interface MemoryShare {
  readonly bytesMax: number;
  /** Bytes in use by all threads. */
  readonly taken: Counters;
  /** Bytes in use by this thread. The main thread releases them if the thread exits. */
  readonly own: Counters;
  /** Memory beyond which the system kills the process. */
  readonly systemBytesMax: number;
  /** The expected process size after the latest growth in any thread, and the time of that growth (see `MeasuredMemory`). */
  readonly forecast: BigInt64Array<SharedArrayBuffer>;
  readonly sequences: SharedArrayBuffer;
  readonly sizes: MemorySizes;
}

export type SystemMemory = Pick<MemoryShare, "systemBytesMax" | "forecast">;

const slotCount = 1024;
const createCounters = (): Counters => new BigInt64Array(new SharedArrayBuffer(8 * slotCount));

/** Threads can't share a map, so they hash the name. Named databases that collide on a slot share one quota. */
function slotOf(database: string | null): number {
  if (database === null) return 1;
  let hash = 0;
  for (let at = 0; at < database.length; at++) hash = (31 * hash + database.charCodeAt(at)) % (slotCount - 3);
  return 2 + hash;
}

/** Adds to the total and to one slot. Returns the new total. */
function count(counters: Counters, slot: number, bytes: number): number {
  Atomics.add(counters, slot, BigInt(bytes));
  return Number(Atomics.add(counters, 0, BigInt(bytes))) + bytes;
}

/** The main thread's side of the SQL memory limit: creates each thread's `MemoryShare`, and reclaims it when the thread exits. */
export class SqlMemory {
  readonly #bytesMax: number;
  readonly sizes: MemorySizes;
  readonly #taken = createCounters();
  /** Enough for 8,192 tables. */
  readonly #sequences = new SharedArrayBuffer(512 * 1024);
  readonly system: SystemMemory;

  constructor(
    bytesMax: number,
    sizes: MemorySizes = memorySizes(Number.POSITIVE_INFINITY),
    systemBytesMax = Number.POSITIVE_INFINITY,
  ) {
    this.#bytesMax = bytesMax;
    this.system = { systemBytesMax, forecast: new BigInt64Array(new SharedArrayBuffer(16)) };
    this.sizes = sizes;
  }

  get takenBytes(): number {
    return Number(Atomics.load(this.#taken, 0));
  }

  /** Whether more than half of the memory is in use, in which case additional threads would only run out of memory. */
  get isScarce(): boolean {
    return this.takenBytes > this.#bytesMax / 2;
  }

  /** Accounts for a database's responses that clients have not read yet. They already exist, so this never fails. */
  heldFor(database: string | null): { hold(bytes: number): void; release(bytes: number): void } {
    const slot = slotOf(database);
    return { hold: (bytes) => count(this.#taken, slot, bytes), release: (bytes) => count(this.#taken, slot, -bytes) };
  }

  share(): MemoryShare {
    return {
      bytesMax: this.#bytesMax,
      taken: this.#taken,
      own: createCounters(),
      sequences: this.#sequences,
      sizes: this.sizes,
      ...this.system,
    };
  }

  /** Releases the memory of a thread that has exited. */
  end({ own }: MemoryShare): void {
    for (let slot = 0; slot < slotCount; slot++) Atomics.sub(this.#taken, slot, Atomics.exchange(own, slot, 0n));
  }
}

/** A thread's side of the SQL memory limit. Like a `Budget`, it allows 25 % extra headroom for databases that hold little. */
export class ThreadMemory implements SharedMemory {
  readonly unsharedBytes: number;
  readonly keptBytes: number;
  readonly isSmall: boolean;
  readonly growth: GrowthCheck | undefined;
  readonly #share: MemoryShare;

  constructor(share: MemoryShare, freeBytes: number, growth?: GrowthCheck) {
    this.growth = growth;
    this.unsharedBytes = freeBytes;
    this.keptBytes = share.sizes.keptBytes;
    this.isSmall = share.sizes.isSmall;
    this.#share = share;
  }

  reserve(bytes: number, database: string | null): boolean {
    const { taken, own, bytesMax } = this.#share;
    const slot = slotOf(database);
    const takenBytes = count(taken, slot, bytes);
    const fits = takenBytes <= bytesMax || this.#fitsHeadroom(takenBytes, slot);
    if (fits) count(own, slot, bytes);
    else count(taken, slot, -bytes);
    return fits;
  }

  release(bytes: number, database: string | null): void {
    const slot = slotOf(database);
    count(this.#share.own, slot, -bytes);
    count(this.#share.taken, slot, -bytes);
  }

  #fitsHeadroom(takenBytes: number, slot: number): boolean {
    const { taken, bytesMax } = this.#share;
    // Unread responses can push one database past the limit, which must not use up the others' headroom.
    const headroomFrom = taken.subarray(1).reduce((most, bytes) => Math.max(most, Number(bytes)), bytesMax);
    return Number(Atomics.load(taken, slot)) <= bytesMax / 4 - (takenBytes - headroomFrom);
  }
}
