import { messageOf } from "../../base/mod.ts";
import { anyCopy, failure, hasCode, type MigrateAllOptions, type Migrated, type MigrationStep } from "../calls/mod.ts";
import { readJournals } from "./journals.ts";
import { type KnownStep, knownSteps } from "./known-steps.ts";
import type { Surrounding } from "./orphans.ts";
import { type Plan, planMigration, rowOf } from "./plan.ts";
import {
  countingStatements,
  guardStatements,
  type MigrationState,
  type RecordedStep,
  readState,
  recordStatements,
  stampOf,
} from "./record.ts";
import { type ParsedStep, parseStep } from "./steps.ts";
import type { MigrationTarget } from "./target.ts";
import { runStep } from "./transaction.ts";

/** The library's options, and those that only `quolite migrate` uses. */
export interface RunnerOptions extends MigrateAllOptions {
  /** Changes nothing, and returns what a real run would. */
  readonly dryRun?: boolean | undefined;
  /** Called with each database's first plan. */
  readonly onPlan?: ((plan: Plan) => void) | undefined;
}

const publicOptions = ["baseline", "outOfOrder", "allowAhead", "repair", "liftTimeout", "signal", "onWarning"];
const commandOptions = ["dryRun", "onPlan"];
const attemptsMax = 3;
/** The guard makes it safe to repeat a step after these errors. */
const transientCodes = ["OUTCOME_UNKNOWN", "UNAVAILABLE", "SQLITE_BUSY"];

function checkOptions(options: RunnerOptions, names: readonly string[], stepCount: number): void {
  // A misspelled `prefix` would migrate every database.
  const known = [...names, ...commandOptions];
  if (Object(options) !== options || Object.keys(options).some((name) => !known.includes(name)))
    throw failure("ARGS_INVALID", `the options must be an object with no properties other than ${names.join(", ")}`);
  for (const name of ["baseline", "repair"] as const) {
    const { [name]: count = 0 } = options;
    if (!Number.isInteger(count) || count < 0 || count > stepCount)
      throw failure("ARGS_INVALID", `${name} must be a whole number from 0 to ${stepCount}`);
  }
}

const inStep = (error: unknown, step: KnownStep): Error =>
  Object.assign(Object(error), { step: step.number }, step.name !== null && { stepName: step.name });

/** One run of a migration. Every transaction checks that the database is still as planned, so runs may overlap or be cut off. */
export class Migration {
  readonly steps: readonly KnownStep[];
  readonly options: RunnerOptions;
  readonly #parsed = new Map<KnownStep, ParsedStep>();
  readonly #warnings = new Set<string>();

  /** `otherNames` are the options that the caller accepts beside `MigrateOptions`. */
  constructor(steps: readonly MigrationStep[], options: RunnerOptions, otherNames: readonly string[] = []) {
    this.steps = knownSteps(steps);
    this.options = options;
    checkOptions(options, [...publicOptions, ...otherNames], steps.length);
  }

  /** Applies the steps that one database lacks. `wasBehind` is also true if a repair has hidden that from the versions. */
  async apply(target: MigrationTarget): Promise<Migrated & { readonly wasBehind: boolean }> {
    const onCopy = target.readsCopy ? await this.#versionOfCompleteCopy(target) : null;
    if (onCopy !== null) return { from: onCopy, to: onCopy, wasBehind: false };
    const state = await readState(target);
    const plan = await this.#plan(target, state);
    this.options.onPlan?.(plan);
    this.#warn(target, plan.warnings);
    const to = await this.#follow(target, state, plan);
    // This read waits until the steps have reached the copy.
    if (target.readsCopy) await readState(target);
    // A version without a record may be the application's own.
    const from = Math.max(0, Math.min(state.version, state.record.length));
    const wasBehind = to !== from || (plan.type === "run" && plan.pending.length > 0);
    return { from, to, wasBehind };
  }

  /** A copy that has had all steps needs no leader to confirm that. Returns null for any other. */
  async #versionOfCompleteCopy(target: MigrationTarget): Promise<number | null> {
    const state = await readState(target, anyCopy).catch(() => null);
    if (state === null || this.options.repair !== undefined) return null;
    const plan = planMigration(state, this.steps, this.options);
    const isComplete = plan.type === "run" && plan.pending.length === 0 && state.version === this.steps.length;
    if (!isComplete && plan.type !== "ahead") return null;
    this.#warn(target, plan.warnings);
    return state.version;
  }

  async #plan(target: MigrationTarget, state: MigrationState): Promise<Plan> {
    const isForeign = state.hasTables && state.record.length === 0;
    return planMigration(state, this.steps, this.options, isForeign ? await readJournals(target, this.steps) : []);
  }

  /** Carries out a plan, and makes a new one whenever another run has been faster. Returns the final version. */
  async #follow(target: MigrationTarget, planned: MigrationState, plan: Plan): Promise<number> {
    if (plan.type === "conflict") throw failure("VERSION_UNKNOWN", plan.message);
    if (plan.type === "ahead") return planned.version;
    // A baseline or a repair would record an unreadable file with a hash that is not its own.
    const isHashUnknown = (step: KnownStep): boolean => !step.isReadable && plan.applied.get(step)?.hash === step.hash;
    for (const step of [...this.steps.filter(isHashUnknown), ...plan.pending]) this.#parse(step);
    if (this.options.dryRun) return this.steps.length;
    const startAgain = async (found: MigrationState): Promise<number> =>
      this.#follow(target, found, await this.#plan(target, found));
    let state = planned;
    let record = [...plan.applied.values()];
    for (const step of plan.pending) {
      record = [...record, rowOf(step)];
      const outcome = await this.#commitStep(target, state, step, record).catch((error: unknown) => {
        this.options.signal?.throwIfAborted();
        throw inStep(error, step);
      });
      if (!outcome.isAsPlanned) return startAgain(outcome.state);
      state = outcome.state;
    }
    const found = await this.#commitRecord(target, state, record);
    return found === null ? record.length : startAgain(found);
  }

  /**
   * A full database that is being adopted has no room to begin a record, and the step may be the one that frees some. The version then
   * counts the step, so that no later run can repeat it with the same baseline.
   */
  async #commitStep(
    target: MigrationTarget,
    state: MigrationState,
    step: KnownStep,
    record: readonly RecordedStep[],
  ): Promise<{ readonly isAsPlanned: boolean; readonly state: MigrationState }> {
    const version = record.length;
    try {
      const found = await commit(target, state, this.#parse(step), recording(state, record));
      return { isAsPlanned: found === null, state: found ?? { ...state, version, record } };
    } catch (error) {
      const hasBaseline = state.record.length === 0 && Boolean(this.options.baseline) && step.number > 1;
      if (!hasCode(error, "SQLITE_FULL") || !hasBaseline || this.options.repair !== undefined) throw error;
      const found = await commit(target, state, this.#parse(step), countingStatements(state, version));
      return { isAsPlanned: found === null, state: found ?? { ...state, version } };
    }
  }

  async #commitRecord(
    target: MigrationTarget,
    state: MigrationState,
    record: readonly RecordedStep[],
  ): Promise<MigrationState | null> {
    try {
      return await commit(target, state, parseStep(""), recording(state, record));
    } catch (error) {
      this.options.signal?.throwIfAborted();
      if (state.version !== record.length || this.options.repair !== undefined) throw error;
      // An application must still start if its database is up to date, but full or read-only.
      const failed = `all steps are applied, but recording them has failed: ${messageOf(error)}`;
      this.#warn(target, [state.record.length > 0 ? failed : `${failed}. Pass -baseline ${record.length} next time`]);
      return null;
    }
  }

  #parse(step: KnownStep): ParsedStep {
    try {
      if (step.refusal !== undefined) throw failure("ARGS_INVALID", step.refusal);
      const parsed = this.#parsed.getOrInsertComputed(step, () => parseStep(step.sql));
      return parsed;
    } catch (error) {
      throw inStep(error, step);
    }
  }

  /** Reports each warning once, however many databases it concerns. */
  #warn(target: MigrationTarget, warnings: readonly string[]): void {
    const { onWarning = (text: string) => target.warn(`quolite migrate: ${text}`) } = this.options;
    for (const text of warnings) {
      if (!this.#warnings.has(text)) onWarning(text);
      this.#warnings.add(text);
    }
  }
}

const recording = (state: MigrationState, record: readonly RecordedStep[]): Surrounding => ({
  before: guardStatements(state),
  after: recordStatements(state, record),
});

/** Commits a step together with its bookkeeping. Returns null, or the state that the database turns out to have instead of `state`. */
async function commit(
  target: MigrationTarget,
  state: MigrationState,
  step: ParsedStep,
  bookkeeping: Surrounding,
): Promise<MigrationState | null> {
  if (bookkeeping.after.length === 0) return null;
  for (let attempts = 1; ; attempts++) {
    try {
      await runStep(target, step, bookkeeping);
      return null;
    } catch (error) {
      // Another run may have been faster, or only the response was lost.
      const found = await readState(target);
      if (stampOf(found) !== stampOf(state)) return found;
      if (attempts === attemptsMax || !transientCodes.some((code) => hasCode(error, code))) throw error;
    }
  }
}
