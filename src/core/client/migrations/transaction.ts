/**
 * Runs one step of a migration. Its transaction is a single request, so that no lock is held across a round trip.
 *
 * Foreign keys are off, so that dropping a table for a rebuild deletes no children. After the step's `PRAGMA foreign_keys=ON`, they are on
 * for each statement that can set off an action. Many steps have that PRAGMA out of habit, and a REPLACE of a parent row would then delete
 * its children, while others rely on that. So a step is refused if the actions of a REPLACE would change any row.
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

/** Rehearses the step with and without the actions of its REPLACE statements, and throws if one of them writes other rows. */
async function refuseCascadingReplace(run: StepRun, { statements }: ParsedStep, scope: StepScope): Promise<void> {
  const replacing = statements.filter((one) => scope.cascading.get(one) === "replace");
  if (replacing.length === 0) return;
  const rehearsed = statements.slice(0, statements.findLastIndex((one) => replacing.includes(one)) + 1);
  const rowsWritten = async (body: readonly Statement[]): Promise<(number | undefined)[]> => {
    const { results } = await attempt(run, body, { before: [], after: [raise("'a rehearsal'")] });
    return replacing.map((one) => results[body.indexOf(one)]?.rows_written);
  };
  const acting = await rowsWritten(rehearsed.flatMap((one) => withActions(one, scope)));
  const inert = await rowsWritten(
    rehearsed.flatMap((one) => (replacing.includes(one) ? one : withActions(one, scope))),
  );
  // If a statement has failed, the real run reports that.
  const first = replacing.find(
    (_, at) => acting[at] !== inert[at] && acting[at] !== undefined && inert[at] !== undefined,
  );
  if (first === undefined) return;
  const message =
    "after PRAGMA foreign_keys=ON, this REPLACE would delete or change the rows that refer to the replaced row: " +
    "write INSERT … ON CONFLICT DO UPDATE to keep them, or DELETE the row first to run the actions";
  throw Object.assign(failure("SQLITE_CONSTRAINT", message, "SQLITE_CONSTRAINT_FOREIGNKEY"), { stepLine: first.line });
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
  const scope = new StepScope(step, schema);
  await refuseCascadingReplace(run, step, scope);
  const body = step.statements.flatMap((one) => withActions(one, scope));
  const outcome = await runChecked(run, body, scope);
  if (outcome.type === "committed") return;
  const { error } = outcome;
  if (hasCode(error, "SQLITE_CONSTRAINT") && lackedActions(step, schema, error.stepLine))
    error.message +=
      "; if the step relies on an action such as ON DELETE CASCADE, begin it with PRAGMA foreign_keys=ON";
  throw error;
}
