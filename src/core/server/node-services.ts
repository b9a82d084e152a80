import { type NodeCredentials, Revocations } from "../auth/mod.ts";
import type { Hasher } from "../base/mod.ts";
import type { JoinAddresses } from "../cluster/discovery/mod.ts";
import { type Identity, type NodeHost, type NodeSizes, raftSettings } from "../cluster/host/mod.ts";
import {
  AbilityFile,
  CommonAbility,
  Formation,
  FullLeader,
  GracefulLeave,
  hasAbility,
  JoinGuard,
  MajoritySpace,
  MemberReaper,
  Membership,
} from "../cluster/membership/mod.ts";
import { snapshotCalls } from "../cluster/replication/mod.ts";
import { SharedSettings } from "../cluster/settings/mod.ts";
import { type Config, isLoopback } from "../config/mod.ts";
import type { Logger, RuntimePorts } from "../ports/mod.ts";
import { AutomaticKeys, IdempotentWrites } from "../requests/deduplication/mod.ts";
import { Forwarder, LeaderClient, LeaderWatch, StatementForwarder } from "../requests/forwarding/mod.ts";
import { ActivityMonitor, type ClusterOperations, LocalOperations } from "../requests/local/mod.ts";
import { housekeeper, type LocalGuests, type Service } from "../service/mod.ts";
import type { DifferenceScope } from "../storage/work/mod.ts";
import { MeasuredMemory } from "../storage/work/mod.ts";
import type { HubServices } from "./guests/mod.ts";
import {
  ClusterWorkload,
  DatabaseIdentities,
  NamedDatabases,
  NodeErasure,
  NodeProbes,
  PeerService,
  Subscriptions,
} from "./handlers/mod.ts";
import { Leases } from "./leases/mod.ts";
import { maintained } from "./maintained-node.ts";
import { Maintenance } from "./maintenance.ts";
import { warnOfLoadedTokens } from "./missing-key.ts";
import { ClusterWatch } from "./monitoring/mod.ts";
import { Tokens } from "./tokens/mod.ts";

interface NodeServicesOptions {
  readonly host: NodeHost;
  readonly identity: Identity;
  readonly config: Config;
  readonly sizes: NodeSizes;
  readonly service: Service;
  readonly credentials: NodeCredentials;
  readonly joinAddresses: JoinAddresses;
  readonly ports: Pick<RuntimePorts, "clock" | "compression" | "timers" | "entropy" | "peers" | "files" | "process">;
  readonly hasher: Hasher;
  createGuests(services: HubServices): LocalGuests;
  readonly log: Logger;
  readDirectly(sql: string): Promise<readonly object[] | null>;
  /** True until the initial restore has finished. */
  isRestoring(): boolean;
  /** Called when the last byte of a backup is ready. */
  backedUp(): void;
  /** Called when `Service.memberUrls` has changed. */
  memberUrlsChanged(): void;
  /** Called when `Service.usesDatabases` may have changed. */
  settingsChanged?(): void;
  /** Aborted when the node begins to stop. */
  readonly stopping: AbortSignal;
  /** Aborted when the node's host is closed. */
  readonly closing: AbortSignal;
}

/** Consumers of row changes renew their interest this many times per idle timeout. */
const renewalsMin = 60;
/** Timeout for writing this node's new address into the configuration. */
const recordMsMax = 10_000;
/** A guest needs up to seven round trips to hear of a leader, of 600 ms each by satellite. */
const hubContactMsMax = 5_000;

/** The parts that serve clients and other nodes, built around a node's host. */
export class NodeServices {
  readonly host: NodeHost;
  readonly closing: AbortSignal;
  readonly credentials: NodeCredentials;
  readonly local: LocalOperations;
  readonly subscriptions: Subscriptions;
  readonly abilities: CommonAbility;
  readonly guard: JoinGuard;
  readonly membership: Membership;
  readonly forwarder: Forwarder;
  readonly statementForwarder: StatementForwarder;
  readonly settings: SharedSettings;
  readonly erasure: NodeErasure;
  readonly leases: Leases;
  /** Null without a cluster key. */
  readonly tokens: Tokens | null;
  readonly keys: AutomaticKeys;
  readonly identities: DatabaseIdentities;
  readonly databases: NamedDatabases;
  /** Interval at which consumers of row changes renew their interest. */
  readonly renewMs: number;
  /** A webhook's position is removed after this long without anything being sent. */
  readonly webhookIdleMsMax: number;
  readonly clusterWatch: ClusterWatch;
  readonly activity: ActivityMonitor;
  readonly workload: ClusterWorkload;
  readonly probes: NodeProbes;
  readonly formation: Formation;
  readonly peers: PeerService;
  readonly guests: LocalGuests;
  readonly leave: GracefulLeave;
  readonly reaper: MemberReaper;
  readonly maintenance: Maintenance;
  readonly leaderWatch: LeaderWatch;
  readonly joinAddresses: JoinAddresses;

  constructor(options: NodeServicesOptions) {
    const { host, config, credentials, ports, identity, log, stopping, closing, joinAddresses } = options;
    const { clock, timers } = ports;
    this.host = host;
    this.closing = closing;
    this.joinAddresses = joinAddresses;
    this.credentials = credentials;
    this.keys = new AutomaticKeys(host, clock);
    this.local = new LocalOperations(
      host,
      this.keys,
      ports,
      config.transactions,
      credentials.userOf,
      options.backedUp,
      log,
    );
    this.local.revocations = new Revocations(credentials.isRevoked, timers);
    const idempotentWrites = new IdempotentWrites(host);
    const raft = raftSettings(config, identity.id);
    const place = { address: config.raftAdvertised.text, dataDirId: identity.nonce };
    const asking = { timers, signal: stopping, file: new AbilityFile(ports.files, config.dataDir) };
    const abilities = new CommonAbility(host, asking, (ability, isCommon) => {
      if (ability === "vector-indexes") Atomics.store(host.pool.memory.mayIndexVectors, 0, Number(isCommon));
      if (ability !== "log-differences" && ability !== "split-differences") return;
      // During a rolling upgrade a node must be able to return to the release of the others.
      host.keepDifferences(differenceScopeOf(abilities));
      if (ability === "log-differences" && isCommon && host.cluster.others.length > 0)
        log.log("store", "the log keeps differences of pages: all members know that format");
    });
    this.abilities = abilities;
    this.keys.members = abilities;
    this.guard = new JoinGuard(host, abilities);
    this.membership = new Membership(this, place, raft, ports);
    const electionMsMax = 2 * Math.max(config.heartbeatTimeoutMs, config.electionTimeoutMs);
    const waitMsMax = config.hub === null ? electionMsMax : Math.max(electionMsMax, hubContactMsMax);
    this.leaderWatch = new LeaderWatch(host.cluster, clock, timers, waitMsMax);
    const client = new LeaderClient(host, this.leaderWatch);
    this.forwarder = new Forwarder(client, this.local);
    this.statementForwarder = new StatementForwarder({ client, local: this.local, idempotentWrites }, ports);
    this.settings = new SharedSettings(this, { clock, timers, log, closing }, options.sizes);
    this.erasure = new NodeErasure(host, { timers, files: ports.files, log, dir: config.dataDir, stopping });
    this.identities = new DatabaseIdentities(host, this.local);
    const leasing = { host, local: this.local, forwarder: this.forwarder, closing, readDirectly: options.readDirectly };
    this.leases = new Leases(leasing, options.service, { clock, timers }, stopping);
    const { keyed } = credentials;
    this.tokens = keyed === undefined ? null : new Tokens(this, keyed, options.service, { ...ports, log });
    this.databases = new NamedDatabases(this, options.service, { clock, timers }, options.sizes.sweepRowsMax);
    this.local.loads.databases = {
      use: () => this.settings.useDatabases(),
      sweep: () => this.databases.sweep(),
      replaced: (database) => {
        this.leases.keeper?.replaced(database);
        if (database !== undefined) return;
        if (this.tokens === null) void warnOfLoadedTokens(this.local, log);
        else this.tokens.changed();
      },
    };
    this.local.standalonePragmas.settings = this.settings;
    this.renewMs = options.sizes.captureIdleMsMax / renewalsMin;
    this.webhookIdleMsMax = options.sizes.webhookIdleMsMax;
    const isOnLoopback = isLoopback(config.httpAddress);
    const { memberUrlsChanged } = options;
    this.clusterWatch = new ClusterWatch(host, { clock, process: ports.process, isOnLoopback, memberUrlsChanged });
    const settingsChanged = (): void => options.settingsChanged?.();
    host.cluster.watch(() => {
      // The store exists once there is a leader. Adding the same watcher again has no effect.
      if (host.cluster.leader !== null) host.store.settings.watch(settingsChanged);
      settingsChanged();
    });
    const processMemory = (): MeasuredMemory => new MeasuredMemory(ports, host.pool.memory.system);
    this.subscriptions = new Subscriptions(this, options.service, { clock, timers, log }, config, processMemory);
    const fullLeader = new FullLeader(this, { clock, timers, log, signal: stopping });
    new MajoritySpace(host, timers, stopping);
    this.probes = new NodeProbes(host, fullLeader, clock, timers, closing);
    const node = {
      cluster: host.cluster,
      network: host.network,
      copy: host.copy,
      nonce: identity.nonce,
      credentials,
      joinAddresses,
      clusterId: () => host.clusterId,
      isRestoring: () => options.isRestoring(),
      isDownloading: () => host.downloadPercent !== null,
      commitIndex: () => host.node.commitIndex,
      committedConfiguration: () => host.node.raftStatus.committed.configuration,
      bootstrap: (...[clusterId, configuration]: Parameters<ClusterOperations["bootstrap"]>) =>
        this.local.cluster.bootstrap(clusterId, configuration),
      recordSelf: () => this.membership.recordSelf({ deadlineMs: host.nowMs() + recordMsMax, signal: stopping }),
    };
    this.formation = new Formation(node, config, { ...ports, hasher: options.hasher, log }, stopping);
    const { transactions } = this.local;
    const confirmLeadership = async (): Promise<boolean> =>
      (await this.local.readIndex(null, housekeeper)).type === "index";
    const activity = new ActivityMonitor({
      host,
      confirmLeadership,
      transactions,
      userOf: credentials.userOf,
      ports,
      log,
    });
    const { statementLog } = host;
    if (credentials.keyed !== undefined)
      credentials.keyed.uses.onRefused = (...use) => statementLog.refusedToken(...use);
    closing.addEventListener("abort", () => statementLog.close());
    this.activity = activity;
    transactions.timedOut = (tracked) => void activity.log("a transaction took too long and was rolled back", tracked);
    this.workload = new ClusterWorkload(host, activity, ports);
    this.peers = new PeerService({
      host,
      dataDirId: identity.nonce,
      authorizer: credentials.authorizer,
      userOf: credentials.userOf,
      log,
      local: this.local,
      idempotentWrites,
      membership: this.membership,
      hasAbility,
      settings: this.settings,
      databases: this.databases,
      leases: this.leases,
      erasure: this.erasure,
      identities: this.identities,
      clusterWatch: this.clusterWatch,
      workload: this.workload,
      listGuests: () => this.guests.list(),
      isRestoring: () => options.isRestoring(),
      notified: (founder) => this.formation.notified(founder),
      images: {
        ...snapshotCalls(host.snapshots, host.network, host.receiptsAt, config.compressSnapshots),
        ...host.rowChanges.calls,
      },
    });
    this.guests = options.createGuests(this);
    this.leave = new GracefulLeave(this, config, clock, timers);
    this.maintenance = new Maintenance(
      config,
      maintained(host, this.local, stopping),
      { ...ports, log, signal: stopping },
      host.metrics.store,
    );
    this.reaper = new MemberReaper(this, config, raft.tickMs, { timers, log, signal: stopping });
  }
}

function differenceScopeOf({ states }: CommonAbility): DifferenceScope {
  if (states["log-differences"] !== "all") return "none";
  return states["split-differences"] === "all" ? "all" : "single-entry";
}
