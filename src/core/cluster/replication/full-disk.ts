import type { Logger, Timers } from "../../ports/mod.ts";

const retryMs = 1_000;

/**
 * Tracks a full disk. The node keeps serving reads, and checks for free space every second. A leader refuses writes that don't fit. A
 * follower can't refuse entries, so it stops acknowledging them.
 */
export class FullDisk {
  readonly #timers: Timers;
  readonly #log: Logger;
  readonly #retry: () => void;
  #isRetryDue = false;
  #listener = (): void => undefined;
  /** The operating system's error, or what was refused. Null while there is free space. */
  reason: string | null = null;
  /** True if replicated entries or a vote are waiting for space, so that this node falls behind. */
  isWaiting = false;
  /** Why the leader's database did not fit. Null once the log has advanced, because only that shows that the node is catching up. */
  downloadError: string | null = null;

  constructor({ timers, log }: { readonly timers: Timers; readonly log: Logger }, retry: () => void) {
    this.#timers = timers;
    this.#log = log;
    this.#retry = retry;
  }

  /** Why the node falls behind for lack of room, or null. */
  get problem(): string | null {
    return this.downloadError ?? (this.isWaiting ? this.reason : null);
  }

  /** Calls `full` whenever the disk is found to be full. */
  watch(full: () => void): void {
    this.#listener = full;
  }

  becameFull(reason: string, isWaiting: boolean): void {
    if (isWaiting && !this.isWaiting)
      this.#log.log("store", `${reason}; nothing more is stored until there is room again`);
    else if (this.reason === null) this.#log.log("store", reason);
    this.reason = reason;
    this.isWaiting = isWaiting;
    this.#listener();
    if (this.#isRetryDue) return;
    this.#isRetryDue = true;
    this.#timers.after(retryMs, () => {
      this.#isRetryDue = false;
      if (this.reason !== null) this.#retry();
    });
  }

  becameFree(): void {
    this.#log.log("store", "there is room on the disk again");
    this.reason = null;
    this.isWaiting = false;
  }
}
