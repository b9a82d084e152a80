import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { useEffect } from "preact/hooks";
import { cutBytes, type Row, type Value } from "../../core/tabular/writing/mod.ts";
import { readRows } from "../client/statements.ts";
import { Button } from "../parts/controls.tsx";
import { Panel } from "../parts/panel.tsx";
import { lineOf } from "../parts/wording.ts";
import { labelColumn, selectFrom, type Table } from "../sql/table.ts";
import { complain } from "../state/notice.ts";
import { deleteRow, dropEdit, editOf, setValue, shownValue } from "./edits.ts";
import { Field, fieldBytesMax } from "./field.tsx";
import { loadLabels } from "./labels.ts";
import { Lately, Referrers } from "./row-links.tsx";
import { isEditable } from "./table-grid.tsx";

interface Props {
  readonly table: Table;
  /** The row's condition, or the name of a new row. Null: the row has no key. */
  readonly rowKey: string | null;
  /** The row as the grid has it, with cut values. Null for a new row. */
  readonly row: Row | null;
  /** Query for the row, if it has no key. */
  readonly sql?: string;
  readonly close: () => void;
}

/** Returns the row with its long values whole, once they are loaded. */
function useWholeRow({ table, rowKey, row, sql }: Props): Row {
  const loaded = useSignal<{ readonly of: string; readonly row: Row } | null>(null);
  const version = row?.some((value) => cutBytes(value) !== null) ? JSON.stringify(row) : null;
  useEffect(() => {
    if (version === null) return undefined;
    const controller = new AbortController();
    const query = rowKey === null ? (sql ?? "") : `${selectFrom(table)} WHERE ${rowKey}`;
    readRows(query, { valueBytesMax: fieldBytesMax, signal: controller.signal }).then(([whole]) => {
      if (whole !== undefined) loaded.value = { of: version, row: whole };
    }, complain);
    return () => controller.abort();
  }, [version]);
  return loaded.value !== null && loaded.value.of === version ? loaded.value.row : (row ?? []);
}

/** One row as a form. */
export function RowPanel(props: Props): VNode {
  const { table, rowKey, close } = props;
  const isNew = props.row === null;
  const row = useWholeRow(props);
  const edit = editOf(table, rowKey);
  const key = isEditable(table) && edit?.kind !== "delete" ? rowKey : null;
  const label = row[table.columns.findIndex(({ name }) => name === labelColumn(table)?.name)] ?? null;

  function set(column: number, value: Value | undefined): void {
    if (key !== null) setValue(table, key, row, column, value);
    void loadLabels(table, [table.columns.map((_, at) => (at === column ? (value ?? null) : null))]);
  }

  function leave(): void {
    if (edit?.kind === "insert" && edit.values.size === 0) dropEdit(edit);
    close();
  }

  return (
    <Panel
      title={isNew ? "New row" : lineOf(label ?? `${table.name} ${rowKey?.replace(/^\w+ = (\d+)$/, "$1") ?? ""}`, 80)}
      first={isNew ? "input:not([placeholder=automatic])" : "h2"}
      close={leave}
    >
      {table.columns.map((column, at) => (
        <Field
          key={`${at} ${rowKey}`}
          {...{ column, isNew }}
          value={isNew ? edit?.values.get(at) : shownValue(edit, row, at)}
          isPending={edit?.values.has(at) ?? false}
          set={key === null || column.isGenerated ? null : (value) => set(at, value)}
        />
      ))}
      {!isNew && rowKey !== null && <Lately table={table} rowKey={rowKey} />}
      {!isNew && <Referrers table={table} row={row} />}
      {!isNew && key !== null && (
        <Button class="last bad" onClick={() => deleteRow(table, row)}>
          Delete this row…
        </Button>
      )}
    </Panel>
  );
}
