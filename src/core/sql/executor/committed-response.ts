import { encodeBaton, type HranaRequest, newStream, parseHrana } from "../request/mod.ts";
import { emptyResult } from "../results/mod.ts";
import { isBlankFrom, readTransactionVerb } from "../words/mod.ts";

/**
 * Rebuilds the response to a transaction's final request when the commit succeeded but the session no longer exists.
 * Returns null if the request does more than commit.
 */
export function committedResponse(body: Uint8Array): Uint8Array<ArrayBuffer> | null {
  const parsed = parseHrana("pipeline", body, newStream);
  if (!parsed.ok) return null;
  const { requests, isClosed } = parsed.value;
  const responses = Array.from(requests, responseTo);
  if (responses.includes(null)) return null;
  const results = responses.map((response) => ({ type: "ok", response }));
  const baton = isClosed ? null : encodeBaton(newStream);
  return new TextEncoder().encode(JSON.stringify({ base_url: null, results, baton }));
}

function responseTo(request: HranaRequest): object | null {
  const { type } = request;
  switch (type) {
    case "execute":
      return isCommit(request.statement.sql) ? { type, result: emptyResult } : null;
    case "batch": {
      const [step, other] = request.steps;
      const isOnlyCommit = step !== undefined && other === undefined && isCommit(step.statement.sql);
      return isOnlyCommit
        ? { type, result: { step_results: [emptyResult], step_errors: [null], replication_index: null } }
        : null;
    }
    case "sequence":
      return isCommit(request.sql) ? { type } : null;
    case "get_autocommit":
      return { type, is_autocommit: true };
    case "close":
    case "close_sql":
      return { type };
    default:
      return null;
  }
}

function isCommit(sql: Uint8Array): boolean {
  const verb = readTransactionVerb(sql);
  return verb?.type === "commit" && isBlankFrom(sql, verb.end);
}
