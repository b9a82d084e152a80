/**
 * Publishes figures. The reference page holds all of them as a series of reports, each of which is a list of conditions
 * followed by the tables that were measured under them. The page for users and the README repeat some rows.
 */
import { readLevelRows, readLevelsTitle } from "./read-levels.ts";
import { disagreementMark, markdown } from "./report.ts";

/** A table's title and a row's name, and the row's label if it differs from the name. */
type Choice = readonly [title: string, name: string, label?: string];

const quiet = "one quiet node";
const quietReads: Choice = [quiet, "reads 21–100", "20 rows by an index"];
const quietUpdates: Choice = [quiet, "updates 21–100", "one update"];
const firstRead: Choice = [quiet, "first read after 45 s idle"];
const inserts: Choice = ["one node", "inserts, 64 clients"];
const clusterInserts: Choice = ["three nodes", "inserts, 64 clients", "inserts on three nodes, 64 clients"];
const pointReads: Choice = ["a large table", "point reads, 64 clients"];
const ormQueries: Choice = ["a large table", "ORM queries, 16 clients"];
const scan: Choice = ["one node", "full scan with a filter"];
const peakMemory: Choice = ["a large table", "peak resident memory"];
const heavyMean = "CPU time, geometric mean of ten statements";
const features = "what features cost";

/** The tables of the page for users. */
export const userTables: readonly { readonly head: readonly string[]; readonly choices: readonly Choice[] }[] = [
  {
    head: ["eight requests a second", "quolite", "rqlite", "quolite is"],
    choices: [
      quietReads,
      quietUpdates,
      ["three quiet nodes", "updates 21–100", "one update on three nodes"],
      [quiet, "updates 1–20 after a start"],
      firstRead,
    ],
  },
  {
    head: ["load, scans and restarts", "quolite", "rqlite", "quolite is"],
    choices: [
      inserts,
      clusterInserts,
      ["a large table", "point reads, 64 clients", "point reads in 200 MB, 64 clients"],
      scan,
      ["heavy SQL", heavyMean, "CPU time of ten heavy statements, geometric mean"],
      ["heavy SQL in a named database", heavyMean, "the same in a named database"],
      ["one node", "restart after SIGKILL"],
      ["three nodes", "time without writes after the leader is killed"],
      ["a large table", "peak resident memory", "peak memory under load on 200 MB"],
    ],
  },
  {
    head: ["point reads on three nodes, by level", "quolite", "rqlite", "quolite is"],
    choices: readLevelRows.map(({ name }) => [readLevelsTitle, name]),
  },
  {
    head: [features, "with the feature", "baseline", "the feature is"],
    choices: [
      [features, "inserts with a change stream, against none"],
      [
        features,
        "interactive transactions of five requests, against one batch",
        "one client's transactions in five requests, against one batch",
      ],
    ],
  },
];

const comparison = "npm run bench";
const markedFigures = (writer: string): RegExp =>
  new RegExp(`(?<=<!-- ${writer} writes from here -->\n\n).*?(?=\n\n<!-- to here -->)`, "s");

interface Report {
  readonly conditions: string;
  /** A row includes the lines of its details, which start with a dash. */
  readonly tables: readonly { readonly head: string; readonly rows: readonly string[] }[];
}

const cellsOf = (row: string): readonly string[] => (row.split("\n")[0] ?? "").slice(2, -2).split(" | ");
const nameOf = (row: string): string | undefined => cellsOf(row)[0];

function reportsOf(figures: string): readonly Report[] {
  return figures.split(/\n\n(?=- )/).map((report) => {
    const [conditions = "", ...texts] = report.split("\n\n");
    const tables = texts.map((text) => {
      const [head = "", ...rows] = text.split(/\n(?=\| [^–])/);
      return { head, rows };
    });
    return { conditions, tables };
  });
}

function find(reports: readonly Report[], title?: string, name?: string): { row: string; conditions: string } | null {
  for (const { conditions, tables } of reports) {
    const row = tables.find(({ head }) => nameOf(head) === title)?.rows.find((text) => nameOf(text) === name);
    if (row !== undefined) return { row, conditions };
  }
  return null;
}

/** Puts a new report first, and removes its rows from the earlier ones. Their other rows stay under their own conditions. */
export function merged(figures: string, report: string): string {
  const measured = reportsOf(report);
  const earlier = reportsOf(figures).flatMap(({ conditions, tables }) => {
    const texts = tables.flatMap(({ head, rows }) => {
      const kept = rows.filter((row) => find(measured, nameOf(head), nameOf(row)) === null);
      return kept.length === 0 ? [] : [head, ...kept].join("\n");
    });
    return texts.length === 0 ? [] : [conditions, ...texts];
  });
  return [report, ...earlier].join("\n\n");
}

/** Compares two figures of one unit, such as "3.1 ms" and "1.96 ms", in words. */
function comparisonOf(ours: string, theirs: string): string {
  const numberOf = (figure: string): number => Number.parseFloat(figure.replaceAll(",", ""));
  const ratio = numberOf(ours) / numberOf(theirs);
  const factor = Math.max(ratio, 1 / ratio).toFixed(1);
  if (factor === "1.0") return "about the same";
  if (ours.endsWith(" MB")) return `${factor}× ${ratio > 1 ? "larger" : "smaller"}`;
  const isFaster = ours.endsWith("/s") ? ratio > 1 : ratio < 1;
  return `${factor}× ${isFaster ? "faster" : "slower"}`;
}

interface ChosenRow {
  /** The label, and the two medians. */
  readonly cells: readonly string[];
  readonly verdict: string;
  readonly runsDisagree: boolean;
  /** The commit and the machine, as a sentence. */
  readonly setup: string;
}

/** Compares the last two columns of those chosen rows that have been measured. */
function select(figures: string, choices: readonly Choice[]): readonly ChosenRow[] {
  const reports = reportsOf(figures);
  return choices.flatMap(([title, name, label = name]) => {
    const found = find(reports, title, name);
    if (found === null) return [];
    const [withRatio = "", theirs = ""] = cellsOf(found.row).slice(-2);
    const ours = withRatio.replace(/ \(.*/, "");
    const commit = /(?<=Commit: )[^,]*/.exec(found.conditions)?.[0];
    const machine = /(?<=Machine: ).*/.exec(found.conditions)?.[0];
    return {
      cells: [label, ours, theirs],
      verdict: comparisonOf(ours, theirs),
      runsDisagree: withRatio.includes(disagreementMark),
      setup: `Commit ${commit} was measured on ${machine}.`,
    };
  });
}

/** Returns the tables of the page for users, and then their setups. If there are several, each row has its setup's number. */
export function selectionOf(figures: string): string {
  const tables = userTables
    .map(({ head, choices }) => ({ head, rows: select(figures, choices) }))
    .filter(({ rows }) => rows.length > 0);
  const setups = [...new Set(tables.flatMap(({ rows }) => rows.map(({ setup }) => setup)))];
  const isMixed = setups.length > 1;
  const lineOf = ({ cells, verdict, runsDisagree, setup }: ChosenRow): readonly string[] => [
    ...cells,
    runsDisagree ? `${verdict} (varies)` : verdict,
    ...(isMixed ? [`${setups.indexOf(setup) + 1}`] : []),
  ];
  const texts = tables.map(({ head, rows }) => markdown(isMixed ? [...head, "setup"] : head, rows.map(lineOf)));
  const legend = isMixed ? setups.map((setup, index) => `- Setup ${index + 1}: ${setup}`) : setups;
  return [...texts, legend.join("\n")].join("\n\n");
}

/** The rows that the README repeats if the runs agree on them. */
export const readmeChoices: readonly Choice[] = [
  ...[quietReads, quietUpdates, firstRead].map(
    ([title, name, label = name]): Choice => [title, name, `${title}: ${label}`],
  ),
  ...[inserts, clusterInserts, pointReads, ormQueries, scan, peakMemory].map(
    ([title, name]): Choice => [title, name, `${title}: ${name}`],
  ),
];

/** Returns the README's table. */
export function summaryOf(figures: string): string {
  const rows = select(figures, readmeChoices)
    .filter(({ runsDisagree }) => !runsDisagree)
    .map(({ cells, verdict }) => [...cells, verdict]);
  return markdown(["measurement", "quolite (single executable)", "rqlite", "quolite is"], rows);
}

/** Returns the text between a page's markers. Throws if the page has none. */
export function figuresOf(page: string, writer = comparison): string {
  const figures = markedFigures(writer).exec(page)?.[0];
  if (figures === undefined) throw new Error(`expected markers in the page that match ${markedFigures(writer)}`);
  return figures;
}

/** Replaces the text between a page's markers. Throws if the page has none. */
export function withFigures(page: string, figures: string, writer = comparison): string {
  figuresOf(page, writer);
  return page.replace(markedFigures(writer), () => figures);
}
