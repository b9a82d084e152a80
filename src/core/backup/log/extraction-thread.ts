import { SerialQueue } from "../../base/streams/mod.ts";
import type { WorkerHandle, Workers } from "../../ports/mod.ts";
import type { Extraction, ExtractionData, ExtractionReply } from "../../storage/background/mod.ts";

/** A thread that could not start says why. */
type ThreadMessage = ExtractionReply | { readonly type: "failed"; readonly reason: string };
type Result<M extends keyof Extraction> = Awaited<ReturnType<Extraction[M]>>;

/** The main thread's side of an `Extraction`. Calls reject if the thread or its disk fails. */
export class ExtractionThread {
  readonly #thread: WorkerHandle;
  readonly #calls = new SerialQueue();
  #answer: PromiseWithResolvers<unknown> | null = null;
  #endReason: string | null = null;

  constructor(workers: Workers, data: ExtractionData) {
    this.#thread = workers.start("extraction", data, {
      message: (message) => this.#receive(message as ThreadMessage),
      exit: (error) => this.#ended(error ?? "the node stops"),
    });
  }

  call<M extends keyof Extraction>(method: M, ...args: Parameters<Extraction[M]>): Promise<Result<M>> {
    return this.#calls.run(() => {
      if (this.#endReason !== null) throw new Error(this.#endReason);
      this.#answer = Promise.withResolvers();
      this.#thread.post([method, ...args]);
      return this.#answer.promise as Promise<Result<M>>;
    });
  }

  async end(): Promise<void> {
    // A thread that has failed has no file to close.
    await this.call("close").catch(() => undefined);
    this.#thread.terminate();
  }

  #receive(reply: ThreadMessage): void {
    if ("reason" in reply) this.#ended(reply.reason);
    else if (reply.ok) this.#answer?.resolve(reply.value);
    else this.#answer?.reject(new Error(reply.error));
  }

  #ended(reason: string): void {
    this.#endReason ??= reason;
    this.#answer?.reject(new Error(reason));
  }
}
