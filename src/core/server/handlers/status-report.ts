import { build, goDuration, goTime } from "../../base/mod.ts";
import type { NodeHost } from "../../cluster/host/mod.ts";
import type { Config } from "../../config/mod.ts";
import type { NetworkStats } from "../../peers/transport/mod.ts";
import type { Clock, Process } from "../../ports/mod.ts";
import type { QueuedWrites } from "../../requests/queue/mod.ts";
import type { GuestCounts, PlainObject, PlainStruct } from "../../service/mod.ts";
import type { DirSizes } from "../../storage/work/mod.ts";
import type { Monitoring, Profiles } from "../monitoring/mod.ts";
import { storeReport } from "./store-report.ts";

/** Sources of `/status` besides the store. */
export interface StatusSources {
  readonly config: Config;
  readonly process: Process;
  readonly clock: Clock;
  readonly monitoring: Monitoring;
  readonly profiles: Profiles;
  readonly backups: { readonly status: PlainObject; readonly isRestoring: boolean };
  readonly webhook: { readonly status: PlainObject; readonly isBeginning: boolean };
  /** Unix time. */
  readonly startedMs: number;
  readonly startedMonotonicMs: number;
  /** For example `127.0.0.1:4001`. */
  boundAddress(): string;
  /** Returns the number of serving threads, or 0 if the main thread serves clients. */
  httpThreads(): number;
  hasClusterKey(): boolean;
  /** The `disco` section, or null if discovery is off. */
  discovery(): PlainObject | null;
  readonly queue: QueuedWrites;
}

/** Times of automatic vacuums, in Unix time. */
export interface VacuumTimes {
  /** The last one run by this node, or null. */
  readonly lastMs: number | null;
  /** Earliest time of the next one. */
  readonly nextMs: number;
}

/** Values of `/status` that change while the node runs. */
interface StatusState {
  /** Null while the store is not open. */
  readonly sizes: DirSizes | null;
  /** Number of named databases. Null: the cluster has never had any. */
  readonly databases: number | null;
  /** Null without a cluster key. */
  readonly clusterKey: PlainObject | null;
  readonly guests: GuestCounts | null;
  readonly lastBackupMs: number | null;
  readonly vacuums: VacuumTimes | null;
  /** Whether startup has finished. */
  readonly hasBegun: boolean;
}

/** Returns `/status` with rqlite's sections and names, without the values that only rqlite has. */
export function statusReport(
  sources: StatusSources,
  host: NodeHost | null,
  { sizes, databases, clusterKey, guests, lastBackupMs, vacuums, hasBegun }: StatusState,
): PlainObject {
  const { config } = sources;
  const disco = sources.discovery();
  return {
    build: {
      build_time: build.buildTime,
      commit: build.commit,
      compiler_command: build.compiler,
      compiler_toolchain: build.compiler,
      version: build.version,
    },
    http: httpReport(sources),
    memory: memoryReport(sources.process),
    node: nodeReport(sources),
    os: osReport(sources.process),
    runtime: runtimeReport(sources.process),
    ...(disco === null ? {} : { disco }),
    ...(clusterKey && { cluster_key: clusterKey }),
    ...(guests && { guests: { ...guests } }),
    ...sources.monitoring.status,
    ...sources.backups.status,
    ...sources.webhook.status,
    ...(lastBackupMs === null ? {} : { last_backup_time: goTime(lastBackupMs) }),
    ...(host === null || sizes === null
      ? { store: { open: false } }
      : {
          cluster: {
            addr: config.raftAdvertised.text,
            api_addr: config.httpAdvertised.text,
            https: String(config.httpTls !== null),
          },
          extensions: { names: host.extensionNames },
          mux: muxReport(sources, host.network.stats),
          network: { interfaces: networkReport(sources.process) },
          store: {
            ...storeReport(config, host, sizes, hasBegun),
            ...vacuumReport(vacuums),
            ...(databases !== null && { databases }),
          },
        }),
  };
}

function memoryReport(system: Process): PlainObject {
  return {
    resident_bytes: system.memory().residentBytes,
    threads: system.threadUsage().map(({ role, heapBytes, heapAgeMs, sqliteBytes }) => ({
      role: role === "engine" ? "writer" : role,
      heap_bytes: heapBytes,
      heap_age_ms: heapAgeMs,
      sqlite_bytes: sqliteBytes,
    })),
  };
}

/** Returns nothing if automatic vacuums are off. */
function vacuumReport(vacuums: VacuumTimes | null): PlainObject {
  if (vacuums === null) return {};
  const { lastMs, nextMs } = vacuums;
  return {
    auto_vacuum: { ...(lastMs === null ? {} : { last_vacuum: goTime(lastMs) }), next_vacuum_after: goTime(nextMs) },
  };
}

function httpReport({ config, boundAddress, httpThreads, hasClusterKey, queue }: StatusSources): PlainObject {
  return {
    ...(config.httpAllowOrigin === null ? {} : { allow_origin: config.httpAllowOrigin }),
    body_max: config.httpBodyBytesMax,
    auth: config.authFile === null && !hasClusterKey() ? "disabled" : "enabled",
    bind_addr: boundAddress(),
    cluster: { local_node_addr: config.raftAdvertised.text, timeout: "30s" },
    queue: {
      _default: {
        batch_size: config.writeQueueBatchSize,
        max_size: config.writeQueueCapacity,
        sequence_number: queue.writtenNumber,
        timeout: goDuration(config.writeQueueTimeoutMs),
      },
    },
    threads: httpThreads(),
    tls: tlsReport(config),
  };
}

function tlsReport({ httpTls }: Config): PlainObject {
  if (httpTls === null) return { enabled: "false" };
  return {
    ca_file: httpTls.caCertFile ?? "",
    cert_file: httpTls.certFile,
    client_auth: httpTls.verifyClient ? "RequireAndVerifyClientCert" : "NoClientCert",
    enabled: "true",
    key_file: httpTls.keyFile,
    next_protos: ["h2", "http/1.1"],
  };
}

/** First bytes of rqlite's two protocols on this port: Raft and cluster calls. */
const peerHandlers = "\u0001\u0002";

/** Reports the peer port, and the traffic on all connections between nodes. */
function muxReport({ config, hasClusterKey }: StatusSources, stats: NetworkStats): PlainObject {
  return {
    addr: config.raftAddress.text,
    handlers: peerHandlers,
    num_bytes_rx: stats.bytesReceived,
    num_bytes_tx: stats.bytesSent,
    num_conn_inbound: stats.inbound,
    num_conn_malformed: stats.malformed,
    num_conn_outbound: stats.links + stats.callClients,
    num_conn_rejected: stats.refused,
    num_frames_dropped: stats.dropped,
    num_frames_rx: stats.framesReceived,
    num_frames_tx: stats.framesSent,
    timeout: "30s",
    tls: config.nodeTls === null && !hasClusterKey() ? "disabled" : "enabled",
  };
}

function nodeReport({ clock, startedMs, startedMonotonicMs }: StatusSources): PlainObject {
  return {
    current_time: goTime(clock.nowMs()),
    start_time: goTime(startedMs),
    uptime: goDuration(clock.monotonicMs() - startedMonotonicMs),
  };
}

function osReport({ executable, hostname, pid, ppid }: Process): PlainObject {
  return { executable, hostname, pid, ppid };
}

function runtimeReport(system: Process): PlainObject {
  return {
    GOARCH: system.arch,
    GOMAXPROCS: system.cpus,
    GOOS: system.os,
    kubernetes_hint: system.env("KUBERNETES_SERVICE_HOST") !== undefined,
    num_cpu: system.cpus,
    version: system.runtime,
  };
}

function networkReport(system: Process): PlainObject {
  return Object.fromEntries(
    system.networkInterfaces().map(({ name, addresses, hardwareAddress, loopback }): [string, PlainStruct] => [
      name,
      new Map<string, string | null | readonly PlainObject[]>([
        ["addresses", addresses.length === 0 ? null : addresses.map((address) => ({ address }))],
        ["flags", loopback ? "up|loopback|running" : "up|broadcast|multicast|running"],
        ["hardware_address", hardwareAddress],
      ]),
    ]),
  );
}
