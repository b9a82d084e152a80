import type { NodeId } from "../../base/mod.ts";
import type { Config } from "../../config/mod.ts";
import { type Configuration, configuration, isOnlyVoter, isOtherDataDir, memberOf } from "../../consensus/raft/mod.ts";
import type { ReasonCode } from "../../peers/wire/mod.ts";
import { randomInteger } from "../../ports/mod.ts";
import type { ClusterOutcome } from "../../requests/local/mod.ts";
import { registerMs } from "../discovery/mod.ts";
import { type Founder, foundedClusterId } from "../identity/mod.ts";
import { memberListError } from "../replication/mod.ts";
import { type FormationPorts, type FormingNode, faultOf, JoinClient } from "./join-client.ts";
import { OwnMembership, redialMs } from "./own-membership.ts";

/** How a starting node gets into a cluster. */
type FormationPlan =
  /** The node is a member already. */
  | { readonly type: "nothing" }
  /** The node bootstraps a single-node cluster. */
  | { readonly type: "alone" }
  | { readonly type: "join" }
  /** The node joins a cluster, or bootstraps one with the other nodes of `-bootstrap-expect`. */
  | { readonly type: "boot" }
  /** The node joins the cluster whose leader is registered, or bootstraps one if it is the first to register. */
  | { readonly type: "register" }
  | { readonly type: "refused"; readonly reason: string };

/** Chooses the plan from the flags and the configuration in the data directory. */
export function formationPlan(config: Config, id: NodeId, configuration: Configuration): FormationPlan {
  const [only, ...others] = configuration.members;
  const { discovery } = config;
  if (discovery?.mode === "dns" || discovery?.mode === "dns-srv") return { type: "boot" };
  if (discovery !== null) return { type: only === undefined ? "register" : "nothing" };
  if (config.join.length > 0) {
    if (config.bootstrapExpect > 0) return { type: "boot" };
    if (only?.id !== id || others.length > 0) return { type: "join" };
    const reason = "node is the only node in a single-node cluster, joining other clusters not supported";
    return { type: "refused", reason };
  }
  if (only !== undefined) return { type: "nothing" };
  if (config.voter) return { type: "alone" };
  const reason = "cannot create a new non-voting node without joining it to an existing cluster";
  return { type: "refused", reason };
}

/**
 * Collects the nodes that want to bootstrap a cluster with this one. If more addresses are listed than nodes are expected, only the first
 * ones count, or different nodes could bootstrap different clusters.
 */
export class Founders {
  readonly #expected: number;
  readonly #addresses: readonly string[];
  readonly #found = new Map<string, Founder>();

  /** `expected` is the number of founders. `addresses` must be the same on all of them. */
  constructor(expected: number, addresses: readonly string[]) {
    this.#expected = expected;
    this.#addresses = addresses.length > expected ? addresses.slice(0, expected) : [];
  }

  /** Adds or updates a founder. Returns all founders once the set is complete, otherwise null. */
  add(founder: Founder): readonly Founder[] | null {
    if (this.#addresses.length > 0 && !this.#addresses.includes(founder.address)) return null;
    for (const [id, { address }] of this.#found) if (address === founder.address) this.#found.delete(id);
    if (this.#found.size >= this.#expected && !this.#found.has(founder.id)) return null;
    this.#found.set(founder.id, founder);
    return this.all;
  }

  get all(): readonly Founder[] | null {
    if (this.#found.size < this.#expected) return null;
    return [...this.#found.values()].sort((left, right) => (left.id < right.id ? -1 : 1));
  }
}

/** Outcome of cluster formation. `reason` completes the message `clustering failure: …`. */
export type FormationOutcome = { readonly type: "formed" } | { readonly type: "failed"; readonly reason: string };

const formed: FormationOutcome = { type: "formed" };
const failed = (reason: string): FormationOutcome => ({ type: "failed", reason });

const settlePauseMs = 10;
const notifyTimeoutMs = 5_000;
/** Minimum pause between attempts. Jitter makes it up to twice as long. */
const bootPauseMs = 1_000;

/** Brings a starting node into its cluster. Handles the calls of other nodes meanwhile. */
export class Formation {
  readonly #node: FormingNode;
  readonly #config: Config;
  readonly #ports: FormationPorts;
  readonly #signal: AbortSignal;
  readonly #joining: JoinClient;
  readonly #founders: Founders;
  #isBootstrapping = false;
  #hasFounded = false;
  /** Why this node has refused to bootstrap a cluster with the others, or null. */
  #foundingRefusal: string | null = null;
  /** True once any existing cluster that knows this node has had time to reply or to dial it. */
  #mayFound = false;
  /** A node that belongs to an existing cluster. Never reset, because the cluster exists even while that node is unreachable. */
  #existingMember: string | null = null;

  /** `signal` is aborted when the node has to stop. */
  constructor(node: FormingNode, config: Config, ports: FormationPorts, signal: AbortSignal) {
    this.#node = node;
    this.#config = config;
    this.#ports = ports;
    this.#signal = signal;
    this.#joining = new JoinClient(node, config, ports, signal);
    this.#founders = new Founders(config.bootstrapExpect, node.joinAddresses.areFounders ? config.join : []);
  }

  /** Whether this node is a member of a cluster with others, and can show data of that cluster without them. */
  get hasCopy(): boolean {
    const { id, configuration: known } = this.#node.cluster;
    return this.#joining.member !== null && this.#node.commitIndex() > 0 && !isOnlyVoter(known, id);
  }

  /** Whether this run of the node has created its cluster. */
  get hasFounded(): boolean {
    return this.#hasFounded;
  }

  async run(): Promise<FormationOutcome> {
    const { cluster } = this.#node;
    const { hasCopy } = this;
    const end = this.#keepCopy(await this.#form(formationPlan(this.#config, cluster.id, cluster.configuration)));
    // A member loses nothing if it is stopped before it has reached its cluster again.
    if (hasCopy && this.#signal.aborted) return formed;
    const isElsewhere = cluster.own === null || cluster.configuration.members.length > 1;
    if (end.type === "formed") {
      const own = new OwnMembership(this.#joining);
      if (this.#joining.hasAddresses || !isElsewhere) await this.#settled();
      await own.begin();
    }
    // The node joined just before the shutdown and only missed the reply, so it does have a cluster to leave.
    return this.#signal.aborted && cluster.own !== null && cluster.leader !== null ? formed : end;
  }

  /** A read replica's copy stays readable whatever answers at its cluster's addresses, and its cluster may yet come back. */
  #keepCopy(end: FormationOutcome): FormationOutcome {
    if (end.type === "formed" || this.#signal.aborted || !this.#joining.isReplicaWithCopy) return end;
    this.#joining.reportProblem(this.#joining.refusal ?? this.#node.copy.problem ?? end.reason);
    return formed;
  }

  async #form(plan: FormationPlan): Promise<FormationOutcome> {
    switch (plan.type) {
      case "refused":
        return failed(plan.reason);
      case "nothing":
        this.#warn();
        return formed;
      case "alone":
        this.#warn();
        return this.#alone();
      case "join":
        return this.#join();
      case "boot":
        return this.#boot();
      case "register":
        return this.#register();
    }
  }

  /** Handles a node that wants to bootstrap a cluster with this one. Returns the reason for refusing, or null. */
  notified(founder: Founder): ReasonCode | null {
    const { own, configuration: known } = this.#node.cluster;
    if (own !== null) {
      const member = memberOf(known, founder.id);
      return member === undefined || isOtherDataDir(member, { dataDirId: founder.nonce }) ? "has-cluster" : null;
    }
    if (this.#config.bootstrapExpect > 0) this.#founders.add(founder);
    this.#foundIfReady();
    return null;
  }

  #warn(): void {
    if (this.#config.bootstrapExpect > 0) this.#joining.log("-bootstrap-expect has no effect without -join");
  }

  /** The cluster of this node alone. */
  get #ownCluster(): { readonly clusterId: string; readonly founders: readonly Founder[] } {
    const founders = [{ ...this.#joining.self, nonce: this.#node.nonce }];
    return { clusterId: foundedClusterId(founders, this.#ports.hasher), founders };
  }

  async #alone(): Promise<FormationOutcome> {
    const { clusterId, founders } = this.#ownCluster;
    const refusal = await this.#node.foundingRefusal(clusterId);
    if (refusal !== null) return failed(refusal);
    if (this.#signal.aborted) return failed("bootstrap canceled");
    const end = await this.#bootstrap(clusterId, founders);
    return end.type === "completed" ? formed : failed(`failed to bootstrap: ${end.reason}`);
  }

  /**
   * Bootstraps once all founders are known, unless an existing cluster has shown up. Enough members may have lost their disks to look like
   * a new cluster, and they must rejoin the rest of the old one, which may have all the data.
   */
  #foundIfReady(): void {
    const { leader, configuration: known } = this.#node.cluster;
    const founders = this.#config.bootstrapExpect > 0 ? this.#founders.all : null;
    if (founders === null || !this.#mayFound || this.#isBootstrapping) return;
    if (leader !== null || known.members.length > 0) return;
    const clusterId = foundedClusterId(founders, this.#ports.hasher);
    const { claim } = this.#node.network;
    const isElder = (one: { readonly clusterId?: string | null }): boolean =>
      (one.clusterId ?? clusterId) !== clusterId;
    const elder = claim !== null && isElder(claim) ? claim.by : founders.find(isElder);
    if (elder !== undefined) this.#foundExisting(`${elder.id} at ${elder.address}`);
    if (this.#existingMember === null) this.#found(clusterId, founders);
  }

  #foundExisting(elder: string): void {
    if (this.#existingMember === null)
      this.#joining.log(`${elder} belongs to a cluster already, which has to be joined`);
    this.#existingMember = elder;
  }

  async #found(clusterId: string, founders: readonly Founder[]): Promise<void> {
    this.#isBootstrapping = true;
    this.#foundingRefusal = await this.#node.foundingRefusal(clusterId);
    if (this.#foundingRefusal !== null || this.#signal.aborted) return;
    // An existing cluster may have shown up meanwhile.
    if (this.#existingMember !== null) return;
    const names = founders.map(({ id, address }) => `${id} at ${address}`).join(", ");
    this.#joining.log(`reached expected number of nodes, bootstrapping a cluster of ${names}`);
    const end = await this.#bootstrap(clusterId, founders);
    // Another founder was faster, and this node is in the cluster already.
    if (end.type === "declined") this.#joining.log(`cluster bootstrap failed: ${end.reason}`);
  }

  async #bootstrap(
    clusterId: string,
    founders: readonly Founder[],
  ): Promise<ClusterOutcome | { type: "declined"; reason: string }> {
    const members = configuration(
      founders.map(({ id, address, nonce }) => ({ id, address, voter: true, dataDirId: nonce })),
    );
    if (!members.ok) return { type: "declined", reason: members.error };
    const reason = memberListError(members.value);
    if (reason !== null) return { type: "declined", reason };
    const end = await this.#node.bootstrap(clusterId, members.value);
    this.#hasFounded ||= end.type === "completed";
    return end;
  }

  // Joining

  async #join(): Promise<FormationOutcome> {
    const { join, joinAttempts, joinIntervalMs } = this.#config;
    this.#joining.log(`explicit join addresses are: ${join.join(", ")}`);
    // The first node of a new cluster leads only after its own download, which may take long.
    const roundsMax = this.#node.isRestoring() ? Number.POSITIVE_INFINITY : joinAttempts;
    for (let round = 1; round <= roundsMax; round++) {
      const end = await this.#joining.tryAddresses(true);
      if (end.type === "joined") return formed;
      if (end.type === "failed") return failed(end.reason);
      // On a slow link, a new voter's download may outlast any number of attempts.
      if (this.#node.isDownloading()) round--;
      if (round < roundsMax && !this.#isMember) await this.#joining.pause(joinIntervalMs);
      if (this.#signal.aborted) return failed("join operation canceled");
      if (this.#isMember) return formed;
    }
    const { refusal } = this.#joining;
    const detail = refusal === null ? "" : `: ${refusal}`;
    return this.#goOnAsMember() ? formed : failed(`failed to join cluster: failed to join cluster${detail}`);
  }

  /**
   * After a failed join, returns whether to keep running. The cluster may merely lack a leader, as after a restart of all nodes, and would
   * never get one if the members gave up. Any node with a part of the log may be needed for that: it may have moved, its removal may be
   * uncommitted, or the entry that adds it may not have arrived. Such a node gives up only if it was refused.
   */
  #goOnAsMember(): boolean {
    const isMember = this.#joining.member?.address === this.#joining.self.address;
    if (isMember) this.#joining.log("this node is a member of its cluster already, and waits for a leader");
    const mayBeNeeded =
      !isMember && this.#joining.refusal === null && this.#node.cluster.configuration.members.length > 0;
    if (mayBeNeeded)
      this.#joining.log("this node's cluster may need its vote, so it waits for a leader and joins then");
    return isMember || mayBeNeeded;
  }

  /** True if a cluster with a leader has this node as a member at its present address, or if this node leads. */
  get #isMember(): boolean {
    const { leader, role } = this.#node.cluster;
    const { lastingMember, self } = this.#joining;
    return role === "leader" || (leader !== null && lastingMember?.address === self.address);
  }

  /** Waits until the leader is known, so that the first requests do not fail. */
  async #settled(): Promise<void> {
    const { clock } = this.#ports;
    const endMs = clock.monotonicMs() + this.#config.heartbeatTimeoutMs + this.#config.electionTimeoutMs;
    while (this.#node.cluster.leaderMember === null && !this.#signal.aborted && clock.monotonicMs() < endMs)
      await this.#joining.pause(settlePauseMs);
  }

  /** Only one node can register first, so only one bootstraps a cluster. */
  async #register(): Promise<FormationOutcome> {
    const { joinAddresses } = this.#node;
    const { address } = this.#joining.self;
    for (;;) {
      const end = await this.#joining.tryAddresses(true);
      if (this.#signal.aborted) return failed("registration canceled");
      if (end.type === "joined" || this.#isMember) return formed;
      if (end.type === "failed") return failed(end.reason);
      // A node that registered and then refused would keep all others from creating the cluster.
      const isFirst = this.#config.voter && joinAddresses.isVacant === true;
      const refusal = isFirst ? await this.#node.foundingRefusal(this.#ownCluster.clusterId) : null;
      if (refusal !== null) return failed(refusal);
      if (this.#config.voter && (await joinAddresses.claim?.(this.#node.nonce)) === true) return this.#alone();
      if (joinAddresses.known.includes(address))
        this.#joining.log(
          "this node is registered as the leader, but has no data: if there is no other node, delete the key to create a new cluster",
        );
      await this.#joining.pause(registerMs * (1 + this.#random()));
    }
  }

  /** Returns jitter from 0 to 1, which desynchronizes nodes that start together. */
  #random(): number {
    return randomInteger(this.#ports.entropy, 2) / 0xffff;
  }

  // Bootstrapping with other nodes

  async #boot(): Promise<FormationOutcome> {
    const { clock } = this.#ports;
    const { bootstrapExpectTimeoutMs, heartbeatTimeoutMs, electionTimeoutMs } = this.#config;
    const startedMs = clock.monotonicMs();
    const deadlineMs = startedMs + bootstrapExpectTimeoutMs;
    // Within this time, members of an existing cluster that have just started will campaign, and so dial this node.
    const listenedMs = startedMs + redialMs + 2 * Math.max(heartbeatTimeoutMs, electionTimeoutMs);
    let pauseMs = 1;
    for (;;) {
      const nextMs = clock.monotonicMs() < listenedMs ? Math.min(listenedMs, deadlineMs) : deadlineMs;
      await this.#joining.pause(Math.min(pauseMs, Math.max(0, nextMs - clock.monotonicMs())));
      if (this.#signal.aborted) return failed("boot canceled");
      // Require a committed membership: a leader replicates to a voter before adding it, and may still give up or lose leadership.
      if (this.#node.cluster.leader !== null && this.#joining.lastingMember !== null) return formed;
      if (this.#foundingRefusal !== null) return failed(this.#foundingRefusal);
      if (clock.monotonicMs() >= deadlineMs) return this.#goOnAsMember() ? formed : failed("boot timeout");
      const end = await this.#joining.tryAddresses(false);
      if (this.#signal.aborted) return failed("boot canceled");
      if (end.type === "joined" || (await this.#joinClaimant())) return formed;
      if (end.type === "failed") return failed(end.reason);
      if (this.#config.bootstrapExpect > 0) await this.#notifyAll();
      this.#mayFound ||= clock.monotonicMs() >= listenedMs;
      this.#foundIfReady();
      pauseMs = bootPauseMs * (1 + this.#random());
    }
  }

  /** Joins a cluster that dials this node as one of its members, even if its nodes are not among the `-join` addresses. */
  async #joinClaimant(): Promise<boolean> {
    const { claim } = this.#node.network;
    if (claim === null || this.#node.clusterId() !== null) return false;
    const { id, address } = claim.by;
    // Any node can make this claim, so don't send it credentials.
    if ((await this.#joining.joinThrough(address, null)) !== null) return false;
    this.#joining.log(`successfully joined the cluster of ${id} at ${address}, which has been looking for this node`);
    return true;
  }

  async #notifyAll(): Promise<void> {
    const { network, nonce, joinAddresses } = this.#node;
    const clusterId = this.#node.clusterId() ?? network.claim?.clusterId ?? null;
    const founder = { ...this.#joining.self, nonce, clusterId };
    if (!joinAddresses.areFounders) this.notified(founder);
    await Promise.all(
      joinAddresses.known.map(async (address) => {
        if (address === this.#joining.self.address) {
          this.notified(founder);
          return;
        }
        const result = await this.#joining.call(address, "notify", founder, notifyTimeoutMs);
        if (result.type === "answered" || this.#signal.aborted) return;
        const fault = faultOf(result);
        if (fault.code === "has-cluster") this.#foundExisting(`the node at ${address}`);
        else this.#joining.log(`failed to notify node at ${address}: ${fault.reason}`);
      }),
    );
  }
}
