/** metrics/otlp: metrics push to an OpenTelemetry collector, loaded only if it is configured. */
export { Collector, type CollectorTls } from "./collector.ts";
export { familyScope, variableScope } from "./metric-data.ts";
