import { garbage } from "../../base/mod.ts";
import { type Clock, type Files, privateBytes } from "../../ports/mod.ts";
import type { GrowthCheck } from "../../sql/sqlite/mod.ts";
import type { MemoryShare } from "./sql-memory.ts";

interface MeasuringPorts {
  readonly clock: Clock;
  readonly files: Pick<Files, "exists" | "open">;
}

/** Returns the part of the system's limit that SQLite leaves for the program's pages, and for requests in progress. */
const marginBytes = (systemBytesMax: number): number => Math.min(0.15 * systemBytesMax, 128 * 1024 * 1024);
/** Time in which a statement is expected to fill the memory that it was granted. Until then the system does not count it. */
const fillMs = 1_000;

/**
 * Refuses to let SQLite grow if the system would then kill the process. The budgets can't prevent that by themselves, because
 * each is generous, and together they exceed the memory of a small node.
 */
export class MeasuredMemory implements GrowthCheck {
  readonly #ports: MeasuringPorts;
  readonly #share: MemoryShare;

  constructor(ports: MeasuringPorts, share: MemoryShare) {
    this.#ports = ports;
    this.#share = share;
  }

  admit(bytes: number): boolean {
    if (this.#tryAdmit(bytes)) return true;
    garbage.collect("all");
    return this.#tryAdmit(bytes);
  }

  freed(): void {
    Atomics.store(this.#share.forecast, 0, 0n);
  }

  #tryAdmit(bytes: number): boolean {
    const { forecast, systemBytesMax } = this.#share;
    const nowMs = Math.floor(this.#ports.clock.nowMs());
    const isRecent = Math.abs(nowMs - Number(Atomics.load(forecast, 1))) < fillMs;
    const usedBytes = Math.max(privateBytes(this.#ports.files), isRecent ? Number(Atomics.load(forecast, 0)) : 0);
    if (usedBytes + bytes > systemBytesMax - marginBytes(systemBytesMax)) return false;
    Atomics.store(forecast, 0, BigInt(usedBytes + bytes));
    Atomics.store(forecast, 1, BigInt(nowMs));
    return true;
  }
}
