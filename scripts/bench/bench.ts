/** Measures quolite beside rqlite in one paired run, and writes the tables of the manual. See `usage`. */

import { execFileSync } from "node:child_process";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { messageOf } from "../../src/core/base/mod.ts";
import { commitAndMachine, versionOf } from "./conditions.ts";
import { type Contest, type Contestant, dataDir, runContest } from "./contest.ts";
import { featureContests } from "./features.ts";
import { heavySqlContests } from "./heavy-sql.ts";
import { fillLargeTable, largeTableRows } from "./large-table.ts";
import { figuresOf, merged, selectionOf, summaryOf, withFigures } from "./pages.ts";
import { quietRows, quietTables, runQuiet } from "./quiet.ts";
import { readLevelsContest } from "./read-levels.ts";
import { pooled, type Result, short, table } from "./report.ts";
import { clusterRows, loadRows, singleNodeRows } from "./rows.ts";

const usage = `npm run bench -- OPTIONS (defaults are in parentheses)
  --rqlite PATH       compare with this executable of rqlited, and measure what features cost
  --baseline PATH     compare with another executable of quolite
  --features          measure what features cost, which needs no rqlited
  --http-threads N    compare a node that has N serving threads with one that has none
  --write             replace the measured rows in the manual and in README.md
  --only PATTERN      measure only the rows whose "table: row" matches this regular expression, such as "quiet"
  --runs N            measure N times with new processes, and mark the ratios that differ (1, or 2 with --write; quiet nodes once)
  --turns N           turns of each contestant for each row and run (5; 3 for quiet nodes; at most 3 for features and 2 for read levels)
  --seconds N         length of a turn of load (3)
  --pause N           seconds without requests, for quiet nodes (45)
  --rows N            size of the table that is read, updated and indexed (500000); the large table and heavy SQL have twice as many, a quiet one 40 %
  --dir DIR           keep the data on the disk of this directory (the temporary one)
  --single-file PATH  measure this executable of quolite, instead of compiling the checkout
`;

const root = join(import.meta.dirname, "../..");

// A mistake in the options needs no stack trace.
process.setUncaughtExceptionCaptureCallback((error) => {
  console.error(`${messageOf(error)}\n\n${usage}`);
  process.exit(2);
});
const { values } = parseArgs({
  options: {
    rqlite: { type: "string" },
    baseline: { type: "string" },
    features: { type: "boolean", default: false },
    "http-threads": { type: "string" },
    write: { type: "boolean", default: false },
    only: { type: "string" },
    turns: { type: "string" },
    pause: { type: "string", default: "45" },
    seconds: { type: "string", default: "3" },
    runs: { type: "string" },
    rows: { type: "string", default: "500000" },
    dir: { type: "string", default: tmpdir() },
    "single-file": { type: "string" },
    help: { type: "boolean", default: false },
  },
});
if (values.help) {
  process.stdout.write(usage);
  process.exit(0);
}

function count(option: "runs" | "turns" | "seconds" | "pause" | "rows" | "http-threads"): number {
  const text = values[option] ?? "";
  if (!/^[1-9]\d{0,6}$/.test(text)) throw new Error(`--${option}: expected 1 to 9999999, found "${text}"`);
  return Number(text);
}

for (const option of ["rqlite", "baseline", "single-file", "dir"] as const) {
  const path = values[option];
  if (path !== undefined && !existsSync(path)) throw new Error(`--${option}: expected a path, but ${path} is missing`);
}
if (values.write && (values.baseline ?? values["http-threads"] ?? values["single-file"]) !== undefined)
  throw new Error("--write publishes this checkout's figures: leave out --baseline, --http-threads and --single-file");

const executable = resolve(values["single-file"] ?? join(root, "dist/quolite"));
const singleFile: Contestant = { name: "executable", runtime: "compiled", binary: executable };
const rqlited = values.rqlite === undefined ? null : resolve(values.rqlite);
const contests: Contest[] = [];
const others: readonly Contestant[] = (["baseline", "rqlite"] as const).flatMap((name) =>
  values[name] === undefined ? [] : { name, runtime: "compiled", binary: resolve(values[name]) },
);
const contestants = [singleFile, ...others];
if (others.length > 0) {
  const node: readonly Contestant[] = values.baseline === undefined ? [{ name: "Node", runtime: "node" }] : [];
  contests.push(
    { title: "one node", nodes: 1, contestants: [...node, ...contestants], rows: singleNodeRows },
    { title: "a large table", nodes: 1, contestants, rows: largeTableRows, fill: fillLargeTable },
    ...heavySqlContests(contestants),
    { title: "three nodes", nodes: 3, contestants, rows: clusterRows },
    readLevelsContest(contestants),
  );
}
if (rqlited !== null || values.features) contests.push(...featureContests(singleFile));
if (values["http-threads"] !== undefined) {
  const flag = `-http-threads=${count("http-threads")}`;
  const threaded: Contestant = { ...singleFile, name: flag, flags: () => [flag] };
  contests.push({ title: "serving threads", nodes: 1, contestants: [threaded, singleFile], rows: loadRows });
}
if (contests.length === 0)
  throw new Error("expected something to compare with: give --rqlite, --baseline, --features or --http-threads");

const only = new RegExp(values.only ?? "");
const pauseSeconds = count("pause");
const quiet = others.length === 0 ? [] : quietTables.map((plan) => ({ ...plan, rows: quietRows(pauseSeconds) }));
const isChosen = (title: string, { name }: { readonly name: string }): boolean => only.test(`${title}: ${name}`);
const chosenQuiet = quiet.filter(({ title, rows }) => rows.some((row) => isChosen(title, row)));
const chosen = contests
  .map((contest) => ({ ...contest, rows: contest.rows.filter((row) => isChosen(contest.title, row)) }))
  .filter(({ rows }) => rows.length > 0);
if (chosen.length + chosenQuiet.length === 0) {
  const names = [...quiet, ...contests].flatMap(({ title, rows }) => rows.map(({ name }) => `${title}: ${name}`));
  throw new Error(`--only: "${values.only}" matches none of the rows:\n${names.join("\n")}`);
}
for (const { title, rows } of values.write ? contests : []) {
  const last = rows.findLast((row) => row.needsEarlierRows && isChosen(title, row));
  if (last !== undefined && !rows.slice(0, rows.indexOf(last)).every((row) => isChosen(title, row)))
    throw new Error(`--write: "${title}: ${last.name}" depends on the rows before it, so --only must match them too`);
}
const [turns, quietTurns] = values.turns === undefined ? [5, 3] : [count("turns"), count("turns")];
const [turnSeconds, tableRows] = [count("seconds"), count("rows")];
const quietTableRows = Math.ceil(0.4 * tableRows);
const runs = values.runs === undefined ? (values.write ? 2 : 1) : count("runs");
if (values.write && runs < 2) throw new Error("--write needs at least two runs, to tell which ratios can be repeated");
process.setUncaughtExceptionCaptureCallback(null);

/** Describes everything that the figures depend on. */
function conditions(): string {
  const isUsed = (name: string): boolean =>
    [...chosen, ...chosenQuiet.map(() => ({ contestants }))].some((plan) =>
      plan.contestants.some((contestant) => contestant.name === name),
    );
  const load = `Load: \`wrk\`; runs: ${runs}; turns: ${turns} of ${turnSeconds} s; rows: ${short(tableRows)}`;
  return [
    ...commitAndMachine(values.dir),
    ...(isUsed("Node") ? [`Node: ${process.version}, running the source`] : []),
    `Executable: ${versionOf(executable)}`,
    ...(rqlited !== null && isUsed("rqlite") ? [`rqlite: ${versionOf(rqlited)}`] : []),
    ...(chosenQuiet.length > 0 ? [`Quiet nodes: turns: ${quietTurns}; rows: ${short(quietTableRows)}`] : []),
    ...(chosen.length > 0 ? [load] : []),
  ]
    .map((line) => `- ${line}`)
    .join("\n");
}

if (values["single-file"] === undefined)
  execFileSync("npm", ["run", "-s", "compile"], { cwd: root, stdio: ["ignore", 2, 2] });
const parts = [conditions()];
const dir = dataDir(values.dir);
const quietSettings = { dir, turns: quietTurns, turnSeconds, tableRows: quietTableRows, pauseSeconds };
const quietResults = chosenQuiet.length === 0 ? [] : await runQuiet(chosenQuiet, contestants, quietSettings);
for (const [place, { title }] of chosenQuiet.entries()) {
  const results = quietResults[place]?.filter((result) => isChosen(title, result)) ?? [];
  parts.push(table([title, ...contestants.map(({ name }) => name)], results));
}
// A whole run lies between the repetitions of a row, so that they also show how the machine changes.
const measured = new Map(chosen.map((contest) => [contest, [] as (readonly Result[])[]]));
for (let run = 0; run < runs; run++)
  for (const [contest, results] of measured)
    results.push(await runContest(contest, { dir, turns, turnSeconds, tableRows }));
for (const [title, group] of Map.groupBy(chosen, (contest) => contest.title)) {
  const names = new Set(group.flatMap(({ contestants }) => contestants.map(({ name }) => name)));
  parts.push(
    table(
      [title, ...names],
      group.flatMap((contest) => pooled(measured.get(contest) ?? [])),
    ),
  );
}
const report = parts.join("\n\n");
console.log(report);

const read = (page: string): string => readFileSync(join(root, page), "utf8");
const write = (page: string, text: string): void => writeFileSync(join(root, page), withFigures(read(page), text));
if (values.write) {
  const reference = "docs/reference/benchmarks.md";
  const figures = merged(figuresOf(read(reference)), report);
  write(reference, figures);
  write("docs/benchmarks.md", selectionOf(figures));
  write("README.md", summaryOf(figures));
}
