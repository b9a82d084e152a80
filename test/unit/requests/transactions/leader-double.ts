import { logIndex, term } from "../../../../src/core/base/mod.ts";
import type { ClusterState } from "../../../../src/core/consensus/node/mod.ts";
import { planOf, type StatementWork } from "../../../../src/core/requests/local/mod.ts";
import type { IndexOutcome } from "../../../../src/core/requests/local/task-outcomes.ts";
import { Transactions } from "../../../../src/core/requests/transactions/mod.ts";
import type { Caller, Reply } from "../../../../src/core/service/mod.ts";
import type {} from "../../../../src/core/sql/executor/mod.ts";
import { kinds } from "../../../../src/core/sql/kinds/mod.ts";
import { failureOfBody, type JsonReply, plainOptions } from "../../../../src/core/sql/results/mod.ts";
import type { PageChanges, SessionCommand, SessionStep } from "../../../../src/core/storage/work/mod.ts";
import { HostDouble, transactionLimits } from "../local/host-double.ts";

export const caller: Caller = { isClosed: () => false, remoteAddress: "", authorization: null };
export const requestOptions = {
  options: plainOptions,
  level: "linearizable",
  freshnessMs: 0,
  freshnessStrict: false,
} as const;
const encoder = new TextEncoder();

export function workOf(sql: string, baton: string | null = null): StatementWork {
  const requests = [{ type: "execute", stmt: { sql } }];
  return {
    kind: kinds.request.pipeline,
    body: encoder.encode(JSON.stringify({ baton, requests })),
    requestOptions,
  };
}

export const replyOf = (text: string, failed = false): JsonReply => ({
  type: "json",
  body: encoder.encode(text),
  failure: failed ? failureOfBody(Buffer.from(text)) : null,
});

const batonIn = (command: SessionCommand): string => (command.type === "run" ? command.request.baton : "");

/** A leader with transactions. The test plays the thread that runs them, and the time. */
export class Leader {
  readonly host = new HostDouble();
  readonly orders: SessionCommand[] = [];
  readonly commits: StatementWork[] = [];
  commitReply: Reply | Promise<Reply> = {
    type: "json",
    body: encoder.encode("{}"),
    failure: null,
    statements: 0,
  };
  indexOutcome: IndexOutcome = { type: "index", index: logIndex(10) };
  readonly #timers = new Set<{ readonly dueMs: number; readonly run: () => void }>();
  readonly transactions: Transactions;
  #nowMs = 0;
  #changed = (): void => undefined;
  /** Responds to a session command. */
  answer = (command: SessionCommand): SessionStep | null =>
    command.type === "end" ? null : { type: "done", reply: replyOf(batonIn(command)), isOpen: true };

  constructor(limits: Partial<typeof transactionLimits> = {}) {
    const { host } = this;
    host.cluster.watch = (changed) => {
      this.#changed = changed;
      return () => undefined;
    };
    host.pool.openSession = (events) => ({
      command: (command) => {
        this.orders.push(command);
        const step = this.answer(command);
        if (step !== null) queueMicrotask(() => events.stepped(step));
      },
    });
    const operations = {
      revocations: { watch: () => () => undefined },
      timedOut: () => undefined,
      userOf: ({ authorization }: Caller) => authorization,
      statements: (work: StatementWork): Reply | Promise<Reply> => {
        this.commits.push(work);
        return this.commitReply;
      },
      readIndex: async () => this.indexOutcome,
    };
    this.host.nowMs = () => this.#nowMs;
    const timers = {
      soon: () => undefined,
      after: (delayMs: number, run: () => void) => {
        const timer = { dueMs: this.#nowMs + delayMs, run };
        this.#timers.add(timer);
        return () => void this.#timers.delete(timer);
      },
    };
    let last = 0;
    const entropy = {
      fill: (bytes: Uint8Array) => {
        bytes.fill(++last);
        bytes[0] = last + (last >> 8);
      },
    };
    const ports = { clock: { nowMs: () => 0, monotonicMs: () => 0 }, timers, entropy };
    this.transactions = new Transactions(host, operations, ports, { ...transactionLimits, ...limits });
  }

  pass(ms: number): void {
    this.#nowMs += ms;
    for (const timer of [...this.#timers]) if (timer.dueMs <= this.#nowMs && this.#timers.delete(timer)) timer.run();
  }

  depose(): void {
    this.#change({ role: "follower" });
  }

  /** Wins an election. */
  become(newTerm: number): void {
    this.#change({ role: "leader", term: term(newTerm) });
  }

  #change(state: Partial<ClusterState>): void {
    Object.assign(this.host.cluster, state);
    this.#changed();
  }

  run(work: StatementWork, connection: Caller = caller): ReturnType<Transactions["run"]> {
    return this.transactions.run(work, planOf(work).summary, connection);
  }

  async send(sql: string, baton: string | null = null, connection: Caller = caller): Promise<string> {
    const reply = await this.run(workOf(sql, baton), connection);
    return reply.type === "json" ? new TextDecoder().decode(reply.body) : reply.type;
  }
}

export const changedPages: PageChanges = { type: "transaction", databases: [], rows: null };
