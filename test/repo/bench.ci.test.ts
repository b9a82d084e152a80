import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { isSteady } from "../../scripts/bench/contest.ts";
import { cells, figuresOf, pooled, summaryOf, table, withFigures } from "../../scripts/bench/report.ts";

describe("figures", () => {
  const read = (page: string): string => readFileSync(join(import.meta.dirname, "../..", page), "utf8");
  const page = read("docs/benchmarks.md");

  test("the README's figures equal those of docs/benchmarks.md", () => {
    expect(figuresOf(read("README.md"))).toBe(summaryOf(figuresOf(page)));
  });

  test("a benchmark's ratio is the median of its rounds' ratios, not the ratio of the medians", () => {
    const [ours, theirs] = [
      [20_000, 30_049, 80_000],
      [10_000, 30_000, 40_000],
    ];
    expect(cells({ name: "inserts", unit: "/s", turns: [ours, theirs] })).toEqual([
      "inserts",
      "30,000/s (2.0×, 1.0–2.0)",
      "30,000/s",
    ]);
  });

  test.each([
    [23, "21.5/s (2.1×, 2.0–2.3)"],
    [25, "22.5/s (2.3×†, 2.0–2.5)"],
  ])("a ratio is marked only if two runs differ by more than a fifth (20 and %i)", (second, cell) => {
    const run = (rate: number) => [{ name: "reads", unit: "/s", turns: [[rate], [10]] }] as const;
    expect(pooled([run(20), run(second)]).map(cells)).toEqual([["reads", cell, "10/s"]]);
  });

  test("the README leaves out a ratio that the runs disagree on", () => {
    const marked = figuresOf(page)
      .replaceAll("†", "")
      .replace(/^(\| ORM queries.*?×)/m, "$1†");
    expect([summaryOf(marked), summaryOf(marked.replace("†", ""))].map((text) => text.includes("ORM"))).toEqual([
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

test.each([
  { flags: [], says: "give --rqlite, --baseline, --features or --http-threads" },
  { flags: ["--rqlite", "no/rqlited"], says: "no/rqlited is missing" },
  { flags: ["--http-threads", "2", "--turns", "0"], says: "--turns: expected 1 to" },
  { flags: ["--http-threads", "2", "--only", "nonsense"], says: "matches none of the rows" },
  { flags: ["--rqlite", process.execPath, "--write", "--runs", "1"], says: "--write needs at least two runs" },
  { flags: ["--features", "--write"], says: "--write needs a complete run" },
  { flags: ["--http-threads", "2", "--write"], says: "--write needs a complete run" },
])("the benchmark script rejects the flags $flags with exit code 2", ({ flags, says }) => {
  const run = spawnSync(process.execPath, [join(import.meta.dirname, "../../scripts/bench/bench.ts"), ...flags], {
    encoding: "utf8",
  });
  expect(run.stderr).toContain(says);
  expect(run.status).toBe(2);
});
