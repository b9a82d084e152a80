import type { StatusCode } from "hono/utils/http-status";
import { protocolTexts, withoutSecrets } from "../../base/mod.ts";
import type { HttpResponse } from "../../ports/mod.ts";
import type { Refusal } from "../../service/mod.ts";
import { codeOfStatus, type Failure, kindOf, unavailable } from "../../sql/results/mod.ts";
import type { HttpConfig } from "./config.ts";
import type { ApiContext, RouteContext } from "./context.ts";
import { locationOf } from "./target.ts";

export const contentTypes = {
  json: "application/json; charset=utf-8",
  text: "text/plain; charset=utf-8",
  prometheus: "text/plain; version=0.0.4; charset=utf-8",
  html: "text/html; charset=utf-8",
  sql: "application/sql",
  binary: "application/octet-stream",
  sse: "text/event-stream; charset=utf-8",
  ndjson: "application/x-ndjson; charset=utf-8",
} as const;
export type ContentType = (typeof contentTypes)[keyof typeof contentTypes];

type Headers = HttpResponse["headers"];
const noHeaders: Headers = {};

/** A response that is independent of Hono. `headers` are added to the standard headers. */
export interface ApiResponse extends HttpResponse {
  readonly status: StatusCode;
  /** The request has failed although the status is 200. */
  readonly hasFailed?: boolean;
}

/** Converts a response for Hono, and merges in the headers that are already set on the context. */
export function send(c: ApiContext, { status, headers, body, hasFailed = false }: ApiResponse): Response {
  if (hasFailed) c.set("hasFailed", true);
  return c.newResponse(body, status, headers);
}

export const codeHeader = (code: string): Headers => ({ [protocolTexts.codeHeader]: code });

/** Returns a plain-text error: the message and a newline. */
export function textError(status: StatusCode, message: string, headers: Headers = {}): ApiResponse {
  const retry: Headers = status === 503 ? { "Retry-After": "1" } : {};
  const own: Headers = { "Content-Type": contentTypes.text, "X-Content-Type-Options": "nosniff", ...retry, ...headers };
  // A 404 without a code of its own is about the path.
  const code = status === 404 ? {} : codeHeader(codeOfStatus(status));
  return { status, headers: { ...code, ...own }, body: `${withoutSecrets(message)}\n` };
}

export const failureResponse = (failure: Failure, status: StatusCode = kindOf(failure).status): ApiResponse =>
  textError(status, failure.message, codeHeader(failure.code));

/** For routes whose content type in the route table is already JSON. */
export const jsonResponse = (text: string): ApiResponse => ({ status: 200, headers: noHeaders, body: text });

/** The client did not finish sending its request in time, so its connection is closed. */
export const requestTimeout = textError(408, "request timeout", { Connection: "close", ...codeHeader("UNAVAILABLE") });

const addressesMax = 64;
const servedByHeaders = new Map<string, Headers>();

/**
 * Returns the header that names the node which ran a request, or no header for null. The same address yields the same object, so that
 * the server can cache its serialized form.
 */
export function servedBy(address: string | null): Headers {
  if (address === null) return noHeaders;
  const known = servedByHeaders.get(address);
  if (known !== undefined) return known;
  if (servedByHeaders.size >= addressesMax) servedByHeaders.clear();
  const headers = { "X-Rqlite-Served-By": address };
  servedByHeaders.set(address, headers);
  return headers;
}

const warningLengthMax = 2000;

/** Returns the header with a warning about a loaded file, or no header for null. Non-ASCII characters are escaped as `\\u…`. */
export function fileWarning(warning: string | null): Headers {
  if (warning === null) return noHeaders;
  const ascii = warning.replace(/[^ -~]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`);
  return { "X-Quolite-Warning": ascii.slice(0, warningLengthMax) };
}

/** A route's response while the node is starting. */
export interface NotOpen {
  readonly status: StatusCode;
  readonly message: string;
}

const usualNotOpen: NotOpen = { status: 503, message: protocolTexts.notOpen };

/** Returns the usual response to a refusal by the service. */
export function refusalResponse(
  refusal: Refusal,
  { target, config }: RouteContext,
  notOpen = usualNotOpen,
): ApiResponse {
  switch (refusal.type) {
    case "text":
      return textError(refusal.status, refusal.message, {
        ...servedBy(refusal.servedBy ?? null),
        ...codeHeader(refusal.code),
      });
    case "redirect":
      // rqlite also returns 500 here, not 503.
      if (refusal.leaderUrl === null) return failureResponse(unavailable(protocolTexts.noLeader), 500);
      // Without `no-store`, browsers and proxies may keep a 301 for ever.
      return {
        status: 301,
        headers: { Location: refusal.leaderUrl + locationOf(target), "Cache-Control": "no-store" },
        body: null,
      };
    case "no-leader":
      config.metrics.http.leader_not_found++;
      return textError(503, protocolTexts.noLeader);
    case "not-open":
      return failureResponse(unavailable(notOpen.message), notOpen.status);
  }
}

export const refuse = (c: ApiContext, refusal: Refusal, notOpen?: NotOpen): Response =>
  send(c, refusalResponse(refusal, c.var, notOpen));

export const internalFailure: Failure = { code: "OUTCOME_UNKNOWN", message: "internal error" };

/** Reports an error that a route has thrown, and returns the 500 response. */
export function internalError(error: unknown, config: HttpConfig): ApiResponse {
  config.failed(error);
  return failureResponse(internalFailure);
}
