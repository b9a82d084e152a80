/** metrics: counters, histograms, Prometheus text. */

export {
  addChanges,
  createMetrics,
  type HttpCounter,
  type MetricChanges,
  type Metrics,
  takeChanges,
} from "./metrics.ts";
export { prometheusText } from "./prometheus-text.ts";
export {
  type Family,
  type Histogram,
  type HistogramCounts,
  type Labels,
  type Reading,
  Registry,
  type Sample,
  secondsBounds,
} from "./registry.ts";
