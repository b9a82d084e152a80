import { randomHex } from "../../ports/mod.ts";
import type { StorePorts } from "./object-store.ts";

const prefix = ".upload-";
/** Age at which the rest of an interrupted upload is removed. Another node may still be writing a younger one. */
const ageMsMax = 24 * 3_600_000;

/** Temporary names of objects that are being written to a folder. */
export class ScratchFiles {
  readonly #ports: Pick<StorePorts, "clock" | "entropy">;
  /** Folders in which interrupted uploads were searched, with the time. */
  readonly #searchedMs = new Map<string, number>();

  constructor(ports: Pick<StorePorts, "clock" | "entropy">) {
    this.#ports = ports;
  }

  newName(): string {
    return `${prefix}${randomHex(this.#ports.entropy, 8)}`;
  }

  /** Tells whether a search for interrupted uploads is due. Each folder has one a day, as a large one takes time. */
  isSearchDue(folder: string): boolean {
    const nowMs = this.#ports.clock.nowMs();
    if ((this.#searchedMs.get(folder) ?? 0) > nowMs - ageMsMax) return false;
    this.#searchedMs.set(folder, nowMs);
    return true;
  }

  isAbandoned(name: string, modifiedMs: number): boolean {
    return isScratch(name) && modifiedMs < this.#ports.clock.nowMs() - ageMsMax;
  }
}

export const isScratch = (name: string): boolean => name.startsWith(prefix);
