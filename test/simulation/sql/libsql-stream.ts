import type { Rng } from "../../support/rng.ts";
import { type Answer, exactValue, failedWith } from "./answer.ts";
import type { Cluster } from "./cluster.ts";
import { defaultDatabase } from "./step.ts";

interface HranaValue {
  readonly type: string;
  readonly value?: unknown;
  readonly base64?: string;
}

interface HranaError {
  readonly message: string;
}

interface HranaResult {
  readonly cols?: { name: string }[];
  readonly rows?: HranaValue[][];
  readonly affected_row_count?: number;
  readonly last_insert_rowid?: string | null;
  readonly step_results?: (HranaResult | null)[];
  readonly step_errors?: (HranaError | null)[];
}

interface HranaResponse {
  readonly baton: string | null;
  readonly results: { error?: HranaError; response?: { result?: HranaResult } }[];
}

function plainValue({ type, value, base64 }: HranaValue): unknown {
  if (base64 !== undefined) return exactValue(Buffer.from(base64, "base64"));
  return type === "integer" ? Number(value) : (value ?? null);
}

function answersOf(result: HranaResult, error?: HranaError | null): Answer[] {
  if (error) return [failedWith(error.message)];
  const { cols, rows, step_results: steps, step_errors: errors } = result;
  if (steps) return steps.flatMap((step, at) => answersOf(step ?? {}, errors?.[at]));
  const counters = { changes: result.affected_row_count, lastId: Number(result.last_insert_rowid ?? 0) };
  return [{ columns: cols?.map(({ name }) => name), rows: rows?.map((row) => row.map(plainValue)), ...counters }];
}

/** A stream of libSQL's protocol. Each of its requests goes to any node. */
export class LibsqlStream {
  readonly #cluster: Cluster;
  readonly #url: string;
  #baton: string | null = null;

  constructor(cluster: Cluster, database: string) {
    this.#cluster = cluster;
    this.#url = `${database === defaultDatabase ? "" : `/dev/${database}`}/v3/pipeline`;
  }

  async send(rng: Rng, requests: readonly object[], closes = false): Promise<Answer[]> {
    const body = { baton: this.#baton, requests: closes ? [...requests, { type: "close" }] : requests };
    const { baton, results } = await this.#cluster.json<HranaResponse>(rng, this.#url, { body });
    this.#baton = baton;
    return results.slice(0, requests.length).flatMap(({ error, response }) => answersOf(response?.result ?? {}, error));
  }

  /** Sends statements in one request, as a pipeline or as a batch. */
  run(rng: Rng, sqls: readonly string[], closes = false): Promise<Answer[]> {
    const steps = sqls.map((sql) => ({ stmt: { sql } }));
    const isBatch = rng.chance(0.2);
    const requests = isBatch
      ? [{ type: "batch", batch: { steps } }]
      : steps.map((step) => ({ type: "execute", ...step }));
    return this.send(rng, requests, closes);
  }
}
