import { NodeHost, type NodeSizes, nodeSizes, recordRecovery } from "../cluster/host/mod.ts";
import { settlePeers } from "../cluster/identity/mod.ts";
import { CancelTokenPool } from "../storage/threads/mod.ts";
import { DirectReads } from "./handlers/mod.ts";
import { IdleMemory } from "./idle-memory.ts";
import { addGuestGauges } from "./monitoring/mod.ts";
import { buildServices } from "./node-services.ts";
import type { Built, Listening, NodeBase, Opened, Prepared } from "./node-stages.ts";
import { repairedNodeError } from "./second-cluster.ts";

interface BuildInput {
  readonly prepared: Prepared;
  readonly listening: Listening;
  readonly opened: Opened;
  /** The value of `prepared.wasm`. */
  readonly wasm: unknown;
  /** Called once the host has recovered its log and accepts requests. */
  hostOpened(): void;
}

/** Starts the host, and builds the services around it. It never waits, so the host's first event finds all of them. */
export function build(base: NodeBase, input: BuildInput): Built {
  const { ports, config, log, life, threads } = base;
  const { credentials, joinAddresses, hasher } = input.prepared;
  const { clients } = input.listening;
  const sizes = sizesOf(base);
  const cancelTokens = new CancelTokenPool();
  const host = startHost(base, input, sizes, cancelTokens);
  let direct: DirectReads | undefined;
  const directReads = (): DirectReads => {
    direct ??= new DirectReads(host, ports.timers, threads);
    return direct;
  };
  const { services, guests } = buildServices({
    host,
    cancelTokens,
    identity: input.opened.identity,
    credentials,
    joinAddresses,
    config,
    sizes,
    service: base.service,
    ports,
    hasher,
    log,
    createGuests: (hub) => clients?.createGuests(hub, hasher) ?? null,
    isRestoring: () => base.backups.isRestoring || host.copy.isLost,
    foundingRefusal: async (clusterId) =>
      repairedNodeError(ports.files, config) ?? base.backups.foundingRefusal(clusterId, life.stopping),
    mayLackVolume: () => base.backups.mayLackVolume,
    backupPlace: () => base.backups.replicaPlace,
    backedUp: () => base.service.backedUp(),
    readDirectly: async (sql) => (threads === "onDemand" ? directReads().query(sql, []) : null),
    memberUrlsChanged: () => clients?.threads?.sendMemberUrls(),
    settingsChanged: () => clients?.threads?.settingsChanged(),
    stopping: life.stopping,
    closing: life.closing,
  });
  addGuestGauges(base.monitoring.registry, services, base.ports.clock);
  const built = { host, services, guests, directReads };
  if (threads !== "callerThread") releaseIdleMemory(base, built, sizes);
  return built;
}

function sizesOf({ ports, config, sizes, threads }: NodeBase): NodeSizes {
  const usual = nodeSizes(config, ports.files.space(config.dataDir).freeBytes);
  // An application blocks on its embedded database anyway, so running its writes inline pays off sooner.
  return sizes ?? (threads === "onDemand" ? { ...usual, leaseAfterWrites: 4 } : usual);
}

function startHost(
  base: NodeBase,
  { prepared, opened, wasm, hostOpened }: BuildInput,
  sizes: NodeSizes,
  cancelTokens: CancelTokenPool,
): NodeHost {
  const { ports, config, log, life, monitoring } = base;
  const { identity, extensionFiles } = opened;
  const host: NodeHost = new NodeHost(identity, {
    ports,
    config,
    sizes,
    log,
    cancelTokens,
    queryLog: prepared.queryLog,
    wasm,
    extensionFiles,
    network: prepared.network,
    metrics: monitoring.metrics,
    registry: monitoring.registry,
    startedMonotonicMs: base.startedMonotonicMs,
    threads: base.threads,
    damagePolicy: base.damagePolicy,
    peersForced: (index) => settlePeers(ports.files, config, identity, index),
    replaced: () => life.restart(),
    opened: () => {
      const recovery = { timeMs: ports.clock.nowMs(), clusterId: identity.clusterId };
      if (identity.forced !== null)
        recordRecovery(ports.files, config.dataDir, recovery, host.store.recovered.log.memberships);
      hostOpened();
    },
    failed: (failure) => {
      if (failure.damage !== undefined) base.say(failure.damage);
      life.fail(failure);
    },
  });
  return host;
}

function releaseIdleMemory(
  { ports, config, life, threads }: NodeBase,
  { host, guests }: Built,
  sizes: NodeSizes,
): void {
  new IdleMemory(ports, {
    intervalMs: sizes.idleCheckMs,
    isEmbedded: threads === "onDemand",
    isMemorySmall: config.memoryPlan.sizes.isSmall,
    stopping: life.stopping,
    isLeader: () => host.isOpen && host.cluster.role === "leader",
    expireCaches: () => {
      host.expireCaches();
      guests?.expireCache();
    },
    dropCaches: () => host.dropCaches(),
  });
}
