import { assert, type LogIndex } from "../../base/mod.ts";
import { type ParsedBody, shortenFaults } from "../../sql/request/mod.ts";
import { type RunResult, type RunTally, type StatementEndpoint, withRaftIndex } from "../../sql/results/mod.ts";
import { encodeAnswers, type LoggedAnswer, noAnswers } from "../log/mod.ts";
import type { ResultPacker, StatementRequest } from "../work/mod.ts";

/** A write that ran in a group, with its result. */
export interface FinishedRequest {
  readonly request: StatementRequest;
  readonly endpoint: StatementEndpoint;
  readonly body: ParsedBody;
  readonly result: RunResult;
  /** Whether its changes are in the entry. A failed statement may have changed something, too. */
  readonly mayHaveChanged: boolean;
  /** Null if it has not run. */
  readonly tally: RunTally | null;
}

/** The result of a request that has not run. */
export const stoppedResult: RunResult = { type: "stopped" };

/** Adds the request's answer and counts its statements. */
export function packFinished(packer: ResultPacker, { request, endpoint, body, result, tally }: FinishedRequest): void {
  const { id, options } = request;
  const statements = body.statements.length;
  packer.add(id, result, statements);
  if (tally === null || result.type === "stopped") return;
  packer.counter.add(endpoint, options.transaction, statements);
  packer.counter.tally(endpoint, tally);
}

/**
 * Returns the answers that the entry keeps. A token in the log means that the request was carried out. So a request
 * without changes must not be there.
 */
export function answersOf(finished: readonly FinishedRequest[]): Uint8Array<ArrayBuffer> {
  const answers: LoggedAnswer[] = [];
  for (const { request, result, mayHaveChanged } of finished) {
    const { key } = request;
    if (key !== null && mayHaveChanged) answers.push({ key, response: responseOf(request, result) });
  }
  return answers.length === 0 ? noAnswers : encodeAnswers(answers);
}

const encoder = new TextEncoder();

function responseOf({ format }: StatementRequest, result: RunResult): LoggedAnswer["response"] {
  assert(result.type !== "stopped", "what was stopped is undone");
  if (result.type === "text") return { kind: "text", bytes: encoder.encode(result.message) };
  if (result.failed) return { kind: "json-failed", bytes: result.body };
  return { kind: "json", bytes: format === "batch" ? shortenFaults(result.body) : result.body };
}

/** Adds the entry's index to an answer. */
export function withIndex(
  { request, result }: Pick<FinishedRequest, "request" | "result">,
  index: LogIndex,
): RunResult {
  if (!request.options.raftIndex || result.type !== "json" || result.failed || index === 0) return result;
  return { ...result, body: withRaftIndex(result.body, request.options.pretty, index) };
}
