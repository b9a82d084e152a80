import { Reservation } from "../../base/mod.ts";
import { yieldToEvents } from "../../ports/mod.ts";
import { InvalidFileError, type Work } from "../../tabular/reading/mod.ts";
import { type ApiResponse, invalidBodyResponse, type RouteContext } from "../http/mod.ts";

/** Thrown to end an import with a response. */
export class ImportAbort extends InvalidFileError {
  readonly response: ApiResponse;

  constructor(response: ApiResponse) {
    super("the import has ended");
    this.response = response;
  }
}

/** How long an import may run on the main thread before it yields. */
const sliceMs = 4;

/** The memory and the time that an import takes. */
export class ImportBudget {
  readonly #context: RouteContext;
  readonly #memory: Reservation;
  #sliceEndMs = 0;

  constructor(context: RouteContext) {
    this.#context = context;
    this.#memory = new Reservation(context.bodyMemory, context.parameters.database);
  }

  /** Reserves memory from the budget for request bodies, and throws when it is exhausted. */
  take(bytes: number): void {
    const { config } = this.#context;
    if (this.#memory.bytes + bytes > config.bodyBytesMax)
      throw new InvalidFileError(
        `This file needs more than ${config.bodyBytesMax} bytes of memory (-http-body-max). Split it. Excel files need far less as CSV.`,
      );
    if (!this.#memory.add(bytes)) throw new ImportAbort(invalidBodyResponse("no-memory", config));
  }

  /** Releases some or all of the reserved memory. */
  release(bytes = this.#memory.bytes): void {
    this.#memory.resize(this.#memory.bytes - bytes);
  }

  get isPauseDue(): boolean {
    return this.#context.config.clock.monotonicMs() >= this.#sliceEndMs;
  }

  /** Yields to the event loop if the time slice is used up. Throws if the client has disconnected. */
  async pause(): Promise<void> {
    if (!this.isPauseDue) return;
    const { config, caller } = this.#context;
    await yieldToEvents(config.timers);
    if (caller.isClosed()) throw new ImportAbort(invalidBodyResponse("aborted", config));
    this.#sliceEndMs = config.clock.monotonicMs() + sliceMs;
  }

  /** Runs long work in time slices. */
  async finish<T>(work: Work<T, unknown>): Promise<T> {
    for (;;) {
      const step = work.next();
      if (step.done) return step.value;
      if (this.isPauseDue) await this.pause();
    }
  }
}
