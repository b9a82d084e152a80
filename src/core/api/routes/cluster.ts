/** Routes that show and change the members of the cluster. */

import { done, failed, type Outcome, protocolTexts } from "../../base/mod.ts";
import type { HttpRequest } from "../../ports/mod.ts";
import type { ActionReply, ForwardCall, Refusal, RoleChange } from "../../service/mod.ts";
import {
  type ApiContext,
  type ApiHandler,
  type BodyMemoryLimit,
  codeHeader,
  compareByBytes,
  contentTypes,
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
    return sendEvents(c, await service.followCluster(requestOptions, caller), requestOptions, "status");
  }
  const reply = await service.cluster();
  if (reply.type !== "cluster") return refuse(c, reply);
  return c.body(JSON.stringify(reply.report, null, parameters.pretty ? 4 : 0));
};

type NotOpen = Parameters<typeof refuse>[2];

const bodyBytesMax = 65_536;

/** Like `refuse`, with the message in a JSON object. */
function refuseInJson(c: ApiContext, refusal: Refusal, notOpen?: NotOpen): Response {
  const isUnknownNode = refusal.type === "text" && refusal.message === protocolTexts.noSuchNode;
  const named = isUnknownNode ? ({ ...refusal, status: 404, code: "NO_SUCH_NODE" } as const) : refusal;
  const response = refusalResponse(named, c.var, notOpen);
  if (typeof response.body !== "string") return send(c, response);
  const headers = { ...response.headers, "Content-Type": contentTypes.json };
  const body = writeJson({ error: response.body.trimEnd() }, c.var.parameters.pretty);
  return send(c, { ...response, headers, body });
}

function respondTo(c: ApiContext, reply: ActionReply, notOpen?: NotOpen): Response {
  if (reply.type !== "done") return refuseInJson(c, reply, notOpen);
  c.header("Content-Type", undefined);
  return c.body(null, 200, servedBy(reply.servedBy));
}

/** `GET /leader`: the current leader. */
export const leader: ApiHandler = async (c) => {
  const { timeoutMs, retries, pretty } = c.var.parameters;
  const reply = await c.var.service.leader({ timeoutMs, retries });
  if (reply.type !== "leader") return refuseInJson(c, reply, { status: 503, message: protocolTexts.noLeader });
  return c.body(writeJson(nodeStruct(reply.node), pretty));
};

/** `POST /leader`: makes the leader step down. */
export const stepDown: ApiHandler = async (c) => {
  const { service, parameters, bodyMemory, caller } = c.var;
  const target = await targetNode(c.req.raw, bodyMemory);
  if (!target.ok) return send(c, textError(400, `invalid JSON: ${target.error}`));
  const { timeoutMs, redirect, wait } = parameters;
  return respondTo(c, await service.stepdown({ target: target.value, wait, timeoutMs, redirect }, caller));
};

/** Reads the `id` of the next leader from a JSON body of any content type. Null means any node. */
async function targetNode(request: HttpRequest, bodyMemory: BodyMemoryLimit): Promise<Outcome<string | null>> {
  const body = await readBody(request, bodyBytesMax, bodyMemory);
  if (!body.ok) return failed(body.error === "too-large" ? `larger than ${bodyBytesMax} bytes` : "unexpected EOF");
  if (new TextDecoder().decode(body.value).trim() === "") return done(null);
  const parsed = parseJson(body.value);
  if (!parsed.ok) return parsed;
  const value = parsed.value;
  if (value === null) return done(null);
  if (typeof value !== "object" || Array.isArray(value)) return failed("not an object");
  const id = "id" in value ? value.id : null;
  if (id !== null && typeof id !== "string") return failed("id is not a string");
  return done(id === "" ? null : id);
}

/** Returns the handler of a route that changes the member whose ID is in the body. */
const onMember =
  (act: (c: ApiContext, call: ForwardCall & { readonly id: string }) => Promise<ActionReply>): ApiHandler =>
  async (c) => {
    const body = await readBody(c.req.raw, bodyBytesMax, c.var.bodyMemory);
    const id = body.ok ? soleId(parseJson(body.value)) : null;
    if (id === null) return c.body(null, 400, codeHeader("INVALID_REQUEST"));
    c.set("details", { node: id });
    const { timeoutMs, redirect } = c.var.parameters;
    return respondTo(c, await act(c, { id, timeoutMs, redirect }), { status: 500, message: protocolTexts.notOpen });
  };

/** `/remove`: removes a node from the cluster. */
export const remove: ApiHandler = onMember((c, call) => c.var.service.remove(call, c.var.caller));

/** `/promote` and `/demote`: make a read replica a voter, and a voter a read replica. */
export const changeRole = (change: RoleChange): ApiHandler =>
  onMember((c, call) => c.var.service.changeRole({ ...call, change }, c.var.caller));

/** Returns the ID of `{"id":"n1"}`, and null for everything else. An ID of `null` is empty. */
function soleId(parsed: Outcome<unknown>): string | null {
  if (!parsed.ok || typeof parsed.value !== "object" || parsed.value === null || Array.isArray(parsed.value))
    return null;
  const members = Object.entries(parsed.value);
  const [name, id] = members[0] ?? [];
  if (members.length !== 1 || name !== "id") return null;
  return id === null ? "" : typeof id === "string" ? id : null;
}
