import { dataPaths, friendlySize, goDuration, goTime } from "../../base/mod.ts";
import type { NodeHost } from "../../cluster/host/mod.ts";
import { areForeignKeysOn } from "../../cluster/settings/mod.ts";
import type { Config } from "../../config/mod.ts";
import type { RoleName } from "../../consensus/raft/mod.ts";
import type { PlainObject, PlainStruct } from "../../service/mod.ts";
import type { DirSizes } from "../../storage/work/mod.ts";

/** Returns the section `store` of `/status` for an open store. It names a leader only if the node `hasBegun`. */
export function storeReport(config: Config, host: NodeHost, sizes: DirSizes, hasBegun: boolean): PlainObject {
  const { commitIndex } = host.node;
  const diskFull = host.disk.reason ?? host.disk.downloadError;
  const leader = hasBegun ? host.cluster.shown.leader : null;
  const savedCopies = sizes.savedCopies.map(({ name, cause, sizeBytes }) => ({
    path: `${config.dataDir}/${name}`,
    cause,
    size: sizeBytes,
  }));
  return {
    addr: config.raftAdvertised.text,
    apply_timeout: goDuration(config.applyTimeoutMs),
    cdc: { enabled: config.webhook !== null, registered: config.webhook !== null },
    commit_timeout: goDuration(config.commitTimeoutMs),
    db_applied_index: commitIndex,
    db_conf: {
      ...(config.extensionPaths.length === 0 ? {} : { extensions: config.extensionPaths }),
      fk_constraints: areForeignKeysOn(host.store.settings.current, config.foreignKeys),
    },
    dir: config.dataDir,
    dir_size: sizes.dirBytes,
    dir_size_friendly: friendlySize(sizes.dirBytes),
    ...(diskFull === null ? {} : { disk_full: diskFull }),
    election_timeout: goDuration(config.electionTimeoutMs),
    fsm_index: commitIndex,
    fsm_term: host.cluster.term,
    fsm_update_time: goTime(host.store.lastCommitMs),
    heartbeat_timeout: goDuration(config.heartbeatTimeoutMs),
    leader: { addr: leader?.address ?? "", node_id: leader?.id ?? "" },
    node_id: host.cluster.id,
    nodes: host.cluster.shown.members.map(
      ({ id, address, voter }): PlainStruct =>
        new Map([
          ["id", id],
          ["addr", address],
          ["suffrage", voter ? "voter" : "nonvoter"],
        ]),
    ),
    open: true,
    raft: raftReport(config, host, sizes),
    ready: hasBegun && host.cluster.leaderMember !== null,
    reap_read_only_timeout: goDuration(config.reapReadOnlyTimeoutMs),
    reap_timeout: goDuration(config.reapTimeoutMs),
    ...(savedCopies.length === 0 ? {} : { saved_copies: savedCopies }),
    snapshot_interval: goDuration(config.checkpointIntervalMs),
    snapshot_store: {
      dir: config.dataDir,
      dir_size: sizes.databaseBytes,
      snapshots: host.node.checkpointIndex === 0 ? [] : [String(host.node.checkpointIndex)],
    },
    snapshot_threshold: config.checkpointEntries,
    sqlite3: sqliteReport(config, host, sizes),
    trailing_logs: 0,
    transactions: { ...host.metrics.transactions, snapshot_age: goDuration(host.pool.snapshotAgeMs) },
  };
}

export const stateNames: Readonly<Record<RoleName, string>> = {
  follower: "Follower",
  "pre-candidate": "Candidate",
  candidate: "Candidate",
  leader: "Leader",
};

function raftReport(config: Config, host: NodeHost, sizes: DirSizes): PlainObject {
  const { problem: copyProblem } = host.copy.status;
  const { commitIndex, lastIndex, checkpointIndex, raftStatus } = host.node;
  const { members } = host.cluster.configuration;
  const voter = members.some((member) => member.id === host.cluster.id && member.voter);
  const items = members.map(
    (member) => `{Suffrage:${member.voter ? "Voter" : "Nonvoter"} ID:${member.id} Address:${member.address}}`,
  );
  const nanoseconds = (timeMs: number): number => Math.round(timeMs * 1e6);
  return {
    applied_index: commitIndex,
    commit_index: commitIndex,
    config: new Map<string, string | number | boolean>([
      ["LocalID", host.cluster.id],
      ["HeartbeatTimeout", nanoseconds(config.heartbeatTimeoutMs)],
      ["ElectionTimeout", nanoseconds(config.electionTimeoutMs)],
      ["LeaderLeaseTimeout", nanoseconds(config.leaderLeaseTimeoutMs)],
      ["CommitTimeout", nanoseconds(config.commitTimeoutMs)],
      ["SnapshotInterval", nanoseconds(config.checkpointIntervalMs)],
      ["SnapshotThreshold", config.checkpointEntries],
      ["ShutdownOnRemove", config.removeShutdown],
      ["LogLevel", config.raftLogLevel],
    ]),
    copy_age_ms: host.copy.age.ms,
    ...(copyProblem !== undefined && { copy_problem: copyProblem }),
    fsm_pending: 0,
    last_contact: lastContact(host),
    last_log_index: lastIndex,
    last_log_term: raftStatus.last.term,
    last_snapshot_index: checkpointIndex,
    latest_configuration: `[${items.join(" ")}]`,
    latest_configuration_index: host.cluster.configurationIndex,
    log_size: sizes.logBytes,
    log_size_friendly: friendlySize(sizes.logBytes),
    num_peers: voter ? members.filter((member) => member.voter).length - 1 : 0,
    state: host.cluster.isShutDown ? "Shutdown" : stateNames[host.cluster.role],
    term: host.cluster.term,
    transport: {
      command_commit_index: commitIndex,
      compress_snap: config.compressSnapshots,
      leader_commit_index: commitIndex,
    },
    voter,
  };
}

/** Returns the time since the leader's last message. */
function lastContact(host: NodeHost): number | string {
  if (host.cluster.role === "leader") return 0;
  const contactMs = host.node.leaderContactMs;
  return contactMs === null ? "never" : goDuration(Math.max(0, host.nowMs() - contactMs));
}

/** Reports the PRAGMA values that clients check, even where this engine has no such setting. */
function sqliteReport(config: Config, host: NodeHost, sizes: DirSizes): PlainObject {
  const { pageSize, pageCount } = host.store.history.shape;
  // `db_size` is the logical size, while `size` is the file's size as of the last checkpoint.
  const databaseBytes = pageSize * pageCount;
  const path = `${config.dataDir}/${dataPaths.databaseFile}`;
  const foreignKeys = areForeignKeysOn(host.store.settings.current, config.foreignKeys);
  const pragmas = {
    busy_timeout: "5000",
    foreign_keys: foreignKeys ? "1" : "0",
    journal_mode: "wal",
    synchronous: "0",
  };
  const { readers, readersInUse } = host.pool;
  return {
    compile_options: host.store.recovered.compileOptions,
    conn_pool_stats: {
      ro: poolStruct(config.readOnlyConnectionsMax, readers, readersInUse),
      rw: poolStruct(1, 1, 0),
    },
    db_size: databaseBytes,
    db_size_friendly: friendlySize(databaseBytes),
    extensions: host.extensionNames,
    last_modified: goTime(sizes.databaseModifiedMs),
    mem_stats: { page_count: pageCount, page_size: pageSize },
    path,
    pragmas: {
      ro: { ...pragmas, wal_autocheckpoint: "1000" },
      rw: { ...pragmas, wal_autocheckpoint: "0" },
    },
    ro_dsn: `file:${path}?_fk=${foreignKeys}&_query_only=true&_sync=0&mode=ro`,
    rw_dsn: `file:${path}?_fk=${foreignKeys}&_journal=WAL&_sync=0`,
    size: sizes.databaseBytes,
    transaction: { ro: false, rw: false },
    version: host.store.recovered.sqliteVersion,
    wal_size: host.node.logBytes,
  };
}

const poolStruct = (max: number, open: number, inUse: number): PlainStruct =>
  new Map([
    ["max_open_connections", max],
    ["open_connections", open],
    ["in_use", inUse],
    ["idle", open - inUse],
  ]);
