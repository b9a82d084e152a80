import { randomHex } from "../../ports/mod.ts";
import type { StorePorts } from "./object-store.ts";

const prefix = ".upload-";
/** Age at which the remains of an interrupted upload are removed. Another node may still be writing a newer file. */
const ageMsMax = 24 * 3_600_000;

/** Temporary names for objects that are being written to a directory. */
export class ScratchFiles {
  readonly #ports: Pick<StorePorts, "clock" | "entropy">;
  /** When each directory was last searched for interrupted uploads. */
  readonly #searchedMs = new Map<string, number>();

  constructor(ports: Pick<StorePorts, "clock" | "entropy">) {
    this.#ports = ports;
  }

  newName(): string {
    return `${prefix}${randomHex(this.#ports.entropy, 8)}`;
  }

  /** Returns whether a search for interrupted uploads is due. It runs once a day per directory, because it can be slow. */
  isSearchDue(dir: string): boolean {
    const nowMs = this.#ports.clock.nowMs();
    if ((this.#searchedMs.get(dir) ?? 0) > nowMs - ageMsMax) return false;
    this.#searchedMs.set(dir, nowMs);
    return true;
  }

  isAbandoned(name: string, modifiedMs: number): boolean {
    return isScratch(name) && modifiedMs < this.#ports.clock.nowMs() - ageMsMax;
  }
}

export const isScratch = (name: string): boolean => name.startsWith(prefix);
