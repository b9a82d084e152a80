import type { NodeHost } from "../../cluster/host/mod.ts";

const ability = "outbox-notes";
const askMsMax = 2_000;
const askEveryMs = 60_000;

/** Tells a leader whether marks may expire. A member of 0.8.0 would take a file without a mark for a new one, so each must have answered. */
export class OutboxExpiry {
  readonly #host: Pick<NodeHost, "cluster" | "network" | "nowMs">;
  readonly #upgraded = new Set<string>();
  #nextAskMs = Number.NEGATIVE_INFINITY;

  constructor(host: Pick<NodeHost, "cluster" | "network" | "nowMs">) {
    this.#host = host;
  }

  /** Never waits. It asks the unknown members for a later call. */
  isAllowed(): boolean {
    const { cluster } = this.#host;
    const unknown = cluster.configuration.members.filter(({ id }) => id !== cluster.id && !this.#upgraded.has(id));
    if (unknown.length === 0) return true;
    const nowMs = this.#host.nowMs();
    if (nowMs < this.#nextAskMs) return false;
    this.#nextAskMs = nowMs + askEveryMs;
    for (const { id, address } of unknown) void this.#ask(id, address);
    return false;
  }

  async #ask(id: string, address: string): Promise<void> {
    const result = await this.#host.network.call(address, "abilities", {}, { timeoutMs: askMsMax });
    if (result.type === "answered" && result.value.names.includes(ability)) this.#upgraded.add(id);
  }
}
