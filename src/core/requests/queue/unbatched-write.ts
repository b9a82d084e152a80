/**
 * A batch can't honour an idempotency key or a standalone `PRAGMA foreign_keys`. Such a write waits for the earlier ones in the queue, and
 * then runs like any other. Its client always waits for the commit, which keeps its later writes in order.
 */
import { internalOptions, type OwnSql, type QueueCall, type QueueReply } from "../../service/mod.ts";
import { summaryOf } from "../../sql/request/mod.ts";
import { optionsOf, refusal, targetOf, withKey } from "../../sql/results/mod.ts";

/** The main thread parses an entry for each statement, to find the first error. */
const statementsMax = 100_000;

export function fitsBatch({ idempotencyKey, body }: QueueCall): boolean {
  if (idempotencyKey !== undefined) return false;
  const { isOnlyPragmas, loneForeignKeys } = summaryOf("json", body);
  return !isOnlyPragmas || loneForeignKeys === null;
}

/** `awaitEarlier` queues a barrier, whose sequence number the write takes. */
export async function runUnbatched(
  write: QueueCall,
  statements: number,
  sql: OwnSql,
  awaitEarlier: () => Promise<QueueReply>,
): Promise<QueueReply> {
  const { body, transaction, idempotencyKey, timeoutMs } = write;
  if (statements > statementsMax) {
    const message = `expected at most ${statementsMax} statements in a queued write with an idempotency key, found ${statements}`;
    return refusal("IDEMPOTENCY_UNSUPPORTED", `${message}: leave queue out`);
  }
  const earlier = await awaitEarlier();
  if (earlier.type !== "queued") return earlier;
  // Nobody gets the rows of a RETURNING clause.
  const limits = { rowsMax: 1, valueBytesMax: 1 };
  const options = optionsOf({ ...targetOf(write), ...limits, transaction });
  const answer = await sql.execute(body, withKey(internalOptions("weak", options, timeoutMs), idempotencyKey));
  if (answer.ok) return { ...earlier, isReplayed: answer.value.replayed !== null };
  return answer.error.type === "statement" ? { ...earlier, error: answer.error.message } : answer.error;
}
