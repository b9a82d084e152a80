import { isError } from "../../base/mod.ts";
import { beginSql, hasOpenTransaction, isResting } from "../../sql/request/mod.ts";
import { readStatement, WordReader } from "../../sql/words/mod.ts";
import type { HranaRequest } from "../mod.ts";
import { isHarmlessPragma, type RequestKind } from "../protocol/mod.ts";

const encoder = new TextEncoder();

/** Classifies a request, conservatively as a write when in doubt. */
export function kindOf(request: HranaRequest): RequestKind {
  if ("stmt" in request) return changesNothing(request.stmt.sql) ? "read" : "write";
  if (hasOpenTransaction(request.baton ?? "") || isResting(request.baton ?? "")) return "continuation";
  if (beginsTransaction(request)) return "read";
  const parts = "batch" in request ? [request] : request.requests;
  const isRead = parts.every((part) => {
    if ("batch" in part) return part.batch.steps.every(({ stmt }) => changesNothing(stmt.sql));
    return "stmt" in part ? changesNothing(part.stmt.sql) : !("sql" in part);
  });
  return isRead ? "read" : "write";
}

const begins: ReadonlySet<string | undefined> = new Set(Object.values(beginSql));

/** Recognizes the first request of a `ClientTransaction`, which commits nothing even if it has a statement after its BEGIN. */
export function beginsTransaction(request: HranaRequest): boolean {
  const first = "requests" in request && request.requests.length === 1 ? request.requests[0] : undefined;
  if (first?.type === "batch") return first.batch.steps[0]?.stmt.sql === beginSql.parallel;
  return first?.type === "execute" && begins.has(first.stmt.sql);
}

/** Retrying BEGIN is harmless, because the first transaction is rolled back when nobody uses its baton. */
function changesNothing(sql: string): boolean {
  const bytes = encoder.encode(sql);
  const words = readStatement(bytes);
  if (words.type === "pragma") return isHarmlessPragma(words);
  return ["read", "begin", "commit", "rollback"].includes(words.type) || new WordReader(bytes).take("explain");
}

/** Our code for a refusal, and Node's and Bun's codes and Deno's message for a connection that was never established. */
const unconnected = /^(?:UNAVAILABLE|ECONNREFUSED|ENOTFOUND|EAI_AGAIN|UND_ERR_CONNECT_TIMEOUT|ConnectionRefused)$/;
const unconnectedOnDeno = "client error (Connect)";

/** Returns whether an error proves that a request has not run. A browser's `fetch` never tells. */
export function isUnsent(error: unknown): boolean {
  if (!isError(error)) return false;
  const isOwn = ("code" in error && unconnected.test(String(error.code))) || error.message.includes(unconnectedOnDeno);
  return isOwn || isUnsent(error.cause);
}

/**
 * Returns options that keep `fetch` from retrying a write. Deno resends a request when a reused connection breaks and
 * reports only the second failure, but it can't resend a stream. Browsers resend too, but can't stream over HTTP/1.1.
 */
export function sentOnce(init: RequestInit): RequestInit {
  if (!("Deno" in globalThis) || init.body instanceof ReadableStream) return init;
  const { body, headers } = new Request("http://localhost", init);
  // Without the extra stream, Deno would unwrap the body to its original bytes.
  return { ...init, headers, body: body?.pipeThrough(new TransformStream()) ?? null, duplex: "half" } as RequestInit;
}
