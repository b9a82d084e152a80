import { andThen, encodeContinuation } from "../../base/mod.ts";
import type { HttpRequest } from "../../ports/mod.ts";
import type { Reply, StatementCall } from "../../service/mod.ts";
import type { StatementEndpoint } from "../../sql/results/mod.ts";
import { type Answer, refusalAnswer, requestTimeout, servedBy, textError } from "./answers.ts";
import { type BodyFault, type Bytes, useBody } from "./body.ts";
import type { HttpConfig } from "./config.ts";
import type { RouteContext } from "./context.ts";
import { emptyEnvelope } from "./envelope.ts";
import { failedRequest } from "./transactions.ts";

/** Reads a request's body and runs its statements. The threads that run them parse the body and write the answer's. */
export function submitBody(
  endpoint: StatementEndpoint,
  format: "json" | "text",
  request: HttpRequest,
  context: RouteContext,
): Answer | Promise<Answer> {
  const { config, bodyMemory } = context;
  return useBody(request, config.bodyBytesMax, bodyMemory, context.parameters.database, (body) =>
    !body.ok
      ? bodyFaultAnswer(body.error, config)
      : format === "text" && beginsAsJson(body.value)
        ? jsonAsText
        : submit(endpoint, format, body.value, context),
  );
}

/** `fetch` sends every string as text/plain unless it is told otherwise. */
const jsonAsText = textError(
  400,
  "the body is JSON, but its Content-Type is text/plain, which means SQL: send Content-Type: application/json",
);

/** No SQL statement begins with a bracket. */
function beginsAsJson(body: Bytes): boolean {
  const first = body.find((byte) => byte > 0x20);
  return first === 0x5b || first === 0x7b;
}

/** Runs the statements of a body. */
export function submit(
  endpoint: StatementEndpoint,
  format: "json" | "text",
  body: Bytes,
  context: RouteContext,
): Answer | Promise<Answer> {
  const { service, config, parameters, caller } = context;
  const terms = parameters.terms[endpoint];
  const startedMs = terms.options.timings ? config.clock.monotonicMs() : 0;
  const { baton } = parameters;
  const call: StatementCall =
    baton === null
      ? { endpoint, format, body, terms }
      : { endpoint, format: "transaction", body: encodeContinuation({ baton, format, body }), terms };
  return andThen(service.submit(call, caller), (reply) => {
    if (endpoint !== "load" && (reply.type === "json" || reply.type === "stream"))
      config.metrics.http[`${endpoint}_stmts_rx`] += reply.statements ?? 0;
    if (baton !== null && reply.type === "json" && reply.failed) return failedRequest(reply.body);
    return statementAnswer(reply, startedMs, context);
  });
}

/** Returns the answer to a request with statements. `startedMs` counts only with `timings`. */
export function statementAnswer(reply: Reply, startedMs: number, context: RouteContext): Answer {
  switch (reply.type) {
    case "json":
    case "stream":
      // No node has served a body with a top-level `error`.
      if (reply.failed) return { status: 200, headers: {}, body: reply.body, hasFailed: true };
      return { status: 200, headers: servedBy(reply.servedBy ?? context.config.servedBy), body: reply.body };
    case "not-open":
      return error("store not open");
    case "error":
      return error(reply.message);
    default:
      return refusalAnswer(reply, { status: 503, message: "store not open" }, context);
  }

  function error(message: string): Answer {
    const { config, parameters } = context;
    const elapsedMs = parameters.timings ? config.clock.monotonicMs() - startedMs : null;
    return { status: 200, headers: {}, body: emptyEnvelope(message, elapsedMs, parameters.pretty), hasFailed: true };
  }
}

/** Returns the answer to a body that was not read. rqlite has no status 413. */
export function bodyFaultAnswer(fault: BodyFault, { bodyBytesMax }: HttpConfig): Answer {
  switch (fault) {
    case "no-memory":
      return textError(503, "too many requests under way");
    case "timeout":
      return requestTimeout;
    case "too-large":
      return textError(400, `request body is larger than ${bodyBytesMax} bytes`);
    case "aborted":
      return textError(400, "unexpected EOF");
    case "damaged":
      return textError(400, "the gzip data is damaged, or more follows it");
  }
}

/** Returns the format that the `Content-Type` of a body names. */
export function bodyFormat(request: HttpRequest): "json" | "text" {
  return request.headers.get("content-type")?.startsWith("text/plain") === true ? "text" : "json";
}
