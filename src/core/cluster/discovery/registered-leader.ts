import { goTime, messageOf, withoutSecrets } from "../../base/mod.ts";
import type { ClusterState } from "../../consensus/node/mod.ts";
import { delay } from "../../ports/mod.ts";
import type { PlainObject } from "../../service/mod.ts";
import type { DiscoveryPorts, JoinAddresses } from "./address-source.ts";
import type { LeaderRecord, LeaderRegistry } from "./leader-registry.ts";

/** Interval at which a leader writes its record. */
const reportMs = 10_000;
/** Shortest pause before a node without a cluster reads the record again. */
export const registerMs = 3_000;
const nanosecondsPerMs = 1_000_000;

/** Finds the cluster by the leader that a registry names, as rqlite's modes `consul-kv` and `etcd-kv` do. */
export class RegisteredLeader implements JoinAddresses {
  readonly areFounders = false;
  readonly #mode: string;
  readonly #registry: LeaderRegistry;
  readonly #self: LeaderRecord;
  readonly #ports: DiscoveryPorts;
  #leader: LeaderRecord | null = null;
  #lastError: string | null = null;
  /** Unix time, or 0 before the first successful lookup. */
  #lastContactMs = 0;

  constructor(mode: string, registry: LeaderRegistry, self: LeaderRecord, ports: DiscoveryPorts) {
    this.#mode = mode;
    this.#registry = registry;
    this.#self = self;
    this.#ports = ports;
  }

  get known(): readonly string[] {
    return this.#leader === null ? [] : [this.#leader.addr];
  }

  get isVacant(): boolean {
    return this.#leader === null && this.#lastError === null;
  }

  async update(): Promise<void> {
    const found = await this.#attempt(() => this.#registry.read());
    if (found !== undefined) this.#leader = found;
  }

  /**
   * The response to an earlier claim may have been lost. A matching ID and address don't prove that, because a leader that has lost its
   * disk has the same ones and must not bootstrap a second cluster. So the record identifies the data directory, by a digest because the
   * cluster's secret ID is derived from `dataDirId`.
   */
  async claim(dataDirId: string): Promise<boolean> {
    const digest = await crypto.subtle.digest("SHA-256", new TextEncoder().encode(dataDirId));
    const founder = new DataView(digest).getBigUint64(0).toString(16);
    if (this.#leader !== null) return this.#leader.founder === founder;
    return (await this.#attempt(() => this.#registry.claim({ ...this.#self, founder }))) ?? false;
  }

  /** Keeps the record up to date while this node leads, until `signal` is aborted. */
  async report(cluster: Pick<ClusterState, "role" | "watch">, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      if (cluster.role === "leader") await this.#attempt(() => this.#registry.write(this.#self));
      const changed = new AbortController();
      const end = (): void => changed.abort();
      const { role } = cluster;
      const unwatch = cluster.watch(() => {
        if (cluster.role !== role) end();
      });
      signal.addEventListener("abort", end);
      await delay(this.#ports.timers, reportMs, changed.signal);
      unwatch();
      signal.removeEventListener("abort", end);
    }
  }

  /** Returns undefined if the registry is unreachable. Repeated errors are logged once. */
  async #attempt<T>(ask: () => Promise<T>): Promise<T | undefined> {
    try {
      const answer = await ask();
      this.#lastContactMs = this.#ports.clock.nowMs();
      this.#lastError = null;
      return answer;
    } catch (error) {
      const reason = withoutSecrets(messageOf(error));
      if (reason !== this.#lastError) this.#ports.log.log("disco", `${this.#mode}: ${reason}`);
      this.#lastError = reason;
      return undefined;
    }
  }

  status(): PlainObject {
    return {
      mode: this.#mode,
      register_interval: registerMs * nanosecondsPerMs,
      report_interval: reportMs * nanosecondsPerMs,
      ...(this.#lastError === null ? {} : { last_error: this.#lastError }),
      ...(this.#lastContactMs === 0 ? {} : { last_contact: goTime(this.#lastContactMs) }),
    };
  }
}
