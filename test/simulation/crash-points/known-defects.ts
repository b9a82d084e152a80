import type { CrashRow, Finding } from "./crash-job.ts";

interface KnownDefect {
  readonly procedure: RegExp;
  /** Matches `property: message`. */
  readonly finding: RegExp;
  readonly cause: string;
}

/** Bugs that the crash points show and that are not fixed yet. The full tier fails if one no longer occurs, so delete it with its fix. */
const knownDefects: readonly KnownDefect[] = [
  {
    procedure: /^repair$/,
    finding: /^the node starts and keeps running: .* the log is damaged at byte 0 of segment 0/,
    cause: "Once only the log is left, a repeated repair finds nothing to repair, and the node refuses that log.",
  },
  {
    procedure: /^repair$/,
    finding: /^the old data stays together: /,
    cause: "A repeated repair moves the remaining files into another directory.",
  },
];

const explains = (defect: KnownDefect, row: CrashRow, { property, message }: Finding): boolean =>
  defect.procedure.test(row.procedure) && defect.finding.test(`${property}: ${message}`);

/** Returns a line for each violation that is not a known defect. */
export const newFindings = (rows: readonly CrashRow[]): readonly string[] =>
  rows.flatMap((row) =>
    row.violations
      .filter((finding) => !knownDefects.some((defect) => explains(defect, row, finding)))
      .map(({ property, message }) => `${row.procedure}, ${row.point} (${row.operation}): ${property}: ${message}`),
  );

/** Returns the causes of the known defects that no row shows. */
export const absentDefects = (rows: readonly CrashRow[]): readonly string[] =>
  knownDefects
    .filter((defect) => !rows.some((row) => row.violations.some((finding) => explains(defect, row, finding))))
    .map(({ cause }) => cause);
