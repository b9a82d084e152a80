import type { NodeHost } from "../../cluster/host/mod.ts";
import type { Metrics } from "../../metrics/mod.ts";
import type { Process } from "../../ports/mod.ts";
import { stateNames } from "../handlers/mod.ts";
import { counter, gauge, type Meaning, sampledCounters } from "./sampled-counters.ts";
import type { SampledMetric } from "./sampler.ts";

interface MeasuredNode {
  readonly metrics: Metrics;
  /** Null while the store is not open. */
  readonly host: NodeHost | null;
}

const metric = (namespace: string, name: string, meaning: Meaning, read: SampledMetric["read"]): SampledMetric => ({
  namespace,
  name,
  ...meaning,
  read,
});

function counterMetrics(metrics: Readonly<Record<string, Readonly<Record<string, number>>>>): readonly SampledMetric[] {
  return Object.entries(sampledCounters).flatMap(([map, meanings]) =>
    Object.entries(meanings).map(([name, meaning]) => metric(map, name, meaning, () => metrics[map]?.[name] ?? 0)),
  );
}

/**
 * Returns the metrics that a node samples. The names are rqlite's, except in `process`, which has those of `/metrics` in place of the
 * statistics of Go's runtime. All are read from memory, because measuring the files would keep a thread and the disk of an idle node busy.
 */
export function nodeMetrics(node: MeasuredNode, system: Process): readonly SampledMetric[] {
  const ofStore = (read: (host: NodeHost) => number | string) => () => (node.host === null ? null : read(node.host));
  return [
    ...counterMetrics(node.metrics),
    metric(
      "raft",
      "role",
      { type: "info", unit: "", description: "Leader, Follower or Candidate." },
      ofStore((host) => stateNames[host.cluster.role]),
    ),
    metric(
      "raft",
      "term",
      gauge("Raft's current term."),
      ofStore((host) => host.cluster.term),
    ),
    metric(
      "raft",
      "commit_index",
      gauge("Index of the latest entry known to be committed."),
      ofStore((host) => host.node.raftStatus.commitIndex),
    ),
    metric(
      "raft",
      "applied_index",
      gauge("Index of the latest entry visible to reads on this node."),
      ofStore((host) => host.node.commitIndex),
    ),
    metric(
      "store.files",
      "database_size",
      gauge("Size of the database as of the last checkpoint.", "By"),
      ofStore(({ store: { history } }) => history.base.pageSize * history.base.pageCount),
    ),
    metric(
      "store.files",
      "wal_size",
      gauge("Size of the log since the last checkpoint; a page difference counts as a whole page.", "By"),
      ofStore((host) => host.node.logBytes),
    ),
    metric("runtime", "num_cpu", gauge("CPUs that the process may use."), () => system.cpus),
    metric("process", "cpu_seconds_total", counter("CPU time used by all threads.", "s"), () => system.cpuMs() / 1000),
    metric(
      "process",
      "resident_memory_bytes",
      gauge("Resident memory of the process.", "By"),
      () => system.memory().residentBytes,
    ),
  ];
}
