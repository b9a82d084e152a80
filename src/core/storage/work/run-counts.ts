import type { RequestKind } from "../../sql/kinds/mod.ts";
import type { RunTally } from "../../sql/results/mod.ts";

const noCounts = {
  executions: 0,
  execution_errors: 0,
  executions_force_queries: 0,
  execute_transactions: 0,
  queries: 0,
  query_errors: 0,
  query_transactions: 0,
  requests: 0,
  request_transactions: 0,
};

/** A thread's counters of statements, with the names of the map `db` in `/debug/vars`. */
export type RunCounts = typeof noCounts;

const namesOf = {
  execute: { statements: "executions", faults: "execution_errors", transactions: "execute_transactions" },
  // Loading a file counts as execution.
  load: { statements: "executions", faults: "execution_errors", transactions: "execute_transactions" },
  query: { statements: "queries", faults: "query_errors", transactions: "query_transactions" },
  request: { statements: "requests", faults: "execution_errors", transactions: "request_transactions" },
} as const;

/** Counts the statements of a thread until the counters are sent to the main thread. */
export class RunCounter {
  #counts: RunCounts;

  /** Uses the given counters instead of its own. */
  constructor(counts: RunCounts = { ...noCounts }) {
    this.#counts = counts;
  }

  /** Counts a request with its number of statements. */
  add({ endpoint }: RequestKind, transaction: boolean, statements: number): void {
    const names = namesOf[endpoint];
    this.#counts[names.statements] += statements;
    if (transaction) this.#counts[names.transactions]++;
  }

  /** Counts a request's outcome. For a streamed response, call it after the stream has ended. */
  tally({ endpoint }: RequestKind, { faults, forcedQueries }: RunTally): void {
    this.#counts[namesOf[endpoint].faults] += faults;
    this.#counts.executions_force_queries += forcedQueries;
  }

  take(): RunCounts {
    const counts = this.#counts;
    this.#counts = { ...noCounts };
    return counts;
  }
}
