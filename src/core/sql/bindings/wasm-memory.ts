import { garbage, sqliteSizes } from "../../base/mod.ts";
import type { ScanCaches } from "./scan-cache.ts";
import type { SharedMemory } from "./shared-memory.ts";

/** Size up to which an instance may always grow. Its stack alone has 16 MiB, and is mostly untouched. */
const leastBytes = 25 * 1024 * 1024;
/** Size up to which any growth is ordinary. */
const ordinaryBytes = 32 * 1024 * 1024;
/**
 * Allocations of up to this size are ordinary too, because every database needs them for its connections and
 * pages. The exception is an instance of a small node that has outgrown `keptBytes`.
 */
const smallAllocationBytes = 1024 * 1024;

/** Limits the growth of one instance's WASM memory, by reserving it from the limit that all instances share. */
export class WasmMemory {
  readonly #shared: SharedMemory | null;
  /** Returns the database whose statement is running, which is charged for the growth. Null for the default database. */
  runningDatabase: (() => string | null) | null = null;
  /** The numbers of the sessions' connections. They keep the instance and all its memory alive until they end. */
  readonly sessions = new Set<number>();
  scans: ScanCaches | null = null;
  /** Set if an aborted connection may have leaked a scan cache, which only replacing the instance frees. */
  hasLeak = false;
  /** The peak of `scans.extraBytes`, because an emptied cache may leave gaps that are too small for a large value. */
  #scanBytes = 0;
  #reservedBytes = 0;
  /** The same bytes by database. */
  readonly #shares = new Map<string | null, number>();
  #sizeBytes = 0;
  #hasHeldLargeValue = false;
  /** Whether the process has been too full for the instance to grow. It would stay that full unless the instance is replaced. */
  #wasRefused = false;

  /** `shared` is null if only the runtime limits the memory. */
  constructor(shared: SharedMemory | null) {
    this.#shared = shared;
  }

  get isOnSmallNode(): boolean {
    return this.#shared?.isSmall === true;
  }

  get isLarge(): boolean {
    if (this.#shared === null) return false;
    const { keptBytes, isSmall } = this.#shared;
    // A small node can't afford a second instance, which the next sessions would fill in the same way.
    if (this.sessions.size > 0 && !this.#hasHeldLargeValue && isSmall) return false;
    if (this.#shared.isOversized?.(this.#sizeBytes) === true) return true;
    return this.hasLeak || this.#wasRefused || this.#reservedBytes > 0 || this.#sizeBytes > keptBytes;
  }

  get isWorthReplacing(): boolean {
    return this.isOnSmallNode || this.#sizeBytes > ordinaryBytes || this.isLarge;
  }

  /** Grows `memory` by `pages` of 64 KiB, of which C has asked for `askedBytes`. Returns false if a limit prevents that. */
  grow(memory: WebAssembly.Memory, pages: number, askedBytes: number): boolean {
    const shared = this.#shared;
    if (shared !== null) {
      const sizeBytes = memory.buffer.byteLength + pages * pageBytes;
      const isOrdinary = sizeBytes <= ordinaryBytes || askedBytes <= smallAllocationBytes;
      // A large schema consists of small allocations. Those of open transactions are counted by `SessionMemory` instead.
      const isMeasured = !isOrdinary || (sizeBytes > shared.keptBytes && this.sessions.size === 0);
      const isAdmitted = isMeasured
        ? shared.growth?.admit(pages * pageBytes, this.sessions.size > 0)
        : sizeBytes <= leastBytes || !shared.isSmall || shared.growth?.admitOrdinary(pages * pageBytes);
      if (isAdmitted === false) {
        this.#wasRefused = true;
        return false;
      }
      this.#scanBytes = Math.max(this.#scanBytes, this.scans?.extraBytes ?? 0);
      const wantedBytes = Math.max(0, sizeBytes - shared.unsharedBytes - this.#scanBytes) - this.#reservedBytes;
      if (wantedBytes > 0) {
        const database = this.runningDatabase?.() ?? null;
        if (!shared.reserve(wantedBytes, database)) return false;
        this.#reservedBytes += wantedBytes;
        this.#shares.set(database, (this.#shares.get(database) ?? 0) + wantedBytes);
      }
      this.#sizeBytes = sizeBytes;
      this.#hasHeldLargeValue ||= !isOrdinary;
    }
    try {
      memory.grow(pages);
      sqliteSizes.record(memory);
      return true;
    } catch {
      return false;
    }
  }

  /** Releases all reservations, once their memory is collected. Call this when the instance is no longer used. */
  release(): void {
    const shares = [...this.#shares];
    this.sessions.clear();
    // Collect later, because the caller's stack still holds the instance. After 2 MB statements, this saves a 128 MB node 16 MB.
    if (this.isLarge)
      void Promise.resolve().then(() => {
        garbage.collect("all");
        this.#shared?.growth?.freed();
        for (const [database, bytes] of shares) this.#shared?.release(bytes, database);
      });
    this.#shares.clear();
    // These would keep the instance alive.
    this.runningDatabase = null;
    this.scans = null;
    this.#reservedBytes = 0;
    this.#sizeBytes = 0;
  }
}

/** Size of a page of WASM's memory. */
export const pageBytes = 65_536;
