import type { VNode } from "preact";
import { transact } from "../client/transaction.ts";
import { useAction } from "../parts/action.ts";
import { Button } from "../parts/controls.tsx";
import { useFirstFocus } from "../parts/hooks.ts";
import { Proposal } from "../parts/proposal.tsx";
import { counted, grouped } from "../parts/wording.ts";
import { reverseOf } from "../sql/changes.ts";
import type { Commit } from "../state/commits.ts";
import { notify } from "../state/notice.ts";
import { tableNamed } from "../state/schema.ts";

/** Returns why a commit can't be taken back, or null. */
function obstacleOf({ changes, changeCount }: Commit): string | null {
  if (changes.length < changeCount)
    return `This commit has ${grouped(changeCount)} changes. The page keeps too few of them to undo it.`;
  if (changes.some(({ op }) => op === "SCHEMA"))
    return "This commit has changed the schema, which can't be undone here.";
  for (const { table, before, after } of changes) {
    const columns = tableNamed(table)?.columns;
    if (columns === undefined) return `The table ${table} is gone.`;
    const gone = Object.keys(before ?? after ?? {}).find((field) => !columns.some(({ name }) => name === field));
    if (gone !== undefined) return `The table ${table} has no column ${gone} any more.`;
  }
  return null;
}

/** The SQL that takes a commit back, newest change first. */
export function Undo({ commit, close }: { readonly commit: Commit; readonly close: () => void }): VNode {
  const undoing = useAction();
  const bar = useFirstFocus<HTMLDivElement>("button");
  const obstacle = obstacleOf(commit);
  const statements = (obstacle === null ? commit.changes : []).toReversed().flatMap((change) => {
    const table = tableNamed(change.table);
    return (table && reverseOf(table, change)) ?? [];
  });

  async function undo(): Promise<void> {
    const undone = (await transact(statements)).filter(({ rows_affected }) => rows_affected).length;
    const left = statements.length - undone;
    notify(
      `Undid ${counted(undone, "change")}${left === 0 ? "" : `. Left ${counted(left, "row")} that changed since.`}`,
      undone === 0,
    );
    close();
  }

  const question =
    obstacle ??
    (statements.length === 0
      ? "This commit has left all values as they were."
      : "Rows that have changed since stay as they are.");
  return (
    <div ref={bar}>
      <Proposal label="Undo" question={question} statements={statements} fault={undoing.fault} onEscape={close}>
        <Button onClick={close}>Cancel</Button>
        {statements.length > 0 && (
          <Button kind="danger" isBusy={undoing.isBusy} onClick={() => undoing.start(undo)}>
            Undo {counted(statements.length, "change")}
          </Button>
        )}
      </Proposal>
    </div>
  );
}
