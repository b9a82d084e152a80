/**
 * Saves the pending edits, all or none. The transaction holds the write lock, and first reads each row that it will update or
 * delete. It commits only if all of them are still as the user saw them. The rows are read before any write, so that the triggers
 * and cascades of one edit don't look like somebody else's change to the row of another.
 */
import { batch } from "@preact/signals";
import { quoted } from "../../core/tabular/writing/mod.ts";
import type { Result } from "../client/statements.ts";
import { transactAndRead } from "../client/transaction.ts";
import { counted, messageOf } from "../parts/wording.ts";
import { differencesOf, type StoredRow, storedRowOf, storedRowQuery } from "../sql/stored-row.ts";
import { hasKey, type Table } from "../sql/table.ts";
import { isSame } from "../sql/values.ts";
import { touch } from "../state/counts.ts";
import { notify } from "../state/notice.ts";
import { tableNamed } from "../state/schema.ts";
import { misfitOf, rowNameOf, sqlOf } from "./edit-sql.ts";
import {
  afterSave,
  type Conflict,
  drop,
  type Edit,
  editOf,
  edits,
  isSaving,
  put,
  saveError,
  withSeen,
} from "./edits.ts";

const tableOf = ({ table }: Edit): Table => tableNamed(table.name) ?? table;

function conflictOf(edit: Edit, seen: StoredRow, now: StoredRow | null): Conflict | undefined {
  if (now === null) return { now, differences: [] };
  // Without a primary key, only all of a row's values tell it from another row that has got its rowid.
  const isNarrow = edit.overwrites === true && hasKey(edit.table);
  const matters = (column: string): boolean =>
    edit.kind === "delete" || edit.values.has(column) || (seen.has(column) && !isNarrow);
  const differences = differencesOf(seen, now).filter(({ column }) => matters(column));
  return differences.length === 0 ? undefined : { now, differences };
}

/** A deletion counts no row if an earlier one has cascaded to it, so a query tells whether the row is gone. */
const statementsOf = (edit: Edit): readonly string[] =>
  edit.kind === "delete" ? [sqlOf(edit), `SELECT 1 FROM ${quoted(edit.table.name)} WHERE ${edit.key}`] : [sqlOf(edit)];

/** Returns the edits that have had no effect, given the results of all their statements. */
function ignoredOf(sent: readonly Edit[], results: readonly Result[]): readonly Edit[] {
  let end = 0;
  return sent.filter((edit) => {
    end += statementsOf(edit).length;
    const { values = [], rows_affected = 0 } = results[end - 1] ?? {};
    return edit.kind === "delete" ? values.length > 0 : rows_affected === 0;
  });
}

/** Writes edits. Throws if it has saved nothing, after noting the conflicts in their edits. */
async function write(sent: readonly Edit[]): Promise<void> {
  if (sent.some((edit) => misfitOf(edit) !== null))
    throw new Error("Nothing was saved. Take back the edits that no longer fit the schema.");
  const checks = await Promise.all(
    sent
      .filter(({ kind }) => kind !== "insert")
      .map(async (edit) => ({ edit, table: tableOf(edit), seen: await edit.seen })),
  );
  const conflictsIn = (results: readonly Result[]): readonly (Conflict | undefined)[] =>
    checks.map(({ edit, table, seen }, at) => conflictOf(edit, seen, storedRowOf(table, results[at]?.values ?? [])));
  const ignoredIn = (results: readonly Result[]): readonly Edit[] => ignoredOf(sent, results.slice(checks.length));
  const results = await transactAndRead(
    [...checks.map(({ edit, table }) => storedRowQuery(table, edit.key)), ...sent.flatMap(statementsOf)],
    (found) => !conflictsIn(found).some(Boolean) && ignoredIn(found).length === 0,
  );
  const conflicts = conflictsIn(results);
  batch(() => {
    for (const [at, { edit }] of checks.entries()) {
      const conflict = conflicts[at];
      if (editOf(edit.table, edit.key) === edit && conflict !== edit.conflict) put({ ...edit, conflict });
    }
  });
  const count = conflicts.filter(Boolean).length;
  if (count > 0) throw new Error(`Nothing was saved, because somebody has changed ${counted(count, "row")} meanwhile.`);
  const ignored = ignoredIn(results).map(rowNameOf).join(", ");
  if (ignored !== "")
    throw new Error(
      `Nothing was saved, because the change of ${ignored} had no effect. A trigger, a constraint or another edit may prevent it.`,
    );
}

/** Forgets an edit that is saved. What the user has changed meanwhile now builds on it. */
function settle(saved: Edit): void {
  const now = editOf(saved.table, saved.key);
  if (now === undefined) return;
  const values = new Map([...now.values].filter(([name, value]) => !isSame(saved.values.get(name), value)));
  const isLeft = saved.kind === "update" && (now.kind === "delete" || values.size > 0);
  if (isLeft) put({ ...withSeen(now, tableOf(now), saved.values), values });
  else drop(now);
}

let isAskedAgain = false;

/** Sends all edits in one transaction. Saving again never overwrites a conflict. */
export async function save(): Promise<void> {
  const sent = [...edits.peek().values()];
  isAskedAgain = isSaving.peek();
  if (sent.length === 0 || isSaving.peek()) return;
  isSaving.value = true;
  saveError.value = null;
  try {
    await write(sent);
    await Promise.allSettled([...afterSave].map((reload) => reload(sent.some(({ kind }) => kind !== "update"))));
    for (const edit of sent) settle(edit);
    touch(sent.map(({ table }) => table.name));
    notify(`${sent.every(({ kind }) => kind === "delete") ? "Deleted" : "Saved"} ${counted(sent.length, "row")}`);
  } catch (error) {
    saveError.value = messageOf(error);
    isAskedAgain = false;
  }
  isSaving.value = false;
  if (isAskedAgain) await save();
}

/** Saves over the conflicts that the page shows, but not over later changes. Drops the edits of rows that are gone. */
export async function overwrite(): Promise<void> {
  for (const edit of edits.peek().values()) {
    const now = edit.conflict?.now;
    if (now === null) drop(edit);
    else if (now !== undefined) {
      const shown = new Map([...now].map(([name, { value }]) => [name, value]));
      put({ ...edit, shown, seen: Promise.resolve(now), conflict: undefined, overwrites: true });
    }
  }
  await save();
}
