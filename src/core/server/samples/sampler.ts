/**
 * Keeps a fixed number of samples of a fixed list of metrics, so that its memory depends on neither the workload nor the uptime. The samples
 * are never written to disk, which spares the flash of small devices, so a restart discards them.
 */
import type { MetricDefinition, MetricSample, MetricSamples } from "../../api/http/mod.ts";
import type { Clock, Timers } from "../../ports/mod.ts";

const intervalMs = 10_000;
const ageMsMax = 30 * 60_000;
const samplesMax = ageMsMax / intervalMs;

export interface SampledMetric extends MetricDefinition {
  /** Returns null while the store is not open. */
  read(): number | string | null;
}

interface SamplerParts {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly node: MetricSamples["node"];
  readonly metrics: readonly SampledMetric[];
  /** Brings the metrics up to date. */
  refresh(): Promise<void>;
}

export class Sampler implements MetricSamples {
  readonly intervalMs = intervalMs;
  readonly node: MetricSamples["node"];
  readonly metrics: readonly SampledMetric[];
  readonly #parts: SamplerParts;
  #samples: readonly MetricSample[] = [];
  #firstSample: Promise<void> | null = null;

  /** Sampling begins after one interval, so that it costs the start nothing, or with the first call of `retained`. */
  constructor(parts: SamplerParts) {
    this.node = parts.node;
    this.metrics = parts.metrics;
    this.#parts = parts;
    parts.timers.after(intervalMs, () => void this.#begin());
  }

  async retained(): Promise<readonly MetricSample[]> {
    await this.#begin();
    const nowMs = this.#parts.clock.nowMs();
    return this.#samples.filter(({ timeMs }) => timeMs >= nowMs - ageMsMax && timeMs <= nowMs);
  }

  #begin(): Promise<void> {
    this.#firstSample ??= this.#sample();
    return this.#firstSample;
  }

  async #sample(): Promise<void> {
    const { clock, timers } = this.#parts;
    timers.after(intervalMs, () => void this.#sample());
    await this.#parts.refresh();
    const timeMs = Math.floor(clock.nowMs());
    // If the clock was set back, the samples from its future must go, so that the times still ascend.
    const earlier = this.#samples.filter((sample) => sample.timeMs < timeMs);
    this.#samples = [...earlier, { timeMs, values: this.metrics.map((metric) => metric.read()) }].slice(-samplesMax);
  }
}
