/** The statements of the Query view that run, and their results. Both outlast a visit to another view. */
import { batch, signal } from "@preact/signals";
import { cellBytesMax, type Result, read, run } from "../client/statements.ts";
import { resultRowsMax } from "../client/stream.ts";
import { messageOf } from "../parts/wording.ts";
import { fitsTransaction, isRead, type Statement } from "../sql/statements.ts";
import { recount } from "../state/counts.ts";
import { notify } from "../state/notice.ts";
import { owner, remembered } from "../state/remembered.ts";
import { type Effect, effectsOf } from "./effects.ts";
import { type Question, questionFor } from "./rehearsal.ts";

export interface Outcome {
  readonly statements: readonly Statement[];
  readonly results: readonly Result[];
  readonly tookMs: number;
  /** What has become of each statement that has a result. */
  readonly effects: readonly Effect[];
}

const historyMax = 50;
const rememberedLengthMax = 20_000;

/** Scripts that have run, and drafts that the editor has given up for another text. The newest comes first. */
export const history = remembered<readonly string[]>("history", []);

export function addToHistory(script: string): void {
  history.update((scripts) => [script, ...scripts.filter((old) => old !== script)].slice(0, historyMax));
}

export const outcome = signal<Outcome | null>(null);
export const fault = signal<string | null>(null);
export const question = signal<Question | null>(null);
/** The request that is under way. */
export const running = signal<{
  readonly controller: AbortController;
  readonly startMs: number;
  mayWrite: boolean;
} | null>(null);

// The next login may be somebody else's.
owner.subscribe(() => {
  outcome.value = null;
  fault.value = null;
  question.value = null;
});

export const scriptOf = (statements: readonly Statement[]): string => statements.map(({ sql }) => sql).join(";\n");

/** Ends the request. The node ends a statement whose client is gone. */
export function stop(): void {
  const stopped = running.peek();
  if (stopped === null) return;
  stopped.controller.abort();
  running.value = null;
  outcome.value = null;
  fault.value = stopped.mayWrite
    ? "Stopped. The write may have been carried out already, so look at the data."
    : "Stopped.";
}

/** Does work in place of the request that is under way, so that a slow answer never covers a newer one. */
async function begin(work: (signal: AbortSignal) => Promise<void>): Promise<void> {
  // A write must neither be sent again nor broken off unnoticed.
  if (running.peek()?.mayWrite) return notify("A write is still running. Wait for it, or press Stop.");
  const controller = new AbortController();
  running.peek()?.controller.abort();
  batch(() => {
    running.value = { controller, startMs: performance.now(), mayWrite: false };
    [fault.value, question.value] = [null, null];
  });
  try {
    await work(controller.signal);
  } catch (error) {
    if (!controller.signal.aborted) [fault.value, outcome.value] = [messageOf(error), null];
  }
  if (!controller.signal.aborted) running.value = null;
}

async function send(statements: readonly Statement[], mayWrite: boolean, signal: AbortSignal): Promise<void> {
  const limits = { rowsMax: resultRowsMax, valueBytesMax: cellBytesMax, signal };
  const texts = statements.map(({ sql }) => sql);
  const isAtomic = mayWrite && statements.length > 1 && statements.every(fitsTransaction);
  const [script, startMs, request] = [scriptOf(statements), performance.now(), running.peek()];
  if (request !== null) request.mayWrite = mayWrite;
  if (script.length <= rememberedLengthMax) addToHistory(script);
  const results = await (mayWrite ? run(texts, isAtomic, limits) : read(texts, { ...limits, isUsersSql: true }));
  signal.throwIfAborted();
  const failures = results.map(({ error }) => error !== undefined);
  const effects = effectsOf(statements, failures, isAtomic);
  outcome.value = { statements, results, tookMs: performance.now() - startMs, effects };
  if (mayWrite) void recount();
}

/** Runs statements on the route that can't write. */
export const runReads = (statements: readonly Statement[]): Promise<void> =>
  begin((signal) => send(statements, false, signal));

/** Runs statements, or asks first if they overwrite or remove something. */
export async function runOrAsk(statements: readonly Statement[]): Promise<void> {
  if (statements.every(isRead)) return runReads(statements);
  return begin(async (signal) => {
    const asked = await questionFor(statements, signal);
    signal.throwIfAborted();
    if (asked === null) await send(statements, true, signal);
    else question.value = asked;
  });
}

export function answer(isYes: boolean): void {
  const asked = question.peek();
  question.value = null;
  if (isYes && asked !== null) void begin((signal) => send(asked.statements, true, signal));
}
