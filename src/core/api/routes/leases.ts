import { leaseId } from "../../base/mod.ts";
import { durationWithin, type LeaseRequest, leaseWaitMs, parseLeaseTerms } from "../../sql/request/mod.ts";
import { choiceOf } from "../../sql/results/mod.ts";
import { type ApiContext, type ApiHandler, parseJson, readBody, refuse, send, textError } from "../http/mod.ts";

const bodyBytesMax = 8_192;
const pathPrefix = "/db/leases/";

/** `POST /db/leases` */
export const grantLease: ApiHandler = async (c) => {
  const body = await readBody(c.req.raw, bodyBytesMax, c.var.bodyMemory);
  const parsed = body.ok ? parseJson(body.value) : body;
  const terms = parseLeaseTerms(parsed.ok ? parsed.value : null);
  if (!terms.ok) return send(c, textError(400, terms.error));
  const wait = new URLSearchParams(c.var.target.rawQuery ?? "").get("wait");
  const waitMs = durationWithin("wait", wait ?? "0", leaseWaitMs);
  if (!waitMs.ok) return send(c, textError(400, waitMs.error));
  return serve(c, { type: "grant", terms: terms.value, waitMs: waitMs.value });
};

/** `POST /db/leases/ID` and `DELETE /db/leases/ID` */
export const changeLease =
  (type: "renew" | "release"): ApiHandler =>
  (c) => {
    const text = c.var.target.path.slice(pathPrefix.length);
    if (/^[1-9]\d*$/.test(text) && Number.isSafeInteger(Number(text)))
      return serve(c, { type, id: leaseId(Number(text)) });
    return send(c, textError(400, `expected the ID of a lease after ${pathPrefix}, as its grant has returned it`));
  };

async function serve(c: ApiContext, request: LeaseRequest): Promise<Response> {
  const { service, parameters, caller } = c.var;
  if (parameters.baton !== null || parameters.queue)
    return send(c, textError(400, "tx and queue can't be used with leases"));
  const { options, timeoutMs } = parameters.requestOptions.execute;
  const reply = await service.lease({ request, timeoutMs, ...choiceOf(options) }, caller);
  if (reply.type === "done")
    return c.body(JSON.stringify({ id: reply.id, ttl_ms: reply.ttlMs }), request.type === "grant" ? 201 : 200);
  if (reply.type !== "taken") return refuse(c, reply, { status: 503, message: "store not open" });
  // The other lease's ID is left out, so that a script which ignores the status can't mistake it for its own.
  return c.body(JSON.stringify({ error: "another lease has this name", holder: reply.holder }), 409);
}
