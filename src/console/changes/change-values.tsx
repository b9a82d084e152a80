import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { isBlob, textOf, type Value } from "../../core/tabular/writing/mod.ts";
import { Button } from "../parts/controls.tsx";
import { counted, lineOf } from "../parts/wording.ts";
import { type Change, changedColumns } from "../sql/changes.ts";
import { tableNamed } from "../state/schema.ts";
import { excerptsOf } from "./excerpts.ts";

const briefly = { columnsMax: 10, lengthMax: 48 };
const fully = { columnsMax: Number.POSITIVE_INFINITY, lengthMax: 100_000 };

interface ValueChangeProps {
  readonly was: Value;
  readonly now: Value;
  readonly lengthMax: number;
}

/** An old and a new value. Of long ones it shows the part in which they differ. */
export function ValueChange({ was, now, lengthMax }: ValueChangeProps): VNode {
  const [old, fresh] = excerptsOf(was, now, lengthMax);
  return (
    <>
      <del>{old}</del> <ins>{fresh}</ins>
    </>
  );
}

interface Props {
  readonly change: Change;
  /** Whether a button shows the columns and characters that are left out. */
  readonly isExpandable?: boolean;
}

const isLong = (value: Value = null): boolean => !isBlob(value) && textOf(value).length > briefly.lengthMax;

/** The values of an added or deleted row, or the old and new ones of a changed row. */
export function ChangeValues({ change, isExpandable = false }: Props): VNode {
  const { op, before, after = before ?? {}, sql = "" } = change;
  const expanded = useSignal<Change | null>(null);
  const { columnsMax, lengthMax } = expanded.value === change ? fully : briefly;
  if (op === "SCHEMA") return <code class="values">{lineOf(sql.replace(/\s+/g, " "), 400)}</code>;
  const table = tableNamed(change.table);
  const columns = table?.columns.map(({ name }) => name) ?? [];
  const given =
    op === "UPDATE"
      ? changedColumns(change)
      : Object.keys(after).filter((name) => name !== table?.rowid && after[name] !== null);
  const names = given.toSorted((a, b) => columns.indexOf(a) - columns.indexOf(b));
  const hiddenCount = Math.max(0, names.length - columnsMax);
  const isCut = hiddenCount > 0 || names.some((name) => isLong(before?.[name]) || isLong(after[name]));
  return (
    <span class="values">
      {names.length === 0 && op === "UPDATE" && <small>the same values</small>}
      {names.slice(0, columnsMax).map((name) => (
        <span key={name}>
          <small>{name}</small>{" "}
          {op === "UPDATE" ? (
            <ValueChange was={before?.[name] ?? null} now={after[name] ?? null} lengthMax={lengthMax} />
          ) : (
            lineOf(after[name] ?? null, lengthMax)
          )}{" "}
        </span>
      ))}
      {hiddenCount > 0 && <small>and {counted(hiddenCount, "more column")} </small>}
      {isExpandable && isCut && expanded.value !== change && (
        <Button
          kind="link"
          onClick={() => {
            expanded.value = change;
          }}
        >
          Show all
        </Button>
      )}
    </span>
  );
}
