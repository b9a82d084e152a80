/** Turns measurements into Markdown, and places it between the markers of a page. */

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
const disagreementMark = "†";
const agreementFactor = 1.2;

/** The rows that the README repeats if the runs agree on them, by the title of their table. */
const summaryRows = [
  ["one node", "inserts, 64 clients"],
  ["three nodes", "inserts, 64 clients"],
  ["a large table", "point reads, 64 clients"],
  ["a large table", "ORM queries, 16 clients"],
  ["a large table", "an application, 16 clients"],
  ["one node", "full scan with a filter"],
  ["one node", "building an FTS5 index"],
  ["one node", "restart after SIGKILL"],
  ["three nodes", "time without writes after the leader is killed"],
  ["a large table", "peak resident memory"],
] as const;

const markedFigures = /(?<=<!-- npm run bench writes from here -->\n\n).*(?=\n\n<!-- to here -->)/s;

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

/** Returns the row's name, and each contestant's median with the median and the range of its ratios to the last contestant's same turn. */
export function cells({ name, unit, turns, runs = 1 }: Result): readonly string[] {
  const baseline = turns.at(-1) ?? [];
  const factor = (ratio: number): string => ratio.toFixed(ratio < 1 ? 2 : 1);
  const cell = (values: readonly number[]): string => {
    const figure = `${short(median(values))}${unit}`;
    if (values === baseline) return figure;
    const ratios = values.map((value, turn) => (value / (baseline[turn] ?? Number.NaN)) ** (unit === "/s" ? 1 : -1));
    const length = ratios.length / runs;
    const medians = Array.from({ length: runs }, (_, run) => median(ratios.slice(run * length, (run + 1) * length)));
    const mark = Math.max(...medians) > agreementFactor * Math.min(...medians) ? disagreementMark : "";
    const [least, most] = [factor(Math.min(...ratios)), factor(Math.max(...ratios))];
    return `${figure} (${factor(median(ratios))}×${mark}${least === most ? "" : `, ${least}–${most}`})`;
  };
  return [name, ...turns.map(cell)];
}

function markdown(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (row: readonly string[]): string => `| ${head.map((_, column) => row[column] ?? "").join(" | ")} |`;
  return [line(head), `|---|${"---:|".repeat(head.length - 1)}`, ...rows.map(line)].join("\n");
}

export const table = (head: readonly string[], results: readonly Result[]): string =>
  markdown(head, results.map(cells));

/** Returns the README's table: the last two columns of a few rows of the page's figures. Throws if a row is missing. */
export function summaryOf(tables: string): string {
  const rows = summaryRows.flatMap(([title, name]) => {
    const lines = tables
      .split("\n\n")
      .find((part) => part.startsWith(`| ${title} |`))
      ?.split("\n");
    const line = lines?.find((text) => text.startsWith(`| ${name} |`));
    if (line === undefined) throw new Error(`expected the row "${name}" in the table "${title}"`);
    const figures = line.slice(2, -2).split(" | ").slice(-2);
    return figures.join().includes(disagreementMark) ? [] : [[`${title}: ${name}`, ...figures]];
  });
  return markdown(["measurement", "quolite (single executable)", "rqlite"], rows);
}

/** Returns the text between a page's markers. Throws if the page has none. */
export function figuresOf(page: string): string {
  const figures = markedFigures.exec(page)?.[0];
  if (figures === undefined) throw new Error(`expected markers in the page that match ${markedFigures}`);
  return figures;
}

/** Replaces the text between a page's markers. Throws if the page has none. */
export function withFigures(page: string, figures: string): string {
  figuresOf(page);
  return page.replace(markedFigures, () => figures);
}
