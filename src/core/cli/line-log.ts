import { logLine, withoutSecrets } from "../base/mod.ts";
import type { Clock, Logger, Process } from "../ports/mod.ts";

/** Writes log lines to stderr, without their secrets. */
export class LineLog implements Logger {
  readonly #system: Process;
  readonly #clock: Clock;

  constructor(system: Process, clock: Clock) {
    this.#system = system;
    this.#clock = clock;
  }

  log(module: string, message: string): void {
    this.#system.writeLog(logLine(this.#clock.nowMs(), module, withoutSecrets(message)));
  }
}
