import type { DirectResult, DirectStatement } from "../../sql/executor/mod.ts";
import type { ReaderSession, SessionEvents } from "../../storage/threads/mod.ts";
import type { SessionCommand, SessionStep } from "../../storage/work/mod.ts";

const stopped: SessionStep = { type: "stopped" };
const ignoreStep = (_step: SessionStep): void => undefined;

interface SessionParts {
  /** Returns null if no thread can take a connection. */
  connect(events: SessionEvents): ReaderSession | null;
  broken(reason: string): void;
}

/**
 * The main thread's end of a session. It takes one command at a time, and answers with the step at which the session has paused. A session
 * that is broken or has ended answers `stopped`.
 */
export class Session {
  readonly #parts: SessionParts;
  #connection: ReaderSession | null = null;
  /** A session can break while its stream can't be aborted, and is then ended later. */
  #state: "usable" | "broken" | "ended" = "usable";
  #stepped = ignoreStep;

  constructor(parts: SessionParts) {
    this.#parts = parts;
  }

  /** Whether `open` has succeeded, even if the session has ended since. */
  get wasOpened(): boolean {
    return this.#connection !== null;
  }

  get #hasEnded(): boolean {
    return this.#state === "ended";
  }

  /** Opens a connection to the newest snapshot, in place of any earlier one. Returns false if no thread can take it. */
  open(): boolean {
    if (this.#hasEnded) return false;
    this.#connection?.command({ type: "end" }, false);
    const connection = this.#parts.connect({
      stepped: (step) => this.#stepped(step),
      broken: (reason) => this.#break(reason),
    });
    // Pinning the snapshot delivers overdue ticks, which can end the stream.
    if (this.#hasEnded) connection?.command({ type: "end" }, false);
    else this.#connection = connection;
    return this.wasOpened;
  }

  /** Sends a command, and waits for the next step. */
  step(command: SessionCommand, snapshot: "pinned" | "newest"): Promise<SessionStep> {
    const connection = this.#connection;
    if (connection === null || this.#state !== "usable") return Promise.resolve(stopped);
    return new Promise((resolve) => {
      this.#stepped = (step) => {
        // Drop the callback, or its promise would keep the result in memory until the next request.
        this.#stepped = ignoreStep;
        resolve(step);
      };
      connection.command(command, snapshot === "newest");
    });
  }

  /** Returns null unless the session is on the main thread, and can run the statement there. */
  runDirect(statement: DirectStatement): DirectResult | null {
    return this.#connection?.runDirect?.(statement) ?? null;
  }

  /** Rolls back whatever is open. The thread will not answer a pending command any more. */
  end(): void {
    this.#state = "ended";
    this.#connection?.command({ type: "end" }, false);
    this.#stepped(stopped);
  }

  #break(reason: string): void {
    if (!this.#hasEnded) this.#state = "broken";
    this.#parts.broken(reason);
    this.#stepped(stopped);
  }
}
