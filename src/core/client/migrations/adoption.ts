/**
 * Decides how many steps a database has had that has tables, but no record. Too low a number repeats steps, and too high a number skips
 * some, so it is never inferred: either the user gives it as the baseline, or another tool's journal names exactly the first steps. Any
 * other journal only suggests a number, and refutes a baseline that contradicts it. A repair overrules every journal.
 */
import type { Evidence, Journal } from "./journals.ts";
import { type KnownStep, labelOf } from "./known-steps.ts";

export type Adoption =
  | { readonly type: "adopted"; readonly count: number; readonly warnings: readonly string[] }
  | { readonly type: "refused"; readonly message: string };

export interface AdoptionFacts {
  readonly steps: readonly KnownStep[];
  readonly journals: readonly Journal[];
  /** `PRAGMA user_version`. */
  readonly version: number;
  readonly baseline: number | undefined;
}

const askForBaseline = "pass -baseline N (baseline) with the number of steps that it has had, or 0 if they are all new";

const provesRun = (evidence: Evidence): boolean => evidence === "named" || evidence === "edited";

/** Returns the number of steps up to the last one that the journal mentions. */
const reachOf = ({ steps }: Journal): number => steps.findLastIndex((evidence) => evidence !== "absent") + 1;

/** Returns the number of steps before the first one that the journal doesn't show as applied. */
const appliedCountOf = ({ steps }: Journal): number =>
  [...steps, "absent"].findIndex((evidence) => evidence === "absent" || evidence === "failed");

/** A version may count steps, as in a database that was too full for a record, or it may be the application's own. */
const asJournal = (version: number, steps: readonly KnownStep[]): Journal => {
  const isCount = version > 0 && version <= steps.length;
  return {
    table: "user_version",
    steps: steps.map(({ number }) => (isCount && number <= version ? "numbered" : "absent")),
    hasOthers: !isCount,
  };
};

export function adopt({ steps, journals, version, baseline }: AdoptionFacts): Adoption {
  const all = version === 0 ? journals : [...journals, asJournal(version, steps)];
  // If a project has changed tools, the journal that reaches furthest is the latest.
  const [journal] = all.toSorted((a, b) => reachOf(b) - reachOf(a));
  if (baseline !== undefined) {
    const message = journal === undefined ? null : contradiction(journal, steps, baseline);
    return message === null ? { type: "adopted", count: baseline, warnings: [] } : { type: "refused", message };
  }
  if (journal === undefined || reachOf(journal) === 0)
    return { type: "refused", message: `the database has tables, but no record of its steps: ${askForBaseline}` };
  const count = reachOf(journal);
  const isExact = !journal.hasOthers && journal.steps.slice(0, count).every((evidence) => evidence === "named");
  if (!isExact || all.length > 1) return { type: "refused", message: adviceOf(journal, steps) };
  return { type: "adopted", count, warnings: [`${findingOf(journal, steps)}, so they are recorded as applied`] };
}

/** Returns why the baseline can't be right, or null if it can. */
function contradiction(journal: Journal, steps: readonly KnownStep[], baseline: number): string | null {
  const repeatsStep = journal.steps.slice(baseline).some(provesRun);
  const skipsFailure = journal.steps.slice(0, baseline).includes("failed");
  // Only the user knows which steps replace those that are gone, or whether the same numbers stand for new steps.
  const isPlausible = journal.hasOthers || baseline === 0 || (baseline === appliedCountOf(journal) && !hasGap(journal));
  if (isPlausible && !repeatsStep && !skipsFailure) return null;
  return `the baseline ${baseline} can't be right, because ${adviceOf(journal, steps)}. To overrule that, pass -repair ${baseline}`;
}

const hasGap = (journal: Journal): boolean => journal.steps.slice(0, reachOf(journal)).includes("absent");

function findingOf(journal: Journal, steps: readonly KnownStep[]): string {
  const last = steps[reachOf(journal) - 1];
  return `${journal.table} counts ${last === undefined ? "no step" : `the steps up to ${labelOf(last)}`}`;
}

function adviceOf(journal: Journal, steps: readonly KnownStep[]): string {
  const finding = findingOf(journal, steps);
  const count = appliedCountOf(journal);
  const reach = reachOf(journal);
  const next = steps.map(labelOf)[count];
  if (journal.steps[count] === "failed")
    return `${journal.table} records that ${next} failed, perhaps halfway: undo it and pass -baseline ${count}, or finish it by hand and pass -repair ${reach}`;
  if (journal.hasOthers) return `${finding}, but also some that are not given, as after a squash: ${askForBaseline}`;
  if (count < reach) return `${finding}, except for ${next}: apply what is missing by hand, and pass -repair ${reach}`;
  const ifNew = count === 0 || journal.steps.some(provesRun) ? "" : ", or -baseline 0 if the steps are all new";
  return `${finding}: pass -baseline ${count} if that is what the database has had${ifNew}`;
}
