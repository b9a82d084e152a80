import { done, failed, type Outcome } from "../../base/mod.ts";
import type { HttpRequest } from "../../ports/mod.ts";
import type { Reply } from "../../service/mod.ts";
import type { HranaError, HranaFormat } from "../../sql/results/mod.ts";
import {
  type Answer,
  admit,
  type Bytes,
  boundText,
  type Parameters,
  type RouteContext,
  tokenFaults,
  useBody,
} from "../http/mod.ts";

/** With a charset behind it, libSQL's clients would not read the body of an error. */
const jsonHeaders = { "Content-Type": "application/json" } as const;
const linesHeaders = { "Content-Type": "text/plain; charset=utf-8" } as const;
const retryHeaders = { ...jsonHeaders, "Retry-After": "1" } as const;

/** Error codes by the status of an answer. */
const codes = {
  400: "INVALID_REQUEST",
  401: "AUTH_BASIC_REJECTED",
  404: "NO_SUCH_DATABASE",
  409: "INVALID_REQUEST",
  503: "UNAVAILABLE",
  500: "FAILED",
} as const;
const retryLater: ReadonlySet<string> = new Set(["TRANSACTION_TIMEOUT", "TRANSACTION_BUSY"]);
const decoder = new TextDecoder();

/** The parts of a `RouteContext` that requests need once their bodies are read. */
export type HranaContext = Pick<RouteContext, "service" | "config" | "parameters" | "caller">;

/** Runs the requests in a body that was read, for a caller with this access. */
export type SubmitBody = (
  format: HranaFormat,
  body: Bytes,
  access: "read" | "write",
  context: RouteContext,
) => Promise<Answer>;

/** Runs the requests in a body of one of libSQL's clients, and returns their results. `submit` knows the body's encoding. */
export async function submitHrana(
  format: HranaFormat,
  request: HttpRequest,
  context: RouteContext,
  submit: SubmitBody = submitBody,
): Promise<Answer> {
  const { config, bodyMemory } = context;
  const access = await accessOf(context);
  if (!access.ok) return access.error;
  const { may, parameters } = access.value;
  const own = parameters === context.parameters ? context : { ...context, parameters };
  return useBody(request, config.bodyBytesMax, bodyMemory, (body) => {
    if (body.ok) return submit(format, body.value, may, own);
    if (body.error === "no-memory") return errorAnswer(503, "too many requests under way");
    if (body.error === "too-large") return errorAnswer(400, `the body is larger than ${config.bodyBytesMax} bytes`);
    return errorAnswer(400, "the body is incomplete");
  });
}

/** The rights of a caller, and the parameters with the database in which they hold. */
interface Access {
  readonly may: "read" | "write";
  readonly parameters: Parameters;
}

/** Returns what the caller may do. The error is the answer to one who may not even read. */
export async function accessOf(context: HranaContext): Promise<Outcome<Access, Answer>> {
  let entry = await admit(context, ["query", "execute"]);
  if (entry.ok) return done({ may: "write", parameters: entry.value });
  if (entry.error === "deny") entry = await admit(context, ["query"]);
  if (entry.ok) return done({ may: "read", parameters: entry.value });
  const decision = entry.error;
  if (typeof decision === "object") return failed(errorAnswer(401, boundText(decision)));
  if (decision === "busy") return failed(errorAnswer(503, "too many passwords to check"));
  if (decision !== "deny") return failed(errorAnswer(401, tokenFaults[decision], `AUTH_JWT_${decision.toUpperCase()}`));
  return failed(unauthorized(context.caller.authorization));
}

/** See `SubmitBody`. The body is JSON. `protobufRows`: see `StatementOptions`. */
export async function submitBody(
  format: HranaFormat,
  body: Bytes,
  access: "read" | "write",
  { service, config, parameters, caller }: HranaContext,
  protobufRows = false,
): Promise<Answer> {
  const { query } = parameters.terms;
  const options = protobufRows ? { ...query.options, protobufRows } : query.options;
  const terms = { ...query, options, level: "linearizable", redirect: false } as const;
  const endpoint = access === "write" ? "request" : "query";
  const reply = await service.submit({ endpoint, format, body, terms }, caller);
  if (reply.type === "json" || reply.type === "stream") config.metrics.http.request_stmts_rx += reply.statements ?? 0;
  return answerOf(reply, format);
}

function answerOf(reply: Reply, format: HranaFormat): Answer {
  switch (reply.type) {
    case "json":
    case "stream":
      if (reply.type === "json" && reply.failed) return failedAnswer(reply.body, format);
      return { status: 200, headers: format === "cursor" ? linesHeaders : jsonHeaders, body: reply.body };
    case "text":
      return errorAnswer(reply.status === 408 ? 503 : reply.status, reply.message);
    case "error":
      return errorAnswer(500, reply.message, reply.code);
    case "no-leader":
    case "redirect":
      return errorAnswer(503, "leader not found");
    case "not-open":
      return errorAnswer(503, "store not open");
  }
}

/** Returns the answer to a request that failed as a whole. On a stream of its own, the error may be that of its statement. */
function failedAnswer(body: Bytes, format: HranaFormat): Answer {
  if (format !== "single") return { status: 400, headers: jsonHeaders, body };
  const { code }: HranaError = JSON.parse(decoder.decode(body));
  if (retryLater.has(code)) return { status: 503, headers: retryHeaders, body };
  return { status: code.startsWith("SQLITE_") ? 500 : 400, headers: jsonHeaders, body };
}

function unauthorized(authorization: string | null): Answer {
  const message = "unauthorized: the token must be name:password of a user with the permission query";
  return errorAnswer(401, message, headerFault(authorization) ?? codes[401]);
}

/** Returns the code for a header that has no credentials, or null. */
function headerFault(authorization: string | null): string | null {
  if (authorization === null) return "AUTH_HTTP_HEADER_MISSING";
  const [, scheme] = /^(\S+) +\S/.exec(authorization) ?? [];
  if (scheme === undefined) return "AUTH_HTTP_HEADER_INVALID";
  return /^(?:basic|bearer)$/i.test(scheme) ? null : "AUTH_HTTP_HEADER_UNSUPPORTED_SCHEME";
}

/** Some clients read `error`, others `message`. */
export function errorAnswer(status: keyof typeof codes, message: string, code: string = codes[status]): Answer {
  const body = JSON.stringify({ message, code, error: message });
  return { status, headers: status === 503 ? retryHeaders : jsonHeaders, body };
}
