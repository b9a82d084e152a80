/** server/samples: the last half hour of a node's metrics, for `/metrics/samples`. */

export { nodeMetrics } from "./node-metrics.ts";
export { Sampler } from "./sampler.ts";
