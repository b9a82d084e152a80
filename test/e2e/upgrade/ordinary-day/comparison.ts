/** Decides what has become worse between the ordinary days of two builds. */

/** What a build has done in a day, by name. Nothing in it depends on the speed of the machine. */
export interface Observations {
  /** Lines of dumps and of other results. */
  readonly data: Record<string, readonly string[]>;
  /** The steps of query plans. */
  readonly plans: Record<string, readonly string[]>;
  /** Less is better. */
  readonly counts: Record<string, number>;
}

export interface AcceptedDifference {
  /** Matches `NAME: DETAIL`. */
  readonly pattern: RegExp;
  readonly reason: string;
}

export const worseFactor = 1.5;
/** A timer may add this much to any count, for example by ending a group commit early. */
const countNoise = 2;

/** Returns the lines that `others` lacks, or has less often. */
function without(lines: readonly string[], others: readonly string[]): readonly string[] {
  const unmatched = Map.groupBy(others, (line) => line);
  return lines.filter((line) => unmatched.get(line)?.pop() === undefined);
}

function changedData(before: readonly string[] = [], after: readonly string[] = []): string | null {
  if (before.length === after.length && before.every((line, at) => line === after[at])) return null;
  const changes = Object.entries({ lost: without(before, after), gained: without(after, before) })
    .filter(([, lines]) => lines.length > 0)
    .map(([verb, lines]) => `${verb} ${lines.length} (${lines[0]?.slice(0, 100)})`);
  return changes.join(", ") || "the order has changed";
}

/** SQLite also reads a whole table to build an automatic index or a Bloom filter. */
const scannedTables = (plan: readonly string[]): readonly string[] =>
  plan.flatMap((step) => /^(?:SCAN|BLOOM FILTER ON|SEARCH(?=.* AUTOMATIC )) (\S+)/.exec(step)?.[1] ?? []);

function newScans(before?: readonly string[], after?: readonly string[]): string | null {
  if (before === undefined || after === undefined) return "only one build has this plan";
  const tables = without(scannedTables(after), scannedTables(before));
  return tables.length === 0 ? null : `a new scan of ${tables.join(", ")}`;
}

function worseCount(before = Number.NaN, after = Number.NaN): string | null {
  return after < worseFactor * before || after <= before + countNoise ? null : `${after} instead of ${before}`;
}

function compareEach<Value>(
  before: Record<string, Value>,
  after: Record<string, Value>,
  compare: (before?: Value, after?: Value) => string | null,
): readonly string[] {
  return Object.keys({ ...before, ...after }).flatMap((name) => {
    const detail = compare(before[name], after[name]);
    return detail === null ? [] : `${name}: ${detail}`;
  });
}

/** Returns changed data, new scans and worse counts, each as `NAME: DETAIL`. */
export const differencesBetween = (before: Observations, after: Observations): readonly string[] => [
  ...compareEach(before.data, after.data, changedData),
  ...compareEach(before.plans, after.plans, newScans),
  ...compareEach(before.counts, after.counts, worseCount),
];

/** Returns the differences that aren't listed with a reason, and the entries of the list that match nothing. */
export const objections = (
  differences: readonly string[],
  accepted: readonly AcceptedDifference[],
): readonly string[] => [
  ...differences.filter((found) => !accepted.some(({ pattern, reason }) => reason !== "" && pattern.test(found))),
  ...accepted
    .filter(({ pattern }) => !differences.some((found) => pattern.test(found)))
    .map(({ pattern }) => `${pattern} is listed, but no longer differs`),
];
