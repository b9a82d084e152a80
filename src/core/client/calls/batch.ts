import { beginSql } from "../../sql/request/mod.ts";
import { readTransactionVerb } from "../../sql/words/mod.ts";
import { splitCall } from "./call-arguments.ts";
import type { BatchStatement } from "./database.ts";
import { failure, type HranaFailure, statementFailure } from "./failure.ts";
import { isSql } from "./sql-template.ts";
import {
  type EncodedStatement,
  encodeStatement,
  type HranaResult,
  type PipelineRequests,
  type PipelineResponse,
} from "./values.ts";

const encoder = new TextEncoder();

/** The response to `encodeBatch`. */
export interface BatchResponse {
  readonly baton: string | null;
  readonly results: readonly (
    | {
        readonly type: "ok";
        readonly response: {
          readonly result?: {
            readonly step_results?: readonly (HranaResult | null)[];
            readonly step_errors?: readonly (HranaFailure | null)[];
          };
        };
      }
    | { readonly type: "error"; readonly error: HranaFailure }
  )[];
}

/** Returns a request that runs the statements in one transaction, and rolls back at the first error. */
export function encodeBatch(statements: readonly BatchStatement[]): PipelineRequests[number] {
  if (!Array.isArray(statements)) throw failure("ARGS_INVALID", "a batch must be an array of statements");
  const encoded = statements.map((statement) => {
    if (!(isSql(statement) || Symbol.iterator in Object(statement)))
      throw failure("ARGS_INVALID", "a statement with values is an array: [sql, ...values]");
    const [first, ...parameters] = typeof statement === "string" || isSql(statement) ? [statement] : statement;
    const { text, values } = isSql(first) ? splitCall(first, parameters) : { text: first, values: parameters };
    // A COMMIT in the middle would make the earlier changes permanent even if a later statement fails.
    if (readTransactionVerb(encoder.encode(text)) !== null)
      throw failure("TRANSACTION_UNSUPPORTED", "a batch is a transaction already");
    return encodeStatement(text, values, true);
  });
  const plain = (sql: string): EncodedStatement => encodeStatement(sql, [], false);
  const steps = [plain(beginSql.immediate), ...encoded, plain("COMMIT")].map((stmt, step) =>
    step === 0 ? { stmt } : { condition: { type: "ok", step: step - 1 }, stmt },
  );
  const isCommitted = { type: "ok", step: steps.length - 1 };
  const undo = { condition: { type: "not", cond: isCommitted }, stmt: plain("ROLLBACK") };
  return { type: "batch", batch: { steps: [...steps, undo] } };
}

/** Returns a request that begins a parallel transaction and runs its first statement. */
export function encodeWithBegin(stmt: EncodedStatement): PipelineRequests[number] {
  const begin = { stmt: encodeStatement(beginSql.parallel, [], false) };
  return { type: "batch", batch: { steps: [begin, { condition: { type: "ok", step: 0 }, stmt }] } };
}

/** Converts the response to `encodeWithBegin` to a response to its statement alone. Throws if the BEGIN has failed. */
export function withoutBegin({ baton, results: [outcome] }: BatchResponse): PipelineResponse {
  if (outcome?.type === "error") throw statementFailure(outcome.error);
  const { step_results: [, result] = [], step_errors: [ofBegin, error] = [] } = outcome?.response.result ?? {};
  if (result) return { baton, results: [{ type: "ok", response: { result } }] };
  if (error) return { baton, results: [{ type: "error", error }] };
  throw statementFailure(ofBegin ?? { code: "FAILED", message: "the response has no result" });
}

/** Returns the result of each statement in the batch, which must be the first request. Throws the first error. */
export function batchResults({ results: [outcome] }: BatchResponse): HranaResult[] {
  if (outcome?.type === "error") throw statementFailure(outcome.error);
  const { step_results: steps = [], step_errors: errors = [] } = outcome?.response.result ?? {};
  const error = errors.find((one) => one !== null);
  if (error !== undefined) throw statementFailure(error);
  // Drop the results of BEGIN, COMMIT and ROLLBACK.
  return steps.slice(1, -2).filter((one) => one !== null);
}
