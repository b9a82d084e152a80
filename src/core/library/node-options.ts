// Written by scripts/build/flags-table.ts. The published package has a copy, so nothing is imported here.

/** The flags of a node as options. Durations are texts such as `10s`. */
export interface NodeOptions {
  /** `-memory-max`: Memory for the whole node, which sets the sizes of its caches; 0 = that of the machine or of the container. */
  readonly memoryMax?: number | undefined;
  /** `-node-id`: Unique name of this node, which can't change; by default its advertised Raft address. */
  readonly nodeId?: string | undefined;
  /** `-http-addr`: Address to serve HTTP on. */
  readonly httpAddr?: string | undefined;
  /** `-http-adv-addr`: HTTP address that others use for this node; by default -http-addr. */
  readonly httpAdvAddr?: string | undefined;
  /** `-http-allow-origin`: Origin of other web pages that may use this node, or *. It is sent as the header Access-Control-Allow-Origin. */
  readonly httpAllowOrigin?: string | undefined;
  /** `-http-body-max`: Largest request body held in memory; SQLite files are streamed. Lower by default with less than 2 GiB of memory. */
  readonly httpBodyMax?: number | undefined;
  /** `-http-header-max`: Largest request line and headers; 16 KiB by default below 256 MiB of memory. Deno before 2.8: 64 KiB. */
  readonly httpHeaderMax?: number | undefined;
  /** `-http-conns-max`: Most client connections at a time; fewer by default below 2 GiB of memory. Deno before 2.8: no limit. */
  readonly httpConnsMax?: number | undefined;
  /** `-http-threads`: Threads that serve clients, on Linux; 0 = the main thread does; -1 = cores minus 2, from 4 cores and 1 GiB on. */
  readonly httpThreads?: number | undefined;
  /** `-http-request-timeout`: Longest silence of a client before its request is complete; 0 = no limit. Deno before 2.8: only in bodies. */
  readonly httpRequestTimeout?: string | undefined;
  /** `-http-idle-timeout`: How long an idle connection is kept; 0 = no limit. Deno before 2.8: no limit. */
  readonly httpIdleTimeout?: string | undefined;
  /** `-fk`: Enforce foreign keys. Must be the same on all nodes. */
  readonly fk?: boolean | undefined;
  /** `-sql-length-max`: Longest statement. */
  readonly sqlLengthMax?: number | undefined;
  /** `-sql-result-max`: Longest answer of a request that writes, and longest row of any result. Results of reads have no limit. */
  readonly sqlResultMax?: number | undefined;
  /** `-sql-memory-max`: Memory for all running statements together; less by default with less than 2 GiB for the node. */
  readonly sqlMemoryMax?: number | undefined;
  /** `-readers`: Threads that run queries; 0 = one per processor core beyond the first, at least one. */
  readonly readers?: number | undefined;
  /** `-db-max-ro-conns`: Most read-only SQLite connections at a time; 0 or less = no limit. */
  readonly dbMaxRoConns?: number | undefined;
  /** `-raft-log-segment`: Size of a log file; an empty database has three. 0 = 16 MiB, or less if the disk has less than 4 GiB free. */
  readonly raftLogSegment?: number | undefined;
  /** `-raft-snap`: Log entries after which a checkpoint is written; 0 = 8192. */
  readonly raftSnap?: number | undefined;
  /** `-raft-snap-wal-size`: Bytes of log after which a checkpoint is written; 0 = off. */
  readonly raftSnapWalSize?: number | undefined;
  /** `-raft-snap-int`: How often the log's size is checked; 0 = every 2m0s, and -raft-snap-wal-size is off. */
  readonly raftSnapInt?: string | undefined;
  /** `-auto-vacuum-int`: How often the leader runs VACUUM when it has little to do; 0 = never. */
  readonly autoVacuumInt?: string | undefined;
  /** `-auto-optimize-int`: How often the leader runs PRAGMA optimize; 0 = never. */
  readonly autoOptimizeInt?: string | undefined;
  /** `-extensions`: SQL functions to add: crypto, regexp, stats, text, uuid, vector, or builtin for all. The same on all nodes. */
  readonly extensions?: string | undefined;
  /** `-extensions-path`: Files, folders, zip and tar.gz archives of SQLite extensions in WASM, and JavaScript modules. */
  readonly extensionsPath?: string | undefined;
  /** `-raft-addr`: Address on which this node listens for other nodes. */
  readonly raftAddr?: string | undefined;
  /** `-raft-adv-addr`: Raft address that others use for this node; by default -raft-addr. */
  readonly raftAdvAddr?: string | undefined;
  /** `-raft-log-level`: How much Raft logs: ERROR, WARN, INFO or DEBUG. */
  readonly raftLogLevel?: string | undefined;
  /** `-raft-heartbeat-timeout`: Silence of the leader after which a follower starts an election. */
  readonly raftHeartbeatTimeout?: string | undefined;
  /** `-raft-election-timeout`: Time after which a candidate gives up an election; not below the heartbeat timeout. */
  readonly raftElectionTimeout?: string | undefined;
  /** `-raft-leader-lease-timeout`: Time without contact to a majority after which a leader steps down; not above the heartbeat timeout; 0 = 500ms. */
  readonly raftLeaderLeaseTimeout?: string | undefined;
  /** `-raft-commit-timeout`: Idle time after which a leader sends the commit index to its followers. */
  readonly raftCommitTimeout?: string | undefined;
  /** `-raft-apply-timeout`: Longest time that a write waits for its place in the log. */
  readonly raftApplyTimeout?: string | undefined;
  /** `-raft-shutdown-stepdown`: Transfer leadership before stopping. */
  readonly raftShutdownStepdown?: boolean | undefined;
  /** `-raft-remove-shutdown`: Stop Raft when this node is removed from the cluster while it leads. */
  readonly raftRemoveShutdown?: boolean | undefined;
  /** `-raft-cluster-remove-shutdown`: Leave the cluster when stopping. */
  readonly raftClusterRemoveShutdown?: boolean | undefined;
  /** `-join`: Raft addresses of nodes through which to join a cluster. */
  readonly join?: string | readonly string[] | undefined;
  /** `-join-attempts`: Rounds over the addresses of -join. */
  readonly joinAttempts?: number | undefined;
  /** `-join-interval`: Pause between the rounds. */
  readonly joinInterval?: string | undefined;
  /** `-join-as`: User of the -auth file with whose credentials this node joins and leaves. */
  readonly joinAs?: string | undefined;
  /** `-bootstrap-expect`: Number of nodes that must find each other before they found a cluster. */
  readonly bootstrapExpect?: number | undefined;
  /** `-bootstrap-expect-timeout`: Limit for forming a cluster. */
  readonly bootstrapExpectTimeout?: string | undefined;
  /** `-disco-mode`: How to find other nodes instead of -join: consul-kv, etcd-kv, dns or dns-srv. */
  readonly discoMode?: string | undefined;
  /** `-disco-key`: Prefix of the keys in Consul or etcd. */
  readonly discoKey?: string | undefined;
  /** `-disco-config`: Settings of -disco-mode, as JSON or as the path of a JSON file. */
  readonly discoConfig?: string | undefined;
  /** `-cluster-connect-timeout`: Limit for connecting to another node. */
  readonly clusterConnectTimeout?: string | undefined;
  /** `-compress-snap-transport`: Compress the snapshots that this node sends to others. */
  readonly compressSnapTransport?: boolean | undefined;
  /** `-raft-non-voter`: Run as a read replica, which has no vote. */
  readonly raftNonVoter?: boolean | undefined;
  /** `-raft-reap-node-timeout`: Time after which the leader removes an unreachable voter; off if not given. */
  readonly raftReapNodeTimeout?: string | undefined;
  /** `-raft-reap-read-only-node-timeout`: Time after which the leader removes an unreachable read replica; off if not given. */
  readonly raftReapReadOnlyNodeTimeout?: string | undefined;
  /** `-auth`: JSON file of users, passwords and permissions; without it everything is allowed. */
  readonly auth?: string | undefined;
  /** `-auth-jwt-key`: PEM file of the public keys (Ed25519) of JSON Web Tokens, which clients may send instead of passwords. */
  readonly authJwtKey?: string | undefined;
  /** `-auth-audience`: Accept only JSON Web Tokens whose claim aud includes this value. */
  readonly authAudience?: string | undefined;
  /** `-http-ca-cert`: PEM file of the authorities that HTTPS clients' certificates are checked against. */
  readonly httpCaCert?: string | undefined;
  /** `-http-cert`: PEM certificate; together with -http-key it turns HTTP into HTTPS. */
  readonly httpCert?: string | undefined;
  /** `-http-key`: PEM private key of -http-cert. */
  readonly httpKey?: string | undefined;
  /** `-http-verify-client`: Accept only HTTPS clients with a valid certificate. */
  readonly httpVerifyClient?: boolean | undefined;
  /** `-http-verify-common-name`: Common name that an HTTPS client's certificate must have. */
  readonly httpVerifyCommonName?: string | undefined;
  /** `-node-ca-cert`: PEM file of the authorities that other nodes' certificates are checked against. */
  readonly nodeCaCert?: string | undefined;
  /** `-node-cert`: PEM certificate; together with -node-key it turns on TLS between nodes. */
  readonly nodeCert?: string | undefined;
  /** `-node-key`: PEM private key of -node-cert. */
  readonly nodeKey?: string | undefined;
  /** `-node-no-verify`: Connect to other nodes without checking their certificates. */
  readonly nodeNoVerify?: boolean | undefined;
  /** `-node-verify-client`: Accept only nodes with a valid certificate. */
  readonly nodeVerifyClient?: boolean | undefined;
  /** `-node-verify-common-name`: Common name that a connecting node's certificate must have. */
  readonly nodeVerifyCommonName?: string | undefined;
  /** `-node-verify-server-name`: Host name expected in another node's certificate, instead of the host in its address. */
  readonly nodeVerifyServerName?: string | undefined;
  /** `-write-queue-capacity`: Most requests in the queue. Clients wait while it is full. */
  readonly writeQueueCapacity?: number | undefined;
  /** `-write-queue-batch-size`: Queued requests after which a batch is written. */
  readonly writeQueueBatchSize?: number | undefined;
  /** `-write-queue-timeout`: Age at which an incomplete batch is written; 0 = never, negative = at once. */
  readonly writeQueueTimeout?: string | undefined;
  /** `-write-queue-tx`: Run each queued request as a transaction. */
  readonly writeQueueTx?: boolean | undefined;
  /** `-tx-max`: Most open transactions at a time. */
  readonly txMax?: number | undefined;
  /** `-tx-wait-max`: Longest wait of a transaction for others; keep it above -tx-lock-max. */
  readonly txWaitMax?: string | undefined;
  /** `-tx-lock-max`: Longest time that a transaction keeps others from writing, unless it is an active migration. */
  readonly txLockMax?: string | undefined;
  /** `-tx-idle-max`: Longest pause between two requests of a transaction. */
  readonly txIdleMax?: string | undefined;
  /** `-tx-age-max`: Longest duration of a transaction, which holds back checkpoints. */
  readonly txAgeMax?: string | undefined;
  /** `-auto-backup`: JSON file with the place and interval of automatic backups. */
  readonly autoBackup?: string | undefined;
  /** `-auto-restore`: JSON file with the backup that a new node or cluster begins with. */
  readonly autoRestore?: string | undefined;
  /** `-replicate`: Where to ship every commit: s3://BUCKET/PREFIX, gs://…, sftp://… or file:///DIR. */
  readonly replicate?: string | undefined;
  /** `-replicate-interval`: How often changes are shipped, and so the most that can be lost. */
  readonly replicateInterval?: string | undefined;
  /** `-replicate-snapshot-interval`: How often the whole database is shipped. */
  readonly replicateSnapshotInterval?: string | undefined;
  /** `-replicate-retention`: Time for which old states can be restored. */
  readonly replicateRetention?: string | undefined;
  /** `-replicate-takeover`: Go on with a replica of another cluster or of Litestream. */
  readonly replicateTakeover?: boolean | undefined;
  /** `-restore-from`: Replica that a new cluster begins with, written by quolite or Litestream. */
  readonly restoreFrom?: string | undefined;
  /** `-restore-at`: State of that replica: the newest before this time, or this TXID. */
  readonly restoreAt?: string | undefined;
  /** `-cdc-config`: Where to send every change of a row. */
  readonly cdcConfig?: string | undefined;
  /** `-cdc-keep`: Most disk space for changes of rows that -cdc-config has not sent; at most half of what is free. */
  readonly cdcKeep?: number | undefined;
  /** `-changes-keep`: Disk space for changes of rows, so that clients can go on where they stopped; at most an eighth of what is free. */
  readonly changesKeep?: number | undefined;
  /** `-slow-query`: Log requests that take the database at least this long, without their values; 0 = none. */
  readonly slowQuery?: string | undefined;
  /** `-http-log`: Log each HTTP request: client, method, path without the query, status and time. */
  readonly httpLog?: boolean | undefined;
  /** `-otlp-endpoint`: OTLP collector (gRPC) to send metrics to. */
  readonly otlpEndpoint?: string | undefined;
  /** `-otlp-interval`: Interval between two pushes of metrics. */
  readonly otlpInterval?: string | undefined;
  /** `-otlp-insecure`: Send metrics without TLS. */
  readonly otlpInsecure?: boolean | undefined;
  /** `-otlp-no-verify`: Send metrics without checking the collector's certificate. */
  readonly otlpNoVerify?: boolean | undefined;
  /** `-otlp-ca-cert`: PEM file of the authorities that the collector's certificate is checked against. */
  readonly otlpCaCert?: string | undefined;
  /** `-otlp-cert`: PEM certificate for the collector. */
  readonly otlpCert?: string | undefined;
  /** `-otlp-key`: PEM private key of -otlp-cert. */
  readonly otlpKey?: string | undefined;
  /** `-cpu-profile`: File for a CPU profile of the main thread, written at the end (.cpuprofile for Chrome). */
  readonly cpuProfile?: string | undefined;
  /** `-mem-profile`: File for the main thread's heap, written at the end (.heapsnapshot for Chrome). */
  readonly memProfile?: string | undefined;
}
