import { goDuration, goTime, messageOf } from "../../base/mod.ts";
import type { Clock, Logger } from "../../ports/mod.ts";

/** Minimum interval between log lines about the same failure. */
const repeatMs = 10 * 60_000;
const module = "replicate";

/** Log lines and counters of shipping. */
export class ShippingReport {
  /** Files and bytes that were stored, by level. */
  readonly stored = new Map<number, { files: number; bytes: number }>();
  failures = 0;
  /** The number of files in the last finding of damage, and its description. */
  damagedFiles = 0;
  damage: string | null = null;
  /** Null while shipping works. */
  #failing: { readonly sinceMs: number; loggedMs: number; reason: string } | null = null;
  readonly #name: string;
  readonly #clock: Clock;
  readonly #log: Logger;

  /** `name` identifies the backup replica. */
  constructor(name: string, clock: Clock, log: Logger) {
    this.#name = name;
    this.#clock = clock;
    this.#log = log;
  }

  get isFailing(): boolean {
    return this.#failing !== null;
  }

  /** The current error, or null while shipping works. */
  get fault(): string | null {
    return this.#failing?.reason ?? null;
  }

  say(text: string): void {
    this.#log.log(module, text);
  }

  added(level: number, bytes: number): void {
    const counts = this.stored.get(level) ?? { files: 0, bytes: 0 };
    this.stored.set(level, { files: counts.files + 1, bytes: counts.bytes + bytes });
  }

  /** Logs a failure, and repeats it every ten minutes. `oldestMs` is the Unix time of the oldest unshipped change. */
  failed(error: unknown, oldestMs: number | null): void {
    this.failures++;
    this.stopped(`${messageOf(error)}; trying again`, oldestMs);
  }

  /** Logs why nothing is shipped, as `failed` does. */
  stopped(reason: string, oldestMs: number | null): void {
    const nowMs = this.#clock.monotonicMs();
    const known = this.#failing;
    this.#failing = { sinceMs: known?.sinceMs ?? nowMs, loggedMs: known?.loggedMs ?? nowMs, reason };
    if (known !== null && known.reason === reason && nowMs - known.loggedMs < repeatMs) return;
    this.#failing.loggedMs = nowMs;
    const lacks = oldestMs === null ? "" : `, which lacks all changes since ${goTime(oldestMs)}`;
    this.say(`nothing is replicated to ${this.#name}${lacks}: ${reason}`);
  }

  /** Logs a failure that does not delay shipping. `action` is a phrase such as `make a snapshot`. */
  taskFailed(action: string, error: unknown): void {
    this.failures++;
    this.say(`failed to ${action} in ${this.#name}, trying again: ${messageOf(error)}`);
  }

  foundDamage(keys: readonly string[]): void {
    const subject = keys.length === 1 ? `${keys[0]} is` : `${keys[0]} and ${keys.length - 1} more are`;
    this.failures++;
    this.damagedFiles = keys.length;
    this.damage = `the file ${subject} damaged, so restores may fail until a new snapshot is uploaded`;
    this.say(`${this.#name}: ${this.damage}`);
  }

  worked(): void {
    if (this.#failing === null) return;
    const tookMs = Math.round((this.#clock.monotonicMs() - this.#failing.sinceMs) / 1000) * 1000;
    this.#failing = null;
    this.say(`replicating to ${this.#name} again, after ${goDuration(tookMs)}`);
  }
}
