import { type Caller, internalOptions, type QueueReply } from "../../service/mod.ts";
import { kinds } from "../../sql/kinds/mod.ts";
import { disallowedPragma, parseBody, refusedBody } from "../../sql/request/mod.ts";
import { errorReply, plainFailure } from "../../sql/results/mod.ts";
import { canceled, type LocalOperations } from "../local/mod.ts";

/**
 * Larger bodies are validated on a reader thread. Parsing this many bytes takes about 20 µs (a typical single statement under 1 µs), while
 * handing a body to another thread costs the main thread 10 µs.
 */
const shortBytesMax = 4096;

/** Whether a body is empty. As in rqlite, such a request is a barrier that only waits for earlier writes. */
export const isBarrier = (body: Uint8Array): boolean =>
  body.length <= 8 && /^\s*(?:null|\[\s*\])?\s*$/.test(new TextDecoder().decode(body));

/** Validates a body before it is queued, while the client can still get an error. Returns the number of statements, or the error. */
export function checkQueued(
  body: Uint8Array<ArrayBuffer>,
  work: { readonly local: LocalOperations } | null,
  caller: Caller,
): number | QueueReply | Promise<number | QueueReply> {
  if (work !== null && body.length > shortBytesMax) return checkLong(body, work.local, caller);
  const parsed = parseBody("json", body);
  if (!parsed.ok) return refusedBody(parsed.error);
  return parsed.value.disallowedPragma ? disallowed : parsed.value.statements.length;
}

const disallowed: QueueReply = errorReply(plainFailure(disallowedPragma));

async function checkLong(
  body: Uint8Array<ArrayBuffer>,
  local: LocalOperations,
  caller: Caller,
): Promise<number | QueueReply> {
  const reply = await local.statements({ kind: kinds.check, body, requestOptions: internalOptions("none") }, caller);
  if (reply.type === "json") return reply.failure !== null ? disallowed : (reply.statements ?? 0);
  return reply.type === "stream" || reply.type === "not-leader" ? canceled : reply;
}
