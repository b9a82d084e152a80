/** What a client may conclude from its answers, by the rules of the manual. */
import { Violation } from "../harness/simulation.ts";

/** `unknown` also stands for an answer that has never arrived. */
export type Verdict = { readonly type: "done" | "unknown" } | { readonly type: "failed"; readonly error: string };

export const succeeded: Verdict = { type: "done" };
export const unanswered: Verdict = { type: "unknown" };

export function verdictOf(error: string | undefined): Verdict {
  if (error === undefined) return succeeded;
  return /OUTCOME_UNKNOWN|ANSWER_LOST|is unknown/.test(error) ? unanswered : { type: "failed", error };
}

/** The sets of statements of which one must be stored. Each is a number, with one bit for each statement. */
export type Claim = readonly number[];

/** Returns the set of the first `count` statements. */
export const firstOf = (count: number): number => 2 ** count - 1;

const successesOf = (verdicts: readonly Verdict[]): number =>
  verdicts.reduce((set, { type }, at) => (type === "done" ? set | (1 << at) : set), 0);

export const isTimeout = (verdict: Verdict): boolean =>
  verdict.type === "failed" && /timeout|interrupted|deadline exceeded/i.test(verdict.error);

/** For statements that are sent in one request, or belong to one transaction. */
export function requireNoneAfterTimeout(verdicts: readonly Verdict[]): void {
  const at = verdicts.findIndex(isTimeout);
  if (at >= 0 && successesOf(verdicts.slice(at)) !== 0)
    throw new Violation("a time limit fails the remaining statements", JSON.stringify(verdicts));
}

/** For statements that commit one by one. Those without an answer may have run, but only in their order. */
export function oneByOne(verdicts: readonly Verdict[]): Claim {
  const claim = [successesOf(verdicts)];
  for (const [at, { type }] of verdicts.entries()) if (type === "unknown") claim.push((claim.at(-1) ?? 0) | (1 << at));
  return claim;
}

/** For a transaction. As in SQLite, its COMMIT may succeed without a statement that has failed. */
export function committedBy(commit: Verdict, verdicts: readonly Verdict[]): Claim {
  const unfailed = successesOf(verdicts.map((verdict) => (verdict.type === "failed" ? verdict : succeeded)));
  if (commit.type === "unknown") return [0, unfailed];
  return commit.type === "done" ? [unfailed] : [0];
}

/** For two groups of statements, of which the first has `count`. */
export const followedBy = (first: Claim, count: number, second: Claim): Claim =>
  first.flatMap((earlier) => second.map((later) => earlier | (later << count)));

/** For `count` statements that have one answer, and are stored together or not at all. */
export const allOrNone = (verdict: Verdict, count: number): Claim => committedBy(verdict, Array(count).fill(succeeded));

/** For `count` statements that have one answer, and commit one by one until the first error. */
export function untilError({ type }: Verdict, count: number): Claim {
  if (type === "done") return [firstOf(count)];
  return Array.from({ length: type === "failed" ? count : count + 1 }, (_, length) => firstOf(length));
}
