/** Writes in an open transaction. Its requests are numbered, so any member may get them again without doubling them. */
import { codeHeader } from "../../core/client/protocol/mod.ts";
import { pause, Refusal, sendOnce, sendWithRetries } from "./connection.ts";
import {
  type ApiResponse,
  fieldBytesMax,
  parametersOf,
  type Result,
  resultsOf,
  succeeded,
  unknownOutcome,
} from "./statements.ts";

/** Characters in one request. The smallest nodes take bodies of 2 MiB. */
const batchLengthMax = 400_000;
const attemptsMax = 5;

function batchesOf(statements: readonly string[]): readonly (readonly string[])[] {
  const batches: string[][] = [];
  let length = Number.POSITIVE_INFINITY;
  for (const sql of statements) {
    if (length + sql.length > batchLengthMax) {
      batches.push([]);
      length = 0;
    }
    batches.at(-1)?.push(sql);
    length += sql.length;
  }
  return batches;
}

const breaksConstraint = (error: unknown): error is Refusal =>
  error instanceof Refusal && error.response.headers.get(codeHeader.toLowerCase()) === "SQLITE_CONSTRAINT";

const commit = (path: string): Promise<ApiResponse> =>
  sendWithRetries<ApiResponse>(path, { method: "POST" }).catch((error) => {
    throw error instanceof Refusal && error.status === 409 ? error : new Error(unknownOutcome);
  });

type Check = (results: readonly Result[]) => boolean;

interface Work {
  readonly statements: readonly string[];
  /** The path that gets the statements, with its parameters. */
  readonly path: string;
  readonly isGood: Check;
  readonly signal?: AbortSignal | undefined;
}

async function attempt({ statements, path: statementsPath, isGood, signal }: Work): Promise<readonly Result[]> {
  // `signal` must not end this request, since only its answer allows a rollback.
  const { tx } = await sendWithRetries<{ tx: string }>("db/transaction?mode=immediate", { method: "POST" });
  let seq = 1;
  const next = (path: string): string =>
    `${path}${path.includes("?") ? "&" : "?"}tx=${encodeURIComponent(tx)}&seq=${seq}`;
  // A transaction that can't be reached ends by itself.
  const rollBack = (): Promise<unknown> =>
    sendOnce(next("db/transaction/rollback"), { method: "POST" }).catch(() => null);
  const results: Result[] = [];
  try {
    for (const body of batchesOf(statements)) {
      const answer = await sendWithRetries<ApiResponse>(next(statementsPath), { body, signal });
      seq++;
      results.push(...succeeded(resultsOf(answer)));
    }
  } catch (error) {
    if ((await rollBack()) === null && signal?.aborted) {
      // The node may have finished the aborted request, which has then used up its number.
      seq++;
      await rollBack();
    }
    throw error;
  }
  if (!isGood(results)) return rollBack().then(() => results);
  try {
    succeeded(resultsOf(await commit(next("db/transaction/commit"))));
  } catch (error) {
    if (!breaksConstraint(error)) throw error;
    // A broken deferred foreign key leaves the transaction open, and with it the write lock.
    seq++;
    await rollBack();
    throw new Error(error.message);
  }
  return results;
}

/** Begins again if a change of the leader has rolled the transaction back. */
async function carryOut(work: Work): Promise<readonly Result[]> {
  for (let attempts = 1; ; attempts++) {
    try {
      return await attempt(work);
    } catch (error) {
      if (!(error instanceof Refusal && error.status === 409) || attempts === attemptsMax) throw error;
    }
    await pause(200 * attempts);
  }
}

/** Carries out all statements once, or none. Commits only if `isGood` accepts their results. */
export const transact = (
  statements: readonly string[],
  isGood: Check = () => true,
  signal?: AbortSignal,
): Promise<readonly Result[]> => carryOut({ statements, path: "db/execute", isGood, signal });

/** Like `transact`, but the results have the exact rows of the queries among the statements. */
export const transactAndRead = (statements: readonly string[], isGood: Check): Promise<readonly Result[]> =>
  carryOut({ statements, path: `db/request?${parametersOf({ valueBytesMax: fieldBytesMax })}`, isGood });
