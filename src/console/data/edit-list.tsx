import type { VNode } from "preact";
import { ValueChange } from "../changes/change-values.tsx";
import { Button } from "../parts/controls.tsx";
import { lineOf } from "../parts/wording.ts";
import { isSame } from "../sql/values.ts";
import { address, go, tableLink } from "../state/address.ts";
import { misfitOf, rowNameOf, sqlOf } from "./edit-sql.ts";
import { type Conflict, type Edit, isSaving, newRow, takeBack } from "./edits.ts";

/** Opens the panel of a new row, or filters the table for a stored one. */
function show({ kind, table, key }: Edit): void {
  const { table: open, parameters } = address.peek();
  const kept = open === table.name ? parameters : {};
  go(tableLink(table.name, kind === "insert" ? { ...kept, structure: undefined } : { filter: key }));
  newRow.value = kind === "insert" ? { table, key } : null;
}

function ConflictLines({ edit, conflict }: { readonly edit: Edit; readonly conflict: Conflict }): VNode {
  if (conflict.now === null) return <p class="conflict-lines">Somebody has deleted {rowNameOf(edit)}.</p>;
  return (
    <p class="conflict-lines">
      Somebody has changed {rowNameOf(edit)}:
      {conflict.differences.map(({ column, was, now }) => (
        <span key={column} class="values">
          {" "}
          <small>{column}</small>{" "}
          {was === undefined ? <ins>{lineOf(now, 80)}</ins> : <ValueChange was={was} now={now} lengthMax={80} />}
          {was === undefined && <small> in a new column</small>}
          {isSame(was, now) && <small> in bytes that can’t be shown</small>}
        </span>
      ))}
    </p>
  );
}

function EditLine({ edit }: { readonly edit: Edit }): VNode {
  const misfit = misfitOf(edit);
  return (
    <li>
      <div>
        <code>{lineOf(sqlOf(edit), 1000)}</code>
        {misfit !== null && <p class="conflict-lines">{misfit}</p>}
        {edit.conflict && <ConflictLines edit={edit} conflict={edit.conflict} />}
      </div>
      <Button kind="link" label={`Show ${rowNameOf(edit)}`} onClick={() => show(edit)}>
        Show
      </Button>
      <Button kind="link" label={`Take back ${rowNameOf(edit)}`} isBusy={isSaving.value} onClick={() => takeBack(edit)}>
        Take back
      </Button>
    </li>
  );
}

const needsAttention = (edit: Edit): boolean => edit.conflict !== undefined || misfitOf(edit) !== null;

/** Each pending edit with its SQL. Those that can't be saved come first, and say why. */
export function EditList({ all }: { readonly all: readonly Edit[] }): VNode {
  const sorted = [...all.filter(needsAttention), ...all.filter((edit) => !needsAttention(edit))];
  return (
    <ul class="sql-lines edit-list">
      {sorted.map((edit) => (
        <EditLine key={`${edit.key} ${edit.table.name}`} edit={edit} />
      ))}
    </ul>
  );
}
