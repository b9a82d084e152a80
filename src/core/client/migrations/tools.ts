/**
 * Keeps a migration from starting over in a database that another tool has migrated with the same files. Steps that are all new must
 * still run there, even if they count from 1 again. A name or a timestamp in the tool's journal identifies a file, but a small number or
 * a position does not, so in that case the schema decides: steps that have run have left their tables and columns.
 */
import { codeOf, foldCase } from "../../sql/words/mod.ts";
import { baseNameOf, type Journal, type JournalEntry, readJournals, readTables, stemOf } from "./journals.ts";
import { type KnownStep, labelOf } from "./known-steps.ts";
import { compareWithOrm, type OrmComparison, ormTables, type State } from "./orm-journals.ts";
import type { MigrationTarget } from "./target.ts";
import { readTraces } from "./traces.ts";

/** Returns why the steps must not run in a database that another tool has migrated, or null if they may. */
export async function otherToolRefusal(
  target: MigrationTarget,
  steps: readonly KnownStep[],
  version: number,
  baseline: number | undefined,
  warn: (text: string) => void,
): Promise<string | null> {
  const tables = await readTables(target);
  const others = tables.filter(({ name }) => !ormTables.includes(name));
  // A database with a version doesn't start over, so its other tables aren't worth a search.
  const journals = await readJournals(target, others, version === 0 ? steps.flatMap(fileNamesOf) : []);
  const all = journals.flatMap((journal) => compare(journal, steps) ?? []);
  const comparisons = await withoutLookalikes(target, all, steps, version > 0 ? version : (baseline ?? 0), warn);
  for (const { name: table } of tables.filter((one) => !others.includes(one)))
    comparisons.push({ ...(await compareWithOrm(target, table, steps, baseline)), table, matchedBy: "name" });
  const surest = comparisons.toSorted((a, b) => a.certainCount - b.certainCount).at(-1);
  if (surest === undefined) return null;
  const { table, states, certainCount, doubt, accepts } = surest;
  if (version > 0) {
    // The application may have set the version itself. Only names are evidence enough against it.
    if (certainCount <= version) return null;
    if (doubt || states.includes("absent", version)) return refusalOf(surest, steps);
    return `user_version is ${version}, but ${table} records ${steps.map(labelOf)[certainCount - 1]}: pass -repair ${certainCount} to adopt the database`;
  }
  if (accepts !== undefined)
    return accepts ? null : (refusalOf(surest, steps) ?? `${table} records no step: pass -baseline 0`);
  // If a project has changed tools, the journal that reaches furthest gives the right advice.
  for (const comparison of comparisons.sort((a, b) => b.states.length - a.states.length)) {
    const refusal = refusalOf(comparison, steps, baseline);
    if (refusal !== null && (await concernsSteps(target, comparison, steps, baseline, warn))) return refusal;
  }
  return null;
}

/**
 * An unlisted table may name a file for another reason, as a list of uploads or a plugin's journal does. So it counts only if it names
 * steps after the first `appliedCount`, and the schema doesn't show that those have yet to run.
 */
async function withoutLookalikes(
  target: MigrationTarget,
  comparisons: readonly Comparison[],
  steps: readonly KnownStep[],
  appliedCount: number,
  warn: (text: string) => void,
): Promise<Comparison[]> {
  const kept = comparisons.filter(({ isCandidate }) => !isCandidate);
  for (const comparison of comparisons) {
    const { table, states, certainCount, isCandidate } = comparison;
    if (!isCandidate || states.length <= appliedCount) continue;
    const scripts = steps.slice(appliedCount, states.length).map(({ sql }) => sql);
    if ((await readTraces(target, scripts)) !== "missing") kept.push(comparison);
    else
      warn(
        `${table} names ${steps[certainCount - 1]?.name}, but is ignored, because the schema lacks what the steps create`,
      );
  }
  return kept;
}

/** What identifies a file, in a form that is the same for its path and its journal entry. Either part may be empty. */
interface FileKey {
  /** Each number is padded, so that versions compare as strings. */
  readonly version: string;
  readonly description: string;
}

/** Matches Flyway's `V1_2__`, Diesel's `2024-01-31-120000`, or plain and dotted numbers with Postgrator's `.do`. */
const versionPattern = /^[vu]?(\d[\d._]*(?=__)|\d{4}-\d\d-\d\d[\d-]*|\d+(?:\.\d+)*)(?:\.do\b)?/;

/** Returns the spellings of a step's name that are unlikely to be an application's data, unlike `users` or `20240131`. */
function fileNamesOf({ name }: KnownStep): string[] {
  if (name === null) return [];
  const stem = stemOf(name);
  const names = [stem, `${stem}.sql`, baseNameOf(foldCase(name))];
  return [...new Set(names)].filter((one) => one.endsWith(".sql") || (/\d/.test(one) && keyOf(one).description !== ""));
}

function keyOf(name: string): FileKey {
  const stem = stemOf(name.toLowerCase());
  const [prefix = "", version = ""] = versionPattern.exec(stem) ?? [];
  const numbers = version.replaceAll("-", "").match(/\d+/g) ?? [];
  return {
    version: numbers.map((number) => number.padStart(20, "0")).join("."),
    description: stem.slice(prefix.length).replace(/[\s._-]/g, ""),
  };
}

type Entry = JournalEntry & FileKey;

interface Comparison extends Partial<OrmComparison> {
  readonly table: string;
  /** What the journal says about each step, up to the last one that it records. */
  readonly states: readonly State[];
  readonly matchedBy: "name" | "number" | "other name" | "position";
  /** The number of steps up to the last one that the journal identifies beyond doubt. */
  readonly certainCount: number;
  /** Whether the steps reach as far as the journal does. */
  readonly isComplete?: boolean;
  readonly isCandidate?: boolean;
}

const isSame = (a: FileKey, b: FileKey): boolean => a.version === b.version && a.description === b.description;
const isTimestamp = (version: string): boolean => Number(version) > 10_000_000;
const identifies = (entry: Entry, key: FileKey): boolean =>
  entry.version === key.version && (isTimestamp(key.version) || (key.description !== "" && isSame(entry, key)));

/** In an unknown table, a date may be the day of a run and a small number an id, so only a whole name or a full timestamp counts. */
function namesFile(entry: Entry, key: FileKey): boolean {
  if (entry.version !== key.version) return false;
  if (entry.description === "" && Number(key.version) > 1e9) return true;
  return isSame(entry, key) && (key.description !== "" || /\d\.sql$/.test(entry.name));
}

/** Returns null for a candidate that names none of the steps. */
function compare({ table, entries: rows, isCandidate }: Journal, steps: readonly KnownStep[]): Comparison | null {
  let entries = rows.map((row): Entry => ({ ...row, ...keyOf(row.name) }));
  let keys = steps.map(({ name }) => keyOf(name ?? ""));
  let matchedBy: Comparison["matchedBy"];
  const matches = isCandidate ? namesFile : identifies;
  const certainCount = keys.findLastIndex((key) => entries.some((entry) => matches(entry, key))) + 1;
  if (isCandidate && certainCount === 0) return null;
  if (isCandidate)
    entries = entries.filter((entry) => entry.description !== "" || keys.some((key) => matches(entry, key)));
  if (certainCount > 0) matchedBy = "name";
  else if (keys[0]?.version) {
    matchedBy = entries.some(({ description }) => description === "") ? "number" : "other name";
  } else {
    matchedBy = "position";
    keys = steps.map((_, index) => keyOf(`${index + 1}`));
    entries = numberedByPosition(entries);
  }
  // An entry that names no file still has its number, which also finds a file that was renamed.
  const unclaimed = entries.filter((entry) => entry.version !== "" && !keys.some((key) => isSame(entry, key)));
  const states: State[] = [];
  for (const key of keys) {
    // Flyway's repeatable files come last, and may run again after a pending step.
    if (/(?:^|\/)R__/.test(steps[states.length]?.name ?? "") && states.includes("absent")) break;
    states.push(stateOf(key, entries, unclaimed));
  }
  while (states.at(-1) === "absent") states.pop();
  const isComplete = entries.every((entry) => keys.some(({ version }) => version >= entry.version));
  return { table, states, matchedBy, certainCount, isComplete, isCandidate };
}

/** An entry that stands for all earlier steps keeps its version, which is the only hint of their number. */
function numberedByPosition(entries: readonly Entry[]): Entry[] {
  let position = 0;
  return entries.map((entry) => {
    position = entry.coversEarlier ? Number.parseInt(entry.version, 10) : position + 1;
    return { ...entry, ...keyOf(`${position}`) };
  });
}

function stateOf(key: FileKey, entries: readonly Entry[], unclaimed: readonly Entry[]): State {
  const entry = entries.find((other) => isSame(other, key)) ?? unclaimed.find(({ version }) => version === key.version);
  if (entry !== undefined) return entry.hasFailed ? "failed" : "applied";
  const isCovered = entries.some(({ coversEarlier, version }) => coversEarlier && key.version < version);
  return isCovered && key.version !== "" ? "applied" : "absent";
}

/** Returns whether the journal is about these steps, rather than about earlier files with the same numbers. */
async function concernsSteps(
  target: MigrationTarget,
  { table, states, matchedBy, certainCount, isComplete }: Comparison,
  steps: readonly KnownStep[],
  baseline: number | undefined,
  warn: (text: string) => void,
): Promise<boolean> {
  if (certainCount > (baseline ?? 0) || certainCount >= states.length) return true;
  // After a squash, the journal has more entries than there are steps, and only the caller knows the baseline.
  if (baseline === 0 || (baseline !== undefined && !isComplete)) return false;
  const repeated = steps.filter((_, index) => index >= (baseline ?? 0) && states[index] === "applied");
  const scripts = repeated.map(({ sql }) => sql);
  const traces = await readTraces(target, scripts);
  // The same number with another description is another file, unless everything else says that it was renamed.
  if (matchedBy === "other name") return traces === "found" && isComplete === true && baseline === undefined;
  if (traces !== "unknown") return traces === "found";
  if (baseline !== undefined) return true;
  // A history begins by creating something, so these steps are new, unless its beginning is gone. That guess must not delete data.
  const lacksBeginning = Number.parseInt(keyOf(steps[0]?.name ?? "").version, 10) > 1;
  const deletes = scripts.some((sql) => /\b(?:delete from|drop table)\b/.test(codeOf(sql)));
  if (isComplete && matchedBy === "number" && (lacksBeginning || deletes)) return true;
  warn(`${table} records the same numbers, but these steps run as new ones`);
  return false;
}

/** Returns what contradicts the baseline, assuming that the journal is about these steps. */
function refusalOf(
  { table, states, matchedBy, isComplete, isCandidate, doubt }: Comparison,
  steps: readonly KnownStep[],
  baseline = 0,
): string | null {
  if (doubt) return doubt;
  const labels = steps.map(labelOf);
  const count = states.length;
  const last = labels[count - 1];
  // We can't tell how an unknown tool marks a step that has failed or was undone.
  const ifWrong = isCandidate ? "; if that is wrong, pass -repair with the number of steps that it has had" : "";
  const ifNew = matchedBy === "name" ? ifWrong : "; if these steps are all new, pass -baseline 0";
  // A baseline vouches for the steps that ran before the journal began.
  const first = states.findIndex((state) => state !== "absent");
  const gap = states.indexOf("absent", baseline >= first ? first : 0);
  if (gap >= 0)
    return `${table} records ${last}, but not the earlier ${labels[gap]}: apply what is missing by hand, then pass -repair ${count}${ifNew}`;
  const failed = states.indexOf("failed");
  if (failed >= 0) {
    const isLast = failed === count - 1;
    if (isLast && failed > 0 && baseline === failed) return null;
    const undo = isLast && failed > 0 ? `, or undo it and pass -baseline ${failed}` : "";
    return `${table} records that ${labels[failed]} failed, perhaps halfway: finish it by hand and pass -repair ${count}${undo}${ifNew}`;
  }
  if (baseline >= count) return null;
  if (matchedBy === "position" && !isComplete)
    return `${table} shows that another tool has migrated this database: pass -baseline with the number of steps that it has had${ifNew}`;
  return `${table} shows that another tool has applied the steps up to ${last}: pass -baseline ${count} to adopt the database${ifNew}`;
}
