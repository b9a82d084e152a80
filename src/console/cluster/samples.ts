/** The node's samples of its metrics, and the lines that they make. */

export const shownMs = 30 * 60_000;
/** A node samples every ten seconds, so after this time a sample is missing. */
export const gapMs = 19_000;

/** Numbers by namespace and name. */
export type Values = Readonly<Record<string, Readonly<Record<string, number>> | undefined>>;

/** The answer of `/metrics/samples`. */
export interface Report extends Readonly<Record<"id" | "start_time" | "time", string>> {
  readonly values: readonly { readonly timestamp: string; readonly values: Values }[];
}

/** Its times are those of the node's clock. */
interface Sample {
  readonly timeMs: number;
  /** When the process that took the sample started. */
  readonly startedMs: number;
  readonly values: Values;
}

export interface Timeline {
  readonly node: string;
  /** The node's time. */
  readonly endMs: number;
  readonly samples: readonly Sample[];
}

/** Adds a report of the same node. A node forgets its samples when it restarts, but an open page keeps them. */
export function withReport(known: readonly Sample[], report: Report): Timeline {
  const endMs = Date.parse(report.time);
  const startedMs = Date.parse(report.start_time);
  const added = report.values.map(({ timestamp, values }) => ({ timeMs: Date.parse(timestamp), startedMs, values }));
  // The node's clock may have been set back.
  const samples = [...known, ...added].filter(({ timeMs }) => timeMs >= endMs - shownMs && timeMs <= endMs);
  return { node: report.id, endMs, samples };
}

export interface Measure {
  /** Whether the growth per second is shown instead of the value. */
  readonly isRate: boolean;
  /** Returns NaN if the sample lacks the value. */
  read(values: Values): number;
}

interface Reading {
  readonly timeMs: number;
  readonly value: number;
}

/** Returns the pieces of a measure's line. A restart, a missing sample or a missing value ends a piece, and no rate spans one of them. */
export function piecesOf(samples: readonly Sample[], { isRate, read }: Measure): readonly (readonly Reading[])[] {
  const pieces: Reading[][] = [[]];
  for (const [at, { timeMs, startedMs, values }] of samples.entries()) {
    const last = samples[at - 1];
    const isJoined = last?.startedMs === startedMs && timeMs - last.timeMs <= gapMs;
    const rate = isJoined ? (1000 * (read(values) - read(last.values))) / (timeMs - last.timeMs) : Number.NaN;
    const value = isRate ? rate : read(values);
    const isKnown = value >= 0;
    if (!isJoined || !isKnown) pieces.push([]);
    if (isKnown) pieces.at(-1)?.push({ timeMs, value });
  }
  return pieces.filter((piece) => piece.length > 0);
}
