import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { isSteady } from "../../scripts/bench/contest.ts";
import { featureContests } from "../../scripts/bench/features.ts";
import { heavySqlContests } from "../../scripts/bench/heavy-sql.ts";
import { largeTableRows } from "../../scripts/bench/large-table.ts";
import {
  figuresOf,
  merged,
  readmeChoices,
  selectionOf,
  summaryOf,
  userTables,
  withFigures,
} from "../../scripts/bench/pages.ts";
import { quietRows, quietTables } from "../../scripts/bench/quiet.ts";
import { readLevelsContest } from "../../scripts/bench/read-levels.ts";
import { cells, pooled, table } from "../../scripts/bench/report.ts";
import { clusterRows, singleNodeRows } from "../../scripts/bench/rows.ts";
import { isFlagged, isSuspect } from "../../scripts/bench/sweep-report.ts";

describe("figures", () => {
  const read = (page: string): string => readFileSync(join(import.meta.dirname, "../..", page), "utf8");
  const page = read("docs/reference/benchmarks.md");

  test("the figures of the README and of the page for users equal those of the reference", () => {
    expect(figuresOf(read("README.md"))).toBe(summaryOf(figuresOf(page)));
    expect(figuresOf(read("docs/benchmarks.md"))).toBe(selectionOf(figuresOf(page)));
  });

  test("the benchmark measures every row that is published or chosen for a page", () => {
    const measured = [
      ...quietTables.map(({ title }) => ({ title, rows: quietRows(45) })),
      { title: "one node", rows: singleNodeRows },
      { title: "a large table", rows: largeTableRows },
      { title: "three nodes", rows: clusterRows },
      readLevelsContest([]),
      ...heavySqlContests([]),
      ...featureContests({ name: "executable", runtime: "compiled" }),
    ].flatMap(({ title, rows }) => rows.map(({ name }) => `${title}: ${name}`));
    const published = figuresOf(page)
      .split("\n\n")
      .flatMap((text) => {
        const [title, ...names] = text.match(/(?<=^\| )[^–].*?(?= \|)/gm) ?? [];
        return names.map((name) => [title, name]);
      });
    const wanted = [...published, ...readmeChoices, ...userTables.flatMap(({ choices }) => choices)];
    expect(wanted.map(([title, name]) => `${title}: ${name}`).filter((row) => !measured.includes(row))).toEqual([]);
  });

  test.each([
    {
      unit: "/s",
      turns: [
        [20_000, 30_049, 80_000],
        [10_000, 30_000, 40_000],
      ],
      cell: "30,000/s (1.0×, 1.0–2.0)",
    },
    { unit: " ms", turns: [[1.004], [0.996]], cell: "1 ms (1.00×)" },
  ] as const)(
    "a ratio is that of the printed medians, and its range that of the turns: $cell",
    ({ unit, turns, cell }) => {
      expect(cells({ name: "row", unit, turns })[1]).toBe(cell);
    },
  );

  describe("a partial run", () => {
    const report = (commit: string, ...rows: string[]): string =>
      `- Commit: ${commit}, measured today\n- Machine: small\n\n| one node | ours | theirs |\n|---|---:|---:|\n${rows.join("\n")}`;
    const inserts = (rate: number): string =>
      `| inserts, 64 clients | ${rate}/s | 1/s |\n| – p99 | ${rate} ms | 1 ms |`;
    const scan = "| full scan with a filter | 5 ms | 4 ms |\n| – p99 | 7 ms | 6 ms |";
    const [old, partial] = [report("old", inserts(2), scan), report("new", inserts(3))];

    test("replaces its rows with their details, and leaves the others under their own conditions", () => {
      expect(merged(old, partial)).toBe(`${partial}\n\n${report("old", scan)}`);
    });

    test("leaves a row of the same name in another table alone", () => {
      const cluster = old.replace("one node", "three nodes");
      expect(merged(cluster, partial)).toBe(`${partial}\n\n${cluster}`);
    });

    test("removes the conditions that no row is left under", () => {
      const last = report("last", scan);
      expect(merged(merged(old, partial), last)).toBe(`${last}\n\n${partial}`);
    });

    test("gives users the measured rows only, each with its commit and machine", () => {
      expect(selectionOf(merged(old, partial.replace("small", "large"))).split("\n")).toEqual([
        "| load, scans and restarts | quolite | rqlite | quolite is | setup |",
        "|---|---:|---:|---:|---:|",
        "| inserts, 64 clients | 3/s | 1/s | 3.0× faster | 1 |",
        "| full scan with a filter | 5 ms | 4 ms | 1.3× slower | 2 |",
        "",
        "- Setup 1: Commit new was measured on large.",
        "- Setup 2: Commit old was measured on small.",
      ]);
    });

    test("names a single setup once, and tells users if the runs disagree", () => {
      expect(selectionOf(partial.replace("3/s", "3/s (3.0×†, 2.0–4.0)")).split("\n")).toEqual([
        "| load, scans and restarts | quolite | rqlite | quolite is |",
        "|---|---:|---:|---:|",
        "| inserts, 64 clients | 3/s | 1/s | 3.0× faster (varies) |",
        "",
        "Commit new was measured on small.",
      ]);
    });
  });

  test.each([
    [23, "21.5/s (2.1×, 2.0–2.3)"],
    [25, "22.5/s (2.3×†, 2.0–2.5)"],
  ])("a ratio is marked only if two runs differ by more than a fifth (20 and %i)", (second, cell) => {
    const run = (rate: number) => [{ name: "reads", unit: "/s", turns: [[rate], [10]] }] as const;
    expect(pooled([run(20), run(second)]).map(cells)).toEqual([["reads", cell, "10/s"]]);
  });

  test.each([
    ["24,700/s", "9,810/s", "2.5× faster"],
    ["500/s", "1,000/s", "2.0× slower"],
    ["3.1 ms", "1.96 ms", "1.6× slower"],
    ["297 ms", "1,810 ms", "6.1× faster"],
    ["330 MB", "138 MB", "2.4× larger"],
    ["100 MB", "150 MB", "1.5× smaller"],
    ["98 ms", "100 ms", "about the same"],
  ])("the README compares %s with %s as %s", (ours, theirs, words) => {
    const figures = `- Commit: new\n\n| one node | a | b |\n| inserts, 64 clients | ${ours} (1×, 0.9–1.1) | ${theirs} |`;
    expect(summaryOf(figures)).toContain(`| ${ours} | ${theirs} | ${words} |`);
  });

  test("the README leaves out a ratio that the runs disagree on", () => {
    const marked = figuresOf(page)
      .replaceAll("†", "")
      .replace(/^(\| full scan with a filter.*×)/m, "$1†");
    expect([summaryOf(marked), summaryOf(marked.replace("†", ""))].map((text) => text.includes("full scan"))).toEqual([
      false,
      true,
    ]);
  });

  test.each([
    { figures: [689, 211, 129, 117], unit: " ms", expected: false },
    { figures: [689, 211, 129, 117, 99, 105, 105], unit: " ms", expected: true },
    { figures: [100, 100], unit: "/s", expected: false },
    { figures: [100, 90, 120], unit: "/s", expected: false },
    { figures: [100, 104, 97], unit: "/s", expected: true },
  ] as const)("a warm-up with the figures $figures has ended: $expected", ({ figures, unit, expected }) => {
    expect(isSteady(figures, unit)).toBe(expected);
  });

  test("the benchmark table shows a longer duration as a ratio below 1", () => {
    const results = [
      {
        name: "scan",
        unit: " ms",
        turns: [
          [300, 500],
          [75, 125],
        ],
      },
    ] as const;
    expect(table(["one node", "ours", "theirs"], results)).toBe(
      "| one node | ours | theirs |\n|---|---:|---:|\n| scan | 400 ms (0.25×) | 100 ms |",
    );
  });

  test("a benchmark row without a baseline has no ratio and an empty cell", () => {
    const text = table(["features", "ours", "plain"], [{ name: "copy", unit: " ms", turns: [[4]] }]);
    expect(text.split("\n").at(-1)).toBe("| copy | 4 ms |  |");
  });

  test("updating a page's benchmark figures changes only the text between the markers", () => {
    const written = withFigures(page, "$& new");
    expect(figuresOf(written)).toBe("$& new");
    expect(withFigures(written, figuresOf(page))).toBe(page);
    expect(() => withFigures("# No markers", "new")).toThrow("expected markers");
  });
});

describe("the sweep", () => {
  const cost = (cpuUs: number, entries = 0) => ({ cpuUs, entries });

  test.each([
    ["three times the CPU time", cost(300), cost(100), cost(100), false],
    ["more than that", cost(310), cost(100), null, true],
    ["more than three times rqlite's", cost(310), cost(300), cost(100), true],
    ["a write without group commit", cost(100, 1), cost(100, 0.1), null, true],
    ["a read that needs log entries", cost(100, 0.1), cost(100), null, false],
  ])("decides whether to flag %s", (name, own, baseline, rqlite, expected) => {
    expect(isFlagged({ name, turns: [{ own, baseline, rqlite }] })).toBe(expected);
  });

  test("doesn't clear a case because its baseline had one slow turn", () => {
    const finding = { name: "read", turns: [{ own: cost(400), baseline: cost(400), rqlite: null }] };
    expect(isSuspect(finding, [cost(100), cost(100), cost(400)])).toBe(true);
    expect(isSuspect(finding, [cost(400)])).toBe(false);
  });

  test("replaces only its own figures in the manual", () => {
    const page = readFileSync(join(import.meta.dirname, "../../docs/reference/benchmarks.md"), "utf8");
    const written = withFigures(page, "new", "the sweep");
    expect([figuresOf(written), figuresOf(written, "the sweep")]).toEqual([figuresOf(page), "new"]);
  });
});

test.each([
  { flags: [], says: "give --rqlite, --baseline, --features or --http-threads" },
  { flags: ["--rqlite", "no/rqlited"], says: "no/rqlited is missing" },
  { flags: ["--http-threads", "2", "--turns", "0"], says: "--turns: expected 1 to" },
  { flags: ["--http-threads", "2", "--only", "nonsense"], says: "matches none of the rows" },
  { flags: ["--rqlite", process.execPath, "--write", "--runs", "1"], says: "--write needs at least two runs" },
  { flags: ["--rqlite", process.execPath, "--write", "--only", "peak"], says: "depends on the rows before it" },
  { flags: ["--http-threads", "2", "--write"], says: "--write publishes this checkout's figures" },
])("the benchmark script rejects the flags $flags with exit code 2", ({ flags, says }) => {
  const run = spawnSync(process.execPath, [join(import.meta.dirname, "../../scripts/bench/bench.ts"), ...flags], {
    encoding: "utf8",
  });
  expect(run.stderr).toContain(says);
  expect(run.status).toBe(2);
});
