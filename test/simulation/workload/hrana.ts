/** Transactions as libSQL's clients send them, with results as rqlite's API gives them. */
import type { Result, Statement } from "./workload-context.ts";

type Value =
  | { readonly type: "null" }
  | { readonly type: "integer" | "text"; readonly value: string }
  | { readonly type: "float"; readonly value: number };

interface StepResult {
  readonly cols: readonly { readonly name: string }[];
  readonly rows: readonly (readonly Value[])[];
  readonly affected_row_count: number;
}

interface PipelineBody {
  readonly baton: string | null;
  readonly results: readonly [
    {
      readonly response: {
        readonly result: {
          readonly step_results: readonly (StepResult | null)[];
          readonly step_errors: readonly ({ readonly message: string } | null)[];
        };
      };
    },
  ];
}

/** Returns the body of one request of an open transaction. Without a baton it begins one. */
export function requestBody(
  baton: string | null,
  statements: readonly Statement[],
  closesStream = false,
): Uint8Array<ArrayBuffer> {
  const steps = statements.map(([sql, ...parameters]) => ({ stmt: { sql, args: parameters.map(argumentOf) } }));
  const requests = [{ type: "batch", batch: { steps } }, ...(closesStream ? [{ type: "close" }] : [])];
  return new TextEncoder().encode(JSON.stringify({ baton, requests }));
}

/** Returns the results of one request, up to the first error, and the next baton. */
export function requestResults(body: string): { readonly results: readonly Result[]; readonly baton: string } {
  const parsed = JSON.parse(body) as PipelineBody;
  const { step_results: found, step_errors: errors } = parsed.results[0].response.result;
  return { results: toResults(found, errors), baton: parsed.baton ?? "" };
}

/** Returns the first value of the last statement's result as text. */
export function lastValue(body: string): string {
  const { step_results: found } = (JSON.parse(body) as PipelineBody).results[0].response.result;
  return String(plain(found.at(-1)?.rows[0]?.[0] ?? { type: "null" }));
}

const ok = (step: number): object => ({ type: "ok", step });

/** Returns the body of a pipeline with one transaction. */
export function transactionBody(statements: readonly Statement[]): Uint8Array<ArrayBuffer> {
  const steps = statements.map(([sql, ...parameters], at) => ({
    condition: ok(at),
    stmt: { sql, args: parameters.map(argumentOf) },
  }));
  const last = statements.length + 1;
  const batch = {
    steps: [
      { stmt: { sql: "BEGIN IMMEDIATE" } },
      ...steps,
      { condition: ok(last - 1), stmt: { sql: "COMMIT" } },
      { condition: { type: "not", cond: ok(last) }, stmt: { sql: "ROLLBACK" } },
    ],
  };
  return new TextEncoder().encode(JSON.stringify({ requests: [{ type: "batch", batch }, { type: "close" }] }));
}

const argumentOf = (value: string | number): Value =>
  typeof value === "string" ? { type: "text", value } : { type: "integer", value: String(value) };

/** Returns the results of all statements up to the first error. A text is the error of the COMMIT. */
export function transactionResults(body: string): readonly Result[] | string {
  const { step_results: found, step_errors: errors } = (JSON.parse(body) as PipelineBody).results[0].response.result;
  const results = toResults(found.slice(1, -2), errors.slice(1));
  const failed = errors.at(-2);
  return failed === null ? results : messageOf(failed);
}

function toResults(
  found: readonly (StepResult | null)[],
  errors: readonly ({ readonly message: string } | null)[],
): readonly Result[] {
  const results: Result[] = [];
  for (const [at, result] of found.entries()) {
    if (result === null) return [...results, { error: messageOf(errors[at]) }];
    const { cols, rows, affected_row_count: count } = result;
    const columns = cols.map(({ name }) => name);
    results.push({ rows_affected: count, columns, values: rows.map((row) => row.map(plain)) });
  }
  return results;
}

const messageOf = (error: { readonly message: string } | null | undefined): string =>
  error?.message.replace(/^SQLite error: /, "") ?? "no result";

const plain = (value: Value): string | number | null =>
  value.type === "null" ? null : value.type === "integer" ? Number(value.value) : value.value;
