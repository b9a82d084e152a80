/**
 * Decides which steps a database still needs. Version control adds files in the middle, edits, renames and removes them, so a position
 * doesn't identify a step. Each recorded step is therefore paired with a given one: by its SQL first, because renumbering hands a name to
 * another file, and otherwise by its name. A step without a partner is pending. A recorded step without one stops the migration, because
 * a pending step may contain it, as after a squash. Only steps that the version counts and the record lacks are trusted by position.
 */
import type { MigrateOptions } from "../calls/mod.ts";
import { type KnownStep, labelOf } from "./known-steps.ts";
import { hashOfTokens, type MigrationState, type RecordedStep } from "./record.ts";

export interface PlanOptions extends Pick<MigrateOptions, "baseline" | "outOfOrder" | "allowAhead" | "repair"> {
  /** The files as quolite 0.5.0 counted them, in another order or with some that are no steps. Default: the steps. */
  readonly countedNames?: readonly string[] | undefined;
}

/** The steps that a database has had, in that order, with their rows for the record. */
type Applied = ReadonlyMap<KnownStep, RecordedStep>;

export type Plan = { readonly applied: Applied; readonly warnings: readonly string[] } & (
  | { readonly type: "run"; readonly pending: readonly KnownStep[] }
  | { readonly type: "ahead" }
  | { readonly type: "conflict"; readonly message: string }
);

type Pairs = ReadonlyMap<RecordedStep, KnownStep>;

export const rowOf = ({ name, hash }: KnownStep): RecordedStep => ({ name, hash, editedHash: null });

const hasSameSql = (row: RecordedStep, { hash }: KnownStep): boolean => row.hash === hash || row.editedHash === hash;
const withRows = (steps: readonly KnownStep[]): Applied => new Map(steps.map((step) => [step, rowOf(step)]));

/** Recorded steps run again only in a database that has no table left, and whose version no longer counts them all. */
export const startsOver = ({ version, hasTables, record }: MigrationState): boolean =>
  !hasTables && (version === 0 || (version > 0 && version < record.length));

export function planMigration(state: MigrationState, steps: readonly KnownStep[], options: PlanOptions): Plan {
  const { version, record } = state;
  const { baseline = 0, repair } = options;
  if (startsOver(state)) {
    const warnings = baseline || repair ? [noEffect(repair ? "repair" : "baseline", "is empty")] : [];
    return planRest(new Map(), warnings, steps, options);
  }
  if (version === 0 && record.length === 0)
    return planRest(withRows(steps.slice(0, repair ?? baseline)), [], steps, options);
  const pairs = pairSteps(record, steps);
  const plan = planByHistory(state, pairs, steps, options);
  if (repair === undefined) return plan;
  // A repair that has been done must not be done again, because it could forget later steps.
  const isRepaired = steps.slice(0, repair).every((step) => plan.applied.get(step)?.hash === step.hash);
  if (isRepaired && record.length > 0 && plan.type !== "conflict")
    return { ...plan, warnings: [...plan.warnings, noEffect("repair", "has recorded those steps")] };
  return planRepair(state, pairs, steps, options);
}

const noEffect = (option: string, reason: string): string =>
  `the ${option} has no effect, because the database ${reason}`;

function pairSteps(record: readonly RecordedStep[], steps: readonly KnownStep[]): Pairs {
  const pairs = new Map<RecordedStep, KnownStep>();
  const free = new Set(steps);
  let isShifted = false;
  type Rule = (row: RecordedStep, step: KnownStep, number: number) => boolean;
  // A step without a name is known by its position, unless the steps have moved.
  const hasSameName: Rule = (row, step, number) =>
    row.name === null || step.name === null ? !isShifted && step.number === number : row.name === step.name;
  const isUnchanged: Rule = (row, step, number) => hasSameSql(row, step) && hasSameName(row, step, number);
  const pair = (rule: Rule, row: RecordedStep, number: number): void => {
    for (const step of free) {
      if (!rule(row, step, number)) continue;
      pairs.set(row, step);
      free.delete(step);
      isShifted ||= step.number !== number;
      return;
    }
  };
  for (const rule of [isUnchanged, hasSameSql, hasSameName])
    for (const [at, row] of record.entries()) if (!pairs.has(row)) pair(rule, row, at + 1);
  return pairs;
}

/** Returns the paired steps with their updated rows, and warnings about those that have changed. */
function pairedSteps(rows: readonly RecordedStep[], pairs: Pairs): { applied: Applied; warnings: string[] } {
  const applied = new Map<KnownStep, RecordedStep>();
  const warnings: string[] = [];
  for (const row of rows) {
    const step = pairs.get(row);
    if (step === undefined) continue;
    const name = step.name ?? row.name;
    const editedHash = step.hash === row.hash ? null : step.hash;
    applied.set(step, { name, hash: row.hash, editedHash });
    if (row.name !== null && name !== row.name)
      warnings.push(`${row.name} was renamed to ${name} after it was applied, and doesn't run again`);
    if (editedHash === null) continue;
    // 0.6.0 recorded an empty step if it took a file's header for the start of a down section.
    const cure = row.hash === hashOfTokens("") ? ": it was recorded as empty, so move its SQL to a new step" : "";
    warnings.push(`${labelOf(step)} was edited after it was applied, and doesn't run again${cure}`);
  }
  return { applied, warnings };
}

function planByHistory(state: MigrationState, pairs: Pairs, steps: readonly KnownStep[], options: PlanOptions): Plan {
  const { version, record } = state;
  const { applied: recorded, warnings } = pairedSteps(record, pairs);
  const conflict = (message: string): Plan => ({ type: "conflict", message, applied: recorded, warnings });
  if (options.baseline !== undefined) warnings.push(noEffect("baseline", "has been migrated before"));
  if (version < record.length) return conflict(lowVersionAdvice(state, pairs));
  const firstGone = record.findIndex((row) => !pairs.has(row));
  const counted = firstGone < 0 ? countedSteps(version - record.length, recorded, steps, options) : [];
  if (counted === null)
    return conflict(
      `version ${version} doesn't tell which of these files were applied: ${repairAdvice(steps, [estimatedCount(version, steps, options)])}`,
    );
  const trusted = counted.filter((step) => step !== undefined);
  const applied = new Map([...recorded, ...withRows(trusted)]);
  if (record.length > 0 && trusted.length > 0)
    warnings.push(
      `user_version is ${version}, so these count as applied without a record: ${trusted.map(labelOf).join(", ")}`,
    );
  if (recorded.size + counted.length === version) return planRest(applied, warnings, steps, options);

  const gone = firstGone < 0 ? `step ${version}` : (record[firstGone]?.name ?? `step ${firstGone + 1}`);
  const repairCure = repairAdvice(steps, replacingCounts(record, pairs, steps));
  // After a deployment is rolled back, only the steps that were applied last are unknown.
  const isAhead = applied.size === steps.length && (firstGone < 0 || firstGone === recorded.size);
  if (!isAhead)
    return conflict(`${gone} was applied, but is gone: put it back, or after a squash or revert ${repairCure}`);
  const ahead = `the database has version ${version}, but the steps end at ${steps.length}`;
  if (options.allowAhead) return { type: "ahead", applied, warnings: [...warnings, ahead] };
  warnings.push(
    `${gone} was applied, but is gone: after a rollback pass -allow-ahead (allowAhead), or after a squash ${repairCure}`,
  );
  return conflict(ahead);
}

/** Either the version or the record is wrong, and the wrong cure skips or repeats steps. So each cure comes with its condition. */
function lowVersionAdvice({ version, record }: MigrationState, pairs: Pairs): string {
  const found = `user_version is ${version}, but ${record.length} steps are recorded`;
  const raise = `set PRAGMA user_version=${record.length} if the database has had all of them`;
  if (version <= 0)
    return `${found}: ${raise}, as after loading a dump by sqlite3. Otherwise set user_version to the number of steps that it has had`;
  const isInOrder = record.slice(0, version).every((row) => (pairs.get(row)?.number ?? Infinity) <= version);
  const shorten = isInOrder
    ? `pass -repair ${version}`
    : `run DELETE FROM quolite_migrations WHERE position > ${version}`;
  const next = record[version]?.name ?? `step ${version + 1}`;
  return `${found}: if the data lacks ${next}, as after loading an older dump, ${shorten} to continue from there. Only ${raise}`;
}

/** Only the user knows what a file contains, so each number comes with the step that it stands for. */
function repairAdvice(steps: readonly KnownStep[], counts: readonly number[]): string {
  const choices = [...new Set(counts.map((count) => Math.max(0, Math.min(count, steps.length))))].map((count) => {
    const last = steps[count - 1];
    return `-repair ${count} to record ${last ? `the steps up to ${labelOf(last)}` : "no step"} as applied`;
  });
  return `pass ${choices.join(", or ")}`;
}

/** Returns how many of the first steps may stand for a history of which some steps are gone, the likelier number first. */
function replacingCounts(record: readonly RecordedStep[], pairs: Pairs, steps: readonly KnownStep[]): number[] {
  const lastRow = record.at(-1);
  if (lastRow === undefined) return [steps.length, 1];
  const unchanged = new Set([...pairs].flatMap(([row, step]) => (hasSameSql(row, step) ? step : [])));
  const end = steps.findLastIndex((step) => unchanged.has(step)) + 1;
  const replacement = steps.slice(0, end).findLast((step) => !unchanged.has(step));
  if (replacement !== undefined) return [replacement.number];
  if (end === 0) return [1];
  // If the last step is gone, the next file either replaces it or is new.
  const last = pairs.get(lastRow);
  return last === undefined ? [end + 1, end] : [Math.max(end, last.number)];
}

/** Converts a version that also counts undo scripts and unordered files, assuming that the undo scripts are spread evenly. */
function estimatedCount(version: number, steps: readonly KnownStep[], { countedNames }: PlanOptions): number {
  const unordered = steps.filter((step) => step.isUnordered).length;
  const shareOfSteps = (steps.length - unordered) / Math.max(1, (countedNames ?? steps).length - unordered);
  return Math.round((version - unordered) * shareOfSteps);
}

/** Returns the `count` files that follow the recorded ones, with undefined for one that is no step. Null if positions can't be trusted. */
function countedSteps(
  count: number,
  recorded: Applied,
  steps: readonly KnownStep[],
  { countedNames }: PlanOptions,
): readonly (KnownStep | undefined)[] | null {
  if (count === 0) return [];
  const byName = new Map(steps.map((step) => [step.name, step]));
  const files: readonly (KnownStep | undefined)[] = countedNames?.map((name) => byName.get(name)) ?? steps;
  // A new step brings its undo script, which may sort before the older steps.
  if (files.includes(undefined) && count !== files.length) return null;
  // New steps are also added before an unordered one, which may therefore be among those that were counted.
  if (files.slice(recorded.size + count).some((step) => step?.isUnordered)) return null;
  const start = files.findLastIndex((step) => step !== undefined && recorded.has(step)) + 1;
  return files.slice(start, start + count);
}

/** The first steps replace the history. Later ones stay applied if they are recorded, so that too low a number repeats nothing. */
function planRepair(state: MigrationState, pairs: Pairs, steps: readonly KnownStep[], options: PlanOptions): Plan {
  const { version, record } = state;
  const { repair = 0 } = options;
  // Whoever has also lowered the version to this number has undone the later steps by hand.
  const isUndone = version === repair && version < record.length;
  // A squash frees names for new steps.
  const mayReuseNames =
    pairs.size < record.length || [...pairs].some(([row, step]) => step.number <= repair && !hasSameSql(row, step));
  const later = record.filter((row) => {
    const step = pairs.get(row);
    return !isUndone && step !== undefined && step.number > repair && (hasSameSql(row, step) || !mayReuseNames);
  });
  const { applied, warnings } = pairedSteps(later, pairs);
  const paired = new Set(pairs.values());
  const skipped = steps.slice(0, repair).filter((step) => !paired.has(step));
  if (skipped.length > 0)
    warnings.push(`the repair records these without running them: ${skipped.map(labelOf).join(", ")}`);
  const forgotten = record.filter((row) => !pairs.has(row)).map(({ name }) => name ?? "a step without a name");
  if (forgotten.length > 0) warnings.push(`the repair removes these from the record: ${forgotten.join(", ")}`);
  return planRest(new Map([...withRows(steps.slice(0, repair)), ...applied]), warnings, steps, options);
}

function planRest(
  applied: Applied,
  warnings: readonly string[],
  steps: readonly KnownStep[],
  { outOfOrder }: PlanOptions,
): Plan {
  const pending = steps.filter((step) => !applied.has(step));
  const [first] = pending;
  const later = first && steps.slice(first.number).find((step) => applied.has(step) && !step.isUnordered);
  if (first === undefined || later === undefined || outOfOrder) return { type: "run", applied, pending, warnings };
  const message =
    `${labelOf(first)} is new, but comes before ${labelOf(later)}, which was applied: ` +
    "move it to the end, or pass -out-of-order (outOfOrder) to apply it now";
  return { type: "conflict", message, applied, warnings };
}
