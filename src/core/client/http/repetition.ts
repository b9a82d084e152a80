import { hasOpenTransaction, isResting } from "../../sql/request/mod.ts";
import { readStatement, WordReader } from "../../sql/words/mod.ts";
import type { HranaRequest } from "../mod.ts";

/**
 * Kind of a request, for the case that its answer is lost. `read`: it changes nothing. `continuation`: it has the baton of a session, by which
 * every node recognises it. `write`: a second attempt could carry it out again.
 */
export type RequestKind = "read" | "continuation" | "write";

const encoder = new TextEncoder();

/** Returns the kind of a request. In doubt it is a write. */
export function kindOf(request: HranaRequest): RequestKind {
  if ("stmt" in request) return changesNothing(request.stmt.sql) ? "read" : "write";
  if (hasOpenTransaction(request.baton ?? "") || isResting(request.baton ?? "")) return "continuation";
  const parts = "batch" in request ? [request] : request.requests;
  const isRead = parts.every((part) => {
    if ("batch" in part) return part.batch.steps.every(({ stmt }) => changesNothing(stmt.sql));
    return "stmt" in part ? changesNothing(part.stmt.sql) : !("sql" in part);
  });
  return isRead ? "read" : "write";
}

/** A second BEGIN does no harm: without its baton, the first transaction is rolled back. */
function changesNothing(sql: string): boolean {
  const bytes = encoder.encode(sql);
  const { type } = readStatement(bytes);
  return ["read", "begin", "commit", "rollback"].includes(type) || new WordReader(bytes).take("explain");
}

/** Codes of Node and Bun for a connection that was never made, and the words of Deno. */
const unconnected = /^(?:ECONNREFUSED|ENOTFOUND|EAI_AGAIN|UND_ERR_CONNECT_TIMEOUT|ConnectionRefused)$/;
const unconnectedOnDeno = "client error (Connect)";

/** Returns whether an error of `fetch` proves that no byte was sent. Browsers never tell. */
export function isUnsent(error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  const isOwn = ("code" in error && unconnected.test(String(error.code))) || error.message.includes(unconnectedOnDeno);
  return isOwn || isUnsent(error.cause);
}

/**
 * Returns options with which `fetch` sends a write once. Deno's would send it again if a used connection breaks, and report only the
 * second failure. It can't do that with a stream. Browsers do the same, but they send no streams over HTTP/1.1.
 */
export function sentOnce(init: RequestInit): RequestInit {
  if (!("Deno" in globalThis) || init.body instanceof ReadableStream) return init;
  const { body, headers } = new Request("http://localhost", init);
  // Deno would find the bytes behind the first stream.
  return { ...init, headers, body: body?.pipeThrough(new TransformStream()) ?? null, duplex: "half" } as RequestInit;
}
