/**
 * Runs one step of a migration. Its transaction is a single request, so that no lock is held across a round trip.
 *
 * Foreign keys are off, so that dropping a table for a rebuild deletes no children. After the step's `PRAGMA foreign_keys=ON`, they are on
 * for each statement whose DELETE or UPDATE can set off an action. Many steps have that PRAGMA out of habit, and a REPLACE of a parent row
 * would then delete its children. So a REPLACE gets its actions only if the step fails without them.
 */
import { protocolTexts } from "../../base/mod.ts";
import {
  type BatchResponse,
  encodeBatch,
  failure,
  type HranaResult,
  hasCode,
  rowsOf,
  statementFailure,
} from "../calls/mod.ts";
import {
  checkFailure,
  comparingCheck,
  type ForeignKey,
  isViolation,
  type Surrounding,
  strictCheck,
} from "./orphans.ts";
import { fingerprintQuery, needsSchema, type SchemaObject, StepScope, schemaQuery } from "./scope.ts";
import type { ParsedStep, StepStatement } from "./steps.ts";
import { type MigrationTarget, raise, readRows } from "./target.ts";

/** Only the step's own statements have a line. */
interface Statement {
  readonly sql: string;
  readonly line?: number;
}

/** `rows_written` includes the rows that actions have changed. */
type Result = (HranaResult & { readonly rows_written?: number }) | null | undefined;

/** `results` begins with that of the body's first statement. A `violation` is a failure of the foreign key check. */
type Outcome = { readonly results: readonly Result[] } & (
  | { readonly type: "committed" }
  | { readonly type: "violation" | "failed"; readonly error: Error & { readonly stepLine?: number } }
);

/** What all attempts at a step have in common. */
interface StepRun {
  readonly target: MigrationTarget;
  readonly outer: Surrounding;
}

/** Unlike a timeout or a full disk, these errors of a statement can come from rows that an action would have changed. */
const dataErrorCodes = ["SQLITE_CONSTRAINT", "SQLITE_MISMATCH", "SQLITE_UNKNOWN"];
const schemaChanged = "another client has changed the schema";
const plain = (...texts: readonly string[]): Statement[] => texts.map((sql) => ({ sql }));

const schemaGuard = (schema: readonly SchemaObject[]): string =>
  raise(`iif((${fingerprintQuery}) = ${schema[0]?.fingerprint ?? 0}, '$', '${schemaChanged}')`);

/**
 * Foreign keys are on only for the sake of their actions. Deferring them, and then ending that, makes SQLite forget the
 * violations that it has counted, because a later statement may resolve them. The check after the step decides.
 * But deferring suspends RESTRICT, so a statement that can meet one is checked at once.
 */
function withActions(statement: StepStatement, { cascading, restricted }: StepScope): Statement[] {
  if (!cascading.has(statement) && !restricted.has(statement)) return [statement];
  return [
    ...plain("PRAGMA foreign_keys=ON", `PRAGMA defer_foreign_keys=${!restricted.has(statement)}`),
    statement,
    ...plain("PRAGMA defer_foreign_keys=OFF", "PRAGMA foreign_keys=OFF"),
  ];
}

/** Throws only if the request has failed as a whole. */
async function attempt({ target, outer }: StepRun, body: readonly Statement[], check: Surrounding): Promise<Outcome> {
  const untilCheck = [...plain("PRAGMA foreign_keys=OFF", ...outer.before, ...check.before), ...body];
  const batch = encodeBatch([
    ...untilCheck.map(({ sql, line }) => (line === undefined ? sql : protocolTexts.migrationMark + sql)),
    ...check.after,
    ...outer.after,
  ]);
  const [outcome] = (await target.send<BatchResponse>({ requests: [batch, { type: "close" }] })).results;
  if (outcome?.type === "error") throw statementFailure(outcome.error);
  // Both lists start with the entry of BEGIN.
  const { step_results: all = [], step_errors: errors = [] } = outcome?.response.result ?? {};
  const results = all.slice(1 + untilCheck.length - body.length);
  const failed = errors.find((one) => one !== null);
  if (failed === undefined) return { type: "committed", results };
  const error = statementFailure(failed);
  const stepLine = untilCheck[errors.indexOf(failed) - 1]?.line;
  if (stepLine !== undefined) return { type: "failed", results, error: Object.assign(error, { stepLine }) };
  if (error.message.includes(schemaChanged))
    return { type: "failed", results, error: failure("SQLITE_BUSY", `${schemaChanged}: try again`) };
  return isViolation(error)
    ? { type: "violation", results, error: checkFailure(error) }
    : { type: "failed", results, error };
}

/** Commits the body unless it fails or adds a violation. */
async function runChecked(run: StepRun, body: readonly Statement[], scope: StepScope): Promise<Outcome> {
  const outcome = await attempt(run, body, strictCheck(scope));
  if (outcome.type !== "violation") return outcome;
  const result = outcome.results[body.length];
  const keys: unknown = result && scope.suspectsQuery() !== null ? rowsOf(result) : [];
  const check = await comparingCheck(run.target, scope, keys as ForeignKey[]);
  return check === null ? outcome : attempt(run, body, check);
}

/** Runs the statements with their actions, except for those of a REPLACE that the step doesn't need. */
async function runWithActions(run: StepRun, { statements }: ParsedStep, scope: StepScope): Promise<Outcome> {
  const replacing = statements.filter((one) => scope.cascading.get(one) === "replace");
  const body = statements.flatMap((one) => (replacing.includes(one) ? one : withActions(one, scope)));
  const last = replacing.at(-1);
  if (last === undefined) return runChecked(run, body, scope);
  const withAll = statements.flatMap((one) => withActions(one, scope));
  // The rehearsal is always rolled back. It only serves the warning, so its failure must not stop the step.
  const rehearsal = withAll.slice(0, withAll.indexOf(last) + 1);
  const rehearsed = await attempt(run, rehearsal, { before: [], after: [raise("'a rehearsal'")] }).catch(() => null);
  const outcome = await runChecked(run, body, scope);
  if (outcome.type !== "committed") {
    const { type, error } = outcome;
    const isDataError = error.stepLine !== undefined && dataErrorCodes.some((code) => hasCode(error, code));
    return type === "violation" || isDataError ? runChecked(run, withAll, scope) : outcome;
  }
  const rehearsedRows = (one: Statement): number | undefined => rehearsed?.results[withAll.indexOf(one)]?.rows_written;
  const first = replacing.find((one) => outcome.results[body.indexOf(one)]?.rows_written !== rehearsedRows(one));
  if (first !== undefined)
    run.target.warn(
      `foreign key actions such as ON DELETE CASCADE ${rehearsedRows(first) === undefined ? "might" : "would"} have changed rows ` +
        `at line ${first.line}, but did not run for REPLACE: if needed, delete or update them in a new step`,
    );
  return outcome;
}

/** Returns whether a statement before the failure has had no actions. Steps for D1 rely on them without asking. */
function lackedActions({ statements }: ParsedStep, schema: readonly SchemaObject[], failedLine = Infinity): boolean {
  const others = statements.filter((one) => one.line < failedLine && !one.wantsForeignKeys);
  const asking = others.map((one) => ({ ...one, wantsForeignKeys: true }));
  return new StepScope({ statements: asking }, schema).cascading.size > 0;
}

/** Runs `before`, the step, its foreign key check and `after` in one transaction. A statement's error has its `stepLine`. */
export async function runStep(
  target: MigrationTarget,
  step: ParsedStep,
  { before, after }: Surrounding,
): Promise<void> {
  const readsSchema = needsSchema(step);
  const schema = readsSchema ? await readRows<SchemaObject>(target, schemaQuery) : [];
  const run = { target, outer: { before: readsSchema ? [...before, schemaGuard(schema)] : before, after } };
  const outcome = await runWithActions(run, step, new StepScope(step, schema));
  if (outcome.type === "committed") return;
  const { error } = outcome;
  if (hasCode(error, "SQLITE_CONSTRAINT") && lackedActions(step, schema, error.stepLine))
    error.message +=
      "; if the step relies on an action such as ON DELETE CASCADE, begin it with PRAGMA foreign_keys=ON";
  throw error;
}
