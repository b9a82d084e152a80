import { renameSync, writeFileSync } from "node:fs";

/** Sets the time of day of nodes on Node wrong. */
export class WrongClock {
  readonly #file: string;

  constructor(tempDir: string) {
    this.#file = `${tempDir}/clock-error`;
    this.set(0);
  }

  /** The prefix of a node's command. */
  get under(): readonly string[] {
    const preload = new URL("adjustable-clock.ts", import.meta.url);
    return ["env", `CLOCK_ERROR_FILE=${this.#file}`, `NODE_OPTIONS=--import=${preload}`];
  }

  /** Puts the clock of one process ahead, or by default those of all. */
  set(errorMs: number, pid: number | null = null): void {
    writeFileSync(`${this.#file}.new`, String(errorMs));
    renameSync(`${this.#file}.new`, pid === null ? this.#file : `${this.#file}.${pid}`);
  }
}
