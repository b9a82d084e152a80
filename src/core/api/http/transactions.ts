import { done, failed, type Outcome, plainMessage } from "../../base/mod.ts";
import type { Reply } from "../../service/mod.ts";
import type { HranaError, StatementEndpoint } from "../../sql/results/mod.ts";
import { type Answer, refusalAnswer, textError } from "./answers.ts";
import type { Bytes } from "./body.ts";
import type { RouteContext } from "./context.ts";

const [encoder, decoder] = [new TextEncoder(), new TextDecoder()];

/** Errors in the words of this API, whose clients know no batons and streams. */
const messages: Readonly<Record<string, string>> = {
  STREAM_EXPIRED: "no such transaction: it has ended, or there was no request for too long",
  ANSWER_LOST: "the transaction was committed",
  INVALID_REQUEST: "seq is not the number of this transaction's next request",
};
/** A transaction that was lost with its leader. Its message has the cause. */
const isRolledBack = /^transaction rolled back/;
const retryLater: ReadonlySet<string> = new Set(["TRANSACTION_BUSY", "UNAVAILABLE"]);
const unknownEnds: ReadonlySet<string> = new Set(["OUTCOME_UNKNOWN", "FAILED"]);

function failureAnswer({ code, message }: HranaError): Answer {
  const text = (isRolledBack.test(message) ? undefined : messages[code]) ?? plainMessage({ message });
  if (code === "INVALID_BODY") return textError(400, text);
  if (code === "SQLITE_AUTH") return textError(401, text);
  if (retryLater.has(code)) return textError(503, text);
  return textError(unknownEnds.has(code) ? 500 : 409, text);
}

const errorIn = (body: Uint8Array): HranaError => JSON.parse(decoder.decode(body));

/** Returns the answer to a request on an open transaction that failed as a whole. */
export const failedRequest = (body: Uint8Array): Answer => failureAnswer(errorIn(body));

/** Runs a BEGIN, COMMIT or ROLLBACK. Returns the next baton, or the answer of a failure. */
export async function runVerb(
  sql: string,
  baton: string | null,
  endpoint: StatementEndpoint,
  { service, parameters, caller, ...context }: RouteContext,
): Promise<Outcome<string | null, Answer>> {
  const body: Bytes = encoder.encode(JSON.stringify({ baton, requests: [{ type: "execute", stmt: { sql } }] }));
  const terms = { ...parameters.terms[endpoint], redirect: false };
  const reply: Reply = await service.submit({ endpoint, format: "pipeline", body, terms }, caller);
  switch (reply.type) {
    case "json": {
      if (reply.failed) {
        const error = errorIn(reply.body);
        return sql === "COMMIT" && error.code === "ANSWER_LOST" ? done(null) : failed(failureAnswer(error));
      }
      const { results, baton: next } = JSON.parse(decoder.decode(reply.body));
      const [result] = results;
      return result.type === "error" ? failed(failureAnswer(result.error)) : done(next);
    }
    case "stream":
    case "error":
      return failed(textError(500, reply.type === "error" ? reply.message : "internal error"));
    default: {
      const notOpen = { status: 503, message: "store not open" } as const;
      return failed(refusalAnswer(reply, notOpen, { service, parameters, caller, ...context }));
    }
  }
}
