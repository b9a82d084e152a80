import { assert } from "../base/mod.ts";

/** Bucket bounds for durations in seconds, ranging from an in-memory read to a request that times out. */
export const secondsBounds: readonly number[] = [
  0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10,
];

/** A histogram whose `observe` allocates nothing. */
export class Histogram {
  /** Ascending upper bounds of the buckets. The last bucket has none. */
  readonly bounds: Float64Array;
  readonly #counts: Float64Array;
  #sum = 0;

  constructor(bounds: readonly number[]) {
    this.bounds = Float64Array.from(bounds);
    this.#counts = new Float64Array(bounds.length + 1);
  }

  observe(value: number): void {
    const { bounds } = this;
    let bucket = 0;
    while (bucket < bounds.length && value > (bounds[bucket] ?? 0)) bucket++;
    this.#counts[bucket] = (this.#counts[bucket] ?? 0) + 1;
    this.#sum += value;
  }

  /** Returns the recorded values and resets the histogram. */
  take(): Pick<Histogram, "counts" | "sum"> {
    const taken = { counts: this.counts, sum: this.#sum };
    this.#counts.fill(0);
    this.#sum = 0;
    return taken;
  }

  /** Adds the values of a histogram with the same bounds. */
  add({ counts, sum }: Pick<Histogram, "counts" | "sum">): void {
    this.#counts.set(counts.map((count, bucket) => count + (this.#counts[bucket] ?? 0)));
    this.#sum += sum;
  }

  /** Number of values in each bucket. */
  get counts(): readonly number[] {
    return [...this.#counts];
  }

  get count(): number {
    return this.#counts.reduce((total, count) => total + count, 0);
  }

  get sum(): number {
    return this.#sum;
  }
}

/** Labels of one series in a family: `{ route: "/db/query" }`. */
export type Labels = Readonly<Record<string, string>>;

/** The current value of one series. */
export interface Sample {
  readonly labels: Labels;
  readonly value: number;
}

/** One series of a family of histograms. */
export interface HistogramSeries {
  readonly labels: Labels;
  readonly histogram: Histogram;
}

/** Values of one series that another thread has counted. */
export type HistogramCounts = Pick<Histogram, "counts" | "sum"> & { readonly name: string; readonly labels: Labels };

interface FamilyHeader {
  /** Follows Prometheus' conventions: `quolite_…`, base units, `_total` for counters. */
  readonly name: string;
  /** One sentence, without a full stop. */
  readonly help: string;
}

/** All series with one name. */
export type Family =
  | (FamilyHeader & { readonly type: "counter" | "gauge"; readonly samples: readonly Sample[] })
  | (FamilyHeader & { readonly type: "histogram"; readonly series: readonly HistogramSeries[] });

/** A single value, one value per series, or null if there is currently none. */
export type Reading = number | null | readonly Sample[];

/** Histograms with one name. */
class HistogramFamily {
  readonly #series = new Map<string, HistogramSeries>();
  readonly #bounds: readonly number[];

  constructor(bounds: readonly number[]) {
    this.#bounds = bounds;
  }

  get series(): readonly HistogramSeries[] {
    return [...this.#series.values()];
  }

  /** Returns the histogram with these labels, creating it if needed. The lookup is slow, so keep the result. */
  with(labels: Labels): Histogram {
    const key = JSON.stringify(Object.entries(labels).sort());
    const series = this.#series.getOrInsertComputed(key, () => ({ labels, histogram: new Histogram(this.#bounds) }));
    return series.histogram;
  }
}

/** All metrics of a node. Counters and gauges are read only when metrics are collected. */
export class Registry {
  readonly #families = new Map<string, () => Family | null>();
  readonly #histograms = new Map<string, HistogramFamily>();

  counter(name: string, help: string, read: () => Reading): void {
    assert(name.endsWith("_total"), `what only grows is a total: ${name}`);
    this.#add(name, () => familyOf({ type: "counter", name, help }, read()));
  }

  gauge(name: string, help: string, read: () => Reading): void {
    this.#add(name, () => familyOf({ type: "gauge", name, help }, read()));
  }

  histograms(name: string, help: string, bounds: readonly number[]): HistogramFamily {
    const family = new HistogramFamily(bounds);
    this.#add(name, () => ({ type: "histogram", name, help, series: family.series }));
    this.#histograms.set(name, family);
    return family;
  }

  histogram(name: string, help: string, bounds: readonly number[]): Histogram {
    return this.histograms(name, help, bounds).with({});
  }

  /** Reads all families that have values, sorted by name. */
  collect(): readonly Family[] {
    const names = [...this.#families.keys()].sort();
    return names.flatMap((name) => this.#families.get(name)?.() ?? []);
  }

  /** Returns the values of all histograms and resets them. */
  takeCounts(): readonly HistogramCounts[] {
    return [...this.#histograms].flatMap(([name, { series }]) =>
      series.map(({ labels, histogram }) => ({ name, labels, ...histogram.take() })),
    );
  }

  addCounts(taken: readonly HistogramCounts[]): void {
    for (const counts of taken) this.#histograms.get(counts.name)?.with(counts.labels).add(counts);
  }

  #add(name: string, read: () => Family | null): void {
    assert(!this.#families.has(name), `one name, one family: ${name}`);
    this.#families.set(name, read);
  }
}

function familyOf(header: FamilyHeader & { readonly type: "counter" | "gauge" }, reading: Reading): Family | null {
  if (reading === null) return null;
  return { ...header, samples: typeof reading === "number" ? [{ labels: {}, value: reading }] : reading };
}
