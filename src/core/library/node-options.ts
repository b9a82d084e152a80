// Written by scripts/build/flags-table.ts. The published package has a copy, so nothing is imported here.

/** The flags of a node as options. Durations are strings such as `10s`. */
export interface NodeOptions {
  /** `-memory-max`: Memory limit of the node, which determines its cache sizes; 0 = the machine's or container's memory. */
  readonly memoryMax?: number | undefined;
  /** `-node-id`: Unique, permanent ID of this node; defaults to its advertised Raft address. */
  readonly nodeId?: string | undefined;
  /** `-http-addr`: Address to serve HTTP on. */
  readonly httpAddr?: string | undefined;
  /** `-http-adv-addr`: HTTP address to advertise to others; defaults to -http-addr. */
  readonly httpAdvAddr?: string | undefined;
  /** `-http-allow-origin`: Origin allowed to make cross-origin requests, or * for any; without users, * lets pages only read. */
  readonly httpAllowOrigin?: string | undefined;
  /** `-http-db-domain`: Let the host name NAME.DOMAIN select the named database NAME, as in libSQL. */
  readonly httpDbDomain?: string | undefined;
  /** `-http-body-max`: Maximum size of a buffered request body; SQLite files are streamed. The default is lower below 2 GiB of memory. */
  readonly httpBodyMax?: number | undefined;
  /** `-http-header-max`: Maximum size of request line and headers; 16 KiB by default below 256 MiB of memory (320 on Node and Deno). */
  readonly httpHeaderMax?: number | undefined;
  /** `-http-conns-max`: Maximum number of client connections; the default is lower below 2 GiB of memory. */
  readonly httpConnsMax?: number | undefined;
  /** `-http-threads`: Number of HTTP serving threads (Linux only); 0 = none; -1 = cores minus 2, given at least 4 cores and 1 GiB. */
  readonly httpThreads?: number | undefined;
  /** `-http-request-timeout`: Inactivity timeout while receiving a request; 0 = no limit. */
  readonly httpRequestTimeout?: string | undefined;
  /** `-http-idle-timeout`: Timeout for idle connections; 0 = no limit. */
  readonly httpIdleTimeout?: string | undefined;
  /** `-fk`: Enforce foreign keys on rqlite's routes. The cluster changes this once all voters have -fk, or -fk=false. */
  readonly fk?: boolean | undefined;
  /** `-sql-length-max`: Maximum length of an SQL statement. */
  readonly sqlLengthMax?: number | undefined;
  /** `-sql-result-max`: Maximum size of a write request's result, and of any single row. The total size of a read is unlimited. */
  readonly sqlResultMax?: number | undefined;
  /** `-sql-memory-max`: Total memory for all running statements. The default is lower below 2 GiB of memory. */
  readonly sqlMemoryMax?: number | undefined;
  /** `-readers`: Number of reader threads; 0 = the number of CPU cores minus one, but at least one. */
  readonly readers?: number | undefined;
  /** `-db-max-ro-conns`: Maximum number of read-only SQLite connections; 0 or less = no limit. */
  readonly dbMaxRoConns?: number | undefined;
  /** `-raft-log-segment`: Size of a log segment file; an empty database has three. 0 = 16 MiB, or less if under 4 GiB of disk is free. */
  readonly raftLogSegment?: number | undefined;
  /** `-raft-snap`: Number of log entries that triggers a checkpoint; 0 = 8192. */
  readonly raftSnap?: number | undefined;
  /** `-raft-snap-wal-size`: Log size that triggers a checkpoint; 0 = disabled. */
  readonly raftSnapWalSize?: number | undefined;
  /** `-raft-snap-int`: Interval for checking the log size; 0 = every 2m0s, with -raft-snap-wal-size disabled. */
  readonly raftSnapInt?: string | undefined;
  /** `-auto-vacuum-int`: How often the leader runs VACUUM, while its load is low; 0 = never. */
  readonly autoVacuumInt?: string | undefined;
  /** `-db-timeout`: Time limit for the SQL of a request that has no db_timeout; 0 = no limit. */
  readonly dbTimeout?: string | undefined;
  /** `-auto-optimize-int`: How often the leader analyzes large tables, also in named databases of 1 MiB or more; 0 = never. */
  readonly autoOptimizeInt?: string | undefined;
  /** `-extensions`: SQL functions to add: crypto, regexp, stats, text, uuid, vector, or builtin for all. Must match on all nodes. */
  readonly extensions?: string | undefined;
  /** `-extensions-path`: WASM SQLite extensions and JavaScript modules to load: files, directories, or zip and tar.gz archives. */
  readonly extensionsPath?: string | undefined;
  /** `-raft-addr`: Address on which this node listens for other nodes. */
  readonly raftAddr?: string | undefined;
  /** `-raft-adv-addr`: Raft address to advertise to other nodes; defaults to -raft-addr. */
  readonly raftAdvAddr?: string | undefined;
  /** `-raft-log-level`: Raft log level: ERROR, WARN, INFO or DEBUG. */
  readonly raftLogLevel?: string | undefined;
  /** `-raft-heartbeat-timeout`: Time without leader contact before a follower starts an election. */
  readonly raftHeartbeatTimeout?: string | undefined;
  /** `-raft-election-timeout`: Time before a candidate abandons an election; must be at least the heartbeat timeout. */
  readonly raftElectionTimeout?: string | undefined;
  /** `-raft-leader-lease-timeout`: Time without contact with a quorum before a leader steps down; at most the heartbeat timeout; 0 = 500ms. */
  readonly raftLeaderLeaseTimeout?: string | undefined;
  /** `-raft-commit-timeout`: Idle time after which a leader sends the commit index to its followers. */
  readonly raftCommitTimeout?: string | undefined;
  /** `-raft-apply-timeout`: Maximum time that a write waits to be appended to the log. */
  readonly raftApplyTimeout?: string | undefined;
  /** `-raft-shutdown-stepdown`: Transfer leadership before shutting down. */
  readonly raftShutdownStepdown?: boolean | undefined;
  /** `-raft-remove-shutdown`: Stop Raft if this node is removed from the cluster while it is the leader. */
  readonly raftRemoveShutdown?: boolean | undefined;
  /** `-raft-cluster-remove-shutdown`: Remove this node from the cluster when it shuts down. */
  readonly raftClusterRemoveShutdown?: boolean | undefined;
  /** `-join`: Raft addresses of nodes through which to join a cluster. */
  readonly join?: string | readonly string[] | undefined;
  /** `-join-attempts`: Number of times to try the addresses in -join. */
  readonly joinAttempts?: number | undefined;
  /** `-join-interval`: Delay between join attempts. */
  readonly joinInterval?: string | undefined;
  /** `-join-as`: User in the -auth file whose credentials this node uses to join and leave. */
  readonly joinAs?: string | undefined;
  /** `-bootstrap-expect`: Number of nodes that must find each other to bootstrap a new cluster. */
  readonly bootstrapExpect?: number | undefined;
  /** `-bootstrap-expect-timeout`: Timeout for bootstrapping a cluster. */
  readonly bootstrapExpectTimeout?: string | undefined;
  /** `-disco-mode`: Node discovery method, instead of -join: consul-kv, etcd-kv, dns or dns-srv. */
  readonly discoMode?: string | undefined;
  /** `-disco-key`: Key prefix in Consul or etcd. */
  readonly discoKey?: string | undefined;
  /** `-disco-config`: Configuration for -disco-mode, as JSON or the path of a JSON file. */
  readonly discoConfig?: string | undefined;
  /** `-cluster-connect-timeout`: Timeout for connecting to another node. */
  readonly clusterConnectTimeout?: string | undefined;
  /** `-compress-snap-transport`: Compress the snapshots that this node sends, even on fast links. */
  readonly compressSnapTransport?: boolean | undefined;
  /** `-raft-non-voter`: Run as a non-voting read replica. */
  readonly raftNonVoter?: boolean | undefined;
  /** `-hub`: Run as a guest: keep a copy of the cluster at this URL (or several, with commas), without being a member. */
  readonly hub?: string | readonly string[] | undefined;
  /** `-hub-token`: File with this guest's token, which needs the permission replicate; reloaded when it changes. */
  readonly hubToken?: string | (() => string | PromiseLike<string>) | undefined;
  /** `-hub-ca-cert`: PEM file of the CA certificates that verify -hub, instead of the system's. */
  readonly hubCaCert?: string | undefined;
  /** `-outbox-visible`: On a guest, let reads of its copy see the pending writes of its outbox. */
  readonly outboxVisible?: boolean | undefined;
  /** `-raft-reap-node-timeout`: Time before the leader removes an unreachable voter; disabled by default. */
  readonly raftReapNodeTimeout?: string | undefined;
  /** `-raft-reap-read-only-node-timeout`: Time before the leader removes an unreachable read replica; disabled by default. */
  readonly raftReapReadOnlyNodeTimeout?: string | undefined;
  /** `-cluster-key`: File with the secret from quolite key; enables mutual TLS between nodes and makes clients authenticate. */
  readonly clusterKey?: string | undefined;
  /** `-without-cluster-key`: Serve everybody without a key or users, even on a public address or with data that a key has secured. */
  readonly withoutClusterKey?: boolean | undefined;
  /** `-auth`: JSON file of users, passwords and permissions; without it, all requests are allowed. */
  readonly auth?: string | undefined;
  /** `-auth-jwt-key`: PEM file of Ed25519 public keys for verifying JSON Web Tokens, which clients can send instead of passwords. */
  readonly authJwtKey?: string | undefined;
  /** `-auth-jwks`: JSON Web Key Set of an identity provider whose tokens clients can send. */
  readonly authJwks?: string | undefined;
  /** `-auth-issuer`: The iss claim of the tokens that are verified with -auth-jwks. */
  readonly authIssuer?: string | undefined;
  /** `-auth-audience`: Accept only JSON Web Tokens whose aud claim includes this value. */
  readonly authAudience?: string | undefined;
  /** `-http-ca-cert`: PEM file of CA certificates for verifying HTTPS clients. */
  readonly httpCaCert?: string | undefined;
  /** `-http-cert`: PEM certificate that enables HTTPS, together with -http-key; auto derives both from -cluster-key. */
  readonly httpCert?: string | undefined;
  /** `-http-key`: PEM private key for -http-cert. */
  readonly httpKey?: string | undefined;
  /** `-http-verify-client`: Require a valid certificate from HTTPS clients (mutual TLS). */
  readonly httpVerifyClient?: boolean | undefined;
  /** `-http-verify-common-name`: Common name required in the certificates of HTTPS clients. */
  readonly httpVerifyCommonName?: string | undefined;
  /** `-node-ca-cert`: PEM file of CA certificates for verifying other nodes. */
  readonly nodeCaCert?: string | undefined;
  /** `-node-cert`: PEM certificate that enables TLS between nodes, together with -node-key. */
  readonly nodeCert?: string | undefined;
  /** `-node-key`: PEM private key for -node-cert. */
  readonly nodeKey?: string | undefined;
  /** `-node-no-verify`: Skip certificate verification when connecting to other nodes. */
  readonly nodeNoVerify?: boolean | undefined;
  /** `-node-verify-client`: Require a valid certificate from connecting nodes (mutual TLS). */
  readonly nodeVerifyClient?: boolean | undefined;
  /** `-node-verify-common-name`: Common name required in the certificates of connecting nodes. */
  readonly nodeVerifyCommonName?: string | undefined;
  /** `-node-verify-server-name`: Host name expected in another node's certificate, instead of the host in its address. */
  readonly nodeVerifyServerName?: string | undefined;
  /** `-write-queue-capacity`: Maximum number of queued requests. Clients wait while the queue is full. */
  readonly writeQueueCapacity?: number | undefined;
  /** `-write-queue-batch-size`: Number of queued requests that triggers writing a batch. */
  readonly writeQueueBatchSize?: number | undefined;
  /** `-write-queue-timeout`: Time before a partial batch is written; 0 = never, negative = immediately. */
  readonly writeQueueTimeout?: string | undefined;
  /** `-write-queue-tx`: Run each queued request as a transaction. */
  readonly writeQueueTx?: boolean | undefined;
  /** `-tx-max`: Maximum number of open transactions. */
  readonly txMax?: number | undefined;
  /** `-tx-immediate`: Treat a plain BEGIN of libSQL clients as BEGIN IMMEDIATE, which waits for the write lock. */
  readonly txImmediate?: boolean | undefined;
  /** `-tx-parallel`: Treat BEGIN IMMEDIATE of libSQL clients as BEGIN PARALLEL; they must retry conflicts. */
  readonly txParallel?: boolean | undefined;
  /** `-tx-wait-max`: Maximum time a transaction waits for others; keep it above -tx-lock-max. */
  readonly txWaitMax?: string | undefined;
  /** `-tx-lock-max`: Maximum time that a transaction can block other writers, unless it is an active migration. */
  readonly txLockMax?: string | undefined;
  /** `-tx-idle-max`: Maximum idle time between a transaction's requests. */
  readonly txIdleMax?: string | undefined;
  /** `-tx-age-max`: Maximum lifetime of a transaction, which delays checkpoints while open. */
  readonly txAgeMax?: string | undefined;
  /** `-request-keys-keep`: Minimum time for which an Idempotency-Key is remembered. */
  readonly requestKeysKeep?: string | undefined;
  /** `-auto-backup`: JSON file with the destination and interval of automatic backups. */
  readonly autoBackup?: string | undefined;
  /** `-auto-restore`: JSON file that names the backup to restore into a new node or cluster. */
  readonly autoRestore?: string | undefined;
  /** `-replicate`: Continuous backup target: s3://BUCKET/PREFIX, gs://…, sftp://… or file:///DIR. */
  readonly replicate?: string | undefined;
  /** `-replicate-interval`: How often changes are uploaded, which bounds the possible data loss. */
  readonly replicateInterval?: string | undefined;
  /** `-replicate-snapshot-interval`: How often a full snapshot is uploaded. */
  readonly replicateSnapshotInterval?: string | undefined;
  /** `-replicate-retention`: How long restore points are kept. */
  readonly replicateRetention?: string | undefined;
  /** `-replicate-fine-retention`: How long every upload stays a restore point. Older restore points are five minutes apart. */
  readonly replicateFineRetention?: string | undefined;
  /** `-replicate-stop-timeout`: How long a stopping node tries to upload its last changes. 0 means 9s, or 20s while it waits for a quiet owner. */
  readonly replicateStopTimeout?: string | undefined;
  /** `-replicate-takeover`: Take over a backup replica from another cluster or Litestream. */
  readonly replicateTakeover?: boolean | undefined;
  /** `-restore-from`: quolite or Litestream backup replica to restore into a new cluster. */
  readonly restoreFrom?: string | undefined;
  /** `-restore-at`: Restore point for -restore-from: the last before this time, or this TXID. */
  readonly restoreAt?: string | undefined;
  /** `-backup-recipients`: Encrypt -replicate and -auto-backup for the age public keys in this file. */
  readonly backupRecipients?: string | undefined;
  /** `-backup-identity`: File with age private keys for -restore-from, -auto-restore and copies of a database's past. Can be repeated. */
  readonly backupIdentity?: string | undefined;
  /** `-cdc-config`: Destination for change data capture, which sends every row change. */
  readonly cdcConfig?: string | undefined;
  /** `-cdc-keep`: Maximum disk space for row changes that -cdc-config has not yet delivered; at most half of the free space. */
  readonly cdcKeep?: number | undefined;
  /** `-changes-keep`: Disk space for row changes, which lets clients resume their streams; at most an eighth of the free space. */
  readonly changesKeep?: number | undefined;
  /** `-slow-query`: Log statements that spend at least this long in the database, with their values redacted; 0 = disabled. */
  readonly slowQuery?: string | undefined;
  /** `-query-log`: Log every statement with its values, or those that the JSON file selects. */
  readonly queryLog?: string | undefined;
  /** `-http-log`: Log each HTTP request: client, method, path (no query string), status, duration, user and database. */
  readonly httpLog?: boolean | undefined;
  /** `-otlp-endpoint`: OTLP collector (gRPC) to send metrics to. */
  readonly otlpEndpoint?: string | undefined;
  /** `-otlp-metrics-interval`: How often metrics are sent to the collector. */
  readonly otlpMetricsInterval?: string | undefined;
  /** `-otlp-interval`: Another name for -otlp-metrics-interval. */
  readonly otlpInterval?: string | undefined;
  /** `-otlp-insecure`: Send metrics without TLS. */
  readonly otlpInsecure?: boolean | undefined;
  /** `-otlp-no-verify`: Skip verification of the collector's certificate. */
  readonly otlpNoVerify?: boolean | undefined;
  /** `-otlp-ca-cert`: PEM file of CA certificates for verifying the collector. */
  readonly otlpCaCert?: string | undefined;
  /** `-otlp-cert`: PEM client certificate to present to the collector. */
  readonly otlpCert?: string | undefined;
  /** `-otlp-key`: PEM private key for -otlp-cert. */
  readonly otlpKey?: string | undefined;
  /** `-http-pprof`: Serve profiles at /debug/pprof. Heap snapshots contain passwords and keys. */
  readonly httpPprof?: boolean | undefined;
  /** `-cpu-profile`: Write a CPU profile of the main thread to this file at shutdown (.cpuprofile for Chrome). */
  readonly cpuProfile?: string | undefined;
  /** `-mem-profile`: Write a main-thread heap snapshot here at shutdown (.heapsnapshot for Chrome). */
  readonly memProfile?: string | undefined;
}
