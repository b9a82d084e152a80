/**
 * The states of a write request in its group, and the rule for what the writer does with it next.
 *
 *     pending -> storing-failure -> settled or rerun
 *     pending -> settled or rerun
 *
 * Running a job doesn't change its state, because another job may still roll their transaction back, and then it runs again. A group
 * always ends, because each rollback moves a job to a later state, or from `shared` to `alone`, and nothing moves it back.
 */
import type { JsonReply, WriteRerun } from "../../sql/results/mod.ts";

/** Whether a job may share a transaction with others. */
type Isolation = "shared" | "alone";

type OpenState =
  | { readonly type: "pending"; readonly isolation: Isolation }
  /** Its run was rolled back. The next one only stores `reply` under the request's idempotency key. */
  | { readonly type: "storing-failure"; readonly isolation: Isolation; readonly reply: JsonReply };

export type JobState =
  | OpenState
  /** Its result is final. `isLogged` means that its changes, if it has any, are in the log. */
  | { readonly type: "settled"; readonly isLogged: boolean }
  /** It has had no effect. The main thread submits it again. */
  | WriteRerun;

/** The transaction that the jobs of a stretch share. */
export interface SharedTransaction {
  /** SQLite can't change this setting inside a transaction. */
  readonly foreignKeys: boolean | null;
  /** Whether it holds the group's first job, and that was too slow to risk a rollback by a later one. */
  readonly isSlow: boolean;
}

export type JobStep = "skip" | "run" | "commit-first" | "run-alone";

/** Whether the job may still run in this group. */
export const isOpen = (state: JobState): state is OpenState =>
  state.type === "pending" || state.type === "storing-failure";

export const mayShare = (state: JobState): boolean => isOpen(state) && state.isolation === "shared";

/** `transaction` is null until a job of the stretch has run. `foreignKeys` is the setting that the job needs. */
export function nextStep(transaction: SharedTransaction | null, state: JobState, foreignKeys: boolean | null): JobStep {
  if (!isOpen(state)) return "skip";
  if (transaction === null) return mayShare(state) ? "run" : "run-alone";
  return mayShare(state) && !transaction.isSlow && transaction.foreignKeys === foreignKeys ? "run" : "commit-first";
}
