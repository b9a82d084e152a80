/**
 * Handles a COMMIT or ROLLBACK whose session no longer exists, but whose transaction is known to have ended in just that way, and the BEGIN
 * of the next one. The drivers for Python and Rust replace their baton only after a success, so an error would leave their connection unusable.
 */

import { isStreamFormat, type SqlKind } from "../kinds/mod.ts";
import { encodeBaton, type HranaRequest, newStream, parseHrana, settingsIn, textOf } from "../request/mod.ts";
import { emptyResult, type JsonReply } from "../results/mod.ts";
import { readTransactionVerb, type TransactionVerb, WordReader } from "../words/mod.ts";

type Ending = "commit" | "rollback";

/** The main thread parses these bodies, so it refuses a longer one, whatever it begins with. */
const parsedBytesMax = 64 * 1024;

const description = { params: [], cols: [], is_explain: false, is_readonly: true };
const cursorEntries = [
  { type: "step_begin", step: 0, cols: [] },
  { type: "step_end", affected_row_count: 0, last_insert_rowid: null },
  { type: "replication_index", replication_index: null },
];

interface StreamRequest {
  readonly kind: SqlKind;
  readonly body: Uint8Array;
}

/** Returns the body for a new stream with the same settings if the request starts with a BEGIN, or else null. */
export function bodyAfterRollback(
  baton: string,
  { kind: { format }, body }: StreamRequest,
): Uint8Array<ArrayBuffer> | null {
  const settings = settingsIn(baton);
  if (!isStreamFormat(format) || body.length > parsedBytesMax || settings === null) return null;
  const parsed = parseHrana(format, body, newStream);
  const [first] = parsed.ok ? parsed.value.statements : [];
  if (first === undefined || readTransactionVerb(first.sql)?.type !== "begin") return null;
  // A baton has a random ID, so its text occurs nowhere else. If the client has escaped it differently, the request is refused.
  const text = textOf(body);
  const renewed = text.replace(JSON.stringify(baton), () => JSON.stringify(encodeBaton({ ...newStream, settings })));
  return renewed === text ? null : new TextEncoder().encode(renewed);
}

/** Returns the reply to a request that asks for nothing but the transaction's `ending`, or null if the request has to be refused. */
export function replyAfterEnd(
  ending: Ending,
  baton: string,
  { kind: { format }, body }: StreamRequest,
): JsonReply | null {
  if (!isStreamFormat(format)) return null;
  if (ending === "rollback" && body.length > parsedBytesMax) return null;
  const parsed = parseHrana(format, body, newStream);
  if (!parsed.ok) return null;
  const { statements, isClosed } = parsed.value;
  const requests = [...parsed.value.requests];
  const responses = requests.map((request) => responseTo(request, ending));
  if (responses.includes(null)) return null;

  // Drivers describe a statement before they run it. Until it has run, the stream must keep refusing other statements.
  if (statements.length === 0 && requests.some(({ type }) => type === "describe"))
    return replyOf(format, responses, isClosed ? null : baton);
  const settings = settingsIn(baton);
  const wouldLoseSettings = settings === null && !isClosed;
  if (ending === "rollback" && (statements.length !== 1 || wouldLoseSettings)) return null;
  return replyOf(format, responses, isClosed ? null : encodeBaton({ ...newStream, settings: settings ?? {} }));
}

function replyOf(format: "pipeline" | "cursor", responses: readonly unknown[], baton: string | null): JsonReply {
  const text =
    format === "cursor"
      ? [{ baton, base_url: null }, ...cursorEntries].map((line) => `${JSON.stringify(line)}\n`).join("")
      : JSON.stringify({ base_url: null, results: responses.map((response) => ({ type: "ok", response })), baton });
  return { type: "json", body: new TextEncoder().encode(text), failure: null, statements: 1 };
}

function responseTo(request: HranaRequest, ending: Ending): object | null {
  const { type } = request;
  switch (type) {
    case "execute":
      return isOnly(ending, request.statement.sql) ? { type, result: emptyResult } : null;
    case "batch": {
      const [step, other] = request.steps;
      return step !== undefined && other === undefined && isOnly(ending, step.statement.sql)
        ? { type, result: { step_results: [emptyResult], step_errors: [null], replication_index: null } }
        : null;
    }
    case "sequence":
      return isOnly(ending, request.sql) ? { type } : null;
    case "describe":
      return isOnly(ending, request.sql) || isOnly("begin", request.sql) ? { type, result: description } : null;
    case "get_autocommit":
      return { type, is_autocommit: true };
    case "close":
    case "close_sql":
      return { type };
    case "store_sql":
      return null;
  }
}

function isOnly(type: TransactionVerb["type"], sql: Uint8Array): boolean {
  const verb = readTransactionVerb(sql);
  return verb?.type === type && new WordReader(sql, verb.end).isAtEnd;
}
