import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { useEffect, useLayoutEffect, useMemo, useRef } from "preact/hooks";
import { withLater } from "../frame/later.ts";
import { Cursor } from "../grid/cursor.ts";
import { useAction } from "../parts/action.ts";
import { Button, Choice, Fault, LiveSwitch } from "../parts/controls.tsx";
import { isTelephone } from "../parts/hooks.ts";
import { counted, grouped } from "../parts/wording.ts";
import type { Table } from "../sql/table.ts";
import { address, go, type Parameters, queryLink, tableLink } from "../state/address.ts";
import { counts } from "../state/counts.ts";
import { afterSave, deleteRow, newKey, newRow } from "./edits.ts";
import { Structure } from "./later-panels.tsx";
import { useWindow } from "./open-window.ts";
import type { RowWindow } from "./row-window.ts";
import { isEditable } from "./table-grid.tsx";
import { TableRows } from "./table-rows.tsx";

/** The number of rows. If it is not exact, a button counts them without a time limit. */
function Count({ window, isFiltered }: { readonly window: RowWindow; readonly isFiltered: boolean }): VNode {
  const { rows, is } = window.total.value;
  const all = counts.value.get(window.table.name);
  const counting = useAction();
  if (is === "exact")
    return (
      <span class="count">
        {isFiltered && all?.isExact && all.rows >= rows
          ? `${grouped(rows)} of ${counted(all.rows, "row")}`
          : counted(rows, "row")}
      </span>
    );
  return (
    <span class="count">
      {is} {counted(rows, "row")}{" "}
      <Button kind="link" class="late" isBusy={counting.isBusy} onClick={() => counting.start(() => window.count())}>
        {counting.isBusy ? "Counting…" : "Count"}
      </Button>
    </span>
  );
}

const typingMs = 250;

/** A table or a view, with the filter and the order of the address. */
export function TableView({ table }: { readonly table: Table }): VNode {
  const { filter = "", sort, desc, structure } = address.value.parameters;
  const sorted = table.columns.findIndex(({ name }) => name === sort);
  const order = sort !== undefined && sorted >= 0 ? { column: sort, isDescending: desc !== undefined } : null;
  const { window, fault, isLoading } = useWindow(table, filter, order);
  const cursor = useMemo(() => new Cursor(), []);
  const box = useRef<HTMLDivElement>(null);
  const isLive = useSignal(true);
  /** Text in the filter's field that is not in the address yet. */
  const typed = useSignal<string | null>(null);
  const change = (parameters: Parameters, how?: "replace"): void =>
    go(tableLink(table.name, { ...address.peek().parameters, ...parameters }), how);

  function applyFilter(): void {
    if (typed.peek() !== null)
      change({ filter: typed.peek() || undefined, structure: undefined }, filter === "" ? undefined : "replace");
    typed.value = null;
  }

  useEffect(() => {
    const timer = setTimeout(applyFilter, typingMs);
    return () => clearTimeout(timer);
  }, [typed.value]);

  useLayoutEffect(() => window?.setLive(isLive.value && structure === undefined), [window, isLive.value, structure]);

  useLayoutEffect(() => {
    if (window === null) return undefined;
    const place = cursor.place.peek();
    cursor.moveTo(place && { ...place, row: Math.min(0, place.row) });
    box.current?.scrollTo({ top: 0 });
    const isFree = document.activeElement === document.body || document.activeElement?.matches("main, nav a");
    if (isFree && !isTelephone()) box.current?.focus();
    const reload = (mayHaveMoved: boolean): Promise<void> => window.reload(mayHaveMoved);
    afterSave.add(reload);
    return () => void afterSave.delete(reload);
  }, [window]);

  function sortBy(column: number): void {
    const isLast = column === sorted && desc !== undefined;
    change({
      sort: isLast ? undefined : table.columns[column]?.name,
      desc: column === sorted && !isLast ? "" : undefined,
    });
  }

  const selected =
    cursor.anchor.value === null
      ? []
      : cursor.rows.flatMap((place) => (window?.keyAt(place) ? [window.rows.value.get(place) ?? []] : []));
  const sql = window?.queries.plain ?? "";
  const exportAs = (format: "csv" | "lossless.csv"): void =>
    withLater(({ exportQuery }) => exportQuery(table.name, format, sql));
  return (
    <div class={isLoading ? "page waiting" : "page"}>
      <header class="bar">
        <h1>{table.name}</h1>
        {window ? (
          <Count window={window} isFiltered={filter !== ""} />
        ) : (
          <span class="count late">{isLoading && "Reading…"}</span>
        )}
        <input
          type="search"
          class="filter"
          aria-label="Filter"
          placeholder="Filter by text or SQL"
          spellcheck={false}
          value={typed.value ?? filter}
          onInput={({ currentTarget }) => {
            typed.value = currentTarget.value;
          }}
          onKeyDown={(event) => {
            if (event.key !== "Enter" && event.key !== "ArrowDown") return;
            event.preventDefault();
            applyFilter();
            box.current?.focus();
          }}
        />
        <Choice
          options={["Rows", "Structure"]}
          chosen={structure === undefined ? 0 : 1}
          choose={(at) => change({ structure: at === 0 ? undefined : "" })}
        />
        <Button onClick={() => exportAs("csv")}>Export CSV</Button>
        <Button onClick={() => exportAs("lossless.csv")}>Lossless CSV</Button>
        {isEditable(table) && selected.length > 1 && (
          <Button
            class="bad"
            onClick={() => {
              for (const row of selected) deleteRow(table, row);
              box.current?.focus();
            }}
          >
            Delete {counted(selected.length, "row")}…
          </Button>
        )}
        {isEditable(table) && selected.length <= 1 && (
          <Button
            onClick={() => {
              if (structure !== undefined) change({ structure: undefined });
              newRow.value = { table, key: newKey() };
            }}
          >
            Add row
          </Button>
        )}
      </header>
      {structure === undefined && (
        <div class="query-line">
          <LiveSwitch
            isOn={isLive.value}
            set={(isOn) => {
              isLive.value = isOn;
            }}
          />
          <code>{sql}</code>
          <a class="link" href={queryLink({ sql })}>
            Edit as query
          </a>
        </div>
      )}
      <Fault text={fault ?? window?.fault.value} />
      {structure !== undefined && <Structure table={table} />}
      {structure === undefined && window && (
        <TableRows
          {...{ window, cursor, box }}
          sorting={{ column: sorted, isDescending: desc !== undefined, sortBy }}
          isFiltered={filter !== ""}
        />
      )}
    </div>
  );
}
