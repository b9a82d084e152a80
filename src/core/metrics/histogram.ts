/** Upper bounds for durations in seconds, from a read in memory to a request that has timed out. */
export const secondsBounds: readonly number[] = [
  0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10,
];

/** Counts values by size. `observe` creates no objects. */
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

  /** Returns its values, and forgets them. */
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
