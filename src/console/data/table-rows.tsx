import { useSignal } from "@preact/signals";
import type { RefObject, VNode } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import type { Row } from "../../core/tabular/writing/mod.ts";
import type { Cursor } from "../grid/cursor.ts";
import type { Sorting } from "../grid/head.tsx";
import type { Table } from "../sql/table.ts";
import { newRow } from "./edits.ts";
import { RowPanel } from "./later-panels.tsx";
import type { RowWindow } from "./row-window.ts";
import { TableGrid } from "./table-grid.tsx";

interface Props {
  readonly window: RowWindow;
  readonly cursor: Cursor;
  readonly box: RefObject<HTMLDivElement | null>;
  readonly sorting: Sorting;
  readonly isFiltered: boolean;
}

/** The row that the panel shows. */
interface Shown {
  readonly table: Table;
  readonly row: Row;
  readonly rowKey: string | null;
  readonly sql: string;
}

function closeNew(): void {
  newRow.value = null;
}

/** Keeps the cursor on its row when rows come and go above it. */
function useCursorOnRow(window: RowWindow, cursor: Cursor): void {
  useLayoutEffect(() => {
    let key: string | null = null;
    const note = (): void => {
      key = window.keyAt(cursor.place.peek()?.row ?? -1);
    };
    const stopNoting = cursor.place.subscribe(note);
    const stopMoving = window.rows.subscribe((rows) => {
      const [place, anchor] = [cursor.place.peek(), cursor.anchor.peek()];
      const row =
        key === null || window.keyAt(place?.row ?? -1) === key
          ? undefined
          : rows.keys().find((at) => window.keyAt(at) === key);
      if (place === null || row === undefined || !cursor.isChosen) return note();
      cursor.anchor.value = anchor && { ...anchor, row: anchor.row + row - place.row };
      cursor.place.value = { ...place, row };
    });
    return () => {
      stopNoting();
      stopMoving();
    };
  }, [window, cursor]);
}

/** The grid of a table, and beside it the panel for the row at the cursor or for a new row. */
export function TableRows({ window, cursor, box, sorting, isFiltered }: Props): VNode {
  const { table } = window;
  const isOpen = useSignal(false);
  useCursorOnRow(window, cursor);
  useLayoutEffect(() => () => void (newRow.peek()?.table.name === table.name && closeNew()), [table.name]);
  const place = cursor.place.value?.row ?? -1;
  const row = window.rows.value.get(place);
  // The panel keeps its row when that scrolls out of the loaded ones, and while somebody types in it.
  const last = useRef<Shown | null>(null);
  const isTypedIn = useSignal(false);
  const isKept = isOpen.value && isTypedIn.value && window.keyAt(place) !== last.current?.rowKey;
  if (!isKept && row !== undefined)
    last.current = { table, row, rowKey: window.keyAt(place), sql: window.queries.page(place, place + 1) };
  else if (!isKept && place >= window.height) last.current = null;

  function setOpen(value: boolean): void {
    isOpen.value = value;
    isTypedIn.value = false;
    closeNew();
  }

  const newKey = newRow.value?.table.name === table.name ? newRow.value.key : null;
  const isNew = newKey !== null;
  return (
    <div
      class="split"
      onFocusIn={({ target }) => {
        isTypedIn.value = target instanceof Element && target.closest(".field") !== null;
      }}
    >
      <TableGrid {...{ window, cursor, box, sorting }} openRow={() => setOpen(true)} />
      {window.height === 0 && (
        <p class="no-rows">{isFiltered ? "No row fits this filter." : "This table has no rows yet."}</p>
      )}
      {isNew && <RowPanel key={newKey} table={table} rowKey={newKey} row={null} close={closeNew} />}
      {!isNew && isOpen.value && last.current && <RowPanel {...last.current} close={() => setOpen(false)} />}
    </div>
  );
}
