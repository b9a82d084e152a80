import { useSignal } from "@preact/signals";
import type { InputHTMLAttributes, VNode } from "preact";
import { useId, useLayoutEffect, useRef } from "preact/hooks";
import { literal, quoted, type Row, textOf } from "../../core/tabular/writing/mod.ts";
import { readRows } from "../client/statements.ts";
import { lineOf } from "../parts/wording.ts";
import { contains } from "../sql/quoting.ts";
import { labelColumn, type Reference } from "../sql/table.ts";
import { tableNamed } from "../state/schema.ts";
import { labelSql } from "./labels.ts";

interface Props {
  readonly text: string;
  readonly reference: Reference | null;
  readonly onText: (text: string) => void;
  /** Gets the keys that the list of suggestions has not used up. */
  readonly onKey?: (event: KeyboardEvent) => void;
  readonly onPick?: () => void;
  readonly onLeave?: () => void;
  readonly attributes: Pick<
    InputHTMLAttributes<HTMLInputElement>,
    "class" | "id" | "placeholder" | "readOnly" | "aria-label"
  >;
}

const suggestionsMax = 8;
const listPx = 30 * suggestionsMax + 12;

/** Returns the query for the keys and names of the rows that fit a text. The row with exactly this key comes first. */
function searchSql({ table, column }: Reference, text: string): string {
  const parent = tableNamed(table);
  const label = (parent && labelColumn(parent))?.name ?? column;
  const select = `SELECT ${quoted(column)}, ${labelSql(table)} FROM ${quoted(table)} parent WHERE ${quoted(column)}`;
  const others = `${select} != ${literal(text)} AND ${contains(label, text)}`;
  return `${select} = ${literal(text)} UNION ALL ${others} LIMIT ${suggestionsMax}`;
}

/** A field for one value. For a foreign key it searches the other table by name. */
export function ValueInput({ text, reference, onText, onKey, onPick, onLeave, attributes }: Props): VNode {
  const id = useId();
  const input = useRef<HTMLInputElement>(null);
  /** Null while the list is closed. */
  const search = useSignal<string | null>(null);
  const found = useSignal<{ readonly search: string; readonly rows: readonly Row[] } | null>(null);
  const chosen = useSignal(-1);

  useLayoutEffect(() => {
    const wanted = search.value;
    if (reference === null || wanted === null) return undefined;
    const controller = new AbortController();
    const show = (rows: readonly Row[]): void => {
      found.value = { search: wanted, rows };
      // Digits mean a key, even that of a missing row.
      chosen.value = /^\d*$/.test(wanted) || rows.length === 0 ? -1 : 0;
    };
    // The key can be typed without suggestions.
    readRows(searchSql(reference, wanted), { signal: controller.signal, timeoutMs: 2000 }).then(show, () => undefined);
    return () => controller.abort();
  }, [search.value]);

  // A field that scrolls out of a grid disappears without an event.
  useLayoutEffect(() => onLeave, []);

  const rows = search.value === null ? [] : (found.value?.rows ?? []);

  function pick([key = null]: Row): void {
    search.value = null;
    onText(textOf(key));
  }

  function onKeyDown(event: KeyboardEvent): void {
    if (event.isComposing) return;
    const step = event.key === "ArrowDown" ? 1 : event.key === "ArrowUp" ? -1 : 0;
    if (step !== 0 && rows.length > 0) {
      chosen.value = Math.max(0, Math.min(rows.length - 1, chosen.peek() + step));
      event.preventDefault();
      return;
    }
    const row = found.peek()?.search === search.peek() ? rows[chosen.peek()] : undefined;
    if (row !== undefined && (event.key === "Enter" || event.key === "Tab")) pick(row);
    onKey?.(event);
  }

  const box = rows.length > 0 ? input.current?.getBoundingClientRect() : undefined;
  const side =
    box &&
    (box.bottom + listPx > innerHeight ? { bottom: `${innerHeight - box.top + 4}px` } : { top: `${box.bottom + 4}px` });
  const combobox = {
    role: "combobox",
    "aria-expanded": box !== undefined,
    "aria-controls": box && id,
    "aria-activedescendant": box && chosen.value >= 0 ? `${id}-${chosen.value}` : undefined,
  } as const;
  return (
    <>
      <input
        {...attributes}
        {...(reference !== null && combobox)}
        ref={input}
        type="text"
        value={text}
        autocomplete="off"
        spellcheck={false}
        onKeyDown={onKeyDown}
        onFocus={() => {
          if (!attributes.readOnly && onPick !== undefined) search.value = /^\d+$/.test(text) ? "" : text;
        }}
        onInput={({ currentTarget: { value } }) => {
          search.value = value;
          onText(value);
        }}
        onBlur={() => {
          search.value = null;
          onLeave?.();
        }}
      />
      {box && (
        <div
          id={id}
          class="suggestions"
          role="listbox"
          aria-label={`Rows of ${reference?.table}`}
          style={{ ...side, left: `${Math.min(box.left, innerWidth - 268)}px` }}
        >
          {rows.map((row, at) => (
            <div
              key={at}
              id={`${id}-${at}`}
              role="option"
              tabIndex={-1}
              aria-selected={at === chosen.value && found.value?.search === search.value}
              onMouseDown={(event) => {
                event.preventDefault();
                pick(row);
                onPick?.();
              }}
            >
              <span>{lineOf(row[1] ?? row[0] ?? null, 60)}</span>
              {row[1] !== null && <small>{lineOf(row[0] ?? null, 20)}</small>}
            </div>
          ))}
        </div>
      )}
    </>
  );
}
