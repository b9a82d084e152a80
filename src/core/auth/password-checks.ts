import type { Unchecked } from "../base/mod.ts";
import type { Logger, Timers, WorkerHandle, Workers } from "../ports/mod.ts";
import type { CheckPassword, PasswordChecked } from "./password-worker.ts";

export interface PasswordCheck {
  /** Identifies the combination of name and password. */
  readonly digest: string;
  readonly password: string;
  readonly hash: string;
}

export type CheckResult = "right" | "wrong" | Unchecked;

interface QueuedCheck extends PasswordCheck {
  settle(end: CheckResult): void;
}

/** Limits on queued checks, per address and in total. A check takes about 0.1 s. */
const waitingMax = { each: 16, all: 256 };
/** The worker thread exits after being idle for this long. */
const idleMs = 60_000;

/**
 * Runs bcrypt on a worker thread, because it is slow by design. Client addresses are served round-robin, so that a client that sends
 * many requests delays only itself.
 */
export class PasswordChecks {
  readonly #workers: Workers;
  readonly #timers: Timers;
  readonly #log: Logger;
  readonly #queues = new Map<string, QueuedCheck[]>();
  /** Checks in progress, by digest. Requests with equal credentials share one. */
  readonly #pending = new Map<string, Promise<CheckResult>>();
  #thread: WorkerHandle | null = null;
  #current: QueuedCheck | null = null;
  #cancelIdleTimer: () => void = () => {};

  constructor(workers: Workers, timers: Timers, log: Logger) {
    this.#workers = workers;
    this.#timers = timers;
    this.#log = log;
  }

  /** `from` is the client's IP address. */
  check(check: PasswordCheck, from: string): Promise<CheckResult> {
    const same = this.#pending.get(check.digest);
    if (same !== undefined) return same;
    const queue = this.#queues.get(from) ?? [];
    if (queue.length >= waitingMax.each || this.#pending.size >= waitingMax.all) return Promise.resolve("busy");
    const { promise, resolve } = Promise.withResolvers<CheckResult>();
    this.#pending.set(check.digest, promise);
    queue.push({ ...check, settle: resolve });
    this.#queues.set(from, queue);
    this.#next();
    return promise;
  }

  #next(): void {
    const [firstQueue] = this.#queues;
    if (this.#current !== null || firstQueue === undefined) return;
    const [from, [first, ...rest]] = firstQueue;
    this.#queues.delete(from);
    if (rest.length > 0) this.#queues.set(from, rest);
    if (first === undefined) return;
    this.#current = first;
    this.#cancelIdleTimer();
    this.#thread ??= this.#start();
    this.#thread.post({ password: first.password, hash: first.hash } satisfies CheckPassword);
  }

  #start(): WorkerHandle {
    const thread = this.#workers.start("passwords", null, {
      message: (message) => this.#settle((message as PasswordChecked).matches ? "right" : "wrong"),
      exit: (error) => {
        if (this.#thread !== thread) return;
        this.#thread = null;
        this.#log.log("auth", `the thread that checks passwords has failed: ${error}`);
        this.#settle("broken");
      },
    });
    return thread;
  }

  #settle(end: CheckResult): void {
    const current = this.#current;
    if (current === null) return;
    this.#current = null;
    this.#pending.delete(current.digest);
    current.settle(end);
    this.#cancelIdleTimer = this.#timers.after(idleMs, () => {
      const thread = this.#thread;
      this.#thread = null;
      thread?.terminate();
    });
    this.#next();
  }
}
