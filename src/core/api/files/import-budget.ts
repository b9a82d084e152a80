import { endOfTurn } from "../../ports/mod.ts";
import { FileFault, type Work } from "../../tabular/reading/mod.ts";
import { type Answer, bodyFaultAnswer, type RouteContext } from "../http/mod.ts";

/** Ends an import with an answer. */
export class ImportEnd extends FileFault {
  readonly answer: Answer;

  constructor(answer: Answer) {
    super("the import has ended");
    this.answer = answer;
  }
}

/** Longest work on the main thread without a pause. */
const sliceMs = 4;

/** The memory and the time that an import takes. */
export class ImportBudget {
  readonly #context: RouteContext;
  #bytes = 0;
  #sliceEndMs = 0;

  constructor(context: RouteContext) {
    this.#context = context;
  }

  /** Counts memory against that of all bodies. Throws if there is none. */
  take(bytes: number): void {
    const { bodyMemory, config } = this.#context;
    if (this.#bytes + bytes > config.bodyBytesMax)
      throw new FileFault(
        `This file needs more than ${config.bodyBytesMax} bytes of memory (-http-body-max). Split it. Excel files need far less as CSV.`,
      );
    if (!bodyMemory.reserve(bytes)) throw new ImportEnd(bodyFaultAnswer("no-memory", config));
    this.#bytes += bytes;
  }

  /** Gives back some memory, or all. */
  release(bytes = this.#bytes): void {
    this.#bytes -= bytes;
    this.#context.bodyMemory.release(bytes);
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
