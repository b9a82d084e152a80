import type { Permission } from "../../auth/mod.ts";
import {
  andThen,
  done,
  encodeContinuation,
  failed,
  type Outcome,
  plainMessage,
  protocolTexts,
} from "../../base/mod.ts";
import { endOfTurn, type HttpRequest } from "../../ports/mod.ts";
import {
  type OwnRow,
  OwnSql,
  type PlainValue,
  type Refusal,
  type Reply,
  refusalOf,
  type StatementCall,
} from "../../service/mod.ts";
import { type ClientSqlKind, kinds, type StatementEndpoint } from "../../sql/kinds/mod.ts";
import { type Failure, type IdempotencyKey, optionsOf, unavailable, withKey } from "../../sql/results/mod.ts";
import { type Bytes, type InvalidBodyError, useBody } from "./body.ts";
import type { HttpConfig } from "./config.ts";
import type { RouteContext } from "./context.ts";
import { markReplay, withIdempotencyKey } from "./idempotency.ts";
import { writeJson } from "./json-text.ts";
import {
  type ApiResponse,
  codeHeader,
  failureResponse,
  internalFailure,
  jsonResponse,
  refusalResponse,
  requestTimeout,
  servedBy,
  textError,
} from "./responses.ts";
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
  endpoint: Exclude<StatementEndpoint, "load">,
  format: "json" | "text",
  request: HttpRequest,
  context: RouteContext,
): ApiResponse | Promise<ApiResponse> {
  const { config, bodyMemory } = context;
  const kind = kinds[endpoint][format];
  return useBody(request, config.bodyBytesMax, bodyMemory, context.parameters.database, (body) => {
    if (!body.ok) return invalidBodyResponse(body.error, config);
    if (format === "text" && beginsAsJson(body.value)) return jsonAsText;
    const respond = (idempotencyKey?: IdempotencyKey) => submit(kind, body.value, context, idempotencyKey);
    return kind.isReadOnly ? respond() : withIdempotencyKey(request, body.value, context, respond);
  });
}

/** `fetch` sends every string as text/plain unless it is told otherwise. */
const jsonAsText = textError(
  400,
  "the body is JSON, but its Content-Type is text/plain, which means SQL: send Content-Type: application/json",
);

/** JSON after more white space than this gets a syntax error from SQLite instead. */
const blankBytesMax = 4096;

/** No SQL statement begins with a bracket. */
function beginsAsJson(body: Bytes): boolean {
  const first = body.find((byte, at) => byte > 0x20 || at === blankBytesMax);
  return first === 0x5b || first === 0x7b;
}

const statementCounters = {
  execute: "execute_stmts_rx",
  query: "query_stmts_rx",
  request: "request_stmts_rx",
  load: null,
} as const;

/** Runs the statements of a body. */
export function submit(
  kind: ClientSqlKind<"json" | "text">,
  body: Bytes,
  context: RouteContext,
  idempotencyKey?: IdempotencyKey,
): ApiResponse | Promise<ApiResponse> {
  const { service, config, parameters, caller } = context;
  const { endpoint, format } = kind;
  const requestOptions = withKey(parameters.requestOptions[endpoint], idempotencyKey);
  const startedMs = requestOptions.options.output.timings ? config.clock.monotonicMs() : 0;
  const { baton } = parameters;
  const call: StatementCall =
    baton === null
      ? { kind, body, requestOptions }
      : { kind: kinds[endpoint].transaction, body: encodeContinuation({ baton, format, body }), requestOptions };
  return andThen(service.submit(call, caller), (reply) => {
    const counter = statementCounters[endpoint];
    if (counter !== null && (reply.type === "json" || reply.type === "stream"))
      config.metrics.http[counter] += reply.statements ?? 0;
    if (baton !== null && reply.type === "json" && reply.failure !== null) return transactionError(reply.failure);
    const permission = endpoint === "execute" || endpoint === "load" ? endpoint : "query";
    if (idempotencyKey === undefined) return statementResponse(reply, startedMs, context, permission);
    // rqlite's status for these errors is 200, which no proxy or HTTP client retries.
    if (reply.type === "not-open") return textError(503, protocolTexts.notOpen);
    if (reply.type === "error") return failureResponse(reply, 500);
    return markReplay(reply, statementResponse(reply, startedMs, context, permission));
  });
}

/** Converts the service's reply into a response. `startedMs` is used only with `timings`. A stream lasts while the caller has `permission`. */
export function statementResponse(
  reply: Reply,
  startedMs: number,
  context: RouteContext,
  permission: Permission,
): ApiResponse {
  switch (reply.type) {
    case "json":
    case "stream":
      // A response with a top-level `error` does not name a node that served it.
      if (reply.failure !== null)
        return { status: 200, headers: codeHeader(reply.failure.code), body: reply.body, hasFailed: true };
      return {
        status: 200,
        headers: servedBy(reply.servedBy ?? context.config.servedBy),
        body: reply.type === "stream" ? untilRevoked(reply.body, context, permission) : reply.body,
      };
    case "not-open":
      return error(unavailable(protocolTexts.notOpen));
    case "error":
      return error(reply);
    default:
      return refusalResponse(reply, context);
  }

  function error({ code, message }: Failure): ApiResponse {
    const { config, parameters } = context;
    const elapsedMs = parameters.timings ? config.clock.monotonicMs() - startedMs : null;
    const body = emptyEnvelope(message, elapsedMs, parameters.pretty);
    return { status: 200, headers: codeHeader(code), body, hasFailed: true };
  }
}

/** Returns the response for a body that could not be read. rqlite never returns 413. */
export function invalidBodyResponse(error: InvalidBodyError, { bodyBytesMax }: HttpConfig): ApiResponse {
  switch (error) {
    case "no-memory":
      return textError(503, "too many requests in progress");
    case "timeout":
      return requestTimeout;
    case "too-large":
      return textError(400, `request body is larger than ${bodyBytesMax} bytes`);
    case "aborted":
      return textError(400, "unexpected EOF");
    case "damaged":
      return textError(400, "the gzip data is damaged, or followed by other data");
  }
}

/** Returns the format that the `Content-Type` of a body names. */
export function bodyFormat(request: HttpRequest): "json" | "text" {
  return request.headers.get("content-type")?.startsWith("text/plain") === true ? "text" : "json";
}

/** Queues the statements of a body (`/db/execute?queue`). They run later, batched with other queued writes. */
export function enqueueBody(request: HttpRequest, context: RouteContext): ApiResponse | Promise<ApiResponse> {
  const { config, bodyMemory } = context;
  const startedMs = context.parameters.timings ? config.clock.monotonicMs() : 0;
  return useBody(request, config.bodyBytesMax, bodyMemory, context.parameters.database, (body) =>
    body.ok
      ? withIdempotencyKey(request, body.value, context, (key) => enqueue(body.value, startedMs, context, key))
      : invalidBodyResponse(body.error, config),
  );
}

async function enqueue(
  body: Bytes,
  startedMs: number,
  context: RouteContext,
  idempotencyKey?: IdempotencyKey,
): Promise<ApiResponse> {
  const { service, config, parameters, caller } = context;
  const { wait, noleader, timeoutMs, timings, pretty } = parameters;
  const { transaction, target } = parameters.requestOptions.execute.options;
  const call = { body, wait, transaction, idempotencyKey, noleader, timeoutMs, ...target };
  const reply = await service.enqueue(call, caller);
  // Responding between two requests would wake the client for each response, which costs 10 % of the throughput with 64 clients on Node.
  await endOfTurn(config.timers);
  const elapsedMs = timings ? config.clock.monotonicMs() - startedMs : null;
  switch (reply.type) {
    case "queued": {
      const response = jsonResponse(emptyEnvelope(reply.error, elapsedMs, pretty, reply.sequenceNumber));
      return markReplay(reply, reply.error === null ? response : { ...response, headers: codeHeader("FAILED") });
    }
    case "error":
      if (idempotencyKey !== undefined) return failureResponse(reply, 500);
      return { status: 200, headers: codeHeader(reply.code), body: emptyEnvelope(reply.message, elapsedMs, pretty) };
    default:
      return refusalResponse(reply, context, { status: 503, message: protocolTexts.noLeader });
  }
}

const [encoder, decoder] = [new TextEncoder(), new TextDecoder()];

/** Replaces Hrana's error messages, because clients of this API know nothing of batons and streams. */
const messages: Readonly<Record<string, string>> = {
  STREAM_EXPIRED: "no such transaction: it has ended, or there was no request for too long",
  ANSWER_LOST: "the transaction was committed",
  INVALID_REQUEST: "seq is not the number of this transaction's next request",
};

/** Returns the response for a request in an open transaction that has failed as a whole. */
function transactionError({ code, message }: Failure): ApiResponse {
  // A message that states the cause of a rollback is kept.
  const text = (message.startsWith(protocolTexts.rolledBack) ? undefined : messages[code]) ?? plainMessage({ message });
  // The session's thread may have failed during a COMMIT.
  const failure = { code: code === "FAILED" ? "OUTCOME_UNKNOWN" : code, message: text };
  return failureResponse(failure, code === "INVALID_REQUEST" ? 409 : undefined);
}

/** Runs an internal query with the request's consistency level and database. If the query fails, the result is a 500. */
export async function ownQuery(
  sql: string,
  dbTimeoutMs: number,
  { service, parameters, caller }: RouteContext,
): Promise<readonly OwnRow[] | Refusal> {
  const { query } = parameters.requestOptions;
  const options = optionsOf({ ...query.options.target, dbTimeoutMs });
  const rows = await new OwnSql(service, caller).query([sql], { ...query, options });
  return rows.ok ? rows.value : refusalOf(rows.error, "FAILED");
}

/** Runs BEGIN, COMMIT or ROLLBACK. Returns the next baton, or an error response. */
export async function runVerb(
  sql: string,
  baton: string | null,
  endpoint: "execute" | "query",
  { service, parameters, caller, ...context }: RouteContext,
): Promise<Outcome<string | null, ApiResponse>> {
  const body: Bytes = encoder.encode(JSON.stringify({ baton, requests: [{ type: "execute", stmt: { sql } }] }));
  const requestOptions = { ...parameters.requestOptions[endpoint], redirect: false };
  const reply: Reply = await service.submit({ kind: kinds[endpoint].pipeline, body, requestOptions }, caller);
  switch (reply.type) {
    case "json": {
      if (sql === "COMMIT" && reply.failure?.code === "ANSWER_LOST") return done(null);
      if (reply.failure !== null) return failed(transactionError(reply.failure));
      const { results, baton: next } = JSON.parse(decoder.decode(reply.body));
      const [result] = results;
      return result.type === "error" ? failed(transactionError(result.error)) : done(next);
    }
    case "stream":
    case "error":
      return failed(failureResponse(reply.type === "error" ? reply : internalFailure, 500));
    default:
      return failed(refusalResponse(reply, { service, parameters, caller, ...context }));
  }
}
