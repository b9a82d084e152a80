import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import type { Row } from "../../core/tabular/writing/mod.ts";
import type { Result } from "../client/statements.ts";
import { decimalsOf } from "../grid/layout.ts";
import { Button, Empty } from "../parts/controls.tsx";
import { Plot } from "../parts/plot.tsx";
import { counted, lineOf } from "../parts/wording.ts";
import { labelling, measuresOf, numberOf, placesOf, ticksFor } from "./series.ts";

const barsMax = 200;

interface Props {
  readonly rows: readonly Row[];
  readonly measure: number;
  readonly label: string;
}

/** Returns a function that writes the number of a row, with as many decimals as the others. */
function formatOf({ rows, measure }: Props): (row: Row | undefined) => string {
  const isSmall = rows.every((row) => !(Math.abs(numberOf(row[measure])) >= 1));
  const labelOf = labelling(
    Math.min(isSmall ? 6 : 2, Math.max(...rows.map((row) => decimalsOf(row[measure] ?? null)))),
  );
  return (row) => labelOf(row?.[measure]);
}

function Bars(props: Props): VNode {
  const rows = props.rows.slice(0, barsMax);
  const values = rows.map((row) => numberOf(row[props.measure]));
  // A round end stays in place, so the longest bar grows, too.
  const ticks = ticksFor(values.map((value) => value || 0));
  const low = ticks[0] ?? 0;
  const high = ticks.at(-1) ?? 1;
  const share = (value: number): string => `${(100 * value) / (high - low)}%`;
  const format = formatOf(props);
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: keys scroll it.
    <ol class="bars" aria-label={props.label} tabIndex={0}>
      {rows.map(([name = null], at) => {
        const value = values[at] ?? 0;
        return (
          <li key={at}>
            <span>{lineOf(name, 80)}</span>{" "}
            <div>
              {!Number.isNaN(value) && (
                <i style={{ marginLeft: share(Math.min(0, value) - low), width: share(Math.abs(value)) }} />
              )}
              <b>{format(rows[at])}</b>
            </div>
          </li>
        );
      })}
      {props.rows.length > barsMax && <li class="quiet">and {counted(props.rows.length - barsMax, "other")}</li>}
    </ol>
  );
}

function Line(props: Props & { readonly places: readonly number[] }): VNode {
  const points = props.rows
    .map((row, at) => ({
      name: lineOf(row[0] ?? null, 24),
      place: props.places[at] ?? 0,
      value: numberOf(row[props.measure]),
      row,
    }))
    .filter(({ value }) => !Number.isNaN(value))
    .sort((a, b) => a.place - b.place);
  const format = formatOf(props);
  return <Plot label={props.label} pieces={[points]} axis={points} format={(_, { row }) => format(row)} />;
}

/** One column of numbers over the first column: bars for names, and a line for times and ordered numbers. */
export function Chart({ result: { columns = [], values: rows = [] } }: { readonly result: Result }): VNode {
  const picked = useSignal(-1);
  const measures = measuresOf(rows);
  const measure = measures.includes(picked.value) ? picked.value : measures.at(-1);
  if (measure === undefined)
    return (
      <Empty>
        <p>A chart needs rows with a name or a time in the first column, and a number in another one.</p>
      </Empty>
    );
  const props = { rows, measure, label: `${columns[measure]} by ${columns[0]}` };
  const places = placesOf(rows);
  return (
    <div class="chart">
      <p class="legend">
        {measures.map((column) => (
          <Button
            key={column}
            kind="text"
            isPressed={column === measure}
            onClick={() => {
              picked.value = column;
            }}
          >
            {columns[column]}
          </Button>
        ))}
        <span>by {columns[0]}</span>
      </p>
      {places === null ? <Bars {...props} /> : <Line {...props} places={places} />}
    </div>
  );
}
