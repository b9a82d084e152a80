import { andThen, done, encodeContinuation, failed, type Outcome, plainMessage } from "../../base/mod.ts";
import { endOfTurn, type HttpRequest } from "../../ports/mod.ts";
import type { PlainValue, Reply, StatementCall } from "../../service/mod.ts";
import { choiceOf, type HranaError, type Once, type StatementEndpoint, withKey } from "../../sql/results/mod.ts";
import { type Bytes, type InvalidBodyError, useBody } from "./body.ts";
import type { HttpConfig } from "./config.ts";
import type { RouteContext } from "./context.ts";
import { ignoreKey, markReplay, withOnce } from "./idempotency.ts";
import { writeJson } from "./json-text.ts";
import { type ApiResponse, refusalResponse, requestTimeout, servedBy, textError } from "./responses.ts";
import { untilRevoked } from "./revocable-body.ts";

/** Returns the JSON body of a response without results. Omits fields that are null or zero. */
export function emptyEnvelope(
  error: string | null,
  elapsedMs: number | null,
  pretty: boolean,
  sequenceNumber: bigint | null = null,
): string {
  // Fast path for the usual response to a queued write.
  if (error === null && elapsedMs === null && !pretty && sequenceNumber !== null)
    return `{"results":[],"sequence_number":${sequenceNumber}}`;
  const members = new Map<string, PlainValue>([["results", []]]);
  if (error !== null && error !== "") members.set("error", error);
  if (elapsedMs !== null && elapsedMs !== 0) members.set("time", elapsedMs / 1000);
  if (sequenceNumber !== null) members.set("sequence_number", sequenceNumber);
  return writeJson(members, pretty);
}

/** Reads a request's body and runs its statements. The thread that runs them also parses the body and serializes the results. */
export function submitBody(
  endpoint: StatementEndpoint,
  format: "json" | "text",
  request: HttpRequest,
  context: RouteContext,
): ApiResponse | Promise<ApiResponse> {
  const { config, bodyMemory } = context;
  return useBody(request, config.bodyBytesMax, bodyMemory, context.parameters.database, (body) => {
    if (!body.ok) return invalidBodyResponse(body.error, config);
    if (format === "text" && beginsAsJson(body.value)) return jsonAsText;
    const respond = (once?: Once) => submit(endpoint, format, body.value, context, once);
    return endpoint === "query" ? respond() : withOnce(request, body.value, context, respond);
  });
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
  once?: Once,
): ApiResponse | Promise<ApiResponse> {
  const { service, config, parameters, caller } = context;
  const requestOptions = withKey(parameters.requestOptions[endpoint], once);
  const startedMs = requestOptions.options.timings ? config.clock.monotonicMs() : 0;
  const { baton } = parameters;
  const call: StatementCall =
    baton === null
      ? { endpoint, format, body, requestOptions }
      : { endpoint, format: "transaction", body: encodeContinuation({ baton, format, body }), requestOptions };
  return andThen(service.submit(call, caller), (reply) => {
    if (endpoint !== "load" && (reply.type === "json" || reply.type === "stream"))
      config.metrics.http[`${endpoint}_stmts_rx`] += reply.statements ?? 0;
    if (baton !== null && reply.type === "json" && reply.failed) return failedRequest(reply.body);
    if (once === undefined) return statementResponse(reply, startedMs, context);
    // rqlite's status for these errors is 200, which no proxy or HTTP client retries.
    if (reply.type === "not-open") return textError(503, "store not open");
    if (reply.type === "error") return textError(500, reply.message);
    return markReplay(reply, statementResponse(reply, startedMs, context));
  });
}

/** Converts the service's reply into a response. `startedMs` is used only with `timings`. */
export function statementResponse(reply: Reply, startedMs: number, context: RouteContext): ApiResponse {
  switch (reply.type) {
    case "json":
    case "stream":
      // A response with a top-level `error` does not name a node that served it.
      if (reply.failed) return { status: 200, headers: {}, body: reply.body, hasFailed: true };
      return {
        status: 200,
        headers: servedBy(reply.servedBy ?? context.config.servedBy),
        body: reply.type === "stream" ? untilRevoked(reply.body, context) : reply.body,
      };
    case "not-open":
      return error("store not open");
    case "error":
      return error(reply.message);
    default:
      return refusalResponse(reply, { status: 503, message: "store not open" }, context);
  }

  function error(message: string): ApiResponse {
    const { config, parameters } = context;
    const elapsedMs = parameters.timings ? config.clock.monotonicMs() - startedMs : null;
    return { status: 200, headers: {}, body: emptyEnvelope(message, elapsedMs, parameters.pretty), hasFailed: true };
  }
}

/** Returns the response for a body that could not be read. rqlite never returns 413. */
export function invalidBodyResponse(error: InvalidBodyError, { bodyBytesMax }: HttpConfig): ApiResponse {
  switch (error) {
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

/** Queues the statements of a body (`/db/execute?queue`). They run later, batched with other queued writes. */
export function enqueueBody(request: HttpRequest, context: RouteContext): ApiResponse | Promise<ApiResponse> {
  const { config, bodyMemory } = context;
  ignoreKey(request, config, "with queue");
  const startedMs = context.parameters.timings ? config.clock.monotonicMs() : 0;
  return useBody(request, config.bodyBytesMax, bodyMemory, context.parameters.database, (body) =>
    body.ok ? enqueue(body.value, startedMs, context) : invalidBodyResponse(body.error, config),
  );
}

async function enqueue(body: Bytes, startedMs: number, context: RouteContext): Promise<ApiResponse> {
  const { service, config, parameters, caller } = context;
  const { wait, noleader, timeoutMs, timings, pretty } = parameters;
  const choice = choiceOf(parameters.requestOptions.execute.options);
  const reply = await service.enqueue({ body, wait, noleader, timeoutMs, ...choice }, caller);
  // Responding between two requests would wake the client for each response, which costs 10 % of the throughput with 64 clients on Node.
  await endOfTurn(config.timers);
  const elapsedMs = timings ? config.clock.monotonicMs() - startedMs : null;
  switch (reply.type) {
    case "queued":
      return envelope(emptyEnvelope(reply.error, elapsedMs, pretty, reply.sequenceNumber));
    case "error":
      return envelope(emptyEnvelope(reply.message, elapsedMs, pretty));
    default:
      return refusalResponse(reply, { status: 503, message: "leader not found" }, context);
  }
}

const noHeaders = {};
const envelope = (body: string): ApiResponse => ({ status: 200, headers: noHeaders, body });

const [encoder, decoder] = [new TextEncoder(), new TextDecoder()];

/** Replaces Hrana's error messages, because clients of this API know nothing of batons and streams. */
const messages: Readonly<Record<string, string>> = {
  STREAM_EXPIRED: "no such transaction: it has ended, or there was no request for too long",
  ANSWER_LOST: "the transaction was committed",
  INVALID_REQUEST: "seq is not the number of this transaction's next request",
};
/** Matches a transaction that was lost with its leader. That message is kept, because it states the cause. */
const isRolledBack = /^transaction rolled back/;
const retryLater: ReadonlySet<string> = new Set(["TRANSACTION_BUSY", "UNAVAILABLE"]);
const unknownEnds: ReadonlySet<string> = new Set(["OUTCOME_UNKNOWN", "FAILED"]);

function failureResponse({ code, message }: HranaError): ApiResponse {
  const text = (isRolledBack.test(message) ? undefined : messages[code]) ?? plainMessage({ message });
  if (code === "INVALID_BODY") return textError(400, text);
  if (code === "SQLITE_AUTH") return textError(401, text);
  if (retryLater.has(code)) return textError(503, text);
  return textError(unknownEnds.has(code) ? 500 : 409, text);
}

const errorIn = (body: Uint8Array): HranaError => JSON.parse(decoder.decode(body));

/** Returns the response for a request in an open transaction that failed as a whole. */
const failedRequest = (body: Uint8Array): ApiResponse => failureResponse(errorIn(body));

/** Runs BEGIN, COMMIT or ROLLBACK. Returns the next baton, or an error response. */
export async function runVerb(
  sql: string,
  baton: string | null,
  endpoint: StatementEndpoint,
  { service, parameters, caller, ...context }: RouteContext,
): Promise<Outcome<string | null, ApiResponse>> {
  const body: Bytes = encoder.encode(JSON.stringify({ baton, requests: [{ type: "execute", stmt: { sql } }] }));
  const requestOptions = { ...parameters.requestOptions[endpoint], redirect: false };
  const reply: Reply = await service.submit({ endpoint, format: "pipeline", body, requestOptions }, caller);
  switch (reply.type) {
    case "json": {
      if (reply.failed) {
        const error = errorIn(reply.body);
        return sql === "COMMIT" && error.code === "ANSWER_LOST" ? done(null) : failed(failureResponse(error));
      }
      const { results, baton: next } = JSON.parse(decoder.decode(reply.body));
      const [result] = results;
      return result.type === "error" ? failed(failureResponse(result.error)) : done(next);
    }
    case "stream":
    case "error":
      return failed(textError(500, reply.type === "error" ? reply.message : "internal error"));
    default: {
      const notOpen = { status: 503, message: "store not open" } as const;
      return failed(refusalResponse(reply, notOpen, { service, parameters, caller, ...context }));
    }
  }
}
