import type { Simulation } from "./harness/simulation.ts";

/** The rhythm of busy and calm times. */
export interface TickTiming {
  /** Duration of a busy time, with requests and faults. */
  readonly busyMs: number;
  /** Duration of a calm time without any. 0 means never. */
  readonly calmMs: number;
}

/**
 * Alternates busy and calm times for clients and faults. Faults are to coincide with requests, and some things happen
 * only when all is quiet.
 */
export class LoadPhases {
  readonly #sim: Simulation;
  readonly #tempo: TickTiming;
  #startMs = 0;

  constructor(sim: Simulation, tempo: TickTiming) {
    this.#sim = sim;
    this.#tempo = tempo;
  }

  /** Starts the first busy time. */
  start(): void {
    this.#startMs = this.#sim.nowMs;
  }

  /** Returns the time until this much busy time has passed. */
  delay(busyMs: number): number {
    const { busyMs: phaseMs, calmMs } = this.#tempo;
    if (calmMs === 0) return busyMs;
    const at = (this.#sim.nowMs - this.#startMs) % (phaseMs + calmMs);
    // During a calm time, nothing of the next busy time has passed.
    const passedMs = Math.min(at, phaseMs) + busyMs;
    return passedMs + Math.floor(passedMs / phaseMs) * calmMs - at;
  }

  after(busyMs: number, run: () => void): void {
    this.#sim.after(this.delay(busyMs), run);
  }
}
