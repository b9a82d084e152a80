import type { VNode } from "preact";
import { Button, Shortcut } from "../parts/controls.tsx";
import { Proposal } from "../parts/proposal.tsx";
import { counted } from "../parts/wording.ts";
import { tableNamed } from "../state/schema.ts";
import { EditList } from "./edit-list.tsx";
import { discard, type Edit, edits, isSaving, saveError, textWarnings } from "./edits.ts";
import { overwrite, save } from "./save.ts";

/** Names the tables that deletions reach through foreign keys, directly or by way of each other. */
function cascadeNote(all: readonly Edit[]): string | null {
  const childrenOf = (name: string): readonly string[] => tableNamed(name)?.cascadesTo ?? [];
  const reached = new Set(all.flatMap(({ kind, table }) => (kind === "delete" ? childrenOf(table.name) : [])));
  for (const name of reached) for (const child of childrenOf(name)) reached.add(child);
  return reached.size === 0 ? null : `This also deletes any dependent rows in ${[...reached].join(", ")}.`;
}

/** The SQL of all edits, with the buttons that send or drop it. */
export function SaveBar(): VNode | null {
  const all = [...edits.value.values()];
  if (all.length === 0 && saveError.value === null) return null;
  const deleted = all.filter(({ kind }) => kind === "delete").length;
  const rows = counted(deleted, "row");
  const [warning, ...others] = textWarnings.value;
  const verb = warning === undefined ? "Save" : "Save as text";
  const action = deleted === 0 ? verb : deleted === all.length ? `Delete ${rows}` : `${verb}, and delete ${rows}`;
  const textNote =
    others.length === 0 ? warning : `${warning} The same goes for ${counted(others.length, "other cell")}.`;
  // New rows aren't in the grid, and their statements may be scrolled out of view behind the other edits.
  const added = all.filter(({ kind }) => kind === "insert").length;
  const addedNote = added > 0 && all.length > 1 && `Saving adds ${counted(added, "new row")}.`;
  const question = [textNote, addedNote, cascadeNote(all)].filter(Boolean).join(" ") || undefined;
  const conflicts = all.flatMap(({ conflict }) => conflict ?? []);
  const gone = conflicts.filter(({ now }) => now === null).length;
  const overwriting =
    gone === conflicts.length
      ? `Skip ${counted(gone, "deleted row")}`
      : `Overwrite ${counted(conflicts.length - gone, "row")}${gone === 0 ? "" : `, and skip ${gone}`}`;
  return (
    <Proposal
      label="Edits"
      question={question}
      statements={[]}
      details={<EditList all={all} />}
      fault={saveError.value}
    >
      {conflicts.length > 0 && (
        <Button class="bad" isBusy={isSaving.value} onClick={overwrite}>
          {overwriting}
        </Button>
      )}
      <Button isBusy={isSaving.value} onClick={discard}>
        Discard
      </Button>
      {all.length > 0 && (
        <Button kind={deleted === 0 ? "main" : "danger"} isBusy={isSaving.value} onClick={save}>
          {isSaving.value ? "Saving…" : action}
          {warning === undefined && <Shortcut name="S" />}
        </Button>
      )}
    </Proposal>
  );
}
