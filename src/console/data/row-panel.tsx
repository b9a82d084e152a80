import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { useEffect, useMemo } from "preact/hooks";
import { cutBytes, quoted, type Row, type Value } from "../../core/tabular/writing/mod.ts";
import { ChangeValues } from "../changes/change-values.tsx";
import { type Result, read } from "../client/statements.ts";
import { Button } from "../parts/controls.tsx";
import { Panel } from "../parts/panel.tsx";
import { clockText, grouped, lineOf } from "../parts/wording.ts";
import { keyAfter } from "../sql/changes.ts";
import { equals } from "../sql/quoting.ts";
import { labelColumn, selectFrom, type Table } from "../sql/table.ts";
import { commits } from "../state/commits.ts";
import { touched } from "../state/counts.ts";
import { tables } from "../state/schema.ts";
import {
  addDefaultRow,
  afterSave,
  deleteRow,
  editOf,
  isSaving,
  pendingValue,
  setValue,
  shownValue,
  takeBack,
} from "./edits.ts";
import { Field } from "./field.tsx";
import { loadLabels } from "./labels.ts";
import { rowsLink } from "./reference-value.tsx";
import { RowReader } from "./row-reader.ts";
import { isEditable } from "./table-grid.tsx";

// The parts of the row panel that lead beyond the row's values.

/** The latest changes of a row, with its old values. */
function Lately({ table, rowKey }: { readonly table: Table; readonly rowKey: string }): VNode | null {
  const found = commits.value.flatMap(({ changes, timeMs }) =>
    changes
      .filter((change) => change.op === "UPDATE" && change.table === table.name && keyAfter(table, change) === rowKey)
      .map((change) => ({ change, timeMs }))
      .reverse(),
  );
  if (found.length === 0) return null;
  return (
    <>
      <h3>Lately</h3>
      {found.slice(0, 5).map(({ change, timeMs }, at) => (
        <p key={at} class="lately">
          <time>{clockText(timeMs)}</time>
          <ChangeValues change={change} />
        </p>
      ))}
    </>
  );
}

/** The tables whose foreign keys refer to a row, with the number of such rows. */
function Referrers({ table, row }: { readonly table: Table; readonly row: Row }): VNode | null {
  const links = (tables.value ?? []).flatMap((child) =>
    child.columns.flatMap(({ name, reference }) => {
      const key = row[table.columns.findIndex((column) => column.name === reference?.column)] ?? null;
      return reference?.table === table.name && key !== null && cutBytes(key) === null
        ? [{ table: child.name, column: name, key }]
        : [];
    }),
  );
  const queries = links.map(
    (link) => `SELECT count(*) FROM ${quoted(link.table)} WHERE ${equals(link.column, link.key)}`,
  );
  const results = useSignal<readonly Result[]>([]);
  useEffect(() => {
    const controller = new AbortController();
    const show = (counted: readonly Result[]): void => {
      results.value = counted;
    };
    show([]);
    // The links work without counts.
    read(queries, { timeoutMs: 500, signal: controller.signal }).then(show, () => undefined);
    return () => controller.abort();
  }, [queries.join()]);
  if (links.length === 0) return null;
  return (
    <>
      <h3>Refer to this row</h3>
      {links.map((link, at) => {
        const count = results.value[at]?.values?.[0]?.[0];
        return (
          <a key={at} class="referrer" href={rowsLink(link, link.key)}>
            <span>
              {link.table} <small>{link.column}</small>
            </span>
            {typeof count === "number" && grouped(count)}
          </a>
        );
      })}
    </>
  );
}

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

/**
 * Returns the row as it is stored, once that is loaded. The grid's version is not enough, because it doesn't show changes beyond
 * the start of a long value, and ends when the row leaves the filter.
 */
function useWholeRow({ table, rowKey, row, sql = "" }: Props): Row {
  const isNeeded = row !== null && (rowKey !== null || row.some((value) => cutBytes(value) !== null));
  const query = rowKey === null ? sql : `${selectFrom(table)} WHERE ${rowKey}`;
  const reader = useMemo(() => (isNeeded ? new RowReader(query) : null), [table, query, isNeeded]);
  useEffect(() => {
    if (reader === null) return undefined;
    afterSave.add(reader.read);
    return () => {
      afterSave.delete(reader.read);
      reader.close();
    };
  }, [reader]);
  useEffect(() => void reader?.read(), [reader, JSON.stringify(row), touched.value.get(table.name)]);
  return reader?.row.value ?? row ?? [];
}

/** One row as a form. */
export function RowPanel(props: Props): VNode {
  const { table, rowKey, close } = props;
  const isNew = props.row === null;
  const row = useWholeRow(props);
  const edit = editOf(table, rowKey);
  // A new row has no key yet by which a later edit could find it.
  const isLocked = edit?.kind === "delete" || (edit?.kind === "insert" && isSaving.value);
  const key = isEditable(table) && !isLocked ? rowKey : null;
  const label = row[table.columns.findIndex(({ name }) => name === labelColumn(table)?.name)] ?? null;

  function set(column: number, value: Value | undefined): void {
    if (key !== null) setValue(table, key, isNew ? null : row, column, value);
    void loadLabels(table, [table.columns.map((_, at) => (at === column ? (value ?? null) : null))]);
  }

  return (
    <Panel
      title={isNew ? "New row" : lineOf(label ?? `${table.name} ${rowKey?.replace(/^\w+ = (\d+)$/, "$1") ?? ""}`, 80)}
      first={isNew ? ":is(input, textarea):not([placeholder=automatic])" : "h2"}
      close={close}
    >
      {table.columns.map((column, at) => (
        <Field
          key={`${column.name} ${rowKey}`}
          {...{ column, isNew }}
          value={isNew ? pendingValue(edit, table, at) : shownValue(edit, table, row, at)}
          isPending={edit?.values.has(column.name) ?? false}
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
      {edit?.kind === "delete" && (
        <Button class="last" isBusy={isSaving.value} onClick={() => takeBack(edit)}>
          Keep this row
        </Button>
      )}
      {isNew && key !== null && edit === undefined && (
        <Button class="last" onClick={() => addDefaultRow(table, key)}>
          Use the default values
        </Button>
      )}
    </Panel>
  );
}
