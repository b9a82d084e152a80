import { build, nodeId } from "../../base/mod.ts";
import type { NodeHost } from "../../cluster/host/mod.ts";
import type { FullLeader } from "../../cluster/membership/mod.ts";
import type { NodeAddress, NodeMeta } from "../../peers/wire/mod.ts";
import { type Clock, delay, type Timers } from "../../ports/mod.ts";
import type { LeaderReply, NodeReport, NodesCall, ProbeCall, Readiness, ReadinessCall } from "../../service/mod.ts";

/** Returns this node's reply to `node-meta`. */
export function ownMeta(host: NodeHost): NodeMeta {
  const { cluster, node } = host;
  return {
    id: cluster.id,
    apiUrl: host.apiUrl,
    version: build.version,
    commitIndex: node.commitIndex,
    leader: cluster.leaderMember,
  };
}

type Answer =
  | { readonly type: "meta"; readonly meta: NodeMeta; readonly roundTripNs: bigint }
  | { readonly type: "silent"; readonly reason: string };

/** Interval between checks of the commit index. */
const pollIntervalMs = 20;
/** Time within which a follower that keeps up learns the leader's commit index. */
const commitLagMs = 500;

/** Probes members for their address, version and leader. This node's own entry needs no network call. */
export class NodeProbes {
  readonly #host: NodeHost;
  readonly #fullLeader: FullLeader;
  readonly #clock: Clock;
  readonly #timers: Timers;
  readonly #closing: AbortSignal;
  /** A node that removed itself never received that entry, so its log wrongly lists it until it has caught up once. */
  #mayHaveLeft: boolean;

  constructor(host: NodeHost, fullLeader: FullLeader, clock: Clock, timers: Timers, closing: AbortSignal) {
    this.#host = host;
    this.#fullLeader = fullLeader;
    this.#clock = clock;
    this.#timers = timers;
    this.#closing = closing;
    this.#mayHaveLeft = host.leavesOnShutdown;
  }

  /** Whether this node's membership is on its disk. Stays true during later changes, which concern other nodes. */
  get isMember(): boolean {
    const { cluster, node } = this.#host;
    return cluster.own !== null && cluster.joinIndex <= node.lastIndex;
  }

  nodes({ nonvoters, guests, ...call }: NodesCall): Promise<readonly NodeReport[]> {
    const { shown, isGuest } = this.#host.cluster;
    const members = shown.members.filter(({ voter }) => voter || nonvoters || guests || isGuest);
    return Promise.all(members.map((member) => this.#report(member, member.voter, call)));
  }

  async leader(call: ProbeCall): Promise<LeaderReply> {
    const { leader } = this.#host.cluster.shown;
    if (leader === null) return { type: "no-leader" };
    return { type: "leader", node: await this.#report(leader, leader.voter, call) };
  }

  async #report({ id, address }: NodeAddress, voter: boolean, call: ProbeCall): Promise<NodeReport> {
    const answer = await this.#ask({ id, address }, call);
    const { shown } = this.#host.cluster;
    // An unreachable node is not reported as the leader.
    const leader = answer.type === "meta" && shown.leader?.id === id;
    const about = { id, addr: address, voter, leader };
    if (answer.type === "silent") return { ...about, probe: { reachable: false, error: answer.reason } };
    const { meta, roundTripNs } = answer;
    return { ...about, probe: { reachable: true, apiUrl: meta.apiUrl, version: meta.version, roundTripNs } };
  }

  async readiness({ sync, timeoutMs, retries }: ReadinessCall): Promise<Readiness> {
    const { cluster, node, disk, space } = this.#host;
    const reason = space.fault();
    if (reason !== null) return { type: "disk-failed", reason };
    const leader = cluster.leaderMember;
    const percent = this.#host.downloadPercent;
    if (percent !== null && (cluster.own === null || this.#mayHaveLeft)) return { type: "copying", percent };
    // A joining node hears from the leader before it knows the members.
    if (leader === null) return { type: cluster.leader === null ? "no-leader" : "store-not-ready" };
    const answer = await this.#ask(this.#witnessOf(leader, sync), { timeoutMs, retries });
    if (answer.type === "silent") return { type: "leader-not-contactable", reason: answer.reason };
    const index = Math.max(1, answer.meta.commitIndex);
    if (this.#mayHaveLeft && (await this.#reaches(index, sync ? timeoutMs : commitLagMs)))
      this.#mayHaveLeft &&= cluster.own === null || cluster.configurationIndex > node.commitIndex;
    const isBehind = disk.problem !== null;
    // A joining node knows the leader before it is a member.
    if (!this.isMember || this.#mayHaveLeft || isBehind) return { type: "store-not-ready" };
    if (this.#fullLeader.isStuck) return { type: "disk-full", isAlone: cluster.others.length === 0 };
    if (this.#host.writer.isStalled) return { type: "writer-stalled", busyMs: this.#host.writer.busyMs };
    if (!sync) return { type: "ready" };
    return (await this.#reaches(index, timeoutMs)) ? { type: "ready" } : { type: "sync-timeout" };
  }

  /** A guest's link may be metered, and its keepalives already show that the hub is there, so it asks the hub only for `sync`. */
  #witnessOf(leader: NodeAddress, sync: boolean): NodeAddress {
    return sync ? leader : (this.#host.cluster.shown.leader ?? leader);
  }

  /** Returns whether this node commits entry `index` in time. */
  async #reaches(index: number, timeoutMs: number): Promise<boolean> {
    const deadlineMs = this.#clock.monotonicMs() + timeoutMs;
    while (this.#host.node.commitIndex < index) {
      if (this.#clock.monotonicMs() >= deadlineMs || this.#closing.aborted) return false;
      await delay(this.#timers, pollIntervalMs, this.#closing);
    }
    return true;
  }

  async #ask({ id, address }: NodeAddress, { timeoutMs, retries }: ProbeCall): Promise<Answer> {
    const { cluster, network, metrics } = this.#host;
    const startedMs = this.#clock.monotonicMs();
    const elapsedNs = (): bigint => BigInt(Math.max(1, Math.round((this.#clock.monotonicMs() - startedMs) * 1e6)));
    if (id === cluster.id) {
      metrics.cluster.num_get_node_api_req_local++;
      return { type: "meta", meta: ownMeta(this.#host), roundTripNs: elapsedNs() };
    }
    for (let left = Math.max(1, retries); ; left--) {
      const result = await network.call(address, "node-meta", {}, { timeoutMs });
      if (result.type === "answered") {
        // Another node may have taken over the address.
        if (result.value.id !== nodeId(id))
          return { type: "silent", reason: `node at ${address} is ${result.value.id}` };
        return { type: "meta", meta: result.value, roundTripNs: elapsedNs() };
      }
      const reason = result.type === "unsent" ? result.reason : "timeout waiting for node to respond";
      if (left <= 1) return { type: "silent", reason };
      metrics.cluster.num_get_node_api_req_retries++;
    }
  }
}
