import { done, type NodeId, type Outcome } from "../../base/mod.ts";
import { type NodeHost, raftSettings } from "../../cluster/host/mod.ts";
import type { Config } from "../../config/mod.ts";
import { createMetrics, type Metrics, Registry } from "../../metrics/mod.ts";
import type { Logger, RuntimePorts } from "../../ports/mod.ts";
import type { PlainObject } from "../../service/mod.ts";
import { LoopLag } from "./loop-lag.ts";
import { addNodeGauges } from "./node-gauges.ts";
import { OtlpPush } from "./otlp-push.ts";
import { addProcessGauges } from "./process-gauges.ts";

/** Counters and gauges of one run of a node, and their push to a collector. */
export class Monitoring {
  readonly metrics: Metrics = createMetrics();
  readonly registry = new Registry();
  /** Adds the counts of other threads to the metrics. */
  collect: () => Promise<void> = () => Promise.resolve();
  readonly #ports: RuntimePorts;
  readonly #host: () => NodeHost | null;
  readonly #push: OtlpPush | null;

  /** `startedMs`: Unix time. `host`: null until the store is open. */
  constructor(ports: RuntimePorts, config: Config, log: Logger, startedMs: number, host: () => NodeHost | null) {
    const { metrics, registry } = this;
    const { otlp } = config;
    this.#ports = ports;
    this.#host = host;
    addProcessGauges(registry, ports.process, startedMs);
    addNodeGauges(registry, metrics, host, raftSettings(config, config.nodeId).tickMs);
    const measure = (): Promise<void> => this.measure();
    this.#push =
      otlp === null ? null : new OtlpPush({ config: otlp, ports, log, metrics, registry, startedMs, measure });
  }

  /** Starts measuring the delay of the main thread's timers. */
  watchLoop(): void {
    new LoopLag(this.registry, this.#ports).watch();
  }

  /** See `Service.measure`. */
  async measure(): Promise<void> {
    await this.collect();
    const host = this.#host();
    if (host === null) return;
    const { accepted, refused } = host.network.stats;
    this.metrics.mux.num_connections_handled = accepted;
    this.metrics.cluster.num_conn_rejected = refused;
    await host.sizes.current();
  }

  /** Starts the push if it is configured. The node must not run after an error. */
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
