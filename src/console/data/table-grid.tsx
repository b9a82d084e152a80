import { useSignal } from "@preact/signals";
import type { RefObject, VNode } from "preact";
import { useLayoutEffect, useMemo, useRef } from "preact/hooks";
import { cutBytes, isBlob, type Row, textOf, type Value } from "../../core/tabular/writing/mod.ts";
import { may } from "../client/session.ts";
import { CellValue } from "../grid/cell-value.tsx";
import type { Cursor, Place } from "../grid/cursor.ts";
import { type Cell, Grid } from "../grid/grid.tsx";
import type { Sorting } from "../grid/head.tsx";
import { type GridColumn, layOut, useColumns } from "../grid/layout.ts";
import { hasModifier, isShortcut } from "../parts/controls.tsx";
import { lineOf } from "../parts/wording.ts";
import { keyOf, type Table } from "../sql/table.ts";
import { typedValue } from "../sql/values.ts";
import { go } from "../state/address.ts";
import { complain } from "../state/notice.ts";
import { editedValues, editOf, edits, setValue, shownValue } from "./edits.ts";
import { loadLabels } from "./labels.ts";
import { paste } from "./paste.ts";
import { labelText, ReferenceValue, rowsLink } from "./reference-value.tsx";
import type { RowWindow } from "./row-window.ts";
import { ValueInput } from "./value-input.tsx";

interface Props {
  readonly window: RowWindow;
  readonly cursor: Cursor;
  readonly box: RefObject<HTMLDivElement | null>;
  readonly sorting: Sorting;
  /** Opens the panel for the row at the cursor. */
  readonly openRow: () => void;
}

/** The open editor of a cell. */
interface Draft {
  readonly place: Place;
  readonly key: string;
  readonly row: Row;
  readonly text: string;
  readonly isChanged: boolean;
}

const doubleClickMs = 600;

export const isEditable = ({ type }: Table): boolean => type !== "view" && may("execute");

/** Returns whether a value needs more than a field of one line. */
const needsPanel = (value: Value): boolean => isBlob(value) || cutBytes(value) !== null || /[\r\n]/.test(textOf(value));

const columnsOf = (table: Table, rows: readonly Row[]): readonly GridColumn[] =>
  table.columns.map(({ name, reference }, at) => {
    const values = rows.map((row) => row[at] ?? null);
    return layOut(name, values, reference && values.map((key) => `${labelText(reference, key)}  ${lineOf(key, 60)}`));
  });

/** The rows of a table, with cells that can be edited. */
export function TableGrid({ window, cursor, box, sorting, openRow }: Props): VNode {
  const { table } = window;
  const draft = useSignal<Draft | null>(null);
  const release = useRef<number | undefined>(undefined);
  const rows = window.rows.value;
  const newest = useMemo(() => [...rows.values()].slice(-200), [rows]);
  const edited = useMemo(() => editedValues(table), [table, edits.value]);
  const columns = useColumns(window, newest, () => columnsOf(table, newest), edited);

  useLayoutEffect(() => {
    const input = box.current?.querySelector("input");
    input?.focus({ preventScroll: true });
    if (!draft.peek()?.isChanged) input?.select();
  }, [draft.value?.place]);

  /** Keeps rows from moving away between the two clicks of a double click. */
  function holdBriefly(): void {
    window.hold(true);
    clearTimeout(release.current);
    release.current = setTimeout(() => window.hold(draft.peek() !== null), doubleClickMs);
  }

  function begin(place: Place, typed: string | null): void {
    const [row, key] = [window.rows.peek().get(place.row), window.keyAt(place.row)];
    if (row === undefined) return;
    const value = shownValue(editOf(table, key), row, place.column);
    const isFixed = key === null || !isEditable(table) || table.columns[place.column]?.isGenerated;
    if (isFixed || needsPanel(value)) openRow();
    else {
      window.hold(true);
      cursor.moveTo(place);
      draft.value = { place, key, row, text: typed ?? textOf(value), isChanged: typed !== null };
    }
  }

  function end(isKept: boolean, step?: Place): void {
    const ended = draft.peek();
    if (ended === null) return;
    const { place, key, row, text, isChanged } = ended;
    draft.value = null;
    if (isKept && isChanged) {
      const value = typedValue(text, table.columns[place.column]?.type ?? "", row[place.column] ?? null);
      setValue(table, key, row, place.column, value);
      void loadLabels(table, [row.map((_, at) => (at === place.column ? value : null))]);
    }
    if (step !== undefined) {
      box.current?.focus({ preventScroll: true });
      const within = (index: number, count: number): number => Math.max(0, Math.min(count - 1, index));
      cursor.moveTo({
        row: within(place.row + step.row, window.height),
        column: within(place.column + step.column, columns.length),
      });
      cursor.steps.value++;
    }
    window.hold(false);
  }

  function onEditorKey(event: KeyboardEvent): void {
    const step = event.shiftKey ? -1 : 1;
    // The page's own handler saves after this one.
    if (isShortcut(event, "S")) end(true, { row: 0, column: 0 });
    if (event.key === "Escape") end(false, { row: 0, column: 0 });
    else if (event.key === "Enter") end(true, { row: step, column: 0 });
    else if (event.key === "Tab") end(true, { row: 0, column: step });
    else return;
    event.preventDefault();
    event.stopPropagation();
  }

  function setNull(): void {
    for (const place of isEditable(table) ? cursor.rows : []) {
      const [row, key] = [window.rows.peek().get(place), window.keyAt(place)];
      if (row !== undefined && key !== null)
        for (const column of cursor.columns) setValue(table, key, row, column, null);
    }
  }

  function onKey(event: KeyboardEvent, place: Place): boolean {
    const { key } = event;
    if (hasModifier(event)) {
      const reference = table.columns[place.column]?.reference ?? null;
      const value = window.rows.peek().get(place.row)?.[place.column] ?? null;
      if (key !== "Enter" || reference === null || value === null) return false;
      go(rowsLink(reference, value));
    } else if (key === "Enter" || key === "F2") begin(place, null);
    else if (key === "Delete" || key === "Backspace") setNull();
    else if ([...key].length === 1 && key !== "/" && isEditable(table)) begin(place, key);
    else return false;
    return true;
  }

  function editor({ text, place }: Draft): VNode {
    const column = table.columns[place.column];
    return (
      <ValueInput
        text={text}
        reference={column?.reference ?? null}
        attributes={{ class: "cell-editor", "aria-label": column?.name }}
        onText={(typed) => {
          const old = draft.peek();
          draft.value = old && { ...old, text: typed, isChanged: true };
        }}
        onKey={onEditorKey}
        onPick={() => end(true, { row: 0, column: 0 })}
        onLeave={() => draft.peek()?.place === place && end(true)}
      />
    );
  }

  const keys = new Map<Row, string | null>();
  function cellOf(row: Row, { row: place, column }: Place): Cell {
    const open = draft.value;
    if (open?.place.row === place && open.place.column === column) return { content: editor(open), class: "editing" };
    if (!keys.has(row)) keys.set(row, keyOf(table, row));
    const key = keys.get(row) ?? null;
    const edit = editOf(table, key);
    const value = shownValue(edit, row, column);
    const reference = table.columns[column]?.reference ?? null;
    const pending = edit?.kind === "delete" ? "deleted" : edit?.values.has(column) ? "pending" : null;
    return {
      content:
        reference === null ? (
          <CellValue value={value} decimals={columns[column]?.decimals ?? 0} />
        ) : (
          <ReferenceValue reference={reference} value={value} />
        ),
      class: pending ?? window.marks.classOf(key ?? String(place), column),
    };
  }

  return (
    <Grid
      label={`Rows of ${table.name}`}
      {...{ box, columns, cursor, sorting, cellOf, onKey }}
      count={window.height}
      rowAt={(place) => rows.get(place)}
      onRows={window.show}
      onPaste={(cells) => isEditable(table) && paste(window, cursor, cells).catch(complain)}
      onTouch={holdBriefly}
      onDoubleClick={(place) => begin(place, null)}
      onOpen={openRow}
    />
  );
}
