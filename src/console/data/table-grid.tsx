import { useSignal } from "@preact/signals";
import type { RefObject, VNode } from "preact";
import { useLayoutEffect, useMemo, useRef } from "preact/hooks";
import { cutBytes, isBlob, type Row, textOf, type Value } from "../../core/tabular/writing/mod.ts";
import { actionsOn, may } from "../client/session.ts";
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
import {
  type Edit,
  editedValues,
  editOf,
  edits,
  isOvertaken,
  isSaving,
  pendingValue,
  setValue,
  shownValue,
} from "./edits.ts";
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

interface Draft {
  readonly place: Place;
  /** The table as it was when the editor opened. `place` and `row` follow its columns. */
  readonly table: Table;
  readonly key: string;
  /** The row with the value that the cell showed when the editor opened. */
  readonly row: Row;
  readonly text: string;
  readonly isChanged: boolean;
}

type CellEditor = readonly [
  openEditor: (place: Place, typed: string | null) => void,
  editorAt: (rowIndex: number, column: number) => VNode | null,
  holdBriefly: () => void,
];

const doubleClickMs = 600;
const stay: Place = { row: 0, column: 0 };

export const isEditable = ({ type, name }: Table): boolean =>
  type !== "view" && may("execute") && (actionsOn(name)?.some((action) => action !== "read") ?? true);

/** Returns whether a value needs more than a field of one line. */
const needsPanel = (value: Value): boolean => isBlob(value) || cutBytes(value) !== null || /[\r\n]/.test(textOf(value));

const columnsOf = (table: Table, rows: readonly Row[]): readonly GridColumn[] =>
  table.columns.map(({ name, reference }, at) => {
    const values = rows.map((row) => row[at] ?? null);
    return layOut(name, values, reference && values.map((key) => `${labelText(reference, key)}  ${lineOf(key, 60)}`));
  });

/**
 * Edits one cell at a time. A value is a draft while the editor is open, then a pending edit (`edits.ts`), and is stored only on "Save".
 * The window holds its rows still while the row at the cursor has a draft or new values, so that no key goes to another row.
 */
function useCellEditor({ window, cursor, box, openRow }: Props, columnCount: number): CellEditor {
  const { table } = window;
  const draft = useSignal<Draft | null>(null);
  const releaseTimer = useRef<number | undefined>(undefined);
  const isJustClicked = useSignal(false);
  const isRowEdited = editOf(table, window.keyAt(cursor.place.value?.row ?? -1))?.kind === "update";
  const isHeld = draft.value !== null || isRowEdited || isJustClicked.value;

  useLayoutEffect(() => window.hold(isHeld), [window, isHeld]);

  useLayoutEffect(() => {
    const controller = new AbortController();
    addEventListener("beforeunload", (event) => draft.peek()?.isChanged && event.preventDefault(), controller);
    return () => controller.abort();
  }, []);

  useLayoutEffect(() => {
    const input = box.current?.querySelector("input");
    input?.focus({ preventScroll: true });
    if (!draft.peek()?.isChanged) input?.select();
  }, [draft.value?.place]);

  /** Keeps rows from moving away between the two clicks of a double click. */
  function holdBriefly(): void {
    isJustClicked.value = true;
    clearTimeout(releaseTimer.current);
    releaseTimer.current = setTimeout(() => {
      isJustClicked.value = false;
    }, doubleClickMs);
  }

  function openEditor(place: Place, typed: string | null): void {
    const [row, rowKey] = [window.rows.peek().get(place.row), window.keyAt(place.row)];
    if (row === undefined) return;
    const edit = editOf(table, rowKey);
    const value = shownValue(edit, table, row, place.column);
    const isReadOnly = rowKey === null || !isEditable(table) || table.columns[place.column]?.isGenerated;
    if (isReadOnly || edit?.kind === "delete" || needsPanel(value)) openRow();
    else {
      cursor.moveTo(place);
      const text = typed ?? textOf(value);
      draft.value = { place, table, key: rowKey, row: row.with(place.column, value), text, isChanged: typed !== null };
    }
  }

  /** Turns a draft into a pending edit. The user has seen the row's other cells change meanwhile, but not the one under the editor. */
  function keep({ place, table: edited, key, row, text }: Draft): void {
    const old = row[place.column] ?? null;
    const current = edited === table && window.keyAt(place.row) === key ? window.rows.peek().get(place.row) : undefined;
    const value = typedValue(text, edited.columns[place.column]?.type ?? "", old);
    setValue(edited, key, current?.with(place.column, old) ?? row, place.column, value);
    void loadLabels(edited, [row.map((_, at) => (at === place.column ? value : null))]);
  }

  function closeEditor(isKept: boolean, cursorStep?: Place): void {
    const closing = draft.peek();
    if (closing === null) return;
    const { place } = closing;
    draft.value = null;
    if (isKept && closing.isChanged) keep(closing);
    if (cursorStep !== undefined) {
      box.current?.focus({ preventScroll: true });
      const within = (index: number, count: number): number => Math.max(0, Math.min(count - 1, index));
      const column = within(place.column + cursorStep.column, columnCount);
      cursor.moveTo({ row: within(place.row + cursorStep.row, window.height), column });
      cursor.steps.value++;
    }
  }

  function onEditorKey(event: KeyboardEvent): void {
    const step = event.shiftKey ? -1 : 1;
    // The page's own handler saves after this one.
    if (isShortcut(event, "S")) closeEditor(true, stay);
    if (event.key === "Escape") closeEditor(false, stay);
    else if (event.key === "Enter") closeEditor(true, { row: step, column: 0 });
    else if (event.key === "Tab") closeEditor(true, { row: 0, column: step });
    else return;
    event.preventDefault();
    event.stopPropagation();
  }

  function editorAt(rowIndex: number, columnIndex: number): VNode | null {
    const open = draft.value;
    if (open?.place.row !== rowIndex || open.place.column !== columnIndex) return null;
    const column = open.table.columns[columnIndex];
    return (
      <ValueInput
        text={open.text}
        reference={column?.reference ?? null}
        attributes={{ class: "cell-editor", "aria-label": column?.name }}
        onText={(typed) => {
          const old = draft.peek();
          draft.value = old && { ...old, text: typed, isChanged: true };
        }}
        onKey={onEditorKey}
        onPick={() => closeEditor(true, stay)}
        onLeave={() => draft.peek()?.place === open.place && closeEditor(true)}
      />
    );
  }

  return [openEditor, editorAt, holdBriefly];
}

/** Returns the classes of a cell in an edited row, or "". */
function editClassOf(edit: Edit | undefined, table: Table, row: Row, column: number): string {
  const own = edit?.kind === "delete" ? "deleted" : pendingValue(edit, table, column) === undefined ? "" : "pending";
  // The page's own save changes the stored values, too.
  return !isSaving.value && isOvertaken(edit, table, row, column) ? `${own} overtaken` : own;
}

/** The rows of a table, with cells that can be edited. */
export function TableGrid(props: Props): VNode {
  const { window, cursor, box, sorting, openRow } = props;
  const [table, rows] = [window.table, window.rows.value];
  const newest = useMemo(() => [...rows.values()].slice(-200), [rows]);
  const edited = useMemo(() => editedValues(table), [table, edits.value]);
  const columns = useColumns(window, newest, () => columnsOf(table, newest), edited);
  const [openEditor, editorAt, holdBriefly] = useCellEditor(props, columns.length);

  function setSelectionToNull(): void {
    for (const rowIndex of isEditable(table) ? cursor.rows : []) {
      const [row, rowKey] = [window.rows.peek().get(rowIndex), window.keyAt(rowIndex)];
      if (row !== undefined && rowKey !== null)
        for (const column of cursor.columns) setValue(table, rowKey, row, column, null);
    }
  }

  function onKey(event: KeyboardEvent, place: Place): boolean {
    const { key } = event;
    if (hasModifier(event)) {
      const reference = table.columns[place.column]?.reference ?? null;
      const value = window.rows.peek().get(place.row)?.[place.column] ?? null;
      if (key !== "Enter" || reference === null || value === null) return false;
      go(rowsLink(reference, value));
    } else if (key === "Enter" || key === "F2") openEditor(place, null);
    else if (key === "Delete" || key === "Backspace") setSelectionToNull();
    else if ([...key].length === 1 && key !== "/" && isEditable(table)) openEditor(place, key);
    else return false;
    return true;
  }

  const rowKeys = new Map<Row, string | null>();
  function cellOf(row: Row, { row: rowIndex, column }: Place): Cell {
    const editor = editorAt(rowIndex, column);
    if (editor !== null) return { content: editor, class: "editing" };
    if (!rowKeys.has(row)) rowKeys.set(row, keyOf(table, row));
    const rowKey = rowKeys.get(row) ?? null;
    const edit = editOf(table, rowKey);
    const value = shownValue(edit, table, row, column);
    const [reference, decimals] = [table.columns[column]?.reference, columns[column]?.decimals ?? 0];
    const content = reference ? <ReferenceValue {...{ reference, value }} /> : <CellValue {...{ value, decimals }} />;
    const look = editClassOf(edit, table, row, column);
    return { content, class: look || window.marks.classOf(rowKey ?? String(rowIndex), column) };
  }

  return (
    <Grid
      label={`Rows of ${table.name}`}
      {...{ box, columns, cursor, sorting, cellOf, onKey }}
      count={window.height}
      rowAt={(rowIndex) => rows.get(rowIndex)}
      onRows={window.show}
      onPaste={(cells) => isEditable(table) && paste(window, cursor, cells).catch(complain)}
      onTouch={holdBriefly}
      onDoubleClick={(place) => openEditor(place, null)}
      onOpen={openRow}
    />
  );
}
