import { garbage, type ProcessMemory } from "../../base/mod.ts";
import { type Clock, type Files, privateBytes } from "../../ports/mod.ts";
import type { GrowthCheck } from "../../sql/sqlite/mod.ts";
import type { SystemMemory } from "./sql-memory.ts";

interface MeasuringPorts {
  readonly clock: Clock;
  readonly files: Pick<Files, "exists" | "open">;
}

/** How long a statement is expected to take to touch the memory it was granted. The OS does not count untouched memory. */
const fillMs = 1_000;
const measureIntervalMs = 10;
/** No process grows this fast, so one with much room needs fewer measurements. Each costs as much as a small request. */
const growthBytesPerMs = 16 * 1024 * 1024;
const collectIntervalMs = 250;
/** A database must leave this multiple of its bytes free, because copies and garbage take several times the counted size. */
const freeFactor = 4;
/** The part of the margin that ordinary statements may use. */
const ordinaryShare = 0.25;

/**
 * Tracks the memory of the whole process as the OS measures it. The individual budgets are generous, and together
 * exceed the memory of a small node, so budgets and SQLite instances also check here before they grow.
 */
export class MeasuredMemory implements GrowthCheck, ProcessMemory {
  readonly #ports: MeasuringPorts;
  readonly #system: SystemMemory;
  /** The part of the system's limit that is reserved for the executable's pages and for requests in flight. */
  readonly #marginBytes: number;
  /** The latest measurement, plus what this thread has allowed since. */
  #usedBytes = 0;
  #measuredMs = Number.NEGATIVE_INFINITY;
  #collectFromMs = Number.NEGATIVE_INFINITY;

  constructor(ports: MeasuringPorts, system: SystemMemory) {
    this.#ports = ports;
    this.#system = system;
    this.#marginBytes = Math.min(0.15 * system.systemBytesMax, 128 * 1024 * 1024);
  }

  /** The more a database holds, the earlier it is rejected, so that the last free memory goes to those that hold little. */
  allows(bytes: number, heldBytes: number): boolean {
    const neededBytes = this.#neededBytes(bytes, heldBytes);
    const nowMs = this.#ports.clock.monotonicMs();
    const ageMs = nowMs - this.#measuredMs;
    if (ageMs >= measureIntervalMs && !this.#hasRoom(neededBytes + ageMs * growthBytesPerMs)) this.#measure();
    if (bytes > 0 && !this.#hasRoom(neededBytes) && nowMs >= this.#collectFromMs) this.#collect();
    if (!this.#hasRoom(neededBytes)) return false;
    this.#usedBytes += bytes;
    return true;
  }

  admit(bytes: number, isKept: boolean): boolean {
    // Even a value that is freed soon leaves half its size free, because other threads keep allocating while the statement fills it.
    return this.#admit(bytes, this.#neededBytes(bytes, isKept ? bytes : bytes / (2 * freeFactor)));
  }

  admitOrdinary(bytes: number): boolean {
    return this.#admit(bytes, bytes - ordinaryShare * this.#marginBytes);
  }

  #admit(bytes: number, neededBytes: number): boolean {
    this.#measure();
    if (!this.#hasRoom(neededBytes)) this.#collect();
    if (!this.#hasRoom(neededBytes)) return false;
    Atomics.store(this.#system.forecast, 0, BigInt(this.#usedBytes + bytes));
    Atomics.store(this.#system.forecast, 1, BigInt(Math.floor(this.#ports.clock.nowMs())));
    return true;
  }

  freed(): void {
    Atomics.store(this.#system.forecast, 0, 0n);
  }

  #neededBytes(bytes: number, heldBytes: number): number {
    return bytes + Math.min(this.#marginBytes, freeFactor * heldBytes);
  }

  #hasRoom(bytes: number): boolean {
    return this.#usedBytes + bytes <= this.#system.systemBytesMax - this.#marginBytes;
  }

  #collect(): void {
    garbage.collect("all");
    this.#measure();
    this.#collectFromMs = this.#measuredMs + collectIntervalMs;
  }

  #measure(): void {
    const { clock, files } = this.#ports;
    const { forecast } = this.#system;
    const isRecent = Math.abs(clock.nowMs() - Number(Atomics.load(forecast, 1))) < fillMs;
    this.#usedBytes = Math.max(privateBytes(files), isRecent ? Number(Atomics.load(forecast, 0)) : 0);
    this.#measuredMs = clock.monotonicMs();
  }
}
