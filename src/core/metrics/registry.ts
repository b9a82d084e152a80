import { assert } from "../base/mod.ts";
import { Histogram } from "./histogram.ts";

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
  /** By Prometheus' conventions: `quolite_…`, base units, `_total` for counters. */
  readonly name: string;
  /** One sentence, without a full stop. */
  readonly help: string;
}

/** All series with one name. */
export type Family =
  | (FamilyHeader & { readonly type: "counter" | "gauge"; readonly samples: readonly Sample[] })
  | (FamilyHeader & { readonly type: "histogram"; readonly series: readonly HistogramSeries[] });

/** One value, or one for each series; null: none at the moment. */
export type Reading = number | null | readonly Sample[];

/** Histograms with one name. */
export class HistogramFamily {
  readonly #series = new Map<string, HistogramSeries>();
  readonly #bounds: readonly number[];

  constructor(bounds: readonly number[]) {
    this.#bounds = bounds;
  }

  get series(): readonly HistogramSeries[] {
    return [...this.#series.values()];
  }

  /** Returns the histogram with these labels, and creates it the first time. Keep it, since the search is slow. */
  with(labels: Labels): Histogram {
    const key = JSON.stringify(Object.entries(labels).sort());
    const series = this.#series.get(key) ?? { labels, histogram: new Histogram(this.#bounds) };
    this.#series.set(key, series);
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

  /** Returns the values of all histograms, and forgets them. */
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
