import { andThen, done, failed, isUnchecked, type Outcome, protocolTexts, uncheckedTexts } from "../../base/mod.ts";
import type { HttpRequest } from "../../ports/mod.ts";
import type { Reply } from "../../service/mod.ts";
import { type HranaFormat, kinds } from "../../sql/kinds/mod.ts";
import {
  codeOfStatus,
  type Failure,
  type IdempotencyKey,
  kindOf,
  type TextReply,
  withKey,
  withLocal,
} from "../../sql/results/mod.ts";
import {
  type ApiResponse,
  admit,
  authorize,
  type Bytes,
  boundText,
  deniedTokenText,
  markReplay,
  misdirection,
  type Parameters,
  type RouteContext,
  type Target,
  tokenErrors,
  untilRevoked,
  useBody,
  withIdempotencyKey,
  withLiftedTimeout,
} from "../http/mod.ts";
import { reportingEnd } from "./ended-response.ts";

/** libSQL clients ignore the body of an error if its content type has a charset. */
const jsonHeaders = { "Content-Type": "application/json" } as const;
const linesHeaders = { "Content-Type": "text/plain; charset=utf-8" } as const;
const retryHeaders = { ...jsonHeaders, "Retry-After": "1" } as const;

const retryLater: ReadonlySet<string> = new Set(["TRANSACTION_TIMEOUT", "TRANSACTION_BUSY"]);

/** The parts of a `RouteContext` that requests need once their bodies are read. */
export type HranaContext = Pick<RouteContext, "service" | "config" | "parameters" | "caller"> & {
  readonly target: Pick<Target, "impliedNames">;
};

/** Runs the requests in a body that was read. */
export type SubmitBody = (
  format: HranaFormat,
  body: Bytes,
  access: Access,
  context: RouteContext,
) => Promise<ApiResponse>;

/** Runs the requests in a libSQL client's body, and returns their results. `submit` handles the body's encoding. */
export async function submitHrana(
  format: HranaFormat,
  request: HttpRequest,
  context: RouteContext,
  submit: SubmitBody = submitJson,
): Promise<ApiResponse> {
  const { config, bodyMemory } = context;
  const access = await accessOf(context);
  if (!access.ok) return access.error;
  return useBody(request, config.bodyBytesMax, bodyMemory, access.value.parameters.database, (body) => {
    if (body.ok) {
      const respond = (idempotencyKey?: IdempotencyKey) =>
        submit(format, body.value, idempotencyKey ? { idempotencyKey, ...access.value } : access.value, context);
      return withIdempotencyKey(request, body.value, context, respond, errorResponse);
    }
    if (body.error === "no-memory") return errorResponse(503, "too many requests in progress");
    if (body.error === "too-large") return errorResponse(400, `the body is larger than ${config.bodyBytesMax} bytes`);
    return errorResponse(400, "the body is incomplete");
  });
}

/** The endpoint that a caller may use, and the parameters with the caller's database. */
interface Access {
  readonly endpoint: "query" | "request";
  readonly parameters: Parameters;
  readonly idempotencyKey?: IdempotencyKey;
}

type Admission = Outcome<Access, ApiResponse>;

/** Returns what the caller may do. The error is the response for a caller who may not even read. */
export function accessOf(context: HranaContext): Admission | Promise<Admission> {
  const { service, target } = context;
  if (target.impliedNames.length === 0) return permittedAccess(context);
  return andThen(permittedAccess(context), (access) =>
    andThen(access.ok ? misdirection(service, target, access.value.parameters) : null, (refusal) =>
      refusal === null ? access : failed(errorResponse(refusal.status, refusal.message)),
    ),
  );
}

function permittedAccess(context: HranaContext): Admission | Promise<Admission> {
  const { caller, config, parameters } = context;
  // `admit` would also accept a user who is bound to a database.
  if (parameters.liftsTimeout)
    return andThen(authorize(caller, ["all"], config, parameters), (decision) => {
      if (decision === "allow") return done({ endpoint: "request", parameters: withLiftedTimeout(parameters) });
      if (decision !== "deny") return admissionOf(failed(decision), "request", context);
      return failed(errorResponse(401, "unauthorized: lifting the timeout needs the permission all", "UNAUTHORIZED"));
    });
  return andThen(admit(context, ["query", "execute"]), (entry) =>
    entry.ok || entry.error !== "deny"
      ? admissionOf(entry, "request", context)
      : andThen(admit(context, ["query"]), (reader) => admissionOf(reader, "query", context)),
  );
}

function admissionOf(
  entry: Awaited<ReturnType<typeof admit>>,
  endpoint: Access["endpoint"],
  { caller, config }: HranaContext,
): Admission {
  if (entry.ok) return done({ endpoint, parameters: entry.value });
  const decision = entry.error;
  if (typeof decision === "object") return failed(errorResponse(401, boundText(decision)));
  if (isUnchecked(decision)) return failed(errorResponse(503, uncheckedTexts[decision]));
  if (decision !== "deny") return failed(errorResponse(401, tokenErrors[decision], tokenCode(decision)));
  const advice = config.takesPasswords ? "the token must be name:password of a user" : "send a token";
  const usual = `unauthorized: ${advice} with the permission query`;
  return failed(errorResponse(401, deniedTokenText(caller, "query") ?? usual, refusalCode(caller.authorization)));
}

/** Like `submitBody`, for a response that goes to the client without being converted. */
export async function submitJson(
  format: HranaFormat,
  body: Bytes,
  access: Access,
  context: HranaContext,
): Promise<ApiResponse> {
  const response = await submitBody(format, body, access, context);
  if (format === "cursor" || !(response.body instanceof ReadableStream)) return response;
  return { ...response, body: reportingEnd(response.body, format) };
}

/** Runs the requests in a JSON body. */
export async function submitBody(
  format: HranaFormat,
  body: Bytes,
  { endpoint, parameters, idempotencyKey }: Access,
  { service, config, caller }: HranaContext,
  protobufRows = false,
): Promise<ApiResponse> {
  const kind = kinds[endpoint][format];
  // Every client asks for a ticket when it opens. One that may only read gets none, but must not show up as a failed request.
  if (kind.isReadOnly && idempotencyKey?.key.includes(protocolTexts.ticketSlot))
    return { status: 200, headers: jsonHeaders, body: new Uint8Array(0) };
  const { query } = parameters.requestOptions;
  // A stored answer must suit a retry through any node, and only the leader's own clients can get rows in protobuf.
  const options =
    protobufRows && idempotencyKey === undefined ? withLocal(query.options, { protobufRows }) : query.options;
  const level = parameters.readLevel;
  // The library relies on this node having caught up after a linearizable read.
  const terms = { ...query, options, level, mayUseLeader: false, redirect: false };
  const requestOptions = withKey(terms, idempotencyKey);
  const reply = await service.submit({ kind, body, requestOptions }, caller);
  if (reply.type === "json" || reply.type === "stream") config.metrics.http.request_stmts_rx += reply.statements ?? 0;
  const sent =
    reply.type === "stream"
      ? { ...reply, body: untilRevoked(reply.body, { config, caller, parameters }, "query") }
      : reply;
  return markReplay(reply, responseOf(sent, format));
}

function responseOf(reply: Reply, format: HranaFormat): ApiResponse {
  switch (reply.type) {
    case "json":
    case "stream":
      if (reply.type === "json" && reply.failure !== null) return failedResponse(reply.body, reply.failure, format);
      return { status: 200, headers: format === "cursor" ? linesHeaders : jsonHeaders, body: reply.body };
    case "text":
      return errorResponse(reply.status, reply.message, reply.code);
    case "error":
      return errorResponse(500, reply.message, reply.code);
    case "no-leader":
    case "redirect":
      return errorResponse(503, protocolTexts.noLeader);
    case "not-open":
      return errorResponse(503, protocolTexts.notOpen);
  }
}

/** Returns the response for a request that failed as a whole. If it had a stream to itself, the error may be its statement's. */
function failedResponse(body: Bytes, { code, message }: Failure, format: HranaFormat): ApiResponse {
  if (format !== "single") return { status: 400, headers: jsonHeaders, body };
  if (retryLater.has(code)) return { status: 503, headers: retryHeaders, body };
  // A status of 500 would invite retries of a write that exceeds its database's quota. A full disk has other messages.
  const isOverQuota = code === "SQLITE_FULL" && message.includes("database or disk is full");
  return { status: code.startsWith("SQLITE_") && !isOverQuota ? 500 : 400, headers: jsonHeaders, body };
}

const tokenCode = (error: keyof typeof tokenErrors): string =>
  error === "expired" || error === "immature" ? `AUTH_JWT_${error.toUpperCase()}` : "AUTH_JWT_INVALID";

/** Returns the code for a header whose credentials are missing or refused. */
function refusalCode(authorization: string | null): string {
  if (authorization === null) return "AUTH_HTTP_HEADER_MISSING";
  const [, scheme] = /^(\S+) +\S/.exec(authorization) ?? [];
  if (scheme === undefined) return "AUTH_HTTP_HEADER_INVALID";
  return /^(?:basic|bearer)$/i.test(scheme) ? "UNAUTHORIZED" : "AUTH_HTTP_HEADER_UNSUPPORTED_SCHEME";
}

/** Returns an error response. Some clients read `error`, and others `message`. */
export function errorResponse(status: TextReply["status"], message: string, code = codeOfStatus(status)): ApiResponse {
  // Released clients expect `UNAVAILABLE` only with the status 503, so the library learns from another field that it may retry.
  const retryable = (code === "UNAVAILABLE" && status === 500) || undefined;
  const shown = retryable ? "FAILED" : (kindOf({ code }).libsqlCode ?? code);
  const body = JSON.stringify({ message, code: shown, error: message, retryable });
  return { status, headers: status === 503 ? retryHeaders : jsonHeaders, body };
}
