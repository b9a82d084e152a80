/** A write's or transaction's position in a queue, from waiting through running until it leaves. */
export class LockRequest {
  /** True for a write that waits for a long transaction instead of preempting it, and for a transaction that may never write. */
  isPatient = false;
  #state: "waiting" | "running" | "left" = "waiting";
  readonly #begin: (lockRequest: LockRequest) => void;
  readonly #left: (lockRequest: LockRequest, hasBegun: boolean) => void;

  /** `begin` notifies the owner that the request is granted, and `left` notifies the queue that the owner has left. */
  constructor(begin: (lockRequest: LockRequest) => void, left: (lockRequest: LockRequest, hasBegun: boolean) => void) {
    this.#begin = begin;
    this.#left = left;
  }

  get isWaiting(): boolean {
    return this.#state === "waiting";
  }

  get hasLeft(): boolean {
    return this.#state === "left";
  }

  /** Starts the owner, unless it has left. Only the queue calls this. */
  start(): void {
    if (this.#state !== "waiting") return;
    this.#state = "running";
    this.#begin(this);
  }

  /** Called by the owner when it has finished or stops waiting. Idempotent. */
  leave(): void {
    const state = this.#state;
    this.#state = "left";
    if (state !== "left") this.#left(this, state === "running");
  }
}
