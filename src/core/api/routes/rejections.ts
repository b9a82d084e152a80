/** The routes for the writes that a hub has rejected. */
import type { RejectionCall } from "../../service/mod.ts";
import { outboxLimits } from "../../sql/request/mod.ts";
import {
  type ApiContext,
  type ApiHandler,
  type ApiResponse,
  invalidBodyResponse,
  jsonResponse,
  refusalResponse,
  send,
  textError,
  useBody,
} from "../http/mod.ts";

const idOf = (c: ApiContext): string => c.var.target.path.slice("/rejections/".length);

function placeOf(c: ApiContext) {
  const { options, timeoutMs } = c.var.parameters.requestOptions.execute;
  return { ...options.target, timeoutMs };
}

/** `GET /rejections`: a page of them, oldest first. */
export const listRejections: ApiHandler = async (c) => {
  const search = new URLSearchParams(c.var.target.rawQuery ?? "");
  const limit = search.has("limit") ? Number(search.get("limit")) : undefined;
  return send(c, await serve(c, { type: "list", after: search.get("after") || null, limit, ...placeOf(c) }));
};

/** `POST /rejections/ID`, with or without other statements */
export const retryRejection: ApiHandler = async (c) => {
  const { config, parameters, bodyMemory } = c.var;
  const bodyBytesMax = Math.min(outboxLimits.writeBytesMax, config.bodyBytesMax);
  const response = await useBody(c.req.raw, bodyBytesMax, bodyMemory, parameters.database, (body) =>
    body.ok
      ? serve(c, { type: "retry", id: idOf(c), body: body.value.length === 0 ? null : body.value, ...placeOf(c) })
      : invalidBodyResponse(body.error, { ...config, bodyBytesMax }),
  );
  return send(c, response);
};

/** `DELETE /rejections/ID` */
export const discardRejection: ApiHandler = async (c) =>
  send(c, await serve(c, { type: "discard", id: idOf(c), ...placeOf(c) }));

async function serve(c: ApiContext, call: RejectionCall): Promise<ApiResponse> {
  const { service, parameters, caller } = c.var;
  if (parameters.baton !== null || parameters.queue)
    return textError(400, "tx and queue can't be used with rejections");
  const reply = await service.rejections(call, caller);
  if (reply.type !== "done") return refusalResponse(reply, c.var);
  return jsonResponse(JSON.stringify(reply.value, null, parameters.pretty ? 4 : 0));
}
