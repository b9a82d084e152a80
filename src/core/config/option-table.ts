import { bool, duration, int, size, string, uint, type ValuesOf } from "./option.ts";

/** Values of `-disco-mode` and `-raft-log-level`. */
export const discoveryModes = ["consul-kv", "etcd-kv", "dns", "dns-srv"] as const;
export const logLevels = ["TRACE", "DEBUG", "INFO", "WARN", "ERROR", "OFF"] as const;

/** Values of `-extensions`. */
export const extensionPacks = ["crypto", "regexp", "stats", "text", "uuid", "vector"] as const;
/** Stands for all of them. */
export const allExtensions = "builtin";

const second = 1_000_000_000n;
const milli = 1_000_000n;

const node = {
  version: bool(false, "Print the version to stderr and exit."),
  "memory-max": size(
    0n,
    "Memory limit of the node, which determines its cache sizes; 0 = the machine's or container's memory.",
    { ours: true },
  ),
  "node-id": string("", "ID", "Unique, permanent ID of this node; defaults to its advertised Raft address."),
};

/** Flags whose default is lower on small machines, with the lowest. See `memoryShare`. */
export const memoryShares = {
  "http-body-max": 2_097_152,
  "http-conns-max": 1_024,
  "sql-result-max": 1_048_576,
  "sql-memory-max": 4_194_304,
} as const;

/** The default of `-http-header-max` if `MemoryPlan.hasShortHeaders`. */
export const shortHeaderBytesMax = 16_384n;

const http = {
  "http-addr": string("localhost:4001", "HOST:PORT", "Address to serve HTTP on."),
  "http-adv-addr": string("", "HOST:PORT", "HTTP address to advertise to others; defaults to -http-addr."),
  "http-allow-origin": string(
    "",
    "ORIGIN",
    "Origin allowed to make cross-origin requests, or * for any; without users, * lets pages only read.",
  ),
  "http-db-domain": string(
    "",
    "DOMAIN",
    "Let the host name NAME.DOMAIN select the named database NAME, as in libSQL.",
    { ours: true },
  ),
  "http-body-max": size(
    268_435_456n,
    "Maximum size of a buffered request body; SQLite files are streamed. The default is lower below 2 GiB of memory.",
    { ours: true },
  ),
  "http-header-max": size(
    65_536n,
    "Maximum size of request line and headers; 16 KiB by default below 256 MiB of memory (320 on Node and Deno).",
    { ours: true },
  ),
  "http-conns-max": uint(
    16_384n,
    "N",
    "Maximum number of client connections; the default is lower below 2 GiB of memory.",
    {
      ours: true,
    },
  ),
  "http-threads": int(
    0n,
    "N",
    "Number of HTTP serving threads (Linux only); 0 = none; -1 = cores minus 2, given at least 4 cores and 1 GiB.",
    { ours: true },
  ),
  "http-request-timeout": duration(60n * second, "Inactivity timeout while receiving a request; 0 = no limit.", {
    ours: true,
  }),
  "http-idle-timeout": duration(0n, "Timeout for idle connections; 0 = no limit.", {
    ours: true,
  }),
};

const security = {
  "cluster-key": string(
    "",
    "FILE",
    "File with the secret from quolite key; enables mutual TLS between nodes and makes clients authenticate.",
    { ours: true },
  ),
  "without-cluster-key": bool(
    false,
    "Serve everybody without a key or users, even on a public address or with data that a key has secured.",
    {
      ours: true,
    },
  ),
  auth: string("", "FILE", "JSON file of users, passwords and permissions; without it, all requests are allowed."),
  "auth-jwt-key": string(
    "",
    "FILE",
    "PEM file of Ed25519 public keys for verifying JSON Web Tokens, which clients can send instead of passwords.",
    { ours: true },
  ),
  "auth-jwks": string("", "URL|FILE", "JSON Web Key Set of an identity provider whose tokens clients can send.", {
    ours: true,
  }),
  "auth-issuer": string("", "ISSUER", "The iss claim of the tokens that are verified with -auth-jwks.", { ours: true }),
  "auth-audience": string("", "NAME", "Accept only JSON Web Tokens whose aud claim includes this value.", {
    ours: true,
  }),
  "http-ca-cert": string("", "FILE", "PEM file of CA certificates for verifying HTTPS clients."),
  "http-cert": string(
    "",
    "FILE",
    "PEM certificate that enables HTTPS, together with -http-key; auto derives both from -cluster-key.",
  ),
  "http-key": string("", "FILE", "PEM private key for -http-cert."),
  "http-verify-client": bool(false, "Require a valid certificate from HTTPS clients (mutual TLS)."),
  "http-verify-common-name": string("", "NAME", "Common name required in the certificates of HTTPS clients."),
  "node-ca-cert": string("", "FILE", "PEM file of CA certificates for verifying other nodes."),
  "node-cert": string("", "FILE", "PEM certificate that enables TLS between nodes, together with -node-key."),
  "node-key": string("", "FILE", "PEM private key for -node-cert."),
  "node-no-verify": bool(false, "Skip certificate verification when connecting to other nodes."),
  "node-verify-client": bool(false, "Require a valid certificate from connecting nodes (mutual TLS)."),
  "node-verify-common-name": string("", "NAME", "Common name required in the certificates of connecting nodes."),
  "node-verify-server-name": string(
    "",
    "NAME",
    "Host name expected in another node's certificate, instead of the host in its address.",
  ),
};

const raft = {
  "raft-addr": string("localhost:4002", "HOST:PORT", "Address on which this node listens for other nodes."),
  "raft-adv-addr": string("", "HOST:PORT", "Raft address to advertise to other nodes; defaults to -raft-addr."),
  "raft-log-level": string("WARN", "LEVEL", "Raft log level: ERROR, WARN, INFO or DEBUG.", { choices: logLevels }),
  "raft-heartbeat-timeout": duration(second, "Time without leader contact before a follower starts an election."),
  "raft-election-timeout": duration(
    second,
    "Time before a candidate abandons an election; must be at least the heartbeat timeout.",
  ),
  "raft-leader-lease-timeout": duration(
    0n,
    "Time without contact with a quorum before a leader steps down; at most the heartbeat timeout; 0 = 500ms.",
  ),
  "raft-commit-timeout": duration(
    50n * milli,
    "Idle time after which a leader sends the commit index to its followers.",
  ),
  "raft-apply-timeout": duration(10n * second, "Maximum time that a write waits to be appended to the log."),
  "raft-shutdown-stepdown": bool(true, "Transfer leadership before shutting down."),
  "raft-remove-shutdown": bool(false, "Stop Raft if this node is removed from the cluster while it is the leader."),
  "raft-cluster-remove-shutdown": bool(false, "Remove this node from the cluster when it shuts down."),
};

const cluster = {
  join: string("", "HOST:PORT,…", "Raft addresses of nodes through which to join a cluster."),
  "join-attempts": int(5n, "N", "Number of times to try the addresses in -join."),
  "join-interval": duration(3n * second, "Delay between join attempts."),
  "join-as": string("", "USER", "User in the -auth file whose credentials this node uses to join and leave."),
  "bootstrap-expect": int(0n, "N", "Number of nodes that must find each other to bootstrap a new cluster."),
  "bootstrap-expect-timeout": duration(120n * second, "Timeout for bootstrapping a cluster."),
  "disco-mode": string("", "MODE", "Node discovery method, instead of -join: consul-kv, etcd-kv, dns or dns-srv.", {
    choices: discoveryModes,
  }),
  "disco-key": string("rqlite", "KEY", "Key prefix in Consul or etcd."),
  "disco-config": string("", "JSON|FILE", "Configuration for -disco-mode, as JSON or the path of a JSON file."),
  "cluster-connect-timeout": duration(30n * second, "Timeout for connecting to another node."),
  "node-max-request-size": size(1_073_741_824n, "Maximum size of a request from another node.", {
    withoutEffect: "nodes send large data in pieces, and -http-body-max limits what they forward",
  }),
  "compress-snap-transport": bool(false, "Compress the snapshots that this node sends, even on fast links."),
  "raft-non-voter": bool(false, "Run as a non-voting read replica."),
  hub: string(
    "",
    "URL",
    "Run as a guest: keep a copy of the cluster at this URL (or several, with commas), without being a member.",
    {
      ours: true,
    },
  ),
  "hub-token": string(
    "",
    "FILE",
    "File with this guest's token, which needs the permission replicate; reloaded when it changes.",
    { ours: true },
  ),
  "hub-ca-cert": string("", "FILE", "PEM file of the CA certificates that verify -hub, instead of the system's.", {
    ours: true,
  }),
  "outbox-visible": bool(false, "On a guest, let reads of its copy see the pending writes of its outbox.", {
    ours: true,
  }),
  "raft-reap-node-timeout": duration(0n, "Time before the leader removes an unreachable voter; disabled by default."),
  "raft-reap-read-only-node-timeout": duration(
    0n,
    "Time before the leader removes an unreachable read replica; disabled by default.",
  ),
};

const storage = {
  fk: bool(
    false,
    "Enforce foreign keys on rqlite's routes. The cluster changes this once all voters have -fk, or -fk=false.",
  ),
  "sql-length-max": size(268_435_456n, "Maximum length of an SQL statement.", {
    ours: true,
  }),
  "sql-result-max": size(
    67_108_864n,
    "Maximum size of a write request's result, and of any single row. The total size of a read is unlimited.",
    { ours: true },
  ),
  "sql-memory-max": size(
    536_870_912n,
    "Total memory for all running statements. The default is lower below 2 GiB of memory.",
    { ours: true },
  ),
  readers: uint(0n, "N", "Number of reader threads; 0 = the number of CPU cores minus one, but at least one.", {
    ours: true,
  }),
  "db-max-ro-conns": int(256n, "N", "Maximum number of read-only SQLite connections; 0 or less = no limit."),
  "raft-log-segment": size(
    0n,
    "Size of a log segment file; an empty database has three. 0 = 16 MiB, or less if under 4 GiB of disk is free.",
    { ours: true },
  ),
  "raft-snap": uint(8192n, "N", "Number of log entries that triggers a checkpoint; 0 = 8192."),
  "raft-snap-wal-size": size(4_194_304n, "Log size that triggers a checkpoint; 0 = disabled."),
  "raft-snap-int": duration(
    10n * second,
    "Interval for checking the log size; 0 = every 2m0s, with -raft-snap-wal-size disabled.",
  ),
  "auto-vacuum-int": duration(0n, "How often the leader runs VACUUM, while its load is low; 0 = never."),
  "db-timeout": duration(0n, "Time limit for the SQL of a request that has no db_timeout; 0 = no limit.", {
    ours: true,
  }),
  "auto-optimize-int": duration(
    86_400n * second,
    "How often the leader analyzes large tables, also in named databases of 1 MiB or more; 0 = never.",
  ),
  extensions: string(
    "",
    "NAME,…",
    `SQL functions to add: ${extensionPacks.join(", ")}, or ${allExtensions} for all. Must match on all nodes.`,
    { ours: true },
  ),
  "extensions-path": string(
    "",
    "PATH,…",
    "WASM SQLite extensions and JavaScript modules to load: files, directories, or zip and tar.gz archives.",
  ),
};

const queue = {
  "write-queue-capacity": int(1024n, "N", "Maximum number of queued requests. Clients wait while the queue is full."),
  "write-queue-batch-size": int(128n, "N", "Number of queued requests that triggers writing a batch."),
  "write-queue-timeout": duration(
    50n * milli,
    "Time before a partial batch is written; 0 = never, negative = immediately.",
  ),
  "write-queue-tx": bool(false, "Run each queued request as a transaction."),
  "write-queue-retry": int(1n, "N", "Number of times to retry a queued write.", {
    withoutEffect: "a queued write is retried until it has been applied exactly once, or rejected",
  }),
};

const transactions = {
  "tx-max": uint(256n, "N", "Maximum number of open transactions.", { ours: true }),
  "tx-immediate": bool(
    false,
    "Treat a plain BEGIN of libSQL clients as BEGIN IMMEDIATE, which waits for the write lock.",
    { ours: true },
  ),
  "tx-parallel": bool(false, "Treat BEGIN IMMEDIATE of libSQL clients as BEGIN PARALLEL; they must retry conflicts.", {
    ours: true,
  }),
  "tx-wait-max": duration(8n * second, "Maximum time a transaction waits for others; keep it above -tx-lock-max.", {
    ours: true,
  }),
  "tx-lock-max": duration(
    5n * second,
    "Maximum time that a transaction can block other writers, unless it is an active migration.",
    { ours: true },
  ),
  "tx-idle-max": duration(10n * second, "Maximum idle time between a transaction's requests.", { ours: true }),
  "tx-age-max": duration(300n * second, "Maximum lifetime of a transaction, which delays checkpoints while open.", {
    ours: true,
  }),
  "request-keys-keep": duration(86_400n * second, "Minimum time for which an Idempotency-Key is remembered.", {
    ours: true,
  }),
};

const backup = {
  "auto-backup": string("", "FILE", "JSON file with the destination and interval of automatic backups."),
  "auto-restore": string("", "FILE", "JSON file that names the backup to restore into a new node or cluster."),
  replicate: string("", "URL", "Continuous backup target: s3://BUCKET/PREFIX, gs://…, sftp://… or file:///DIR.", {
    ours: true,
  }),
  "replicate-interval": duration(second, "How often changes are uploaded, which bounds the possible data loss.", {
    ours: true,
  }),
  "replicate-snapshot-interval": duration(86_400n * second, "How often a full snapshot is uploaded.", { ours: true }),
  "replicate-retention": duration(86_400n * second, "How long restore points are kept.", { ours: true }),
  "replicate-fine-retention": duration(
    900n * second,
    "How long every upload stays a restore point. Older restore points are five minutes apart.",
    { ours: true },
  ),
  "replicate-stop-timeout": duration(
    0n,
    "How long a stopping node tries to upload its last changes. 0 means 9s, or 20s while it waits for a quiet owner.",
    { ours: true },
  ),
  "replicate-takeover": bool(false, "Take over a backup replica from another cluster or Litestream.", { ours: true }),
  "restore-from": string("", "URL", "quolite or Litestream backup replica to restore into a new cluster.", {
    ours: true,
  }),
  "restore-at": string("", "TIME|TXID", "Restore point for -restore-from: the last before this time, or this TXID.", {
    ours: true,
  }),
  "backup-recipients": string("", "FILE", "Encrypt -replicate and -auto-backup for the age public keys in this file.", {
    ours: true,
  }),
  "backup-identity": string(
    "",
    "FILE",
    "File with age private keys for -restore-from, -auto-restore and copies of a database's past. Can be repeated.",
    {
      ours: true,
    },
  ),
  "cdc-config": string("", "URL|FILE", "Destination for change data capture, which sends every row change."),
  "cdc-as": string("", "USER", "User in the -auth file for change data capture between nodes.", {
    withoutEffect: "the webhook's position is replicated with the log, which needs no user",
  }),
  "cdc-keep": size(
    8_589_934_592n,
    "Maximum disk space for row changes that -cdc-config has not yet delivered; at most half of the free space.",
    { ours: true },
  ),
  "changes-keep": size(
    268_435_456n,
    "Disk space for row changes, which lets clients resume their streams; at most an eighth of the free space.",
    { ours: true },
  ),
};

const monitoring = {
  "slow-query": duration(
    0n,
    "Log statements that spend at least this long in the database, with their values redacted; 0 = disabled.",
    {
      ours: true,
    },
  ),
  "query-log": string("", "stderr|FILE", "Log every statement with its values, or those that the JSON file selects."),
  "http-log": bool(
    false,
    "Log each HTTP request: client, method, path (no query string), status, duration, user and database.",
    {
      ours: true,
    },
  ),
  "otlp-endpoint": string("", "HOST:PORT", "OTLP collector (gRPC) to send metrics to."),
  "otlp-metrics-interval": duration(30n * second, "How often metrics are sent to the collector."),
  "otlp-interval": duration(30n * second, "Another name for -otlp-metrics-interval.", { ours: true }),
  "otlp-insecure": bool(false, "Send metrics without TLS."),
  "otlp-no-verify": bool(false, "Skip verification of the collector's certificate."),
  "otlp-ca-cert": string("", "FILE", "PEM file of CA certificates for verifying the collector."),
  "otlp-cert": string("", "FILE", "PEM client certificate to present to the collector."),
  "otlp-key": string("", "FILE", "PEM private key for -otlp-cert."),
  "http-pprof": bool(false, "Serve profiles at /debug/pprof. Heap snapshots contain passwords and keys."),
  "cpu-profile": string(
    "",
    "FILE",
    "Write a CPU profile of the main thread to this file at shutdown (.cpuprofile for Chrome).",
  ),
  "mem-profile": string("", "FILE", "Write a main-thread heap snapshot here at shutdown (.heapsnapshot for Chrome)."),
  "trace-profile": string("", "FILE", "File to write an execution trace to.", {
    withoutEffect: "there is no Go runtime to trace; use -cpu-profile, or node --trace-event-categories v8,node",
  }),
};

/**
 * All flags, by section. Parsing, defaults, `-help` and docs/reference/flags.md come from this table.
 * Names, types and defaults are rqlite's, except for flags that are marked `ours`.
 */
export const optionGroups = {
  "This node": node,
  HTTP: http,
  Storage: storage,
  Raft: raft,
  Cluster: cluster,
  Security: security,
  "Queued writes": queue,
  "Open transactions": transactions,
  "Backup and change data capture": backup,
  "Metrics and profiles": monitoring,
};

export const optionTable = {
  ...node,
  ...http,
  ...storage,
  ...raft,
  ...cluster,
  ...security,
  ...queue,
  ...transactions,
  ...backup,
  ...monitoring,
};

export type OptionName = keyof typeof optionTable;
export type OptionValues = ValuesOf<typeof optionTable>;

export const optionNames = Object.keys(optionTable).sort() as readonly OptionName[];
