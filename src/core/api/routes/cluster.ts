/** Routes that show and change the members of the cluster. */

import { done, failed, type Outcome, protocolTexts } from "../../base/mod.ts";
import type { HttpRequest } from "../../ports/mod.ts";
import {
  type ApiHandler,
  type BodyMemoryLimit,
  codeHeader,
  compareByBytes,
  failureResponse,
  jsonResponse,
  nodeStruct,
  parseJson,
  readBody,
  refusalResponse,
  refuse,
  send,
  servedBy,
  textError,
  writeJson,
} from "../http/mod.ts";
import type { FastPathRoute } from "./route.ts";
import { asksForEvents, eventsCallOf, sendEvents } from "./subscriptions.ts";

/** `/nodes`: every node as this one sees it. */
export const nodes: FastPathRoute = {
  permissions: ["status"],
  async respond(_, context) {
    const { nonvoters, guests, timeoutMs, retries, nodesAsArray, pretty } = context.parameters;
    const reply = await context.service.nodes({ nonvoters, guests, timeoutMs, retries });
    if (reply.type !== "nodes")
      return refusalResponse(reply, context, { status: 503, message: "store nodes: store not open" });
    const sorted = [...reply.nodes].sort((left, right) => compareByBytes(left.id, right.id));
    const report = nodesAsArray
      ? { nodes: sorted.map(nodeStruct) }
      : new Map(sorted.map((node) => [node.id, nodeStruct(node)]));
    return jsonResponse(writeJson(report, pretty));
  },
};

/** `/cluster`: the state of all members and the last events, once or as a stream. */
export const cluster: ApiHandler = async (c) => {
  const { service, caller, parameters } = c.var;
  if (asksForEvents(c)) {
    const requestOptions = eventsCallOf(c, "status");
    return sendEvents(c, await service.followCluster(requestOptions, caller), requestOptions);
  }
  const reply = await service.cluster();
  if (reply.type !== "cluster") return refuse(c, reply);
  return c.body(JSON.stringify(reply.report, null, parameters.pretty ? 4 : 0));
};

const bodyBytesMax = 65_536;

/** `GET /leader`: the current leader. */
export const leader: ApiHandler = async (c) => {
  const { timeoutMs, retries, pretty } = c.var.parameters;
  const reply = await c.var.service.leader({ timeoutMs, retries });
  if (reply.type !== "leader") return refuse(c, reply, { status: 503, message: protocolTexts.noLeader });
  return c.body(writeJson(nodeStruct(reply.node), pretty));
};

/** `POST /leader`: makes the leader step down. */
export const stepDown: ApiHandler = async (c) => {
  const { service, parameters, bodyMemory, caller } = c.var;
  const target = await targetNode(c.req.raw, bodyMemory);
  if (!target.ok) return send(c, textError(400, `invalid JSON: ${target.error}`));
  const { timeoutMs, redirect, wait } = parameters;
  const reply = await service.stepdown({ target: target.value, wait, timeoutMs, redirect }, caller);
  if (reply.type === "done") {
    c.header("Content-Type", undefined);
    return c.body(null, 200, servedBy(reply.servedBy));
  }
  if (reply.type === "text" && reply.status === 500)
    return send(c, failureResponse({ ...reply, message: `stepdown: ${reply.message}` }));
  return refuse(c, reply, { status: 503, message: "stepdown: store not open" });
};

/** Reads the `id` of the next leader from a JSON body. Null means any node. */
async function targetNode(request: HttpRequest, bodyMemory: BodyMemoryLimit): Promise<Outcome<string | null>> {
  if (request.headers.get("content-type") !== "application/json") return done(null);
  if (!(Number(request.headers.get("content-length") ?? "0") > 0)) return done(null);
  const body = await readBody(request, bodyBytesMax, bodyMemory);
  if (!body.ok) return failed(body.error === "too-large" ? `larger than ${bodyBytesMax} bytes` : "unexpected EOF");
  const parsed = parseJson(body.value);
  if (!parsed.ok) return parsed;
  const value = parsed.value;
  if (value === null) return done(null);
  if (typeof value !== "object" || Array.isArray(value)) return failed("not an object");
  const id = "id" in value ? value.id : null;
  if (id !== null && typeof id !== "string") return failed("id is not a string");
  return done(id === "" ? null : id);
}

/** `/remove`: removes a node from the cluster. */
export const remove: ApiHandler = async (c) => {
  const { service, parameters, bodyMemory, caller } = c.var;
  const body = await readBody(c.req.raw, bodyBytesMax, bodyMemory);
  const id = body.ok ? soleId(parseJson(body.value)) : null;
  if (id === null) return c.body(null, 400, codeHeader("INVALID_REQUEST"));
  c.set("details", { node: id });
  const { timeoutMs, redirect } = parameters;
  const reply = await service.remove({ id, timeoutMs, redirect }, caller);
  if (reply.type === "done") return c.body(null, 200, servedBy(reply.servedBy));
  return refuse(c, reply, { status: 500, message: protocolTexts.notOpen });
};

/** Returns the ID of `{"id":"n1"}`, and null for everything else. An ID of `null` is empty. */
function soleId(parsed: Outcome<unknown>): string | null {
  if (!parsed.ok || typeof parsed.value !== "object" || parsed.value === null || Array.isArray(parsed.value))
    return null;
  const members = Object.entries(parsed.value);
  const [name, id] = members[0] ?? [];
  if (members.length !== 1 || name !== "id") return null;
  return id === null ? "" : typeof id === "string" ? id : null;
}
