import { ValueType } from "@opentelemetry/api";
import { AggregationTemporality, DataPointType, type MetricData, type ScopeMetrics } from "@opentelemetry/sdk-metrics";
import type { Family, Labels, Metrics } from "../mod.ts";

/** The time range of an export, in Unix time. Sums start at `startedMs`. */
interface TimeRange {
  readonly startedMs: number;
  readonly nowMs: number;
}

type Time = [seconds: number, nanoseconds: number];

const timeOf = (timeMs: number): Time => {
  const seconds = Math.floor(timeMs / 1000);
  return [seconds, Math.round((timeMs - seconds * 1000) * 1e6)];
};

const pointOf = <T>(value: T, attributes: Labels, { startedMs, nowMs }: TimeRange) => ({
  startTime: timeOf(startedMs),
  endTime: timeOf(nowMs),
  attributes,
  value,
});

/** Converts the counters of `/debug/vars`, under rqlite's names for them: `rqlite.store.num_snapshots`. */
export function variableScope(metrics: Metrics, version: string, range: TimeRange): ScopeMetrics {
  const data = Object.entries(metrics).flatMap(([map, counters]) =>
    Object.entries(counters).map(([key, value]) => variable(`${map}.${key}`, key, value, range)),
  );
  return { scope: { name: "github.com/rqlite/rqlite/v10/otlp", version }, metrics: data };
}

/** Gauges that can't be recognized by their names. */
const otherGauges = new Set([
  "db.wal.compact_frames_input",
  "db.wal.compact_frames_output",
  "snapshot.reap_snapshots",
  "snapshot.reap_wals",
]);
const otherBytes = new Set(["db.precompact_wal_size", "db.compacted_wal_size", "snapshot.persist_size"]);

function variable(name: string, key: string, value: number, range: TimeRange): MetricData {
  const isGauge = key.includes("duration") || /_size$|_ratio$|^last_/.test(key) || otherGauges.has(name);
  const descriptor = {
    name: `rqlite.${name}`,
    description: "",
    unit: unitOf(name, key),
    valueType: key.endsWith("_ratio") ? ValueType.DOUBLE : ValueType.INT,
  };
  const dataPoints = [pointOf(descriptor.valueType === ValueType.INT ? Math.round(value) : value, {}, range)];
  const aggregationTemporality = AggregationTemporality.CUMULATIVE;
  return isGauge
    ? { descriptor, aggregationTemporality, dataPointType: DataPointType.GAUGE, dataPoints }
    : { descriptor, aggregationTemporality, dataPointType: DataPointType.SUM, isMonotonic: true, dataPoints };
}

function unitOf(name: string, key: string): string {
  if (key.includes("duration")) return key.endsWith("_us") ? "us" : "ms";
  if (key.endsWith("_ratio")) return "1";
  return key.endsWith("_bytes") || otherBytes.has(name) ? "By" : "";
}

/** Converts the metrics of `/metrics`, under the same names. */
export function familyScope(families: readonly Family[], version: string, range: TimeRange): ScopeMetrics {
  return { scope: { name: "quolite", version }, metrics: families.map((family) => familyData(family, range)) };
}

function familyData(family: Family, range: TimeRange): MetricData {
  const { name, help } = family;
  const unit = /_seconds(?:_total)?$/.test(name) ? "s" : /_bytes(?:_total)?$/.test(name) ? "By" : "";
  const descriptor = { name, description: help, unit, valueType: ValueType.DOUBLE };
  const aggregationTemporality = AggregationTemporality.CUMULATIVE;
  if (family.type === "histogram") {
    const dataPoints = family.series.map(({ labels, histogram: { bounds, counts, sum, count } }) =>
      pointOf({ buckets: { boundaries: [...bounds], counts: [...counts] }, sum, count }, labels, range),
    );
    return { descriptor, aggregationTemporality, dataPointType: DataPointType.HISTOGRAM, dataPoints };
  }
  const dataPoints = family.samples.map(({ labels, value }) => pointOf(value, labels, range));
  return family.type === "gauge"
    ? { descriptor, aggregationTemporality, dataPointType: DataPointType.GAUGE, dataPoints }
    : { descriptor, aggregationTemporality, dataPointType: DataPointType.SUM, isMonotonic: true, dataPoints };
}
