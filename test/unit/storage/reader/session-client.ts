import type { LogIndex } from "../../../../src/core/base/mod.ts";
import type {} from "../../../../src/core/sql/executor/mod.ts";
import { kinds } from "../../../../src/core/sql/kinds/mod.ts";
import { type DatabaseChoice, optionsOf } from "../../../../src/core/sql/results/mod.ts";
import type { SessionCommand, SessionStep } from "../../../../src/core/storage/work/mod.ts";
import type { Reader, SmallNode } from "../workers/small-node.ts";

const decoder = new TextDecoder();
let sessions = 0;

/** An open transaction. The test grants the lock at once. */
export class SessionClient {
  readonly #id = ++sessions;
  readonly #node: SmallNode;
  readonly #reader: Reader;
  readonly #choice: DatabaseChoice;
  /** Snapshot for statements outside of the transaction. Null: the newest. */
  #at: LogIndex | null = null;
  isCapturing = false;
  isResting = false;
  /** Whether it has asked for the lock. */
  hasLock = false;
  /** Runs while it waits for the lock. */
  meanwhile = async (): Promise<unknown> => undefined;

  /** Runs while it has no snapshot. */
  betweenTransactions = async (): Promise<unknown> => undefined;

  constructor(node: SmallNode, reader: Reader, choice: DatabaseChoice = {}) {
    this.#node = node;
    this.#reader = reader;
    this.#choice = choice;
  }

  async send(...statements: readonly string[]): Promise<string> {
    const steps = statements.map((sql) => ({ stmt: { sql } }));
    const body = new TextEncoder().encode(JSON.stringify({ requests: [{ type: "batch", batch: { steps } }] }));
    const batons = { baton: "next", nextBaton: "another", restingBaton: "rest" };
    const request = {
      kind: kinds.request.pipeline,
      body,
      options: optionsOf({ ...this.#choice }),
      ...batons,
    } as const;
    const { cancelToken } = this.#node.request({ sql: [] });
    const { hasLock, isCapturing } = this;
    let step = await this.#command({ type: "run", request, cancelToken, hasLock, isCapturing });
    for (;;) {
      if (step.type === "done") {
        this.isResting = step.isResting === true;
        if (!step.isOpen) this.#at = null;
        return decoder.decode(step.reply.body);
      }
      const next = await this.#next(step);
      this.#at = null;
      step = await this.#command(next);
    }
  }

  async #next(step: SessionStep): Promise<SessionCommand> {
    this.hasLock = step.type === "lock";
    if (step.type === "lock") {
      await this.meanwhile();
      return { type: "locked", isCapturing: this.isCapturing };
    }
    const busy = { code: "SQLITE_BUSY", message: "changed" };
    if (step.type === "outdated") return { type: "resume", error: busy };
    if (step.type === "snapshot") {
      await this.betweenTransactions();
      return { type: "resume", error: null };
    }
    if (step.type !== "commit") throw new Error(step.type);
    const result = step.body === null ? undefined : await this.#node.commit(step.body, this.#choice);
    if (result !== undefined && result.type !== "json") throw new Error(result.type);
    return { type: "resume", error: result?.failure ?? null };
  }

  #command(command: SessionCommand): Promise<SessionStep> {
    this.#at ??= this.#node.committed;
    return this.#node.commandSession(this.#reader, this.#id, command, this.#at);
  }

  /** Ends it as the pool does. */
  async end(): Promise<void> {
    this.#reader.post({
      type: "session",
      frames: [],
      at: this.#node.committed,
      id: this.#id,
      command: { type: "end" },
    });
    await this.#reader.next("session-ended");
  }
}
