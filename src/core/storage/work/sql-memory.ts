import type { GrowthCheck, SharedMemory } from "../../sql/sqlite/mod.ts";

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
  /** Memory that the sessions of a reader may keep, besides their changes. */
  readonly sessionBytes: number;
  /** Share of the common limit that they may keep on top of that. */
  readonly sessionShare: number;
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
    sessionShare: nodeBytes > 3072 * mebibyte ? 0.9 : 0.25,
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

/** Bytes in use. The first counter has the total, and the others divide it among the databases (`slotOf`). */
type Counters = BigInt64Array<SharedArrayBuffer>;

/** One thread's share of the memory for SQL. The main thread creates one for each thread, with the same `taken`. */
export interface MemoryShare {
  readonly bytesMax: number;
  /** Bytes in use by all threads. */
  readonly taken: Counters;
  /** Bytes in use by this thread. The main thread returns them if the thread ends. */
  readonly own: Counters;
  /** Memory beyond which the system kills the process. */
  readonly systemBytesMax: number;
  /** The size that the process will have after the latest growth of any thread, and the time of that growth (`MeasuredMemory`). */
  readonly forecast: BigInt64Array<SharedArrayBuffer>;
  readonly sizes: MemorySizes;
}

export type SystemMemory = Pick<MemoryShare, "systemBytesMax" | "forecast">;

const slotCount = 1024;
const createCounters = (): Counters => new BigInt64Array(new SharedArrayBuffer(8 * slotCount));

/** Threads can't share a map, so they hash the name. Two named databases with the same slot have one share together. */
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

/** Creates the shares on the main thread, and takes back those of ended threads. */
export class SqlMemory {
  readonly #bytesMax: number;
  readonly sizes: MemorySizes;
  readonly #taken = createCounters();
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

  /** Whether more than half of the memory is in use. More threads would only get errors then. */
  get isScarce(): boolean {
    return this.takenBytes > this.#bytesMax / 2;
  }

  /** Counts a database's answers that wait for their clients. They exist already, so this never fails. */
  heldFor(database: string | null): { hold(bytes: number): void; release(bytes: number): void } {
    const slot = slotOf(database);
    return { hold: (bytes) => count(this.#taken, slot, bytes), release: (bytes) => count(this.#taken, slot, -bytes) };
  }

  share(): MemoryShare {
    return { bytesMax: this.#bytesMax, taken: this.#taken, own: createCounters(), sizes: this.sizes, ...this.system };
  }

  /** Takes back the share of an ended thread. */
  end({ own }: MemoryShare): void {
    for (let slot = 0; slot < slotCount; slot++) Atomics.sub(this.#taken, slot, Atomics.exchange(own, slot, 0n));
  }
}

/** The thread's side of its share. Like a `Budget`, it has another quarter as headroom for databases that hold little. */
export class ThreadMemory implements SharedMemory {
  readonly unsharedBytes: number;
  readonly keptBytes: number;
  readonly growth: GrowthCheck | undefined;
  readonly #share: MemoryShare;

  constructor(share: MemoryShare, freeBytes: number, growth?: GrowthCheck) {
    this.growth = growth;
    this.unsharedBytes = freeBytes;
    this.keptBytes = share.sizes.keptBytes;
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
    // Unread answers can take one database past the limit, which must not use up the headroom of the others.
    const headroomFrom = taken.subarray(1).reduce((most, bytes) => Math.max(most, Number(bytes)), bytesMax);
    return Number(Atomics.load(taken, slot)) <= bytesMax / 4 - (takenBytes - headroomFrom);
  }
}
