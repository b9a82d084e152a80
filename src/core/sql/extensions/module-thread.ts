import type { Outcome } from "../../base/mod.ts";
import { type RuntimePorts, unlessAborted, type WorkerHandle } from "../../ports/mod.ts";
import type { ScriptSignature } from "./script.ts";

/** Limit for the import of users' modules, and for what they do in `register`. */
export const importMsMax = 30_000;

/** The functions that a module registers. Null: it has no `register`. */
export type ModuleDescription = Outcome<readonly ScriptSignature[] | null>;

/** Imports users' modules in a separate thread, because an endless loop in a module would block this thread forever. */
export class ModuleThread {
  readonly #ports: Pick<RuntimePorts, "timers" | "workers">;
  readonly #stopping: AbortSignal;
  #thread: WorkerHandle | null = null;
  /** The description of the module that the thread imports now. */
  #answer = Promise.withResolvers<ModuleDescription>();

  constructor(ports: Pick<RuntimePorts, "timers" | "workers">, stopping: AbortSignal) {
    this.#ports = ports;
    this.#stopping = stopping;
  }

  /** Returns the functions that a module registers. Call it for one module at a time. Rejects with a reason for the user, and once the node stops. */
  async functionsOf(url: string): Promise<readonly ScriptSignature[] | null> {
    if (this.#stopping.aborted) throw this.#stopping.reason;
    const answer = Promise.withResolvers<ModuleDescription>();
    this.#answer = answer;
    this.#thread ??= this.#start();
    this.#thread.post(url);
    const cancelLimit = this.#ports.timers.after(importMsMax, () =>
      answer.reject(new Error(`the module has not been loaded after ${importMsMax / 1000} seconds`)),
    );
    const described = await unlessAborted(this.#stopping, answer.promise).finally(cancelLimit);
    if (!described.ok) throw new Error(described.error);
    return described.value;
  }

  end(): void {
    this.#thread?.terminate();
  }

  #start(): WorkerHandle {
    return this.#ports.workers.start("modules", null, {
      message: (answer) => this.#answer.resolve(answer as ModuleDescription),
      exit: (error) => {
        this.#thread = null;
        this.#answer.reject(new Error(`the module's thread has ended: ${error}`));
      },
    });
  }
}
