import type { NodeHost } from "../../cluster/host/mod.ts";
import type { Metrics, Reading, Registry, Sample } from "../../metrics/mod.ts";

export interface OpenNode {
  readonly host: NodeHost;
  readonly requests: {
    readonly inFlight: number;
    readonly quotaRefusals: { readonly recent: readonly (readonly [database: string, timeMs: number])[] };
  };
  readonly tokens: { readonly gauges: { measure(): Promise<void> } } | null;
}

/** Registers metrics for values that the node keeps anyway, read at scrape time. `node` returns null until the store is open. */
export function addNodeGauges(
  registry: Registry,
  metrics: Metrics,
  node: () => OpenNode | null,
  raftTickMs: number,
): void {
  const host = (): NodeHost | null => node()?.host ?? null;
  const gauge = (name: string, help: string, read: (open: NodeHost) => Reading): void =>
    registry.gauge(name, help, () => {
      const open = host();
      return open === null ? null : read(open);
    });
  const counter = (name: string, help: string, read: (open: NodeHost) => Reading): void =>
    registry.counter(name, help, () => {
      const open = host();
      return open === null ? null : read(open);
    });

  registry.gauge("quolite_store_open", "1 once the node accepts requests", () => (host() === null ? 0 : 1));
  registry.gauge(
    "quolite_quota_reached_seconds",
    "When a write last failed at a named database's bytes_max, in Unix time, by database",
    () => {
      const recent = node()?.requests.quotaRefusals.recent ?? [];
      return recent.length === 0 ? null : recent.map(([db, timeMs]) => ({ labels: { db }, value: timeMs / 1000 }));
    },
  );
  addRequests();
  addTransactions();
  addLeases();
  addRaft();
  addStorage();
  addNetwork();

  function addRequests(): void {
    registry.gauge("quolite_requests_active", "Requests in flight", () => node()?.requests.inFlight ?? null);
    gauge("quolite_write_queue_requests", "Writes waiting for the writer", ({ node }) => node.writesWaiting);
    gauge("quolite_read_queue_requests", "Reads waiting for a reader thread", ({ pool }) => pool.waiting);
    counter(
      "quolite_reads_total",
      "Reads that this node ran, by thread: main, which is faster, or reader, including backups",
      ({ shortReads, pool }) => byLabel("thread", { main: shortReads.answeredTotal, reader: pool.addedTotal }),
    );
    counter("quolite_reruns_total", "Requests that were given up in one place and run again, by reason", ({ store }) =>
      byLabel("reason", store.reruns),
    );
    gauge("quolite_readers", "Reader threads, by state", ({ pool: { readers, readersInUse } }) => [
      { labels: { state: "busy" }, value: readersInUse },
      { labels: { state: "idle" }, value: readers - readersInUse },
    ]);
    registry.counter(
      "quolite_http_auth_failures_total",
      "Requests rejected for lack of a permission",
      () => metrics.http.auth_fail,
    );
    registry.counter("quolite_forwarded_requests_total", "Requests forwarded to the leader, by kind", () => {
      const { proxy } = metrics;
      return byLabel("kind", {
        backup: proxy.remote_backups,
        execute: proxy.remote_executions,
        load: proxy.remote_loads,
        query: proxy.remote_queries,
        remove: proxy.remote_remove_node,
        request: proxy.remote_requests,
        stepdown: proxy.remote_stepdowns,
      });
    });
  }

  function addTransactions(): void {
    const { transactions } = metrics;
    registry.gauge("quolite_transactions_open", "Interactive transactions currently open", () => transactions.open);
    registry.counter("quolite_transactions_begun_total", "Interactive transactions started, by mode", () =>
      byLabel("mode", {
        concurrent: transactions.begun_concurrent,
        deferred: transactions.begun_deferred,
        exclusive: transactions.begun_exclusive,
        immediate: transactions.begun_immediate,
        parallel: transactions.begun_parallel,
        readonly: transactions.begun_readonly,
      }),
    );
    gauge(
      "quolite_snapshot_age_seconds",
      "Age of the oldest snapshot that a transaction or a long read uses; it holds back checkpoints",
      ({ pool }) => pool.snapshotAgeMs / 1000,
    );
    registry.counter("quolite_transactions_total", "Interactive transactions ended, by outcome", () => {
      const { committed, rolled_back, timed_out, broken_off } = transactions;
      return byLabel("end", { committed, rolled_back, timed_out, broken_off });
    });
    registry.counter(
      "quolite_transaction_lock_seconds_total",
      "Time for which interactive transactions blocked other writes",
      () => transactions.lock_duration_ms / 1000,
    );
    registry.counter(
      "quolite_writes_delayed_total",
      "Writes that had to wait for an open transaction",
      () => transactions.writes_delayed,
    );
  }

  function addLeases(): void {
    const { leases } = metrics;
    registry.gauge("quolite_leases", "On the leader: leases that have a deadline", () => leases.active);
    registry.counter("quolite_leases_ended_total", "Leases that this node has ended as the leader, by cause", () =>
      byLabel("end", { expired: leases.expired, released: leases.released }),
    );
    registry.counter(
      "quolite_lease_expiry_failures_total",
      "Failed attempts to delete an expired lease",
      () => leases.expiries_failed,
    );
  }

  function addRaft(): void {
    gauge("quolite_raft_term", "Raft's current term", ({ cluster }) => cluster.term);
    gauge("quolite_raft_leader", "1 on the leader, otherwise 0", ({ cluster }) => (cluster.role === "leader" ? 1 : 0));
    gauge("quolite_raft_leader_known", "1 if the node knows a leader, otherwise 0", ({ cluster }) =>
      cluster.leader === null ? 0 : 1,
    );
    gauge("quolite_raft_members", "Members of the cluster, by whether they vote", ({ cluster }) => {
      const { members } = cluster.configuration;
      const voters = members.filter(({ voter }) => voter).length;
      return byLabel("suffrage", { voter: voters, nonvoter: members.length - voters });
    });
    gauge("quolite_raft_last_index", "Index of the last entry in this node's log", ({ node }) => node.lastIndex);
    gauge(
      "quolite_raft_commit_index",
      "Index of the latest entry known to be committed",
      ({ node }) => node.raftStatus.commitIndex,
    );
    gauge(
      "quolite_raft_applied_index",
      "Index of the latest entry visible to reads on this node",
      ({ node }) => node.commitIndex,
    );
    gauge(
      "quolite_raft_leader_contact_seconds",
      "On a follower: time since the last message from the leader",
      (open) => {
        const { leaderContactMs } = open.node;
        return open.cluster.role === "leader" || leaderContactMs === null
          ? null
          : (open.nowMs() - leaderContactMs) / 1000;
      },
    );
    registry.counter(
      "quolite_raft_leader_changes_total",
      "Leader changes seen by this node",
      () => metrics.store.leader_changes_observed,
    );
    gauge(
      "quolite_replication_lag_entries",
      "On the leader: entries that each follower has not stored yet",
      ({ node }) => {
        const { peers, last } = node.raftStatus;
        return peers.map(({ id, matchIndex }) => ({ labels: { node: id }, value: last.index - matchIndex }));
      },
    );
    gauge(
      "quolite_replication_contact_seconds",
      "On the leader: time since the last message from each follower",
      ({ node }) =>
        node.raftStatus.peers.map(({ id, silentTicks }) => ({
          labels: { node: id },
          value: (silentTicks * raftTickMs) / 1000,
        })),
    );
  }

  function addStorage(): void {
    const { store } = metrics;
    gauge("quolite_database_bytes", "Size of the database as readers see it", ({ databaseBytes }) => databaseBytes);
    gauge(
      "quolite_log_bytes",
      "Size of the log since the last checkpoint; a page difference counts as a whole page",
      ({ node }) => node.logBytes,
    );
    gauge("quolite_data_bytes", "Size of the data directory's files, by kind", ({ sizes: { newest: last } }) =>
      byLabel("kind", {
        log: last.logBytes,
        changes: last.changeBytes,
        other: last.dirBytes - last.logBytes - last.changeBytes,
      }),
    );
    const disk = (open: NodeHost, part: "freeBytes" | "totalBytes"): Reading => open.space.measure()?.[part] ?? null;
    gauge("quolite_disk_free_bytes", "Free space on the data directory's disk", (open) => disk(open, "freeBytes"));
    gauge("quolite_disk_size_bytes", "Size of the data directory's disk", (open) => disk(open, "totalBytes"));
    gauge(
      "quolite_page_index_versions",
      "Page versions in the log that have not been checkpointed into db.sqlite",
      ({ store }) => store.history.pageVersions,
    );
    gauge(
      "quolite_writer_busy_seconds",
      "Time spent so far on the current group commit, which blocks all other writes",
      ({ writer }) => writer.busyMs / 1000,
    );
    registry.counter("quolite_checkpoints_total", "Checkpoints, by outcome", () =>
      byLabel("outcome", { ok: store.num_snapshots, error: store.num_snapshots_failed }),
    );
    registry.counter(
      "quolite_snapshots_installed_total",
      "Database snapshots installed from a leader",
      () => store.num_restores,
    );
    registry.counter("quolite_backups_total", "Backups started", () => store.num_backups);
  }

  function addNetwork(): void {
    counter("quolite_peer_bytes_total", "Bytes exchanged with other nodes", ({ network: { stats } }) =>
      byLabel("direction", { received: stats.bytesReceived, sent: stats.bytesSent }),
    );
    counter(
      "quolite_peer_messages_dropped_total",
      "Raft messages that could not be sent",
      ({ network }) => network.stats.dropped,
    );
    gauge("quolite_peer_connections", "Open connections with other nodes", ({ network: { stats } }) =>
      byLabel("direction", { inbound: stats.inbound, outbound: stats.links + stats.callClients }),
    );
  }
}

const byLabel = (label: string, values: Readonly<Record<string, number>>): readonly Sample[] =>
  Object.entries(values).map(([text, value]) => ({ labels: { [label]: text }, value }));
