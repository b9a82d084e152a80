import type { MemoryPlan, NodeId } from "../base/mod.ts";
import type { Address } from "./address.ts";
import type { extensionPacks } from "./option-table.ts";

/** A pack of SQL functions that `-extensions` turns on. */
export type ExtensionPack = (typeof extensionPacks)[number];

/** Level of Raft's log lines, most detailed first. */
export type LogLevel = "TRACE" | "DEBUG" | "INFO" | "WARN" | "ERROR" | "OFF";

/** TLS settings for connections between nodes. File names are as given. */
export interface NodeTlsConfig {
  readonly certFile: string;
  readonly keyFile: string;
  /** Authorities for other nodes' certificates; null: the system's. */
  readonly caCertFile: string | null;
  /** Whether this node accepts any certificate of the nodes that it dials. */
  readonly noVerify: boolean;
  /** Whether nodes that connect need a valid certificate. */
  readonly verifyClient: boolean;
  /** The name expected in the certificates of dialled nodes; null: the dialled host. */
  readonly verifyServerName: string | null;
  /** The common name that the certificates of connecting nodes must have; null: any. */
  readonly verifyCommonName: string | null;
}

/** A way to find other nodes without `-join`. */
export interface DiscoveryConfig {
  readonly mode: "dns" | "dns-srv" | "consul-kv" | "etcd-kv";
  /** Prefix of the keys in Consul or etcd. */
  readonly key: string;
  /** JSON, the path of a JSON file, or empty. */
  readonly settings: string;
}

/** Shipping of commits to a replica in Litestream's format. */
export interface ReplicateConfig {
  readonly url: string;
  readonly intervalMs: number;
  readonly snapshotIntervalMs: number;
  /** Time for which old states can be restored. */
  readonly retentionMs: number;
  readonly fineRetentionMs: number;
  /** Time for the last upload at shutdown, or null for the default. */
  readonly stopTimeoutMs: number | null;
  /** Whether the replica may belong to another cluster. */
  readonly takesOver: boolean;
}

/** The OpenTelemetry collector that receives metrics. File names are as given. */
export interface OtlpConfig {
  /** `host:port`. */
  readonly endpoint: string;
  readonly intervalMs: number;
  /** Null: no TLS. */
  readonly tls: {
    /** Authorities for the collector's certificate; null: the runtime's. */
    readonly caCertFile: string | null;
    readonly certFile: string | null;
    readonly keyFile: string | null;
    readonly noVerify: boolean;
  } | null;
}

/** TLS settings of the HTTP API. File names are as given. */
export interface HttpTlsConfig {
  readonly certFile: string;
  /** Empty with `-http-cert auto`, where the certificate follows from the cluster key. */
  readonly keyFile: string;
  /** Authorities for clients' certificates; null: the system's. */
  readonly caCertFile: string | null;
  /** Whether clients need a valid certificate. */
  readonly verifyClient: boolean;
  /** The common name that clients' certificates must have; null: any. */
  readonly verifyCommonName: string | null;
}

/** Limits for transactions that stay open between requests. */
export interface TransactionLimits {
  readonly openMax: number;
  /** Time to wait for the write lock. */
  readonly waitMsMax: number;
  /** Whether a plain `BEGIN IMMEDIATE` begins a parallel transaction. */
  readonly isParallel: boolean;
  /** Whether a plain `BEGIN` means `BEGIN IMMEDIATE`. */
  readonly isImmediate?: boolean;
  /** Time with the write lock. It may take longer while nobody waits. */
  readonly lockMsMax: number;
  /** Pause between two requests. */
  readonly idleMsMax: number;
  readonly ageMsMax: number;
}

/** The configuration of a node: checked, complete and frozen. Times may have fractions of a millisecond. */
export interface Config {
  /** Absolute path of the data directory. */
  readonly dataDir: string;
  /** Name of this node. It must not change for a data directory. */
  readonly nodeId: NodeId;

  readonly httpAddress: Address;
  readonly httpAdvertised: Address;
  /** Null: plain HTTP. */
  readonly httpTls: HttpTlsConfig | null;
  /** Value of the header `Access-Control-Allow-Origin`; null: no such header. */
  readonly httpAllowOrigin: string | null;
  /** The domain whose subdomains name databases, in lower case. */
  readonly httpDatabaseDomain: string | null;
  /** Largest request body in memory. Uploaded databases are streamed and have no limit. */
  readonly httpBodyBytesMax: number;
  /** Largest size of the request line and the headers together. */
  readonly httpHeaderBytesMax: number;
  /** Most open connections of clients. */
  readonly httpConnectionsMax: number;
  /** Number of serving threads. 0: the main thread serves the clients. */
  readonly httpThreads: number;
  /** Longest silence of a client within a request, and between requests; 0: no limit. */
  readonly httpRequestTimeoutMs: number;
  readonly httpIdleTimeoutMs: number;

  readonly raftAddress: Address;
  readonly raftAdvertised: Address;
  readonly raftLogLevel: LogLevel;
  readonly heartbeatTimeoutMs: number;
  readonly electionTimeoutMs: number;
  readonly leaderLeaseTimeoutMs: number;
  readonly commitTimeoutMs: number;
  /** Longest wait until a write enters the log. Does not limit its commit. */
  readonly applyTimeoutMs: number;
  /** Whether a leader transfers its leadership before it stops. */
  readonly shutdownStepdown: boolean;
  /** File of the cluster's keys; null: they come from the environment, or there are none. */
  readonly clusterKeyFile: string | null;
  /** Whether the node may serve everybody without a key or users, even if its data directory was secured. */
  readonly isKeyWaived: boolean;
  /** File of users and their permissions; null: everybody may do everything. */
  readonly authFile: string | null;
  /** Public keys for JSON Web Tokens; null: there are none. */
  readonly authTokenKeyFile: string | null;
  /** URL or file of an identity provider's keys, and the claim `iss` of its tokens; null: there is no provider. */
  readonly authJwks: string | null;
  readonly authIssuer: string | null;
  /** The value that the claim `aud` of a token must include; null: the claim is ignored. */
  readonly authAudience: string | null;
  /** User of `authFile` as whom this node joins and leaves a cluster; null: anonymous. */
  readonly joinAs: string | null;
  /** Raft addresses of nodes whose cluster to join. */
  readonly join: readonly string[];
  /** Number of times that all `join` addresses are tried, and the pause between. */
  readonly joinAttempts: number;
  readonly joinIntervalMs: number;
  /** Null: the nodes in `join`. */
  readonly discovery: DiscoveryConfig | null;
  /** Number of nodes that form a cluster once they have found each other; 0: off. */
  readonly bootstrapExpect: number;
  readonly bootstrapExpectTimeoutMs: number;
  /** Time limit for connecting to another node. */
  readonly connectTimeoutMs: number;
  /** False: a read replica. */
  readonly voter: boolean;
  /** Null unless this node is a guest. */
  readonly hub: HubConfig | null;
  /** Null: no TLS between nodes. */
  readonly nodeTls: NodeTlsConfig | null;
  /** Whether databases are compressed when they are sent to other nodes. */
  readonly compressSnapshots: boolean;
  /** Whether Raft stops if this node is removed while it is the leader. */
  readonly removeShutdown: boolean;
  /** Whether this node leaves its cluster on a clean stop. */
  readonly clusterRemoveShutdown: boolean;
  /** Time after which unreachable voters and read replicas are removed; 0: never. */
  readonly reapTimeoutMs: number;
  readonly reapReadOnlyTimeoutMs: number;
  /** Null: it follows from the disk's free space. */
  readonly logSegmentBytes: number | null;
  /** Number of entries since the last checkpoint that starts the next one. */
  readonly checkpointEntries: number;
  /** Size of the log since the last checkpoint that starts the next one; 0: off. */
  readonly checkpointLogBytes: number;
  /** Interval between checks of both limits. */
  readonly checkpointIntervalMs: number;
  /** Disk space for changes of rows, and for those that the webhook has not sent. */
  readonly changeBytesMax: number;
  readonly unsentChangeBytesMax: number;

  /** Intervals between runs of `VACUUM` and of the automatic analysis; 0: never. */
  readonly autoVacuumIntervalMs: number;
  readonly autoOptimizeIntervalMs: number;

  /** File with the place and interval of automatic backups; null: none are made. */
  readonly autoBackupFile: string | null;
  /** File with the place of the backup that a new node begins with; null: none. */
  readonly autoRestoreFile: string | null;
  /** The webhook for changes of rows: `stdout`, a URL, a file or JSON. */
  readonly webhook: string | null;
  /** The replica that a new cluster begins with; null: none. `at` is a time or a TXID; null: the newest state. */
  readonly restoreFrom: { readonly url: string; readonly at: string | null } | null;

  /** Path of the public keys for which backups are encrypted, or null. */
  readonly backupRecipientsFile: string | null;
  /** Paths of the private keys for a restore. */
  readonly backupIdentityFiles: readonly string[];

  /** Null: commits are not shipped. */
  readonly replicate: ReplicateConfig | null;

  /** Memory beyond which the system kills the process. */
  readonly systemBytesMax: number;
  /** Memory that the whole process may use: the same, unless `-memory-max` is set. */
  readonly processBytesMax: number;
  /** The process's memory without the runtime's own. It sets the sizes of caches, queues and limits. */
  readonly memoryBytesMax: number;
  readonly memoryPlan: MemoryPlan;
  readonly foreignKeys: boolean;
  /** False if the node has neither `-fk` nor `-fk=false`, and so leaves the cluster's setting as it is. */
  readonly isForeignKeysSet: boolean;
  readonly extensions: readonly ExtensionPack[];
  readonly extensionPaths: readonly string[];
  /** Largest statement, and largest result in memory. */
  readonly statementBounds: {
    readonly sqlBytesMax: number;
    readonly resultBytesMax: number;
    readonly parseBytesMax: number;
  };
  /** Memory for all statements together, beyond the fixed share of each thread. */
  readonly sqlMemoryBytesMax: number;
  /** Number of reader threads, at least one. */
  readonly readers: number;
  /** Most read-only connections to the database; 0: no limit. */
  readonly readOnlyConnectionsMax: number;

  readonly writeQueueCapacity: number;
  readonly writeQueueBatchSize: number;
  readonly writeQueueTimeoutMs: number;
  readonly writeQueueTransaction: boolean;
  readonly transactions: TransactionLimits;
  /** How long an idempotency key is remembered at least. */
  readonly requestKeysKeepMs: number;

  /** Requests that take the database at least this long are logged; 0: off. */
  readonly slowQueryMs: number;
  /** `stderr`, or the path of a configuration file; null: statements are not logged. */
  readonly queryLog: string | null;
  /** The time limit of requests without a `db_timeout`. 0 means none. */
  readonly dbTimeoutMs: number;
  /** Whether every HTTP request is logged. */
  readonly httpLog: boolean;
  /** Whether `/debug/pprof` is served. */
  readonly servesProfiles: boolean;
  /** What the node logs about flags that have no effect. */
  readonly notices: readonly string[];
  /** Null: metrics are not sent. */
  readonly otlp: OtlpConfig | null;
  /** Files for profiles of the whole run; null: none. */
  readonly cpuProfileFile: string | null;
  readonly heapProfileFile: string | null;
}

/** How a guest reaches the cluster whose database it copies. */
export interface HubConfig {
  /** At least one. Each starts with `ws://` or `wss://`. */
  readonly urls: readonly string[];
  readonly tokenFile: string;
  /** Null: the system's authorities. */
  readonly caFile: string | null;
  /** Whether reads see the pending writes of the outbox. */
  readonly showsOutbox: boolean;
}
