import { expect, test } from "vitest";
import { piecesOf, type Report, type Values, withReport } from "../../../src/console/cluster/samples.ts";

const timeOf = (seconds: number): string => new Date(1000 * seconds).toISOString();

/** `counts` has a counter's value by second, or null if it is missing. */
const report = (startSeconds: number, seconds: number, counts: Readonly<Record<number, number | null>>): Report => ({
  id: "n1",
  start_time: timeOf(startSeconds),
  time: timeOf(seconds),
  values: Object.entries(counts).map(([at, n]) => ({
    timestamp: timeOf(Number(at)),
    values: n === null ? {} : { http: { n } },
  })),
});
const read = (values: Values): number => values.http?.n ?? Number.NaN;

test("a missing sample, a missing value and a restart each break a line, and no rate spans them", () => {
  const before = withReport([], report(0, 75, { 0: 0, 10: 10, 30: 500, 40: 520, 50: null, 60: 600, 70: 630 }));
  const { samples } = withReport(before.samples, report(76, 90, { 80: 900, 90: 940 }));
  const values = (isRate: boolean): readonly (readonly number[])[] =>
    piecesOf(samples, { isRate, read }).map((piece) => piece.map(({ value }) => value));
  expect(values(true)).toEqual([[1], [2], [3], [4]]);
  expect(values(false)).toEqual([
    [0, 10],
    [500, 520],
    [600, 630],
    [900, 940],
  ]);
});

test("the page keeps only the samples of the half hour before the node's time", () => {
  const { samples } = withReport([], report(0, 1800, { 0: 0, 10: 0, 1800: 0 }));
  const timesAt = (seconds: number): readonly number[] =>
    withReport(samples, report(0, seconds, {})).samples.map(({ timeMs }) => timeMs / 1000);
  expect(timesAt(1805)).toEqual([10, 1800]);
  expect(timesAt(20)).toEqual([0, 10]);
});
