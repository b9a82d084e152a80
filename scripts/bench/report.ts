/** The bench's numbers as a table, beside the numbers to compare them with. */
import type { Result } from "./node.ts";
import { rqliteWith, targetsWith } from "./targets.ts";

/** rqlite's numbers, by the names of the bench's rows. */
type Known = ReturnType<typeof rqliteWith>;

/** A target and its result. */
export interface Verdict {
  readonly sentence: string;
  readonly measured: number;
  readonly goal: number;
  readonly met: boolean;
}

/** Judges the targets whose numbers were all measured in this run. `known` has rqlite's numbers for runs without it. */
export function judge(results: readonly Result[], nodes = 1, known: Known = rqliteWith(nodes)): readonly Verdict[] {
  const values = new Map(results.map(({ name, value }) => [name, value]));
  const besides = new Map(results.flatMap(({ name, beside }) => (beside === undefined ? [] : [[name, beside]])));
  const verdicts: Verdict[] = [];
  for (const { sentence, measured, goal, better } of targetsWith(nodes)) {
    const value = measured(
      (name) => values.get(name) ?? Number.NaN,
      (name) => besides.get(name) ?? known[name] ?? Number.NaN,
      (name) => besides.get(name) ?? Number.NaN,
    );
    if (Number.isNaN(value)) continue;
    verdicts.push({ sentence, measured: value, goal, met: better === "higher" ? value >= goal : value <= goal });
  }
  return verdicts;
}

/** Formats a number for a column. */
export function short(value: number | undefined): string {
  if (value === undefined) return "";
  if (Math.abs(value) >= 100) return Math.round(value).toLocaleString("en-US");
  return value.toFixed(Math.abs(value) >= 10 ? 1 : 2);
}

const timesAsGood = ({ value, unit }: Result, beside: number): number =>
  unit === "ms" ? beside / value : value / beside;

interface Column {
  readonly title: string;
  readonly isNumber: boolean;
  cell(result: Result, known: Known): string;
}

const text = (title: string, cell: Column["cell"]): Column => ({ title, isNumber: false, cell });
const number = (title: string, value: (result: Result, known: Known) => number | undefined): Column => ({
  title,
  isNumber: true,
  cell: (result, known) => short(value(result, known)),
});

const columns: readonly Column[] = [
  text("", (r) => r.name),
  number("measured", (r) => r.value),
  text("unit", (r) => r.unit),
  number("p50 ms", (r) => r.p50Ms),
  number("p99 ms", (r) => r.p99Ms),
  number("CPU µs", (r) => r.cpuMicros),
  number("main µs", (r) => r.mainMicros),
  number("% of do-nothing", (r) => (r.doNothing === undefined ? undefined : (100 * r.value) / r.doNothing)),
  number("computed limit", (r) => r.computedLimit),
  number("disk B", (r) => r.diskBytes),
  number("wire B", (r) => r.wireBytes),
  number("/ one node", (r) => (r.oneNode === undefined ? undefined : r.value / r.oneNode)),
  number("beside", (r) => r.beside),
  number("times as good", (r) => (r.beside === undefined ? undefined : timesAsGood(r, r.beside))),
  number("rqlite", (r, known) => (r.beside === undefined ? known[r.name] : undefined)),
  text("", (r) => r.note ?? ""),
];

/** Returns the lines of a Markdown table, aligned for terminals. Empty columns are omitted. */
export function table(results: readonly Result[], known: Known = rqliteWith(1)): string {
  const filled = columns
    .map(({ title, isNumber, cell }) => ({ title, isNumber, cells: results.map((result) => cell(result, known)) }))
    .filter(({ cells }) => results.length === 0 || cells.some((cell) => cell !== ""))
    .map((column) => ({ ...column, width: Math.max(3, column.title.length, ...column.cells.map((c) => c.length)) }));
  const line = (cells: readonly string[]): string => `| ${cells.join(" | ")} |`;
  const lines = [-1, ...results.keys()].map((row) =>
    line(
      filled.map(({ title, isNumber, cells, width }) => {
        const cell = row < 0 ? title : (cells[row] ?? "");
        return isNumber ? cell.padStart(width) : cell.padEnd(width);
      }),
    ),
  );
  const rule = `|${filled.map(({ width, isNumber }) => `${"-".repeat(width + 1)}${isNumber ? ":" : "-"}`).join("|")}|`;
  return [lines[0], rule, ...lines.slice(1)].join("\n");
}

/** Returns one line for each target: met or missed. */
export function verdictLines(verdicts: readonly Verdict[]): string {
  return verdicts
    .map(
      ({ sentence, measured, goal, met }) =>
        `${met ? "met   " : "MISSED"}  ${sentence}: ${short(measured)} (goal ${short(goal)})`,
    )
    .join("\n");
}
