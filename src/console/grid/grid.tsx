import { useSignal } from "@preact/signals";
import type { ComponentChildren, RefObject, VNode } from "preact";
import { useId, useLayoutEffect } from "preact/hooks";
import type { Row } from "../../core/tabular/writing/mod.ts";
import { isTelephone, useSize } from "../parts/hooks.ts";
import { copyCells, type Pasted, pastedCells } from "./clipboard.ts";
import { type Cursor, type Place, placeAfter } from "./cursor.ts";
import { Head, type Sorting } from "./head.tsx";
import type { GridColumn } from "./layout.ts";

// Scrolling over more rows than a browser can give room to.

export const [rowPx, headPx] = [30, 34];
/** Browsers limit an element's height, and place things inexactly long before that. */
const bodyPxMax = 6_000_000;

interface Scrolling {
  /** Height of the element that holds the rows. */
  readonly bodyPx: number;
  /** Distance by which each row lies above its true place. */
  readonly shiftPx: number;
  /** The first row on the screen, and the one after the last. */
  readonly rows: readonly [from: number, to: number];
  readonly leftPx: number;
  readonly widthPx: number;
  readonly onScroll: () => void;
  readonly onWheel: (event: WheelEvent) => void;
  /** Scrolls as little as needed to show a row between two horizontal places. */
  readonly reveal: (row: number, fromPx: number, toPx: number) => void;
}

/** Follows the scrolling of `box`. In a long grid its bar covers all rows, while wheel and keys still move row by row. */
function useScrolling(box: RefObject<HTMLElement | null>, count: number): Scrolling {
  const { width, height } = useSize(box);
  const position = useSignal({ topPx: 0, barPx: 0, leftPx: 0 });
  const viewPx = Math.max(rowPx, height - headPx);
  const bodyPx = Math.min(bodyPxMax, count * rowPx);
  const topPxMax = Math.max(0, count * rowPx - viewPx);
  const scale = count * rowPx > bodyPxMax ? topPxMax / (bodyPx - viewPx) : 1;

  function scrollTo(wantedPx: number, leftPx: number): void {
    const topPx = Math.max(0, Math.min(topPxMax, wantedPx));
    box.current?.scrollTo(leftPx, topPx / scale);
    position.value = { topPx, barPx: box.current?.scrollTop ?? 0, leftPx: box.current?.scrollLeft ?? 0 };
  }

  const topPx = Math.min(topPxMax, position.value.topPx);
  const first = Math.floor(topPx / rowPx);
  return {
    bodyPx,
    shiftPx: scale === 1 ? 0 : topPx - position.value.barPx,
    rows: [first, Math.min(count, Math.ceil((topPx + viewPx) / rowPx))],
    leftPx: position.value.leftPx,
    widthPx: width,
    onScroll() {
      const { scrollTop = 0, scrollLeft = 0 } = box.current ?? {};
      const old = position.peek();
      position.value = {
        topPx: scrollTop === old.barPx ? old.topPx : scrollTop * scale,
        barPx: scrollTop,
        leftPx: scrollLeft,
      };
    },
    onWheel(event) {
      if (scale === 1 || event.ctrlKey || event.shiftKey) return;
      event.preventDefault();
      const unitPx = event.deltaMode === 0 ? 1 : rowPx;
      scrollTo(position.peek().topPx + event.deltaY * unitPx, position.peek().leftPx + event.deltaX * unitPx);
    },
    reveal(row, fromPx, toPx) {
      const old = position.peek();
      const wantedPx = row < 0 ? old.topPx : Math.min(row * rowPx, Math.max(old.topPx, (row + 1) * rowPx - viewPx));
      scrollTo(wantedPx, Math.min(fromPx, Math.max(old.leftPx, toPx - width)));
    },
  };
}

export interface Cell {
  readonly content: ComponentChildren;
  readonly class?: string;
}

interface Props {
  readonly label: string;
  readonly box: RefObject<HTMLDivElement | null>;
  readonly columns: readonly GridColumn[];
  readonly count: number;
  readonly cursor: Cursor;
  /** Returns undefined for a row that is not loaded. */
  readonly rowAt: (row: number) => Row | undefined;
  readonly cellOf: (values: Row, place: Place) => Cell;
  readonly sorting?: Sorting;
  readonly onRows?: (from: number, to: number) => void;
  /** Returns whether it has used a key. */
  readonly onKey: (event: KeyboardEvent, place: Place) => boolean;
  readonly onPaste?: (cells: Pasted) => void;
  /** Gets the start of each click. */
  readonly onTouch?: () => void;
  readonly onDoubleClick: (place: Place) => void;
  /** Opens the row at the cursor as a form: after Space, a tap, or a click on "Open". */
  readonly onOpen: () => void;
}

/** Rows and pixels that are drawn beyond the screen's edges. */
const [spareRows, sparePx] = [6, 300];

const numbers = (from: number, to: number): readonly number[] =>
  Array.from({ length: Math.max(0, to - from) }, (_, step) => from + step);

/** A table of any size, of which only the visible cells exist. */
export function Grid(props: Props): VNode {
  const { box, columns, count, cursor, rowAt, sorting } = props;
  const id = useId();
  const dragged = useSignal<ReadonlyMap<string, number>>(new Map());
  const scrolling = useScrolling(box, count);
  const [from, to] = scrolling.rows;
  useLayoutEffect(() => props.onRows?.(from, to), [props.onRows, from, to]);

  // The first column begins at the edge of the page, which is wider than that of a cell.
  const widths = columns.map(({ name, widthPx }, at) => dragged.value.get(name) ?? widthPx + (at === 0 ? 4 : 0));
  const edges = [0];
  for (const width of widths) edges.push((edges.at(-1) ?? 0) + width);
  const edge = (column: number): number => edges[column] ?? 0;
  const shown = numbers(0, columns.length).filter(
    (column) =>
      edge(column + 1) > scrolling.leftPx - sparePx && edge(column) < scrolling.leftPx + scrolling.widthPx + sparePx,
  );
  const tracks = {
    gridTemplateColumns: shown.map((column) => `${widths[column]}px`).join(" "),
    paddingLeft: `${edge(shown[0] ?? 0)}px`,
  };
  const width = `${edge(columns.length)}px`;
  const openerPx = Math.min(edge(columns.length) + 12, scrolling.leftPx + scrolling.widthPx - 56);
  const place = cursor.place.value;
  const selected = { rows: new Set(cursor.rows), columns: new Set(cursor.columns) };
  const drawn = numbers(Math.max(0, from - spareRows), Math.min(count, to + spareRows));
  const isDrawn = place !== null && (place.row < 0 || drawn.includes(place.row)) && shown.includes(place.column);

  function reveal(): void {
    const at = cursor.place.peek();
    if (at !== null) scrolling.reveal(at.row, edge(at.column), edge(at.column + 1));
  }
  useLayoutEffect(reveal, [cursor.steps.value]);

  function moveTo(wanted: Place, isExtending: boolean): void {
    const row = Math.max(sorting === undefined ? 0 : -1, Math.min(count - 1, wanted.row));
    const column = Math.max(0, Math.min(columns.length - 1, wanted.column));
    cursor.moveTo({ row, column }, isExtending);
  }

  function onKeyDown(event: KeyboardEvent): void {
    if (event.target !== box.current || (event.altKey && event.key.length > 1)) return;
    const at = cursor.place.peek() ?? { row: from, column: 0 };
    cursor.isChosen = true;
    const next = placeAfter(event, at, Math.max(1, to - from - 2));
    if (next !== null) moveTo(next, event.shiftKey);
    else if (at.row < 0 && (event.key === "Enter" || event.key === " ")) sorting?.sortBy(at.column);
    else if (event.key === " ") props.onOpen();
    else if (at.row < 0 || !props.onKey(event, at)) return;
    reveal();
    event.preventDefault();
  }

  function onClipboard(event: ClipboardEvent): void {
    const { type, clipboardData } = event;
    if (document.activeElement !== box.current || clipboardData === null) return;
    const rows = cursor.rows.map((row) => cursor.columns.map((column) => rowAt(row)?.[column] ?? null));
    if (type === "paste") props.onPaste?.(pastedCells(clipboardData));
    else if (rows.length > 0) copyCells(clipboardData, rows);
    else return;
    event.preventDefault();
  }

  // Without selected text, a browser sends these events to the document.
  useLayoutEffect(() => {
    const controller = new AbortController();
    for (const type of ["copy", "paste"] as const) document.addEventListener(type, onClipboard, controller);
    return () => controller.abort();
  });

  function cell(row: number, column: number): VNode {
    const values = rowAt(row);
    const { content = null, class: look = "" } =
      values === undefined ? { class: "loading" } : props.cellOf(values, { row, column });
    const isHere = place?.row === row && place.column === column;
    const isOwn = ({ target }: Event): boolean =>
      !(target instanceof Element && target.closest("a, input, .suggestions"));
    return (
      <div
        key={column}
        id={`${id}-${row}-${column}`}
        role="gridcell"
        aria-colindex={column + 1}
        aria-selected={selected.rows.has(row) && selected.columns.has(column)}
        class={`cell ${look}${columns[column]?.isRight ? " right" : ""}${isHere ? " here" : ""}`}
        onMouseDown={(event) => isOwn(event) && cursor.moveTo({ row, column }, event.shiftKey)}
        onMouseEnter={(event) =>
          event.buttons === 1 && document.activeElement === box.current && cursor.moveTo({ row, column }, true)
        }
        onClick={(event) => isOwn(event) && isTelephone() && props.onOpen()}
        onDblClick={(event) => isOwn(event) && props.onDoubleClick({ row, column })}
      >
        {content}
      </div>
    );
  }

  return (
    <div
      ref={box}
      class={cursor.anchor.value === null ? "grid" : "grid several"}
      role="grid"
      tabIndex={0}
      aria-label={props.label}
      aria-rowcount={count + 1}
      aria-colcount={columns.length}
      aria-multiselectable
      aria-activedescendant={isDrawn ? `${id}-${place.row}-${place.column}` : undefined}
      onScroll={scrolling.onScroll}
      onWheel={scrolling.onWheel}
      onPointerDown={() => {
        cursor.isChosen = true;
        props.onTouch?.();
      }}
      onKeyDown={onKeyDown}
      onFocus={() => cursor.place.peek() === null && count > 0 && cursor.moveTo({ row: from, column: shown[0] ?? 0 })}
    >
      <div class="head" role="row" aria-rowindex={1} style={{ ...tracks, width }}>
        {shown.map((index) => {
          const column = columns[index];
          const resize = (widthPx: number): void => {
            dragged.value = new Map(dragged.peek()).set(column?.name ?? "", widthPx);
          };
          const isHere = place?.row === -1 && place.column === index;
          return (
            column && <Head key={index} id={`${id}--1-${index}`} {...{ column, index, isHere, sorting, resize }} />
          );
        })}
      </div>
      <div class="body" role="presentation" style={{ width, height: `${scrolling.bodyPx}px` }}>
        {drawn.map((row) => (
          <div
            key={row}
            class={place?.row === row ? "row here" : "row"}
            role="row"
            aria-rowindex={row + 2}
            style={{ ...tracks, top: `${row * rowPx - scrolling.shiftPx}px` }}
          >
            {shown.map((column) => cell(row, column))}
            <span
              class="opener wide"
              aria-hidden="true"
              style={{ left: `${openerPx}px` }}
              onClick={() => {
                cursor.moveTo({ row, column: place?.column ?? 0 });
                props.onOpen();
              }}
            >
              Open
            </span>
          </div>
        ))}
      </div>
    </div>
  );
}
