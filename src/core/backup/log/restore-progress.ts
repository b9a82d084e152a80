import { friendlySize, goDuration } from "../../base/mod.ts";
import type { Clock } from "../../ports/mod.ts";
import type { ReplicaPlan } from "./replica-plan.ts";
import type { RestoreEvents } from "./replica-reader.ts";

/** Reports the progress of a restore: `1.2 GB of 4.0 GB, 30%, 12s left`. */
export class RestoreProgress implements RestoreEvents {
  readonly #clock: Clock;
  readonly #intervalMs: number;
  readonly #report: (text: string) => void;
  #beganMs = 0;
  #reportedMs = 0;
  #totalBytes = 0;
  #receivedBytes = 0;

  /** Calls `report` at most once in each interval. */
  constructor(clock: Clock, intervalMs: number, report: (text: string) => void) {
    this.#clock = clock;
    this.#intervalMs = intervalMs;
    this.#report = report;
  }

  planned({ files }: ReplicaPlan): void {
    if (this.#totalBytes === 0) {
      this.#beganMs = this.#clock.monotonicMs();
      this.#reportedMs = this.#beganMs;
    }
    this.#totalBytes = this.#receivedBytes + files.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
  }

  received(bytes: number): void {
    this.#receivedBytes += bytes;
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#reportedMs < this.#intervalMs) return;
    this.#reportedMs = nowMs;
    this.#report(this.#text(nowMs - this.#beganMs));
  }

  #text(passedMs: number): string {
    const share = Math.min(1, this.#receivedBytes / this.#totalBytes);
    const leftSeconds = Math.ceil((passedMs * (1 / share - 1)) / 1000);
    const size = `${friendlySize(this.#receivedBytes)} of ${friendlySize(this.#totalBytes)}`;
    return `${size}, ${Math.floor(share * 100)}%, ${goDuration(leftSeconds * 1000)} left`;
  }
}
