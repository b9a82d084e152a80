/** The program that a thread runs. `storage/programs` starts it, and `server/serving` its own. */
export type WorkerRole = "engine" | "reader" | "background" | "passwords" | "files" | "modules" | "scripts" | "serving";

export interface WorkerHandle {
  /** Sends a structured-cloneable message. The buffers in `transfer` are moved, not copied. */
  post(message: unknown, transfer?: readonly ArrayBuffer[]): void;
  terminate(): void;
}

export interface WorkerEvents {
  message(message: unknown): void;
  /** Called once, when the thread has ended. Null: it was terminated. */
  exit(error: string | null): void;
}

export interface Workers {
  /** Starts a thread. `data` is structured-cloneable and may contain a `SharedArrayBuffer`. */
  start(role: WorkerRole, data: unknown, events: WorkerEvents): WorkerHandle;
}

/** The thread's side of a worker. */
export interface WorkerScope {
  readonly role: WorkerRole;
  readonly data: unknown;
  /** False if the program shares its thread, so that it must not wait for another one. */
  readonly isThread: boolean;
  post(message: unknown, transfer?: readonly ArrayBuffer[]): void;
  /** Sets the receiver. It also gets all earlier messages, in order. */
  onMessage(receive: (message: unknown) => void): void;
}

/** First message to a thread that is started before its role is known. */
export const prepareMessage = "prepare";

/** Message to a running thread: it collects its garbage. */
export const collectMessage = "collect";

/** A thread's program. `prepare` loads code for `run` in advance. */
export interface WorkerProgram {
  prepare(): void;
  run(scope: WorkerScope): void;
}

/** Receives a thread's messages: maybe `prepareMessage`, then role and data, then those for the program. */
export class Inbox {
  readonly #program: WorkerProgram;
  readonly #post: WorkerScope["post"];
  #deliver: (message: unknown) => void;

  constructor(program: WorkerProgram, post: WorkerScope["post"]) {
    this.#program = program;
    this.#post = post;
    this.#deliver = (message) => this.#start(message);
  }

  deliver(message: unknown): void {
    this.#deliver(message);
  }

  #start(message: unknown): void {
    if (message === prepareMessage) {
      this.#program.prepare();
      return;
    }
    const early: unknown[] = [];
    this.#deliver = (later) => early.push(later);
    const { role, data } = message as Pick<WorkerScope, "role" | "data">;
    const onMessage: WorkerScope["onMessage"] = (receive) => {
      this.#deliver = receive;
      for (const waiting of early.splice(0)) receive(waiting);
    };
    this.#program.run({ role, data, isThread: true, post: this.#post, onMessage });
  }
}
