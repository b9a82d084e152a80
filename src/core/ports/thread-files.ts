import { freeBytes, isBytes, messageOf } from "../base/mod.ts";
import { AsyncFiles, type FileCall, fileCalls } from "./async-files.ts";
import type { Timers } from "./clock.ts";
import { FileError, type Files } from "./files.ts";
import type { WorkerHandle, Workers } from "./workers.ts";

/** The thread's reply to a call. Replies come in the order of the calls. */
export type FileReply =
  | { readonly type: "done"; readonly result: unknown }
  /** `code`: of a `FileError`, or null. */
  | { readonly type: "refused"; readonly code: string | null; readonly message: string };

/** Returns the message handler of the worker for slow disks. `post` sends the replies. */
export function startFilesWorker(files: Files, post: (answer: FileReply) => void): (call: FileCall) => void {
  const run = fileCalls(files);
  return (call) => {
    try {
      post({ type: "done", result: run(call) });
    } catch (error) {
      post({ type: "refused", code: error instanceof FileError ? error.code : null, message: messageOf(error) });
    }
    for (const copy of call.args) if (isBytes(copy)) freeBytes(copy);
  };
}

interface PendingCall {
  readonly name: FileCall["name"];
  resolve(result: unknown): void;
  reject(error: Error): void;
}

/** Runs file operations in a dedicated thread, so that a hung disk blocks nothing else. */
export class ThreadFiles {
  readonly files: AsyncFiles = new AsyncFiles((call) => this.#call(call));
  readonly #workers: Workers;
  readonly #timers: Timers;
  readonly #idleMs: number;
  #thread: WorkerHandle | null = null;
  #pending: PendingCall[] = [];
  #openFiles = 0;
  #cancelIdle = (): void => {};

  /** The thread ends after `idleMs` without calls. */
  constructor({ workers, timers }: { readonly workers: Workers; readonly timers: Timers }, idleMs = 10_000) {
    this.#idleMs = idleMs;
    this.#workers = workers;
    this.#timers = timers;
  }

  #call(call: FileCall): Promise<unknown> {
    this.#cancelIdle();
    this.#thread ??= this.#start();
    const { promise, resolve, reject } = Promise.withResolvers<unknown>();
    this.#pending.push({ name: call.name, resolve, reject });
    this.#thread.post(call);
    return promise;
  }

  #start(): WorkerHandle {
    const thread = this.#workers.start("files", null, {
      message: (message) => this.#receive(message as FileReply),
      exit: (error) => {
        if (this.#thread === thread) this.#ended(error);
      },
    });
    return thread;
  }

  #receive(answer: FileReply): void {
    const call = this.#pending.shift();
    if (answer.type === "refused") {
      call?.reject(answer.code === null ? new Error(answer.message) : new FileError(answer.code, answer.message));
    } else {
      if (call?.name === "open") this.#openFiles++;
      call?.resolve(answer.result);
    }
    // The file is gone even if its last sync has failed.
    if (call?.name === "close") this.#openFiles--;
    if (this.#pending.length > 0 || this.#openFiles > 0) return;
    this.#cancelIdle = this.#timers.after(this.#idleMs, () => {
      this.#thread?.terminate();
      this.#ended(null);
    });
  }

  #ended(error: string | null): void {
    const pending = this.#pending;
    this.#pending = [];
    this.#thread = null;
    this.#openFiles = 0;
    for (const call of pending) call.reject(new Error(`the thread for files has ended: ${error ?? "the node stops"}`));
  }
}
