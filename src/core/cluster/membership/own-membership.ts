import { isOnlyVoter, memberOf, votersOf } from "../../consensus/raft/mod.ts";
import { faultOf, type JoinClient } from "./join-client.ts";

/** Interval at which a member redials an unresponsive one. */
export const redialMs = 1_000;
const recordPauseMs = 1_000;
/** Interval at which a leaderless member checks whether it was removed. */
const probePauseMs = 5_000;
const askTimeoutMs = 2_000;
/** Maximum rounds of membership probes at startup while no peer responds. Gives the others a minute to come up. */
const probeRoundsMax = 12;

/** Watches this node's own membership while the node runs. */
export class OwnMembership {
  readonly #joining: JoinClient;
  /** Whether this node had been removed before its start, from a cluster that has no leader now. */
  readonly #wasRemoved: Promise<boolean>;

  constructor(joining: JoinClient) {
    this.#joining = joining;
    this.#wasRemoved = this.#isUnknown();
  }

  /** Resolves once other nodes can find this one, if it is the only voter. */
  async begin(): Promise<void> {
    this.#logSuffrage();
    this.#logMove();
    const recorded = this.#keepRecorded();
    if (this.#isAlone) await Promise.race([recorded, this.#joining.pause(recordPauseMs)]);
    this.#watchRemoval();
    const { cluster } = this.#joining.node;
    const isReplica = (): boolean => !this.#joining.config.voter || cluster.own?.voter === false;
    if (isReplica()) return void this.#dialMembers();
    const unwatch = cluster.watch(() => {
      if (!isReplica()) return;
      unwatch();
      this.#dialMembers();
    });
  }

  /** Logs the remedy if the other members can't find this node, because it has moved without `-join`. */
  #logMove(): void {
    const { node, self, hasAddresses } = this.#joining;
    const { own } = node.cluster;
    if (own === null || own.address === self.address || hasAddresses || this.#isAlone) return;
    this.#joining.log(
      `the other members know this node at ${own.address}, not at ${self.address}: start it with -join to tell them`,
    );
  }

  /**
   * Dials the other members while there is no leader. Voters do that anyway when they campaign. But if all voters have lost their disks, a
   * read replica may be the only node left that can tell them about their cluster.
   */
  async #dialMembers(): Promise<void> {
    const { cluster, network } = this.#joining.node;
    while (!this.#joining.signal.aborted) {
      if (cluster.own !== null && cluster.leader === null) network.dialMembers();
      await this.#joining.pause(redialMs);
    }
  }

  /** Logs if the flags ask for a voter and the node is a read replica, or vice versa. Joining again never changes that. */
  #logSuffrage(): void {
    const { member } = this.#joining;
    if (member === null || member.voter === this.#joining.config.voter) return;
    const [is, route] = member.voter ? ["a voter", "/demote"] : ["a read replica", "/promote"];
    this.#joining.log(`this node is ${is}, whatever its flags say: POST ${route} changes that`);
  }

  /** Detects that the node was removed while it was stopped or partitioned. It then has no leader, and has to ask the other members. */
  async #watchRemoval(): Promise<void> {
    const { cluster } = this.#joining.node;
    // True until a leader has this node as a member. A node that has joined may be removed before it receives that entry.
    let isToJoin = this.#joining.hasAddresses;
    const check = (): void => {
      isToJoin &&= cluster.leader === null || cluster.own === null;
    };
    check();
    // A node that is removed after that point must not rejoin by itself.
    const unwatch = cluster.watch(check);
    // Nor must a member that is removed after startup but before it has seen a leader.
    if (cluster.own !== null && !(await this.#wasRemoved)) isToJoin = false;
    let isTold = false;
    for (;;) {
      await this.#joining.pauseWithLeader(probePauseMs);
      if (this.#joining.signal.aborted) return void unwatch();
      if (cluster.leader !== null) isTold = false;
      else if (isToJoin) await this.#rejoin();
      else if (cluster.own !== null && !isTold && (await this.#isRemoved())) {
        isTold = true;
        this.#tellRemoved();
      }
    }
  }

  #tellRemoved(): void {
    const text = "this node has been removed from its cluster: stop it, or start it with -join to bring it back";
    this.#joining.reportProblem(text);
    this.#joining.log(text);
  }

  /** Joins again. A replica that is refused, for example because its place has been taken, goes on with its copy. */
  async #rejoin(): Promise<void> {
    await this.#joining.tryAddresses(false);
    if (this.#joining.refusal !== null) this.#joining.reportProblem(this.#joining.refusal);
  }

  /** Asks the `-join` nodes whether they belong to a cluster without this node, which they can tell without a leader. */
  async #isUnknown(): Promise<boolean> {
    const { node, self, hasAddresses } = this.#joining;
    if (node.cluster.own === null || !hasAddresses) return false;
    const founder = { ...self, nonce: node.nonce, clusterId: node.clusterId() };
    for (let round = 0; round < probeRoundsMax && node.cluster.leader === null; round++) {
      const ends = await Promise.all(
        node.joinAddresses.known
          .filter((address) => address !== self.address)
          .map((address) => this.#joining.call(address, "notify", founder, askTimeoutMs)),
      );
      if (ends.some((end) => end.type !== "answered" && faultOf(end).code === "has-cluster")) return true;
      if (ends.some(({ type }) => type === "answered") || this.#joining.signal.aborted) return false;
      await this.#joining.pause(probePauseMs);
    }
    return false;
  }

  /** Asks the leader, through the other members. */
  async #isRemoved(): Promise<boolean> {
    const { others, term } = this.#joining.node.cluster;
    const ends = await Promise.all(
      others.map(({ address }) => this.#joining.call(address, "read-index", { term }, askTimeoutMs)),
    );
    return ends.some((end) => end.type === "answered" && end.value.index === null);
  }

  get #isAlone(): boolean {
    const { cluster } = this.#joining.node;
    return isOnlyVoter(cluster.configuration, cluster.id);
  }

  /**
   * Whether the configuration describes this node correctly. After recovery with `raft/peers.json` it lacks the data directory ID. A
   * changed address counts as intended only if the operator gave `-join`, or if there is no other voter.
   */
  get #isRecorded(): boolean {
    const { node, self, hasAddresses } = this.#joining;
    const { own } = node.cluster;
    if (own === null) return true;
    const hasMoved = own.address !== self.address && (hasAddresses || this.#isAlone);
    return own.dataDirId !== undefined && !hasMoved;
  }

  /**
   * Writes this node's address and data directory ID into the configuration if they are missing. Retries until that is committed, because
   * if only this node had the entry when its term ended, no vote would reach it.
   */
  async #keepRecorded(): Promise<void> {
    const { node, self, signal, hasAddresses } = this.#joining;
    const { cluster } = node;
    const isCommitted = (): boolean => this.#isRecorded && cluster.configurationIndex <= node.commitIndex();
    // A restart may have interrupted a move. Two voters can't elect a leader while one has the other's old address.
    const isMoving = (memberOf(node.committedConfiguration(), self.id) ?? self).address !== self.address;
    const isOneOfTwo = cluster.own?.voter === true && votersOf(cluster.configuration).length === 2;
    if (this.#isRecorded && !(hasAddresses && isMoving && isOneOfTwo)) return;
    let lastRefusal: string | null = null;
    while (!signal.aborted && !isCommitted()) {
      const refusal = await this.#record(isCommitted);
      if (refusal !== null && refusal !== lastRefusal)
        this.#joining.log(`failed to record this node's address and data directory: ${refusal}`);
      lastRefusal = refusal;
      if (!isCommitted()) await this.#joining.pause(recordPauseMs);
    }
  }

  /** Makes one attempt, and returns the reason if the leader has refused it. */
  async #record(isCommitted: () => boolean): Promise<string | null> {
    const { node } = this.#joining;
    const { role, leaderMember } = node.cluster;
    if (role === "leader") {
      const end = await node.recordSelf();
      return end.type === "refused" ? end.reason : null;
    }
    if (leaderMember === null) {
      await this.#announceAddress(isCommitted);
      return this.#joining.refusal;
    }
    const fault = await this.#joining.joinThrough(leaderMember.address);
    return fault?.isRefusal === true ? fault.reason : null;
  }

  /**
   * Sends this node's address, as a join request, to members that have moved too and then to the `-join` addresses. Stops once the address
   * is committed, because a later request would add the node again if it had been removed meanwhile.
   */
  async #announceAddress(isCommitted: () => boolean): Promise<void> {
    const { cluster, network } = this.#joining.node;
    for (const { id, address } of cluster.others) {
      const current = network.memberAddress(id) ?? address;
      if (current !== address && (await this.#joining.joinThrough(current)) === null) return;
    }
    await this.#joining.tryAddresses(false, isCommitted);
  }
}
