import type { Rng } from "../../support/rng.ts";
import type { Operation, OperationOutcome } from "./history.ts";
import type { Member } from "./member.ts";
import { parallelRequestOf, type Request, requestOf, resultOf, type StatementResult } from "./statements.ts";

/** Mean pause before each statement. */
const thinkMs = 30;
const waitMsMax = 7_000;
const commitAttemptsMax = 20;
const commitPauseMs = 300;
const writingModes = ["immediate", "immediate", "deferred", "concurrent", "parallel", "parallel", "parallel"] as const;

/** An HTTP response. Status 0: there was none. */
interface Answer {
  readonly status: number;
  readonly text: string;
}

/** Returns whether an operation is a transaction of several statements. */
export const isTransaction = ({ kind }: Operation): boolean =>
  kind === "transfer" || kind === "append" || kind === "lists";

/**
 * Carries out an operation as an open transaction: each statement is a request through any node, after a pause. A client
 * without an answer leaves the transaction alone, and only repeats its COMMIT.
 */
export async function sendThinking(op: Operation, rng: Rng, choose: () => Member): Promise<OperationOutcome> {
  const mode = op.kind === "lists" ? "readonly" : rng.pick(writingModes);
  const { endpoint, statements } = mode === "parallel" ? parallelRequestOf(op) : requestOf(op);
  const begun = await ask(choose(), `transaction?mode=${mode}`);
  if (begun.status !== 200) return refused(begun.text);
  const { tx } = JSON.parse(begun.text);
  const results: StatementResult[] = [];
  for (const statement of statements) {
    await pause(rng.wait(thinkMs));
    const answer = await ask(choose(), `${endpoint}?tx=${tx}&seq=${results.length + 1}`, [statement]);
    if (answer.status !== 200) return refused(answer.text);
    const { results: [result] = [], error = "no result" } = JSON.parse(answer.text);
    if (result === undefined) return refused(error);
    results.push(result);
    if (result.error !== undefined) break;
  }
  const result = resultOf(op, results);
  const place = `tx=${tx}&seq=${results.length + 1}`;
  if (results.some(({ error }) => error !== undefined)) {
    await ask(choose(), `transaction/rollback?${place}`);
    return typeof result === "string" ? refused(result) : { outcome: "done", result };
  }
  if (typeof result === "string") return { outcome: "unknown", reason: `undocumented: ${result}` };
  let reason = "";
  for (let attempt = 0; attempt < commitAttemptsMax; attempt++) {
    const ended = await ask(choose(), `transaction/commit?${place}`);
    if (ended.status === 200) return { outcome: "done", result };
    if (ended.status === 409) return refused(ended.text);
    reason = ended.text;
    await pause(commitPauseMs);
  }
  return { outcome: "unknown", reason };
}

const refused = (reason: string): OperationOutcome => ({ outcome: "refused", reason });
const pause = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

async function ask({ url }: Member, path: string, statements: Request["statements"] = []): Promise<Answer> {
  try {
    const response = await fetch(`${url}/db/${path}`, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify(statements),
      signal: AbortSignal.timeout(waitMsMax),
    });
    return { status: response.status, text: (await response.text()).trim() };
  } catch (error) {
    return { status: 0, text: String(error) };
  }
}
