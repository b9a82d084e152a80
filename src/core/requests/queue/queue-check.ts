import type { Caller, QueueReply } from "../../service/mod.ts";
import { disallowedPragma, parseBody, refusedBody } from "../../sql/request/mod.ts";
import type { LocalOperations } from "../local/mod.ts";
import { internalOptions } from "../local/mod.ts";

/**
 * A reader thread checks longer bodies. Parsing this many bytes takes about 20 µs, and parsing the usual single statement less
 * than 1 µs. Passing a body to another thread costs the main thread 10 µs.
 */
const shortBytesMax = 4096;

/** Whether a body is empty: its client only waits for earlier writes, as in rqlite. */
export const isBarrier = (body: Uint8Array): boolean =>
  body.length <= 8 && /^\s*(?:null|\[\s*\])?\s*$/.test(new TextDecoder().decode(body));

/** Returns the number of statements in a body, or the error response: later the client would not get one. */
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

const disallowed: QueueReply = { type: "error", message: disallowedPragma };

async function checkLong(
  body: Uint8Array<ArrayBuffer>,
  local: LocalOperations,
  caller: Caller,
): Promise<number | QueueReply> {
  const reply = await local.statements(
    { endpoint: "check", format: "json", body, requestOptions: internalOptions("none") },
    caller,
  );
  if (reply.type === "json") return reply.failed ? disallowed : (reply.statements ?? 0);
  return reply.type === "stream" || reply.type === "not-leader"
    ? { type: "error", message: "context canceled" }
    : reply;
}
