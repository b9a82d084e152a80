import { assert, type NodeId, type Prng } from "../../../../src/core/base/mod.ts";
import type { ModelHost } from "./model-host.ts";

/** The machines of a cluster, with several ways to choose one. */
export class Fleet {
  readonly #rng: Prng;
  readonly #hosts = new Map<NodeId, ModelHost>();

  constructor(rng: Prng) {
    this.#rng = rng;
  }

  get all(): readonly ModelHost[] {
    return [...this.#hosts.values()];
  }

  add(host: ModelHost): void {
    this.#hosts.set(host.id, host);
  }

  get(id: NodeId): ModelHost | undefined {
    return this.#hosts.get(id);
  }

  any(): ModelHost {
    const { all } = this;
    const host = all[this.#rng.below(all.length)];
    assert(host !== undefined, "there are nodes");
    return host;
  }

  /** Returns the node that leads the newest term, or null if no node leads. */
  leader(): ModelHost | null {
    let found: ModelHost | null = null;
    const termOf = (host: ModelHost | null): number => host?.node?.raftStatus.hardState.term ?? 0;
    for (const host of this.all) if (host.leads && termOf(host) > termOf(found)) found = host;
    return found;
  }

  /** Returns any node that believes to be the leader, or else any node. */
  believer(): ModelHost {
    const believers = this.all.filter((host) => host.leads);
    return believers[this.#rng.below(Math.max(1, believers.length))] ?? this.any();
  }

  /** Returns a node for a fault. Prefers leaders, because faults affect them most. */
  victim(): ModelHost {
    return (this.#rng.chance(1, 2) ? this.leader() : null) ?? this.any();
  }
}
