import { bool, duration, int, string, uint, type ValuesOf } from "./option.ts";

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
  version: bool(false, "Print the version on stderr and exit."),
  "memory-max": uint(
    0n,
    "BYTES",
    "Memory for the whole node, which sets the sizes of its caches; 0 = that of the machine or of the container.",
    { ours: true },
  ),
  "node-id": string("", "ID", "Unique name of this node, which can't change; by default its advertised Raft address."),
};

/** Flags whose default is lower on small machines, with the lowest. See `memoryShare`. */
export const memoryShares = {
  "http-body-max": 2_097_152,
  "http-conns-max": 1_024,
  "sql-result-max": 1_048_576,
  "sql-memory-max": 4_194_304,
} as const;

/** The default of `-http-header-max` with less memory than this: there, long heads of many clients would fill it. */
export const shortHeads = { memoryBytesMin: 268_435_456, headerBytesMax: 16_384n } as const;

const http = {
  "http-addr": string("localhost:4001", "HOST:PORT", "Address to serve HTTP on."),
  "http-adv-addr": string("", "HOST:PORT", "HTTP address that others use for this node; by default -http-addr."),
  "http-allow-origin": string(
    "",
    "ORIGIN",
    "Origin of other web pages that may use this node, or *. It is sent as the header Access-Control-Allow-Origin.",
  ),
  "http-body-max": uint(
    268_435_456n,
    "BYTES",
    "Largest request body held in memory; SQLite files are streamed. Lower by default with less than 2 GiB of memory.",
    { ours: true },
  ),
  "http-header-max": uint(
    65_536n,
    "BYTES",
    "Largest request line and headers; 16 KiB by default below 256 MiB of memory. Deno before 2.8: 64 KiB.",
    { ours: true },
  ),
  "http-conns-max": uint(
    16_384n,
    "N",
    "Most client connections at a time; fewer by default below 2 GiB of memory. Deno before 2.8: no limit.",
    {
      ours: true,
    },
  ),
  "http-threads": int(
    0n,
    "N",
    "Threads that serve clients, on Linux; 0 = the main thread does; -1 = cores minus 2, from 4 cores and 1 GiB on.",
    { ours: true },
  ),
  "http-request-timeout": duration(
    60n * second,
    "Longest silence of a client before its request is complete; 0 = no limit. Deno before 2.8: only in bodies.",
    { ours: true },
  ),
  "http-idle-timeout": duration(0n, "How long an idle connection is kept; 0 = no limit. Deno before 2.8: no limit.", {
    ours: true,
  }),
};

const security = {
  auth: string("", "FILE", "JSON file of users, passwords and permissions; without it everything is allowed."),
  "auth-jwt-key": string(
    "",
    "FILE",
    "PEM file of the public keys (Ed25519) of JSON Web Tokens, which clients may send instead of passwords.",
    { ours: true },
  ),
  "auth-audience": string("", "NAME", "Accept only JSON Web Tokens whose claim aud includes this value.", {
    ours: true,
  }),
  "http-ca-cert": string(
    "",
    "FILE",
    "PEM file of the authorities that HTTPS clients' certificates are checked against.",
  ),
  "http-cert": string("", "FILE", "PEM certificate; together with -http-key it turns HTTP into HTTPS."),
  "http-key": string("", "FILE", "PEM private key of -http-cert."),
  "http-verify-client": bool(false, "Accept only HTTPS clients with a valid certificate."),
  "http-verify-common-name": string("", "NAME", "Common name that an HTTPS client's certificate must have."),
  "node-ca-cert": string("", "FILE", "PEM file of the authorities that other nodes' certificates are checked against."),
  "node-cert": string("", "FILE", "PEM certificate; together with -node-key it turns on TLS between nodes."),
  "node-key": string("", "FILE", "PEM private key of -node-cert."),
  "node-no-verify": bool(false, "Connect to other nodes without checking their certificates."),
  "node-verify-client": bool(false, "Accept only nodes with a valid certificate."),
  "node-verify-common-name": string("", "NAME", "Common name that a connecting node's certificate must have."),
  "node-verify-server-name": string(
    "",
    "NAME",
    "Host name expected in another node's certificate, instead of the host in its address.",
  ),
};

const raft = {
  "raft-addr": string("localhost:4002", "HOST:PORT", "Address on which this node listens for other nodes."),
  "raft-adv-addr": string("", "HOST:PORT", "Raft address that others use for this node; by default -raft-addr."),
  "raft-log-level": string("WARN", "LEVEL", "How much Raft logs: ERROR, WARN, INFO or DEBUG.", { choices: logLevels }),
  "raft-heartbeat-timeout": duration(second, "Silence of the leader after which a follower starts an election."),
  "raft-election-timeout": duration(
    second,
    "Time after which a candidate gives up an election; not below the heartbeat timeout.",
  ),
  "raft-leader-lease-timeout": duration(
    0n,
    "Time without contact to a majority after which a leader steps down; not above the heartbeat timeout; 0 = 500ms.",
  ),
  "raft-commit-timeout": duration(
    50n * milli,
    "Idle time after which a leader sends the commit index to its followers.",
  ),
  "raft-apply-timeout": duration(10n * second, "Longest time that a write waits for its place in the log."),
  "raft-shutdown-stepdown": bool(true, "Transfer leadership before stopping."),
  "raft-remove-shutdown": bool(false, "Stop Raft when this node is removed from the cluster while it leads."),
  "raft-cluster-remove-shutdown": bool(false, "Leave the cluster when stopping."),
};

const cluster = {
  join: string("", "HOST:PORT,…", "Raft addresses of nodes through which to join a cluster."),
  "join-attempts": int(5n, "N", "Rounds over the addresses of -join."),
  "join-interval": duration(3n * second, "Pause between the rounds."),
  "join-as": string("", "USER", "User of the -auth file with whose credentials this node joins and leaves."),
  "bootstrap-expect": int(0n, "N", "Number of nodes that must find each other before they found a cluster."),
  "bootstrap-expect-timeout": duration(120n * second, "Limit for forming a cluster."),
  "disco-mode": string("", "MODE", "How to find other nodes instead of -join: consul-kv, etcd-kv, dns or dns-srv.", {
    choices: discoveryModes,
  }),
  "disco-key": string("rqlite", "KEY", "Prefix of the keys in Consul or etcd."),
  "disco-config": string("", "JSON|FILE", "Settings of -disco-mode, as JSON or as the path of a JSON file."),
  "cluster-connect-timeout": duration(30n * second, "Limit for connecting to another node."),
  "compress-snap-transport": bool(false, "Compress the snapshots that this node sends to others."),
  "raft-non-voter": bool(false, "Run as a read replica, which has no vote."),
  "raft-reap-node-timeout": duration(0n, "Time after which the leader removes an unreachable voter; off if not given."),
  "raft-reap-read-only-node-timeout": duration(
    0n,
    "Time after which the leader removes an unreachable read replica; off if not given.",
  ),
};

const storage = {
  fk: bool(false, "Enforce foreign keys. Must be the same on all nodes."),
  "sql-length-max": uint(268_435_456n, "BYTES", "Longest statement.", {
    ours: true,
  }),
  "sql-result-max": uint(
    67_108_864n,
    "BYTES",
    "Longest answer of a request that writes, and longest row of any result. Results of reads have no limit.",
    { ours: true },
  ),
  "sql-memory-max": uint(
    536_870_912n,
    "BYTES",
    "Memory for all running statements together; less by default with less than 2 GiB for the node.",
    { ours: true },
  ),
  readers: uint(0n, "N", "Threads that run queries; 0 = one per processor core beyond the first, at least one.", {
    ours: true,
  }),
  "db-max-ro-conns": int(256n, "N", "Most read-only SQLite connections at a time; 0 or less = no limit."),
  "raft-log-segment": uint(
    0n,
    "BYTES",
    "Size of a log file; an empty database has three. 0 = 16 MiB, or less if the disk has less than 4 GiB free.",
    { ours: true },
  ),
  "raft-snap": uint(8192n, "N", "Log entries after which a checkpoint is written; 0 = 8192."),
  "raft-snap-wal-size": uint(4_194_304n, "BYTES", "Bytes of log after which a checkpoint is written; 0 = off."),
  "raft-snap-int": duration(
    10n * second,
    "How often the log's size is checked; 0 = every 2m0s, and -raft-snap-wal-size is off.",
  ),
  "auto-vacuum-int": duration(0n, "How often the leader runs VACUUM when it has little to do; 0 = never."),
  "auto-optimize-int": duration(86_400n * second, "How often the leader runs PRAGMA optimize; 0 = never."),
  extensions: string(
    "",
    "NAME,…",
    `SQL functions to add: ${extensionPacks.join(", ")}, or ${allExtensions} for all. The same on all nodes.`,
    { ours: true },
  ),
  "extensions-path": string(
    "",
    "PATH,…",
    "Files, folders, zip and tar.gz archives of SQLite extensions in WASM, and JavaScript modules.",
  ),
};

const queue = {
  "write-queue-capacity": int(1024n, "N", "Most requests in the queue. Clients wait while it is full."),
  "write-queue-batch-size": int(128n, "N", "Queued requests after which a batch is written."),
  "write-queue-timeout": duration(
    50n * milli,
    "Age at which an incomplete batch is written; 0 = never, negative = at once.",
  ),
  "write-queue-tx": bool(false, "Run each queued request as a transaction."),
};

const transactions = {
  "tx-max": uint(256n, "N", "Most open transactions at a time.", { ours: true }),
  "tx-wait-max": duration(8n * second, "Longest wait of a transaction for others; keep it above -tx-lock-max.", {
    ours: true,
  }),
  "tx-lock-max": duration(
    5n * second,
    "Longest time that a transaction keeps others from writing, unless it is an active migration.",
    { ours: true },
  ),
  "tx-idle-max": duration(10n * second, "Longest pause between two requests of a transaction.", { ours: true }),
  "tx-age-max": duration(300n * second, "Longest duration of a transaction, which holds back checkpoints.", {
    ours: true,
  }),
};

const backup = {
  "auto-backup": string("", "FILE", "JSON file with the place and interval of automatic backups."),
  "auto-restore": string("", "FILE", "JSON file with the backup that a new node or cluster begins with."),
  replicate: string("", "URL", "Where to ship every commit: s3://BUCKET/PREFIX, gs://…, sftp://… or file:///DIR.", {
    ours: true,
  }),
  "replicate-interval": duration(second, "How often changes are shipped, and so the most that can be lost.", {
    ours: true,
  }),
  "replicate-snapshot-interval": duration(86_400n * second, "How often the whole database is shipped.", { ours: true }),
  "replicate-retention": duration(86_400n * second, "Time for which old states can be restored.", { ours: true }),
  "replicate-takeover": bool(false, "Go on with a replica of another cluster or of Litestream.", { ours: true }),
  "restore-from": string("", "URL", "Replica that a new cluster begins with, written by quolite or Litestream.", {
    ours: true,
  }),
  "restore-at": string("", "TIME|TXID", "State of that replica: the newest before this time, or this TXID.", {
    ours: true,
  }),
  "cdc-config": string("", "URL|FILE", "Where to send every change of a row."),
  "cdc-keep": uint(
    8_589_934_592n,
    "BYTES",
    "Most disk space for changes of rows that -cdc-config has not sent; at most half of what is free.",
    { ours: true },
  ),
  "changes-keep": uint(
    268_435_456n,
    "BYTES",
    "Disk space for changes of rows, so that clients can go on where they stopped; at most an eighth of what is free.",
    { ours: true },
  ),
};

const monitoring = {
  "slow-query": duration(
    0n,
    "Log requests that take the database at least this long, without their values; 0 = none.",
    {
      ours: true,
    },
  ),
  "http-log": bool(false, "Log each HTTP request: client, method, path without the query, status and time.", {
    ours: true,
  }),
  "otlp-endpoint": string("", "HOST:PORT", "OTLP collector (gRPC) to send metrics to."),
  "otlp-interval": duration(30n * second, "Interval between two pushes of metrics."),
  "otlp-insecure": bool(false, "Send metrics without TLS."),
  "otlp-no-verify": bool(false, "Send metrics without checking the collector's certificate."),
  "otlp-ca-cert": string(
    "",
    "FILE",
    "PEM file of the authorities that the collector's certificate is checked against.",
  ),
  "otlp-cert": string("", "FILE", "PEM certificate for the collector."),
  "otlp-key": string("", "FILE", "PEM private key of -otlp-cert."),
  "cpu-profile": string(
    "",
    "FILE",
    "File for a CPU profile of the main thread, written at the end (.cpuprofile for Chrome).",
  ),
  "mem-profile": string("", "FILE", "File for the main thread's heap, written at the end (.heapsnapshot for Chrome)."),
  "trace-profile": string("", "FILE", "Where to write a trace.", {
    missing: "use -cpu-profile, or node --trace-event-categories v8,node",
  }),
};

/**
 * All flags, by section. Parsing, defaults, `-help` and docs/flags.md come from this table. Names, types and defaults
 * are rqlite's, except for flags that are marked `ours`.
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
