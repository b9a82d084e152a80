/**
 * Runs one step of a migration. Its transaction is a single request, so that no lock is held across a round trip.
 *
 * Many steps begin with `PRAGMA foreign_keys=ON` out of habit, and a REPLACE of a parent row would then delete its children. So a step
 * runs without foreign key actions first, and with them only if it asks for them and fails otherwise. A rehearsal with actions, which
 * is always rolled back, counts the changed rows, so that we can warn if leaving them out has made a difference.
 */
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

type Result = HranaResult | null | undefined;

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
/** Its result includes the rows that actions have changed. */
const changeCounter: Statement = { sql: "SELECT total_changes() AS total" };
const schemaChanged = "another client has changed the schema";
const plain = (...texts: readonly string[]): Statement[] => texts.map((sql) => ({ sql }));

const schemaGuard = (schema: readonly SchemaObject[]): string =>
  raise(`iif((${fingerprintQuery}) = ${schema[0]?.fingerprint ?? 0}, '$', '${schemaChanged}')`);

/**
 * Foreign keys are on only for the sake of their actions. Deferring them, and then ending that, makes SQLite forget the
 * violations that it has counted, because a later statement may resolve them. The check after the step decides.
 */
const withActions = (statement: Statement): Statement[] => [
  ...plain("PRAGMA foreign_keys=ON", "PRAGMA defer_foreign_keys=ON"),
  statement,
  ...plain("PRAGMA defer_foreign_keys=OFF", "PRAGMA foreign_keys=OFF"),
];

const wantingForeignKeys = (statements: readonly StepStatement[], wantsForeignKeys: boolean): ParsedStep => ({
  statements: statements.map((one) => ({ ...one, wantsForeignKeys })),
});

/** Throws only if the request has failed as a whole. */
async function attempt({ target, outer }: StepRun, body: readonly Statement[], check: Surrounding): Promise<Outcome> {
  const untilCheck = [...plain("PRAGMA foreign_keys=OFF", ...outer.before, ...check.before), ...body];
  const batch = encodeBatch([...untilCheck.map(({ sql }) => sql), ...check.after, ...outer.after]);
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

/** Returns how many rows had changed since the first counter, at each later one that was reached. */
function changeCounts(body: readonly Statement[], { results }: Outcome): number[] {
  const [start = 0, ...totals] = results
    .flatMap((result, at) => (result && body[at] === changeCounter ? rowsOf(result) : []))
    .map(({ total }) => Number(total));
  return totals.map((total) => total - start);
}

/** Runs a step that asks for actions and can set one off. */
async function runCascading(
  run: StepRun,
  { statements }: ParsedStep,
  schema: readonly SchemaObject[],
  scope: StepScope,
): Promise<Outcome> {
  const bodyWith = (expand: (cascading: Statement) => Statement[]): Statement[] =>
    statements.flatMap((one) => (scope.cascading.has(one) ? expand(one) : one));
  const rehearsal = [changeCounter, ...bodyWith((one) => [...withActions(one), changeCounter])];
  rehearsal.splice(rehearsal.lastIndexOf(changeCounter) + 1);
  // The rehearsal only serves the warning, so its failure must not stop the step.
  const rehearsed = await attempt(run, rehearsal, { before: [], after: [raise("'only a rehearsal'")] }).catch(
    () => null,
  );
  const body = [changeCounter, ...bodyWith((one) => [one, changeCounter])];
  const outcome = await runChecked(run, body, new StepScope(wantingForeignKeys(statements, false), schema));
  if (outcome.type !== "committed") {
    const { type, error } = outcome;
    const isDataError = error.stepLine !== undefined && dataErrorCodes.some((code) => hasCode(error, code));
    return type === "violation" || isDataError ? runChecked(run, bodyWith(withActions), scope) : outcome;
  }
  const countsWithActions = rehearsed === null ? [] : changeCounts(rehearsal, rehearsed);
  const first = changeCounts(body, outcome).findIndex((count, at) => count !== countsWithActions[at]);
  if (first >= 0)
    run.target.warn(
      `foreign key actions such as ON DELETE CASCADE ${first < countsWithActions.length ? "would" : "might"} have changed rows ` +
        `at line ${[...scope.cascading][first]?.line}, but did not run, because the step leaves no orphans without them: ` +
        "if those rows should change, delete or update them in a new step",
    );
  return outcome;
}

/** Returns advice if a statement before the failure has had no actions. Steps for D1 rely on them without asking. */
function actionsCure(
  { statements }: ParsedStep,
  schema: readonly SchemaObject[],
  { cascading, removed }: StepScope,
  failedLine = Number.POSITIVE_INFINITY,
): string {
  const others = statements.filter(
    (one) =>
      one.line < failedLine &&
      !cascading.has(one) &&
      !one.changes.some(({ type }) => type === "drop" || type === "rename"),
  );
  if (new StepScope(wantingForeignKeys(others, true), schema).cascading.size === 0) return "";
  const split = removed.size === 0 ? "" : ", and drop or rename tables in another step";
  return `; if the step relies on an action such as ON DELETE CASCADE, begin it with PRAGMA foreign_keys=ON${split}`;
}

/** Runs `before`, the step, its foreign key check and `after` in one transaction. A statement's error has its `stepLine`. */
export async function runStep(
  target: MigrationTarget,
  step: ParsedStep,
  { before, after }: Surrounding,
): Promise<void> {
  const readsSchema = needsSchema(step);
  const schema = readsSchema ? await readRows<SchemaObject>(target, schemaQuery) : [];
  const scope = new StepScope(step, schema);
  const run = { target, outer: { before: readsSchema ? [...before, schemaGuard(schema)] : before, after } };
  const outcome = await (scope.cascading.size === 0
    ? runChecked(run, step.statements, scope)
    : runCascading(run, step, schema, scope));
  if (outcome.type === "committed") return;
  const { error } = outcome;
  if (hasCode(error, "SQLITE_CONSTRAINT")) error.message += actionsCure(step, schema, scope, error.stepLine);
  throw error;
}
