/** Turns measurements into Markdown. */

/** As it is written after a number. More is better for a rate, and less for the others. */
export type Unit = "/s" | " ms" | " µs" | " MB";

/** One row of a table. */
export interface Result {
  readonly name: string;
  readonly unit: Unit;
  /** The value of each turn, for each contestant. The others are compared with the last contestant. */
  readonly turns: readonly (readonly number[])[];
  /** The number of runs, each with new processes, that have contributed equally many turns, one run after the other. 1 by default. */
  readonly runs?: number;
}

/** Follows a ratio whose medians in the single runs differ by more than `agreementFactor`. */
export const disagreementMark = "†";
const agreementFactor = 1.2;

/** Formats a number with three significant digits, because further ones would be noise. */
export const short = (value: number): string => value.toLocaleString("en-US", { maximumSignificantDigits: 3 });

export function median(values: readonly number[]): number {
  const sorted = values.toSorted((a, b) => a - b);
  const middle = (sorted.length - 1) / 2;
  return ((sorted[Math.floor(middle)] ?? Number.NaN) + (sorted[Math.ceil(middle)] ?? Number.NaN)) / 2;
}

/** Joins the results of several runs of the same rows. */
export const pooled = (runs: readonly (readonly Result[])[]): readonly Result[] =>
  (runs[0] ?? []).map((result, row) => ({
    ...result,
    turns: result.turns.map((_, contestant) => runs.flatMap((results) => results[row]?.turns[contestant] ?? [])),
    runs: runs.length,
  }));

/**
 * Returns the row's name, and each contestant's median with its ratio to the last contestant's. The ratio is that of the
 * rounded medians, so that a reader can verify it. The range is that of the ratios within each turn.
 */
export function cells({ name, unit, turns, runs = 1 }: Result): readonly string[] {
  const baseline = turns.at(-1) ?? [];
  const factor = (ratio: number): string => ratio.toFixed(ratio < 1 ? 2 : 1);
  const ratioOf = (value: number, base = Number.NaN): number => (unit === "/s" ? value / base : base / value);
  const printed = (values: readonly number[]): number => Number(short(median(values)).replaceAll(",", ""));
  const cell = (values: readonly number[]): string => {
    const figure = `${short(median(values))}${unit}`;
    if (values === baseline) return figure;
    const ratios = values.map((value, turn) => ratioOf(value, baseline[turn]));
    const length = ratios.length / runs;
    const medians = Array.from({ length: runs }, (_, run) => median(ratios.slice(run * length, (run + 1) * length)));
    const mark = Math.max(...medians) > agreementFactor * Math.min(...medians) ? disagreementMark : "";
    const [least, most] = [factor(Math.min(...ratios)), factor(Math.max(...ratios))];
    const ratio = factor(ratioOf(printed(values), printed(baseline)));
    return `${figure} (${ratio}×${mark}${least === most ? "" : `, ${least}–${most}`})`;
  };
  return [name, ...turns.map(cell)];
}

export function markdown(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (row: readonly string[]): string => `| ${head.map((_, column) => row[column] ?? "").join(" | ")} |`;
  return [line(head), `|---|${"---:|".repeat(head.length - 1)}`, ...rows.map(line)].join("\n");
}

export const table = (head: readonly string[], results: readonly Result[]): string =>
  markdown(head, results.map(cells));
