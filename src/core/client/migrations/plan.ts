/**
 * Decides which steps a database still needs. Version control adds files in the middle, edits, renames and removes them, so a position
 * doesn't identify a step. Each recorded step is therefore paired with a given one: by its SQL first, because renumbering hands a name to
 * another file, and otherwise by its name. A step without a partner is pending. A recorded step without one stops the migration, because
 * a pending step may contain it, as after a squash. So does a partner with other SQL, because the database lacks what the step now says.
 */
import type { MigrateOptions } from "../calls/mod.ts";
import { adopt } from "./adoption.ts";
import type { Journal } from "./journals.ts";
import { type KnownStep, labelOf } from "./known-steps.ts";
import type { MigrationState, RecordedStep } from "./record.ts";

export type PlanOptions = Pick<MigrateOptions, "baseline" | "outOfOrder" | "allowAhead" | "repair">;

/** The steps that a database has had, in that order, with their rows for the record. */
type Applied = ReadonlyMap<KnownStep, RecordedStep>;

export type Plan = { readonly applied: Applied; readonly warnings: readonly string[] } & (
  | { readonly type: "run"; readonly pending: readonly KnownStep[] }
  | { readonly type: "ahead" }
  | { readonly type: "conflict"; readonly message: string }
);

type Pairs = ReadonlyMap<RecordedStep, KnownStep>;

export const rowOf = ({ name, hash }: KnownStep): RecordedStep => ({ name, hash, editedHash: null });

const hasSameSql = ({ hash, editedHash }: RecordedStep, step: KnownStep): boolean =>
  step.matches(hash) || (editedHash !== null && step.matches(editedHash));
const isEdited = (row: RecordedStep, step: KnownStep): boolean => step.isReadable && !hasSameSql(row, step);
const withRows = (steps: readonly KnownStep[]): Applied => new Map(steps.map((step) => [step, rowOf(step)]));

/** Recorded steps run again only in a database that has no table left, and whose version no longer counts them all. */
export const startsOver = ({ version, hasTables, record }: MigrationState): boolean =>
  !hasTables && (record.length === 0 || version < record.length);

/** `journals` are those of other tools, which matter only in a database with tables and without a record. */
export function planMigration(
  state: MigrationState,
  steps: readonly KnownStep[],
  options: PlanOptions,
  journals: readonly Journal[] = [],
): Plan {
  const { version, record } = state;
  const { baseline, repair } = options;
  if (startsOver(state)) {
    const warnings = baseline || repair ? [noEffect(repair ? "repair" : "baseline", "is empty")] : [];
    return planRest(new Map(), warnings, steps, options);
  }
  if (record.length === 0) {
    if (repair !== undefined) return planRest(withRows(steps.slice(0, repair)), [], steps, options);
    const adoption = adopt({ steps, journals, version, baseline });
    if (adoption.type === "refused")
      return { type: "conflict", message: adoption.message, applied: new Map(), warnings: [] };
    return planRest(withRows(steps.slice(0, adoption.count)), adoption.warnings, steps, options);
  }
  const pairs = pairSteps(record, steps);
  const plan = planByHistory(state, pairs, steps, options);
  if (repair === undefined) return plan;
  // A repair that has been done must not be done again, because it could forget later steps.
  const isRepaired = plan.type !== "conflict" && steps.slice(0, repair).every((step) => plan.applied.has(step));
  if (isRepaired) return { ...plan, warnings: [...plan.warnings, noEffect("repair", "has recorded those steps")] };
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

/** Returns the paired steps with their rows under today's names, and warnings about those that were renamed. */
function pairedSteps(rows: readonly RecordedStep[], pairs: Pairs): { applied: Applied; warnings: string[] } {
  const applied = new Map<KnownStep, RecordedStep>();
  const warnings: string[] = [];
  for (const row of rows) {
    const step = pairs.get(row);
    if (step === undefined) continue;
    const name = step.name ?? row.name;
    applied.set(step, { ...row, name });
    if (row.name !== null && name !== row.name)
      warnings.push(`${row.name} was renamed to ${name} after it was applied, and doesn't run again`);
  }
  return { applied, warnings };
}

function planByHistory(state: MigrationState, pairs: Pairs, steps: readonly KnownStep[], options: PlanOptions): Plan {
  const { version, record } = state;
  const { applied, warnings } = pairedSteps(record, pairs);
  const conflict = (message: string): Plan => ({ type: "conflict", message, applied, warnings });
  if (options.baseline) warnings.push(noEffect("baseline", "has been migrated before"));
  if (version < record.length) return conflict(lowVersionAdvice(state, pairs));
  if (version > record.length) return conflict(highVersionAdvice(state, steps));
  const firstGone = record.findIndex((row) => !pairs.has(row));
  if (firstGone < 0) return planRest(applied, warnings, steps, options);

  const gone = record[firstGone]?.name ?? `step ${firstGone + 1}`;
  const repairCure = repairAdvice(steps, replacingCounts(record, pairs, steps));
  // After a deployment is rolled back, only the steps that were applied last are unknown.
  const isAhead = applied.size === steps.length && firstGone === applied.size;
  if (!isAhead)
    return conflict(`${gone} was applied, but is gone: put it back, or after a squash or revert ${repairCure}`);
  const ahead = `the database has version ${version}, but the steps end at ${steps.length}`;
  if (options.allowAhead) {
    const plan = planRest(applied, [...warnings, ahead], steps, options);
    return plan.type === "conflict" ? plan : { ...plan, type: "ahead" };
  }
  warnings.push(
    `${gone} was applied, but is gone: after a rollback pass -allow-ahead (allowAhead), or after a squash ${repairCure}`,
  );
  return conflict(ahead);
}

const highVersionAdvice = ({ version, record }: MigrationState, steps: readonly KnownStep[]): string =>
  `user_version is ${version}, but only ${record.length} steps are recorded: set PRAGMA user_version=${record.length} ` +
  `if the database has had no others, or else ${repairAdvice(steps, [version])}`;

/** Either the version or the record is wrong, and the wrong cure skips or repeats steps. So each cure comes with its condition. */
function lowVersionAdvice({ version, record }: MigrationState, pairs: Pairs): string {
  const found = `user_version is ${version}, but ${record.length} steps are recorded`;
  const raise = `set PRAGMA user_version=${record.length} if the database has had all of them`;
  if (version <= 0)
    return `${found}: ${raise}, as after loading a dump by sqlite3. Otherwise set user_version to the number of steps that it has had, or drop all tables and views to start over`;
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

/** The first steps replace the history. Later ones stay applied if they are recorded, so that too low a number repeats nothing. */
function planRepair(state: MigrationState, pairs: Pairs, steps: readonly KnownStep[], options: PlanOptions): Plan {
  const { version, record } = state;
  const { repair = 0 } = options;
  // Whoever has also lowered the version to this number has undone the later steps by hand.
  const isUndone = version === repair && version < record.length;
  // A squash frees names for new steps.
  const mayReuseNames =
    pairs.size < record.length || [...pairs].some(([row, step]) => step.number <= repair && isEdited(row, step));
  const later = record.filter((row) => {
    const step = pairs.get(row);
    return !isUndone && step !== undefined && step.number > repair && !(mayReuseNames && isEdited(row, step));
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
  const edited = steps.filter((step) => isEdited(applied.get(step) ?? rowOf(step), step));
  const lastEdited = edited.at(-1);
  if (lastEdited !== undefined) {
    const message =
      `the SQL of ${edited.map(labelOf).join(", ")} was edited after it was applied: restore it, and put the change into a new step. ` +
      `Only if the database already has the change, ${repairAdvice(steps, [lastEdited.number])}`;
    return { type: "conflict", message, applied, warnings };
  }
  const pending = steps.filter((step) => !applied.has(step));
  const [first] = pending;
  const later = first && steps.slice(first.number).find((step) => applied.has(step) && !step.isUnordered);
  // Why a step can't run at all matters more than its position, and the runner reports that.
  const mayRun = outOfOrder || pending.some(({ refusal }) => refusal !== undefined);
  if (first === undefined || later === undefined || mayRun) return { type: "run", applied, pending, warnings };
  const message =
    `${labelOf(first)} is new, but comes before ${labelOf(later)}, which was applied: ` +
    "move it to the end, or pass -out-of-order (outOfOrder) to apply it now";
  return { type: "conflict", message, applied, warnings };
}
