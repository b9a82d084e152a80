import type { NodeAddress } from "../../peers/wire/mod.ts";
import type { JoinClient } from "./join-client.ts";

const askTimeoutMs = 10_000;
/** The pause between searches for the leader doubles, because the link may be metered and the outage long. */
const searchPauseMsMin = 1_000;
const searchPauseMsMax = 20_000;

/**
 * Chooses the nodes to which an outbound-only replica keeps tunnels. These are all voters, so that the winner of an election reaches the
 * replica at once. But a replica that is new or was away may not know today's voters, and only the leader can tell it. So while it hears
 * from no leader, it asks the nodes that it knows where the leader is, and opens a tunnel there too.
 */
export class OutboundReplica {
  readonly #joining: JoinClient;

  constructor(joining: JoinClient) {
    this.#joining = joining;
  }

  /** Runs until the node stops. */
  async run(): Promise<void> {
    const { node, signal } = this.#joining;
    const unwatch = node.cluster.watch(() => this.#updateTunnels());
    this.#updateTunnels();
    let pauseMs = searchPauseMsMin;
    while (!signal.aborted) {
      const hasLeader = node.cluster.leader !== null;
      if (!hasLeader) await this.#search();
      await this.#joining.pauseWithLeader(hasLeader ? searchPauseMsMax : pauseMs);
      pauseMs = hasLeader ? searchPauseMsMin : Math.min(2 * pauseMs, searchPauseMsMax);
    }
    unwatch();
  }

  get #voters(): readonly NodeAddress[] {
    return this.#joining.node.cluster.others.filter(({ voter }) => voter);
  }

  #updateTunnels(): void {
    const { cluster, network } = this.#joining.node;
    if (cluster.leader !== null && cluster.leader !== cluster.foundLeader?.id) cluster.foundLeader = null;
    const found = cluster.foundLeader;
    const others = this.#voters.filter(({ id }) => id !== found?.id);
    network.keepTunnels(found === null ? others : [found, ...others]);
  }

  async #search(): Promise<void> {
    const { joinAddresses, cluster } = this.#joining.node;
    await joinAddresses.update();
    const addresses = new Set([...joinAddresses.known, ...this.#voters.map(({ address }) => address)]);
    const ask = async (address: string): Promise<void> => {
      const result = await this.#joining.call(address, "node-meta", {}, askTimeoutMs);
      if (result.type !== "answered" || result.value.leader === null || cluster.leader !== null) return;
      cluster.foundLeader = result.value.leader;
      this.#updateTunnels();
    };
    await Promise.all([...addresses].map(ask));
  }
}
