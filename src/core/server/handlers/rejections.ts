/** Serves `/rejections` on any member. */
import type { Forwarder } from "../../requests/forwarding/mod.ts";
import {
  type Caller,
  internalOptions,
  OwnSql,
  type RejectionCall,
  type RejectionPage,
  type RejectionReply,
  type RejectionRow,
  refusalOf,
  type Service,
} from "../../service/mod.ts";
import { checkWrite, formatOfPart } from "../../sql/request/mod.ts";
import { optionsOf, refusal, targetOf } from "../../sql/results/mod.ts";
import { type KeptRow, readKeptPage } from "./kept-rows.ts";
import { barOf, type RejectionOrders } from "./rejection-orders.ts";

const pageLength = { usual: 100, max: 1_000 } as const;
const idPattern = /^[\w.-]{1,80}$/;

interface RejectionParts {
  readonly forwarder: Pick<Forwarder, "rejection">;
  readonly rejectionOrders: RejectionOrders;
}

export async function serveRejections(
  { forwarder, rejectionOrders }: RejectionParts,
  service: Pick<Service, "submit">,
  call: RejectionCall,
  caller: Caller,
): Promise<RejectionReply> {
  if (call.type === "list") return list(new OwnSql(service, caller), call);
  const { type, id, database, timeoutMs } = call;
  if (!idPattern.test(id)) return refusal("INVALID_REQUEST", "expected the ID of a rejected write, as it is listed");
  const body = call.type === "retry" ? call.body : null;
  const invalid = body === null ? null : checkWrite(formatOfPart(body[0]), body);
  if (invalid !== null) return invalid;
  const order = { type, id, timeoutMs, ...(database !== undefined && { database }) };
  const here = () => rejectionOrders.carryOut(order, body, caller);
  return (await forwarder.rejection(order, body, caller, here)) ?? { type: "done", value: { id } };
}

async function list(sql: OwnSql, call: Extract<RejectionCall, { type: "list" }>): Promise<RejectionReply> {
  const { after, limit = pageLength.usual, timeoutMs } = call;
  if (after !== null && !/^\d{1,14}$/.test(after))
    return refusal("INVALID_REQUEST", "after must be the value of next in the previous page");
  if (!Number.isInteger(limit) || limit < 1 || limit > pageLength.max)
    return refusal("INVALID_REQUEST", `limit must be a number from 1 to ${pageLength.max}`);
  const options = internalOptions("linearizable", optionsOf(targetOf(call)), timeoutMs);
  const page = await readKeptPage(sql, Number(after), limit, options);
  if (!page.ok) return refusalOf(page.error);
  const { rows, next } = page.value;
  const value: RejectionPage = { rejections: rows.map(rowOf), next: next === null ? null : String(next) };
  return { type: "done", value };
}

function rowOf({ write, body }: KeptRow): RejectionRow {
  const { id, key, token, addedMs, rejectedMs, code, error } = write;
  return {
    id,
    key,
    token,
    added_at: addedMs === null ? null : new Date(addedMs).toISOString(),
    rejected_at: new Date(rejectedMs).toISOString(),
    code,
    error,
    body: body === null ? null : new TextDecoder().decode(body),
    retryable: barOf(write) === null,
  };
}
