import { Reservation } from "../../base/mod.ts";
import { endOfTurn } from "../../ports/mod.ts";
import { InvalidFileError, type Work } from "../../tabular/reading/mod.ts";
import { type ApiResponse, bodyFaultAnswer, type RouteContext } from "../http/mod.ts";

/** Ends an import with an answer. */
export class ImportEnd extends InvalidFileError {
  readonly answer: ApiResponse;

  constructor(answer: ApiResponse) {
    super("the import has ended");
    this.answer = answer;
  }
}

/** Longest work on the main thread without a pause. */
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
    if (!this.#memory.add(bytes)) throw new ImportEnd(bodyFaultAnswer("no-memory", config));
  }

  /** Gives back some memory, or all. */
  release(bytes = this.#memory.bytes): void {
    this.#memory.resize(this.#memory.bytes - bytes);
  }

  get isPauseDue(): boolean {
    return this.#context.config.clock.monotonicMs() >= this.#sliceEndMs;
  }

  /** Lets the node's other work run if it is time. Throws once the client has gone. */
  async pause(): Promise<void> {
    if (!this.isPauseDue) return;
    const { config, caller } = this.#context;
    await endOfTurn(config.timers);
    if (caller.isClosed()) throw new ImportEnd(bodyFaultAnswer("aborted", config));
    this.#sliceEndMs = config.clock.monotonicMs() + sliceMs;
  }

  /** Does long work with pauses. */
  async finish<T>(work: Work<T>): Promise<T> {
    for (;;) {
      const step = work.next();
      if (step.done) return step.value;
      if (this.isPauseDue) await this.pause();
    }
  }
}
