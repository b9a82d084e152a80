/** metrics: counters, histograms, Prometheus text. */
export { type Histogram, secondsBounds } from "./histogram.ts";
export {
  addChanges,
  createMetrics,
  type HttpCounter,
  type MetricChanges,
  type Metrics,
  takeChanges,
} from "./metrics.ts";
export { prometheusText } from "./prometheus-text.ts";
export { type Family, type HistogramCounts, type Labels, type Reading, Registry, type Sample } from "./registry.ts";
