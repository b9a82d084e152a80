/**
 * Takes a commit back, and says beforehand what it can't restore. Some obstacles follow from the schema. The others show in a
 * rehearsal that is rolled back, and the undo itself commits only if it goes exactly as its rehearsal did.
 */
import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import type { Result } from "../client/statements.ts";
import { transactAndRead } from "../client/transaction.ts";
import { useAction } from "../parts/action.ts";
import { Button } from "../parts/controls.tsx";
import { useFirstFocus } from "../parts/hooks.ts";
import { useLoading } from "../parts/loading.ts";
import { Proposal } from "../parts/proposal.tsx";
import { counted, grouped, messageOf } from "../parts/wording.ts";
import type { Change } from "../sql/changes.ts";
import { obstacleOf, orphanQueriesOf, reverseOf } from "../sql/undo.ts";
import type { Commit } from "../state/commits.ts";
import { notify } from "../state/notice.ts";
import { tableNamed, tables } from "../state/schema.ts";
import { rowName } from "./row-name.ts";

interface Step {
  readonly change: Change;
  readonly sql: string;
  readonly orphanQueries: readonly string[];
}

interface Outcome {
  /** Places of the steps that found their rows changed. */
  readonly skipped: readonly number[];
  /** Rows that triggers and foreign keys changed in addition. */
  readonly otherRows: number;
  /** Whether a restored row refers to a row that is gone, which SQLite itself would notice only at the commit. */
  readonly hasOrphans: boolean;
}

const namedRowsMax = 10;
const countChanges = "SELECT total_changes()";

function obstacleIn({ changes, changeCount }: Commit): string | null {
  if (changes.length < changeCount)
    return `This commit has ${grouped(changeCount)} changes. The page keeps too few of them to undo it.`;
  if (changes.some(({ op }) => op === "SCHEMA"))
    return "This commit has changed the schema, which can't be undone here.";
  return changes.map((change) => obstacleOf(tableNamed(change.table), change)).find((text) => text !== null) ?? null;
}

const stepsOf = ({ changes }: Commit): readonly Step[] =>
  changes.toReversed().flatMap((change) => {
    const table = tableNamed(change.table);
    const sql = table && reverseOf(table, change, tables.value ?? []);
    return sql ? [{ change, sql, orphanQueries: orphanQueriesOf(table, change) }] : [];
  });

function outcomeOf([, countBefore, ...rest]: readonly Result[], stepCount: number): Outcome {
  const [countAfter, ...orphans] = rest.slice(stepCount);
  const skipped = rest.slice(0, stepCount).flatMap(({ rows_affected }, at) => (rows_affected ? [] : [at]));
  const changed = Number(countAfter?.values?.[0]?.[0]) - Number(countBefore?.values?.[0]?.[0]);
  const hasOrphans = orphans.some(({ values = [] }) => values.length > 0);
  return { skipped, otherRows: changed - (stepCount - skipped.length), hasOrphans };
}

/** Runs the steps, and commits if `isWanted` accepts their outcome. */
async function run(steps: readonly Step[], isWanted: (outcome: Outcome) => boolean): Promise<Outcome> {
  // A cascade deletes the parent first, so its children come back before it.
  const statements = ["PRAGMA defer_foreign_keys=ON", countChanges, ...steps.map(({ sql }) => sql), countChanges];
  const orphanQueries = new Set(steps.flatMap((step) => step.orphanQueries));
  const isGood = (results: readonly Result[]): boolean => isWanted(outcomeOf(results, steps.length));
  return outcomeOf(await transactAndRead([...statements, ...orphanQueries], isGood), steps.length);
}

/** Returns what an undo will do, after its rehearsal. */
function forecastOf(steps: readonly Step[], { skipped, otherRows, hasOrphans }: Outcome): string {
  if (hasOrphans) return "This commit can't be undone, because a restored row would refer to a row that is gone.";
  if (otherRows !== 0)
    return `This commit can't be undone, because triggers or foreign keys would also change ${counted(otherRows, "other row")}.`;
  if (skipped.length === 0) return "All these rows are still as the commit left them.";
  const changes = steps.filter((_, at) => skipped.includes(at)).map(({ change }) => change);
  const names = [...new Set(changes.map((change) => `${change.table} ${rowName(change)}`))];
  const more = names.length > namedRowsMax ? ` and ${grouped(names.length - namedRowsMax)} more` : "";
  const part = `${grouped(skipped.length)} of ${counted(steps.length, "change")}`;
  const listed = `${names.slice(0, namedRowsMax).join(", ")}${more}`;
  return `${part} can't be undone. These rows have changed since, or other rows depend on them, so they stay as they are: ${listed}.`;
}

/** Nodes don't report the rows of virtual tables, so any commit may have changed them. */
function virtualTableWarning(): string {
  const names = (tables.value ?? []).flatMap(({ name, type }) => (type === "virtual" ? [name] : []));
  if (names.length === 0) return "";
  return ` Undo can't restore full-text indexes and other virtual tables. Anything that this commit changed in ${names.join(", ")} stays.`;
}

/** The SQL that takes a commit back, newest change first. */
export function UndoBar({ commit, close }: { readonly commit: Commit; readonly close: () => void }): VNode {
  const undoing = useAction();
  const bar = useFirstFocus<HTMLDivElement>("button");
  const rehearsals = useSignal(0);
  const obstacle = obstacleIn(commit);
  const steps = obstacle === null ? stepsOf(commit) : [];
  const statements = steps.map(({ sql }) => sql);
  const { value: rehearsed, error } = useLoading<Outcome>(
    async (show) => {
      if (steps.length > 0) show(await run(steps, () => false));
    },
    [statements.join(), rehearsals.value],
  );
  const count = rehearsed?.otherRows === 0 && !rehearsed.hasOrphans ? steps.length - rehearsed.skipped.length : 0;

  async function undo(): Promise<void> {
    const isAsRehearsed = (outcome: Outcome): boolean => JSON.stringify(outcome) === JSON.stringify(rehearsed);
    if (!isAsRehearsed(await run(steps, isAsRehearsed))) {
      rehearsals.value++;
      throw new Error("Nothing was undone, because the rows have just changed. The text above is up to date.");
    }
    notify(`Undid ${counted(count, "change")}${count === steps.length ? "" : ` of ${grouped(steps.length)}`}`);
    close();
  }

  function question(): string {
    if (obstacle !== null) return obstacle;
    if (error !== undefined) return `This commit can't be undone: ${messageOf(error)}`;
    if (steps.length === 0) return `This commit has left all values as they were.${virtualTableWarning()}`;
    return rehearsed === undefined ? "Checking the rows…" : forecastOf(steps, rehearsed) + virtualTableWarning();
  }

  return (
    <div ref={bar}>
      <Proposal label="Undo" question={question()} statements={statements} fault={undoing.fault} onEscape={close}>
        <Button onClick={close}>Cancel</Button>
        {count > 0 && (
          <Button kind="danger" isBusy={undoing.isBusy} onClick={() => undoing.start(undo)}>
            Undo {count < steps.length && `${grouped(count)} of `}
            {counted(steps.length, "change")}
          </Button>
        )}
      </Proposal>
    </div>
  );
}
