/** The worker that a thread runs. `storage/workers` starts it, except that `server/serving` starts its own. */
export type WorkerRole =
  "engine" | "reader" | "background" | "passwords" | "files" | "modules" | "scripts" | "extraction" | "serving";

/** The memory of one thread. */
export interface ThreadUsage {
  readonly role: WorkerRole | "main";
  /** The JavaScript heap in use, as of `heapAgeMs` ago. */
  readonly heapBytes: number;
  readonly heapAgeMs: number;
  /** The current size of each SQLite instance's WASM memory. */
  readonly sqliteBytes: readonly number[];
}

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
  /** False if the worker shares its thread, in which case it must not block waiting for another worker. */
  readonly isThread: boolean;
  post(message: unknown, transfer?: readonly ArrayBuffer[]): void;
  /** Sets the receiver. It also gets all earlier messages, in order. */
  onMessage(receive: (message: unknown) => void): void;
}

/** A worker's entry point. `prepare` preloads the code for `run`. */
export interface WorkerMain {
  prepare(): void;
  run(scope: WorkerScope): void;
}
