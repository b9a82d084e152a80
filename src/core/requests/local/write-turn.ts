/** The place of a write or a transaction in a line. */
export class WriteTurn {
  /** True for a write that waits for a long transaction instead of preempting it. */
  isPatient = false;
  #state: "waiting" | "running" | "left" = "waiting";
  readonly #begin: (turn: WriteTurn) => void;
  readonly #left: (turn: WriteTurn, hasBegun: boolean) => void;

  /** `begin` tells the owner that its turn has come. `left` tells the line that the turn is over. */
  constructor(begin: (turn: WriteTurn) => void, left: (turn: WriteTurn, hasBegun: boolean) => void) {
    this.#begin = begin;
    this.#left = left;
  }

  get isWaiting(): boolean {
    return this.#state === "waiting";
  }

  get hasLeft(): boolean {
    return this.#state === "left";
  }

  /** Lets the owner begin, unless it has left. Only the line calls this. */
  start(): void {
    if (this.#state !== "waiting") return;
    this.#state = "running";
    this.#begin(this);
  }

  /** Called when the owner has ended, or waits no more. Later calls do nothing. */
  leave(): void {
    const state = this.#state;
    this.#state = "left";
    if (state !== "left") this.#left(this, state === "running");
  }
}
