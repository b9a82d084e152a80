import { build, done, type NodeId, type Outcome } from "../../base/mod.ts";
import { type NodeHost, raftSettings } from "../../cluster/host/mod.ts";
import type { Config } from "../../config/mod.ts";
import { createMetrics, type Histogram, type Metrics, Registry, secondsBounds } from "../../metrics/mod.ts";
import type { Clock, Logger, Process, RuntimePorts, Timers } from "../../ports/mod.ts";
import type { PlainObject } from "../../service/mod.ts";
import { CertificateExpiry } from "./certificate-expiry.ts";
import { addNodeGauges, type OpenNode } from "./node-gauges.ts";
import { OtlpPush } from "./otlp-push.ts";

const intervalMsMin = 500;
/** Longest interval, used on an idle node so that it wakes up rarely. */
const intervalMsMax = 16_000;
/** A node that uses at most this fraction of a core counts as idle. */
const idleShareMax = 0.03;

interface LoopLagPorts {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly process: Pick<Process, "cpuMs">;
}

/** Measures the main thread's event loop lag, which delays every request and Raft's heartbeats by the same amount. */
export class LoopLag {
  readonly #ports: LoopLagPorts;
  readonly #lags: Histogram;

  constructor(registry: Registry, ports: LoopLagPorts) {
    this.#ports = ports;
    this.#lags = registry.histogram(
      "quolite_event_loop_lag_seconds",
      "Event loop delay of the main thread, sampled twice a second, or less often when idle",
      secondsBounds,
    );
  }

  /** Measures until the node ends. */
  watch(intervalMs = intervalMsMin): void {
    const { clock, timers, process: system } = this.#ports;
    const dueMs = clock.monotonicMs() + intervalMs;
    const cpuMsBefore = system.cpuMs();
    timers.after(intervalMs, () => {
      this.#lags.observe(Math.max(0, clock.monotonicMs() - dueMs) / 1000);
      const isIdle = system.cpuMs() - cpuMsBefore <= intervalMs * idleShareMax;
      this.watch(isIdle ? Math.min(2 * intervalMs, intervalMsMax) : intervalMsMin);
    });
  }
}

/** Registers the metrics of the process, under the standard Prometheus names where there are any. `startedMs` is Unix time. */
function addProcessGauges(registry: Registry, system: Process, startedMs: number): void {
  const { version } = build;
  registry.gauge("quolite_build_info", "Version and runtime, as labels; always 1", () => [
    { labels: { version, runtime: system.runtime }, value: 1 },
  ]);
  registry.counter("process_cpu_seconds_total", "CPU time used by all threads", () => system.cpuMs() / 1000);
  registry.gauge("process_start_time_seconds", "Start time of the process, in Unix time", () => startedMs / 1000);
  registry.gauge(
    "process_resident_memory_bytes",
    "Resident memory of the process",
    () => system.memory().residentBytes,
  );
  registry.gauge(
    "quolite_heap_bytes",
    "JavaScript heap in use on the main thread",
    () => system.memory().heapUsedBytes,
  );
  registry.counter(
    "quolite_stderr_dropped_lines_total",
    "Log lines that were dropped because standard error did not accept them",
    () => system.droppedLogLines(),
  );
}

interface MeasuredNode {
  /** Returns null until the store is open. */
  open(): OpenNode | null;
  /** Adds the counts of the serving threads to the metrics, if there are any. */
  collect(): Promise<void> | undefined;
}

/** Counters and gauges of one run of a node, and their push to a collector. */
export class Monitoring {
  readonly metrics: Metrics = createMetrics();
  readonly registry = new Registry();
  readonly certificates: CertificateExpiry;
  readonly startedMs: number;
  readonly #ports: RuntimePorts;
  readonly #node: MeasuredNode;
  readonly #push: OtlpPush | null;

  /** `startedMs` is Unix time. */
  constructor(ports: RuntimePorts, config: Config, log: Logger, startedMs: number, node: MeasuredNode) {
    const { metrics, registry } = this;
    const { otlp } = config;
    this.#ports = ports;
    this.#node = node;
    this.startedMs = startedMs;
    this.certificates = new CertificateExpiry(registry, ports, log);
    addProcessGauges(registry, ports.process, startedMs);
    registry.gauge("quolite_clock_seconds", "The node's clock, in Unix time", () => ports.clock.nowMs() / 1000);
    addNodeGauges(registry, metrics, node.open, raftSettings(config, config.nodeId).tickMs);
    const measure = (): Promise<void> => this.measure();
    this.#push =
      otlp === null ? null : new OtlpPush({ config: otlp, ports, log, metrics, registry, startedMs, measure });
  }

  /** Starts measuring the event loop lag. */
  watchLoop(): void {
    new LoopLag(this.registry, this.#ports).watch();
  }

  /** Returns null until the store is open. */
  get host(): NodeHost | null {
    return this.#node.open()?.host ?? null;
  }

  /** Updates the counters, and the sizes of the files. Measuring those starts the background thread and its deferred writes. */
  async measure(): Promise<void> {
    await this.count();
    await Promise.all([this.host?.sizes.current(), this.#node.open()?.tokens?.gauges.measure()]);
  }

  /** Updates the counters that are kept elsewhere, without touching the disk. */
  async count(): Promise<void> {
    await this.#node.collect();
    const { host } = this;
    if (host === null) return;
    const { accepted, refused } = host.network.stats;
    this.metrics.mux.num_connections_handled = accepted;
    this.metrics.cluster.num_conn_rejected = refused;
  }

  /** Starts the push if it is configured. An error is fatal. */
  async startPush(nodeId: NodeId): Promise<Outcome<null>> {
    return (await this.#push?.start(nodeId)) ?? done(null);
  }

  async stopPush(): Promise<void> {
    await this.#push?.stop();
  }

  /** Ends the push without a last export. */
  cancelPush(): void {
    this.#push?.cancel();
  }

  /** Sections of `/status`. */
  get status(): PlainObject {
    return this.#push === null ? {} : { otlp_metrics: this.#push.status };
  }
}
