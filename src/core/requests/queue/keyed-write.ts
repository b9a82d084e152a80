/**
 * A queued write with an idempotency key. A batch has no place for keys, so the write waits for the earlier ones in the queue, and then
 * runs like any other write with a key. Its client always waits for the commit, which keeps its later writes in order.
 */
import { internalOptions, type OwnSql, type QueueCall, type QueueReply } from "../../service/mod.ts";
import { choiceOf, type IdempotencyKey, plainOptions, refusal } from "../../sql/results/mod.ts";

/** The main thread parses an entry for each statement, to find the first error. */
const statementsMax = 100_000;

interface KeyedWrite extends QueueCall {
  readonly idempotencyKey: IdempotencyKey;
  readonly statements: number;
}

/** `awaitEarlier` queues a barrier, whose sequence number the write takes. */
export async function runKeyed(
  write: KeyedWrite,
  sql: OwnSql,
  awaitEarlier: () => Promise<QueueReply>,
): Promise<QueueReply> {
  const { body, statements, transaction, isStrict, idempotencyKey, timeoutMs } = write;
  if (statements > statementsMax) {
    const message = `expected at most ${statementsMax} statements in a queued write with an idempotency key, found ${statements}`;
    return refusal("IDEMPOTENCY_UNSUPPORTED", `${message}: leave queue out`);
  }
  const earlier = await awaitEarlier();
  if (earlier.type !== "queued") return earlier;
  // Nobody gets the rows of a RETURNING clause.
  const limits = { rowsMax: 1, valueBytesMax: 1 };
  const options = { ...plainOptions, ...choiceOf(write), ...limits, transaction, isStrict, idempotencyKey };
  const answer = await sql.execute(body, internalOptions("weak", options, timeoutMs));
  if (answer.ok) return { ...earlier, isReplayed: answer.value.replayed !== null };
  return answer.error.type === "statement" ? { ...earlier, error: answer.error.message } : answer.error;
}
