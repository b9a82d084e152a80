/**
 * Promotes read replicas to voters, and demotes voters to read replicas.
 *
 * A replica may give up its data at any time, and the leader counts its acknowledgments as soon as it appends the entry that promotes it,
 * which the replica learns only later. So the leader first asks for a *pledge* (`prepare-vote`): the replica records on its disk that it
 * keeps its data like a voter. A pledge is for one term and one configuration, so that the replica can tell when a promotion has failed.
 */
import { type NodeId, protocolTexts } from "../../base/mod.ts";
import type { Config } from "../../config/mod.ts";
import { type Configuration, type Member, memberOf, type RaftStatus, votersOf } from "../../consensus/raft/mod.ts";
import { type CallArguments, lacksAbility } from "../../peers/wire/mod.ts";
import { delay, type Timers } from "../../ports/mod.ts";
import type { ChangeResult, LocalOperations, WaitLimit } from "../../requests/local/mod.ts";
import type { RoleChange } from "../../service/mod.ts";
import type { NodeHost } from "../host/mod.ts";

const pauseMs = 50;
const askMsMax = 2_000;
export const inProgress = "configuration change in progress";

/** The flags for work that only the leader does, and that would stop unnoticed under a leader without them. */
const leaderFlagsOf = ({ webhook, replicate, autoBackupFile }: Config): readonly string[] =>
  Object.entries({ "-cdc-config": webhook, "-replicate": replicate, "-auto-backup": autoBackupFile })
    .filter(([, value]) => value !== null)
    .map(([flag]) => flag);

/** Returns why a voter must keep its vote, or null. `responsive` are the voters that have just answered, including the leader. */
export function demotionError(before: Configuration, id: NodeId, responsive: readonly NodeId[]): string | null {
  const remaining = votersOf(before).filter((voter) => voter !== id);
  if (remaining.length === 0) return `${protocolTexts.noVoterLeft}: promote another node before you demote ${id}`;
  const silent = remaining.filter((voter) => !responsive.includes(voter));
  if (2 * silent.length < remaining.length) return null;
  const names = silent.join(", ");
  return `demoting node ${id} would leave the cluster without a quorum, because there is no answer from ${names}: start, demote or remove ${names} first`;
}

/** `waiting` names what may yet change before the deadline. */
type Step = ChangeResult | { readonly type: "waiting"; readonly reason: string };

export class RoleChanges {
  readonly #host: NodeHost;
  readonly #local: LocalOperations;
  readonly #leaderFlags: readonly string[];
  readonly #timers: Timers;

  constructor(
    { host, local }: { readonly host: NodeHost; readonly local: LocalOperations },
    config: Config,
    timers: Timers,
  ) {
    this.#host = host;
    this.#local = local;
    this.#leaderFlags = leaderFlagsOf(config);
    this.#timers = timers;
  }

  /** Gives a member its new role if this node leads. A leader that is to be demoted hands over, and leaves the rest to its successor. */
  async change(change: RoleChange, id: NodeId, limit: WaitLimit): Promise<ChangeResult> {
    for (;;) {
      const step = await this.#step(change, id, limit);
      if (step.type !== "waiting") return step;
      if (this.#host.nowMs() + pauseMs >= limit.deadlineMs || limit.signal.aborted)
        return { type: "refused", reason: step.reason };
      await delay(this.#timers, pauseMs);
    }
  }

  async #step(change: RoleChange, id: NodeId, limit: WaitLimit): Promise<Step> {
    const { cluster, node } = this.#host;
    if (cluster.role !== "leader") return { type: "not-leader" };
    if (cluster.configurationIndex > node.commitIndex) return { type: "waiting", reason: inProgress };
    const member = memberOf(cluster.configuration, id);
    if (member === undefined) return { type: "refused", reason: protocolTexts.noSuchNode };
    const voter = change === "promote";
    if (member.voter === voter) return { type: "done" };
    const { term, configurationIndex } = cluster;
    const obstacle = voter ? await this.#preparePromotion(member, limit) : await this.#prepareDemotion(member, limit);
    if (obstacle !== null) return obstacle;
    const errorOf = (): string | null =>
      cluster.term === term && cluster.configurationIndex === configurationIndex ? null : inProgress;
    const end = await this.#local.cluster.change({ type: "put", member: { ...member, voter } }, limit, errorOf);
    return end.type === "refused" && end.reason === inProgress ? { type: "waiting", reason: inProgress } : end;
  }

  /** Returns null once the replica has caught up and given its pledge. */
  async #preparePromotion(member: Member, limit: WaitLimit): Promise<Step | null> {
    const { cluster, node, network } = this.#host;
    const { term, configurationIndex } = cluster;
    const { commitIndex } = node;
    const isBehind = (): boolean => (this.#peer(member.id)?.matchIndex ?? 0) < commitIndex;
    const mayWait = (): boolean => this.#host.nowMs() + 2 * pauseMs < limit.deadlineMs && !limit.signal.aborted;
    while (isBehind() && cluster.role === "leader" && mayWait()) await delay(this.#timers, pauseMs);
    if (cluster.role !== "leader") return { type: "not-leader" };
    const lagging: Step = {
      type: "waiting",
      reason: `node ${member.id} has not caught up with the leader in time, so it stays a read replica: check that it is running, and try again or raise the timeout`,
    };
    if (isBehind()) return lagging;
    const args = { term, configurationIndex, leaderFlags: this.#leaderFlags };
    const result = await network.call(member.address, "prepare-vote", args, this.#callOptions(limit));
    if (result.type === "answered") return result.value.pledgedBy === member.id ? null : lagging;
    if (result.type !== "failed") return lagging;
    if (result.error.type === "unsupported") return { type: "refused", reason: lacksAbility(member) };
    return result.error.type === "refused" ? { type: "refused", reason: result.error.message } : lagging;
  }

  /** Returns null if the other voters can do without this one. They are asked, because the leader notices a failure only after a timeout. */
  async #prepareDemotion({ id }: Member, limit: WaitLimit): Promise<Step | null> {
    const { cluster, network } = this.#host;
    const { configuration } = cluster;
    const others = cluster.others.filter((other) => other.voter && other.id !== id);
    const answers = await Promise.all(
      others.map(async (other) => {
        const result = await network.call(other.address, "node-meta", {}, this.#callOptions(limit));
        const isThere = result.type === "answered" && result.value.id === other.id;
        return isThere && this.#peer(other.id)?.isSilent === false ? [other.id] : [];
      }),
    );
    if (cluster.role !== "leader") return { type: "not-leader" };
    const reason = demotionError(configuration, id, [cluster.id, ...answers.flat()]);
    if (reason !== null) return { type: "refused", reason };
    if (id !== cluster.id) return null;
    const end = await this.#local.cluster.stepDown({ target: null, wait: true });
    if (cluster.role !== "leader" || end.type !== "refused") return { type: "not-leader" };
    return { type: "waiting", reason: `node ${id} could not hand its leadership over: ${end.reason}` };
  }

  #peer(id: NodeId): RaftStatus["peers"][number] | undefined {
    return this.#host.node.raftStatus.peers.find((peer) => peer.id === id);
  }

  #callOptions({ deadlineMs }: WaitLimit): { readonly timeoutMs: number } {
    return { timeoutMs: Math.min(askMsMax, deadlineMs - this.#host.nowMs()) };
  }

  /** The replica's side. Returns whether it has given its pledge, or the reason why it never will. */
  pledge(leader: NodeId, { leaderFlags, ...pledge }: CallArguments["prepare-vote"]): boolean | string {
    const { cluster, copy } = this.#host;
    const missing = leaderFlags.filter((flag) => !this.#leaderFlags.includes(flag)).join(" and ");
    if (missing !== "")
      return `node ${cluster.id} lacks the leader's ${missing}, so that work would stop whenever it leads: restart it with ${missing} and without -raft-non-voter, and promote it then`;
    const isCurrent = cluster.term === pledge.term && cluster.configurationIndex === pledge.configurationIndex;
    return cluster.leader === leader && isCurrent && copy.pledge(pledge);
  }
}
