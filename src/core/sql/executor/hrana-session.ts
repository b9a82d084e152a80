import { assert, decodeContinuation, present } from "../../base/mod.ts";
import type { Clock } from "../../ports/mod.ts";
import {
  disallowedPragma,
  type HranaStream,
  newStream,
  type ParseMemory,
  parseBody,
  parseHrana,
  restoreCounters,
  stateOf,
} from "../request/mod.ts";
import type { BodyFormat, JsonReply, RunLimit, StatementEndpoint, StatementOptions } from "../results/mod.ts";
import { failedReply, type HranaError } from "../results/mod.ts";
import type { SqlConnection } from "../sqlite/mod.ts";
import { reasonOf } from "./halt.ts";
import { HranaScript } from "./hrana-script.ts";
import { RqliteScript } from "./rqlite-script.ts";
import { RunContext } from "./run-context.ts";
import type { Pause, Steps } from "./run-statement.ts";
import { type SessionOptions, SessionScope } from "./session-scope.ts";

/** A request that opens or continues a session. */
export interface SessionRequest extends SessionOptions {
  readonly endpoint: StatementEndpoint;
  readonly format: BodyFormat;
  readonly body: Uint8Array<ArrayBuffer>;
  /** Used by the format `transaction`. */
  readonly options: StatementOptions;
}

/** The result of a session's request, or what the request is waiting for. */
export type SessionStep =
  /** Needs the write lock, also for the `attached` databases. `waitMsMax` is the client's `busy_timeout`, if it set one. */
  | { readonly type: "lock"; readonly waitMsMax?: number; readonly attached?: readonly string[] }
  /** Write conflict: pages that the transaction has read changed before it got the lock. */
  | { readonly type: "outdated" }
  /** Needs its changes committed. `body` has them in the engine's format, or is null if there are none. */
  | { readonly type: "commit"; readonly body: Uint8Array<ArrayBuffer> | null; readonly attached?: readonly string[] }
  /** Needs the newest snapshot, because the transaction has ended. The lock can be released. */
  | { readonly type: "snapshot" }
  /**
   * The response. If the transaction is no longer open, the session ends, unless it is resting: kept without a snapshot
   * because the client's stream still has temporary objects.
   */
  | {
      readonly type: "done";
      readonly reply: JsonReply;
      readonly isOpen: boolean;
      /** True if the open transaction is a new one that began after a COMMIT in this request. */
      readonly isNext?: boolean;
      readonly isResting?: boolean;
    }
  /** The body is invalid. The transaction is unaffected. */
  | { readonly type: "refused"; readonly message: string }
  /** The named database does not exist. The session is over. */
  | { readonly type: "missing" }
  | { readonly type: "stopped" };

const abortedError: HranaError = {
  code: "TRANSACTION_TIMEOUT",
  message: "transaction rolled back: a statement did not stop when the database's timeout_ms had passed",
};

/** A client's open transaction, on a dedicated connection. Its changes are private until the engine has committed them. */
export class HranaSession {
  readonly #context: RunContext;
  readonly #scope: SessionScope;
  readonly #takeChanges: () => Uint8Array<ArrayBuffer> | null;
  readonly #memory: ParseMemory;
  /** State of the client's stream after the last request. Null before the first. */
  #stream: HranaStream | null = null;
  #texts = newStream.texts;
  #steps: Steps<JsonReply> | null = null;
  #pause: Pause | null = null;
  /** True if temporary objects may keep the session alive after the current request. */
  #mayRest = false;

  /**
   * `connection` comes from `openSession`. A null `foreignKeys` means the node's default. `takeChanges` returns the
   * changes that SQLite has committed. For `hasAllLocks`, see `SessionScope`.
   */
  constructor(
    connection: SqlConnection,
    clock: Clock,
    resultBytesMax: number,
    foreignKeys: true | null,
    takeChanges: () => Uint8Array<ArrayBuffer> | null,
    memory: ParseMemory = {},
    hasAllLocks = (): boolean => true,
  ) {
    this.#memory = memory;
    connection.setForeignKeys(foreignKeys);
    this.#context = new RunContext(connection, clock, resultBytesMax);
    this.#scope = new SessionScope(this.#context, "session", true);
    this.#scope.hasAllLocks = hasAllLocks;
    this.#takeChanges = takeChanges;
  }

  /** Memory used by the SQL strings that the client has stored with `store_sql`. */
  get textBytes(): number {
    let length = 0;
    for (const text of this.#texts.values()) length += text.length;
    return 2 * length;
  }

  get isInTransaction(): boolean {
    return !this.#scope.isAutocommit;
  }

  /** Starts a request. `hasLock` is true if the session holds the write lock. */
  begin(request: SessionRequest, hasLock: boolean, limit: RunLimit): SessionStep {
    const { endpoint, format, body, options } = request;
    const scope = this.#scope;
    scope.beginRequest(request, endpoint !== "query", hasLock);
    if (format === "transaction") {
      const continuation = decodeContinuation(body);
      if (continuation === null) return { type: "refused", message: "invalid request" };
      const parsed = parseBody(continuation.format, continuation.body, this.#memory);
      if (!parsed.ok) return { type: "refused", message: parsed.error };
      if (parsed.value.disallowedPragma) return { type: "refused", message: disallowedPragma };
      this.#mayRest = false;
      this.#steps = new RqliteScript(scope, endpoint, options).run(parsed.value, limit);
    } else {
      const parsed = parseHrana(format === "cursor" ? "cursor" : "pipeline", body, this.#stream, this.#memory);
      if (!parsed.ok) return failedStep({ code: "INVALID_REQUEST", message: parsed.error });
      const { stream, texts, isClosed } = parsed.value;
      if (this.#stream === null) {
        restoreCounters(scope.connection, stream);
        scope.connection.settings.change(stream.settings);
      }
      this.#texts = texts;
      this.#mayRest = !isClosed;
      this.#steps = new HranaScript(scope, parsed.value, options).run();
    }
    this.#context.setLimit(limit);
    this.#pause = null;
    return this.resume(null);
  }

  /** Continues after a step that asked for a lock, commit or snapshot. `error` says why that failed, or is null. */
  resume(error: HranaError | null): SessionStep {
    if (this.#pause !== null) this.#scope.resumed(this.#pause, error === null);
    try {
      const step = present(this.#steps, "a session continues what it has begun").next(error);
      // Unlike an interrupt, an abort ends the transaction even during a read. The stream must not silently continue in autocommit.
      if (this.#context.connection.isAborted && !this.#scope.hasCommitted) return this.#aborted();
      return step.done === true ? this.#finish(step.value) : this.#need(step.value);
    } catch (thrown) {
      const reason = reasonOf(thrown);
      assert(reason !== "alone", "a session has a transaction of its own");
      this.#context.setLimit(null);
      return reason === "stopped" ? { type: reason } : failedStep(reason);
    }
  }

  #aborted(): SessionStep {
    const isStopped = this.#context.stopReason() === "stopped";
    return isStopped ? { type: "stopped" } : failedStep(abortedError);
  }

  #need(pause: Pause): SessionStep {
    assert(pause !== "output", "a session does not pause for its output");
    this.#pause = pause;
    if (pause === "commit") return { type: pause, body: this.#takeChanges() };
    const timeout = pause === "lock" ? this.#context.connection.settings.changed()["busy_timeout"] : undefined;
    return timeout === undefined ? { type: pause } : { type: "lock", waitMsMax: Number(timeout) };
  }

  #finish({ body }: JsonReply): SessionStep {
    const scope = this.#scope;
    this.#context.setLimit(null);
    this.#context.output.shrink();
    this.#stream = { ...stateOf(scope.connection), texts: this.#texts };
    const isOpen = this.isInTransaction;
    const isResting = !isOpen && this.#mayRest && scope.keptBaton() !== null;
    // Empty the page cache, because cache hits would hide the next transaction's reads from conflict detection.
    if (isResting) this.#context.runWithoutLimit("PRAGMA shrink_memory");
    const reply: JsonReply = { type: "json", body, failed: false, statements: 1 };
    return { type: "done", reply, isOpen, isNext: isOpen && scope.hasCommitted, isResting };
  }

  /** See `SessionScope`. */
  beginAgain(between: () => void): boolean {
    return this.#scope.beginAgain(between);
  }

  /** Closes the connection, including any paused statement. */
  close(): void {
    this.#context.output.clear();
    this.#context.connection.close();
  }
}

/** Returns the last step of a session whose request has failed as a whole. */
export const failedStep = (error: HranaError): SessionStep => ({
  type: "done",
  reply: failedReply(error),
  isOpen: false,
});
