import type { Metrics } from "../../metrics/mod.ts";
import type { Reply } from "../../service/mod.ts";
import type { StatementEndpoint } from "../../sql/results/mod.ts";

/** Counters for each endpoint: forwarded requests, failed ones, and attempts after the first. */
const counters = {
  execute: ["remote_executions", "remote_executions_failed", "num_client_execute_retries"],
  load: ["remote_executions", "remote_executions_failed", "num_client_load_retries"],
  query: ["remote_queries", "remote_queries_failed", "num_client_query_retries"],
  request: ["remote_requests", "remote_requests_failed", "num_client_request_retries"],
} as const satisfies Record<StatementEndpoint, readonly [string, string, string]>;

/** Counts one request that may be forwarded, once or several times. */
export class ForwardCounter {
  readonly #metrics: Pick<Metrics, "proxy" | "cluster">;
  readonly #counters: (typeof counters)[StatementEndpoint];
  #attempts = 0;

  constructor(metrics: Pick<Metrics, "proxy" | "cluster">, endpoint: StatementEndpoint) {
    this.#metrics = metrics;
    this.#counters = counters[endpoint];
  }

  countAttempt(): void {
    const { proxy, cluster } = this.#metrics;
    const [remote, , retries] = this.#counters;
    if (this.#attempts++ === 0) proxy[remote]++;
    else {
      cluster[retries]++;
      cluster.num_client_retries++;
    }
  }

  countReply({ type }: Reply): void {
    const [, failed] = this.#counters;
    if (this.#attempts > 0 && type !== "json" && type !== "stream") this.#metrics.proxy[failed]++;
  }
}
