/** The requests to `/db/leases`, and their answers. */
import { type LeaseId, leaseId, protocolTexts } from "../base/mod.ts";
import type { LeaseRequest } from "../sql/request/mod.ts";
import { failure, refusalCode } from "./calls/mod.ts";
import { type IdempotencyKey, type TextResponse, withKey } from "./protocol/mod.ts";

/** Each of these requests is as safe to retry as a read, a grant because of its idempotency key. */
export function leaseRoute(
  request: LeaseRequest,
  idempotencyKey: IdempotencyKey | null,
): { readonly path: string; readonly init: RequestInit } {
  if (request.type !== "grant")
    return { path: `/db/leases/${request.id}`, init: { method: request.type === "renew" ? "POST" : "DELETE" } };
  const { ttlMs, ...labels } = request.terms;
  const terms = JSON.stringify({ ttl: `${ttlMs}ms`, ...labels });
  const body = idempotencyKey === null ? terms : withKey(idempotencyKey, terms);
  return { path: `/db/leases?wait=${request.waitMs}ms`, init: { method: "POST", body } };
}

/** Throws if another node, or a later attempt, may succeed. */
export async function leaseAnswer(response: Response): Promise<TextResponse> {
  const { status } = response;
  const text = (await response.text()).trim();
  if (status >= 500 && !text.startsWith(protocolTexts.tooManyLeases)) throw new Error(text);
  return { status, text };
}

/** Returns null if the name is taken or the lease has ended, and throws for any other refusal. */
export function leaseIdOf({ status, text }: TextResponse): LeaseId | null {
  if (status < 300) return leaseId(JSON.parse(text).id);
  if (text.startsWith(status === 409 ? "{" : protocolTexts.noSuchLease)) return null;
  throw failure(status === 401 || status === 403 ? "UNAUTHORIZED" : refusalCode(status, text), text);
}
