import { build, done, failed, goDuration, messageOf, type NodeId, type Outcome } from "../../base/mod.ts";
import { type OtlpConfig, readNamedFile } from "../../config/mod.ts";
import type { Metrics, Registry } from "../../metrics/mod.ts";
import type { Collector, CollectorTls, familyScope, variableScope } from "../../metrics/otlp/mod.ts";
import { delay, type Logger, type RuntimePorts } from "../../ports/mod.ts";
import type { PlainObject } from "../../service/mod.ts";

/** Timeout for the final export at shutdown. */
const lastExportMs = 5_000;
const module = "otlp-metrics";

interface OtlpPushOptions {
  readonly config: OtlpConfig;
  readonly ports: Pick<RuntimePorts, "clock" | "timers" | "files" | "process">;
  readonly log: Logger;
  readonly metrics: Metrics;
  readonly registry: Registry;
  /** Start of counting, in Unix time. */
  readonly startedMs: number;
  measure(): Promise<void>;
}

/** The parts of `metrics/otlp`, which is loaded only if it is configured. */
interface Loaded {
  readonly collector: Collector;
  readonly variableScope: typeof variableScope;
  readonly familyScope: typeof familyScope;
}

/** Sends metrics to an OpenTelemetry collector at intervals (docs/monitoring.md). */
export class OtlpPush {
  readonly #options: OtlpPushOptions;
  #loaded: Loaded | null = null;
  /** The export in flight. Further exports are skipped while a slow collector is busy with it. */
  #sending: Promise<void> | null = null;

  constructor(options: OtlpPushOptions) {
    this.#options = options;
  }

  /** Does not connect until the first export. An error is fatal. */
  async start(nodeId: NodeId): Promise<Outcome<null>> {
    const { endpoint, intervalMs } = this.#options.config;
    const tls = await this.#readTls();
    if (!tls.ok) return tls;
    const { Collector, familyScope, variableScope } = await import("../../metrics/otlp/mod.ts");
    try {
      const collector = new Collector({ endpoint, tls: tls.value, version: build.version, nodeId });
      this.#loaded = { collector, familyScope, variableScope };
    } catch (error) {
      return failed(messageOf(error));
    }
    this.#options.log.log(module, `sending metrics to ${endpoint} every ${goDuration(intervalMs)}`);
    this.#schedule();
    return done(null);
  }

  /** Sends a last export, within 5 s. */
  async stop(): Promise<void> {
    if (this.#loaded === null) return;
    const { collector } = this.#loaded;
    const { timers, clock } = this.#options.ports;
    const beganMs = clock.monotonicMs();
    const tooLate = delay(timers, lastExportMs);
    await Promise.race([this.#send(), tooLate]);
    this.#loaded = null;
    const closed = collector.close();
    if (clock.monotonicMs() - beganMs < lastExportMs) await Promise.race([closed, tooLate]);
    else this.#options.log.log(module, "error shutting down metrics provider: the last export took too long");
  }

  /** Closes the connection without a last export. */
  cancel(): void {
    this.#loaded?.collector.close();
    this.#loaded = null;
  }

  /** `otlp_metrics` of `/status`. */
  get status(): PlainObject {
    const { endpoint, intervalMs, tls } = this.#options.config;
    return {
      endpoint,
      insecure: tls === null,
      interval: goDuration(intervalMs),
      no_verify: tls?.noVerify ?? false,
      running: this.#loaded !== null,
    };
  }

  #schedule(): void {
    this.#options.ports.timers.after(this.#options.config.intervalMs, () => {
      if (this.#loaded === null) return;
      this.#sending ??= this.#send().finally(() => {
        this.#sending = null;
      });
      this.#schedule();
    });
  }

  async #send(): Promise<void> {
    const { ports, log, metrics, registry, startedMs, measure } = this.#options;
    await measure();
    if (this.#loaded === null) return;
    const { collector, variableScope, familyScope } = this.#loaded;
    const span = { startedMs, nowMs: ports.clock.nowMs() };
    const fault = await collector.send([
      variableScope(metrics, build.version, span),
      familyScope(registry.collect(), build.version, span),
    ]);
    if (fault !== null) log.log(module, `error exporting metrics: ${fault}`);
  }

  async #readTls(): Promise<Outcome<CollectorTls | null>> {
    const { tls } = this.#options.config;
    if (tls === null) return done(null);
    const { files, process: system } = this.#options.ports;
    const read = (path: string | null): Outcome<unknown> => {
      if (path === null) return done(null);
      const text = readNamedFile(files, path);
      return text.ok ? done(system.nodeBuffer(text.value)) : text;
    };
    const [authorities, cert, key] = [read(tls.caCertFile), read(tls.certFile), read(tls.keyFile)];
    if (!authorities.ok) return authorities;
    if (!cert.ok) return cert;
    if (!key.ok) return key;
    const isGiven = tls.caCertFile !== null || system.env("GRPC_DEFAULT_SSL_ROOTS_FILE_PATH") !== undefined;
    return done({
      authorities: isGiven ? authorities.value : system.nodeBuffer(await system.authorities()),
      cert: cert.value,
      key: key.value,
      trustsAnyServer: tls.noVerify,
    });
  }
}
