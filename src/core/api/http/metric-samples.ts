/** One entry of `/metrics/metadata`. */
export interface MetricDefinition {
  readonly namespace: string;
  readonly name: string;
  /** The value of an `info` is a text. */
  readonly type: "counter" | "gauge" | "info";
  /** A UCUM code, or empty for a count. */
  readonly unit: "" | "By" | "ms" | "s";
  readonly description: string;
}

export interface MetricSample {
  /** Unix time, in whole milliseconds. */
  readonly timeMs: number;
  /** One value for each of `MetricSamples.metrics`, or null if it needs the store, which was not open. */
  readonly values: readonly (number | string | null)[];
}

/** The recent history of a node's metrics. */
export interface MetricSamples {
  /** `startedMs` is Unix time. */
  readonly node: { readonly startedMs: number; readonly hasWebhook: boolean };
  readonly intervalMs: number;
  readonly metrics: readonly MetricDefinition[];
  /** Returns the samples of the last half hour, oldest first. */
  retained(): Promise<readonly MetricSample[]>;
}
