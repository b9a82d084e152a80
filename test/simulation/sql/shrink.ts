import type { History } from "./history.ts";
import type { Step } from "./step.ts";

/** Removes ever smaller runs of items, as long as the rest still fails. */
async function shortened<T>(
  items: readonly T[],
  fails: (rest: readonly T[]) => Promise<boolean>,
): Promise<readonly T[]> {
  let kept = items;
  for (let length = Math.ceil(items.length / 2); length >= 1; length = length === 1 ? 0 : Math.ceil(length / 2)) {
    for (let at = 0; at < kept.length;) {
      const rest = kept.toSpliced(at, length);
      if (await fails(rest)) kept = rest;
      else at += length;
    }
  }
  return kept;
}

/** Returns a history that still fails, and from which no feature, step or statement can be removed. */
export async function shrink(history: History, fails: (history: History) => Promise<boolean>): Promise<History> {
  let { features, steps } = history;
  steps = await shortened(steps, (rest) => fails({ features, steps: rest }));
  features = await shortened(features, (rest) => fails({ features: rest, steps }));
  for (const at of steps.keys()) {
    for (const field of ["rivalSqls", "sqls"] as const) {
      const step = steps[at] as Step;
      const replaced = (sqls: readonly string[]) => steps.with(at, { ...step, [field]: sqls });
      steps = replaced(await shortened(step[field], (rest) => fails({ features, steps: replaced(rest) })));
    }
  }
  const shrunk = { features, steps };
  return JSON.stringify(shrunk).length < JSON.stringify(history).length ? shrink(shrunk, fails) : shrunk;
}
