import type {
  DialHub,
  PeerSocket,
  RuntimePorts,
  Timers,
  WorkerEvents,
  WorkerHandle,
  WorkerRole,
  Workers,
} from "../ports/mod.ts";
import { OwnedFiles } from "./owned-files.ts";

/** Bun can't terminate a thread during a long SQLite call. The thread then exits when the call returns, or with the process. */
const threadEndMsMax = 2_000;

/**
 * Wraps the runtime's ports to track one node's resources. `release` frees all timers, threads, files and hub connections that the node has left behind, so
 * that the process can carry on without it or exit naturally.
 */
export class OwnedPorts {
  readonly ports: RuntimePorts;
  readonly #runtime: RuntimePorts;
  /** Functions that cancel the timers. */
  readonly #timers = new Set<() => void>();
  /** Each with a promise of its exit. */
  readonly #threads = new Map<WorkerHandle, Promise<void>>();
  readonly #hubSockets = new Set<PeerSocket>();
  readonly #files: OwnedFiles;
  #isReleased = false;

  constructor(runtime: RuntimePorts) {
    const timers: Timers = {
      after: (delayMs, run) => this.#setTimer(delayMs, run),
      soon: (run) => runtime.timers.soon(run),
      afterPoll: runtime.timers.afterPoll,
    };
    const workers: Workers = { start: (role, data, events) => this.#startThread(role, data, events) };
    this.#runtime = runtime;
    this.#files = new OwnedFiles(runtime.files);
    this.ports = { ...runtime, timers, workers, files: this.#files, dialHub: this.#dialHub };
  }

  /**
   * Calls `unlock` once the threads have exited, and resolves then or after two seconds. Timers set afterwards never fire, and threads
   * started afterwards are terminated immediately.
   */
  async release(unlock: () => void): Promise<void> {
    this.#isReleased = true;
    for (const cancel of this.#timers) cancel();
    for (const thread of this.#threads.keys()) thread.terminate();
    for (const socket of this.#hubSockets) socket.close();
    this.#files.release();
    const ended = Promise.all(this.#threads.values()).then(unlock);
    const { promise: timeUp, resolve } = Promise.withResolvers<void>();
    const cancelTimer = this.#runtime.timers.after(threadEndMsMax, resolve);
    return Promise.race([ended, timeUp]).finally(cancelTimer);
  }

  #setTimer(delayMs: number, run: () => void): () => void {
    if (this.#isReleased) return () => undefined;
    const cancelTimer = this.#runtime.timers.after(delayMs, () => {
      this.#timers.delete(cancel);
      run();
    });
    const cancel = (): void => {
      this.#timers.delete(cancel);
      cancelTimer();
    };
    this.#timers.add(cancel);
    return cancel;
  }

  readonly #dialHub: DialHub = (options, events) => {
    const socket = this.#runtime.dialHub(options, {
      opened: () => events.opened(),
      received: (bytes) => events.received(bytes),
      drained: () => events.drained(),
      closed: (reason, fault) => {
        this.#hubSockets.delete(socket);
        events.closed(reason, fault);
      },
    });
    this.#hubSockets.add(socket);
    if (this.#isReleased) socket.close();
    return socket;
  };

  #startThread(role: WorkerRole, data: unknown, events: WorkerEvents): WorkerHandle {
    const { promise, resolve } = Promise.withResolvers<void>();
    const thread = this.#runtime.workers.start(role, data, {
      message: (message) => events.message(message),
      exit: (error) => {
        this.#threads.delete(thread);
        resolve();
        events.exit(error);
      },
    });
    this.#threads.set(thread, promise);
    if (this.#isReleased) thread.terminate();
    return thread;
  }
}
