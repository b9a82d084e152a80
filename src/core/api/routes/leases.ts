import { leaseId } from "../../base/mod.ts";
import { durationWithin, type LeaseRequest, leaseWaitMs, parseLeaseTerms } from "../../sql/request/mod.ts";
import type { IdempotencyKey } from "../../sql/results/mod.ts";
import {
  type ApiHandler,
  type ApiResponse,
  codeHeader,
  jsonResponse,
  parseJson,
  type RouteContext,
  readBody,
  refusalResponse,
  send,
  textError,
  withIdempotencyKey,
} from "../http/mod.ts";

const bodyBytesMax = 8_192;
const pathPrefix = "/db/leases/";

/** `POST /db/leases` */
export const grantLease: ApiHandler = async (c) => {
  const body = await readBody(c.req.raw, bodyBytesMax, c.var.bodyMemory);
  if (!body.ok) return send(c, textError(400, `expected a complete body of at most ${bodyBytesMax} bytes`));
  const grant = async (idempotencyKey?: IdempotencyKey): Promise<ApiResponse> => {
    const parsed = parseJson(body.value);
    const terms = parseLeaseTerms(parsed.ok ? parsed.value : null);
    if (!terms.ok) return textError(400, terms.error);
    const waitMs = durationWithin(
      "wait",
      new URLSearchParams(c.var.target.rawQuery ?? "").get("wait") ?? "0",
      leaseWaitMs,
    );
    if (!waitMs.ok) return textError(400, waitMs.error);
    return serve(c.var, { type: "grant", terms: terms.value, waitMs: waitMs.value }, idempotencyKey);
  };
  return send(c, await withIdempotencyKey(c.req.raw, body.value, c.var, grant));
};

/** `POST /db/leases/ID` and `DELETE /db/leases/ID` */
export const changeLease =
  (type: "renew" | "release"): ApiHandler =>
  async (c) => {
    const text = c.var.target.path.slice(pathPrefix.length);
    if (/^[1-9]\d*$/.test(text) && Number.isSafeInteger(Number(text)))
      return send(c, await serve(c.var, { type, id: leaseId(Number(text)) }));
    return send(c, textError(400, `expected the ID of a lease after ${pathPrefix}, as returned when it was granted`));
  };

async function serve(
  context: RouteContext,
  request: LeaseRequest,
  idempotencyKey?: IdempotencyKey,
): Promise<ApiResponse> {
  const { service, parameters, caller } = context;
  if (parameters.baton !== null || parameters.queue) return textError(400, "tx and queue can't be used with leases");
  const { options, timeoutMs } = parameters.requestOptions.execute;
  const reply = await service.lease({ request, idempotencyKey, timeoutMs, ...options.target }, caller);
  const json = (status: 200 | 201 | 409, value: object) => ({ ...jsonResponse(JSON.stringify(value)), status });
  if (reply.type === "done") return json(request.type === "grant" ? 201 : 200, { id: reply.id, ttl_ms: reply.ttlMs });
  // The other lease's ID is left out, so that a script which ignores the status can't mistake it for its own.
  if (reply.type === "taken")
    return {
      ...json(409, { error: "another lease has this name", holder: reply.holder }),
      headers: codeHeader("CONFLICT"),
    };
  return refusalResponse(reply, context);
}
