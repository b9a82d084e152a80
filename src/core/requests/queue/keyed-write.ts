/**
 * A queued write with an idempotency key. A batch has no place for keys, so the write waits for the earlier ones in the queue, and then
 * runs like any other write with a key. Its client always waits for the commit, which keeps its later writes in order.
 */
import { internalOptions, type QueueCall, type QueueReply, type Reply, type StatementCall } from "../../service/mod.ts";
import { choiceOf, errorReply, type IdempotencyKey, plainOptions } from "../../sql/results/mod.ts";

/** Finds the first error in a response without parsing all of its entries. Inside a string, the quotes would be escaped. */
const firstError = /"error":("(?:[^"\\]|\\.)*")/;

export function keyedCall(call: QueueCall, idempotencyKey: IdempotencyKey): StatementCall {
  const { body, transaction, isStrict, timeoutMs } = call;
  // Nobody gets the rows of a RETURNING clause.
  const limits = { rowsMax: 1, valueBytesMax: 1 };
  const options = { ...plainOptions, ...choiceOf(call), ...limits, transaction, isStrict, idempotencyKey };
  return { endpoint: "execute", format: "json", body, requestOptions: internalOptions("weak", options, timeoutMs) };
}

/** Converts the reply to `keyedCall` into that of a queued write with this sequence number. */
export async function asQueued(reply: Reply, sequenceNumber: bigint): Promise<QueueReply> {
  if (reply.type !== "json" && reply.type !== "stream") return reply;
  if (reply.failure !== null) return errorReply(reply.failure);
  const [, error = "null"] = firstError.exec(await new Response(reply.body).text()) ?? [];
  const isReplayed = reply.type === "json" && reply.isReplayed === true;
  return { type: "queued", sequenceNumber, error: JSON.parse(error), isReplayed };
}
