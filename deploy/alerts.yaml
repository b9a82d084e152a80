# Alerts for Prometheus. They expect the job name of prometheus.yaml.
groups:
  - name: quolite
    rules:
      - alert: QuoliteNodeDown
        expr: up{job="quolite"} == 0 or absent(up{job="quolite"})
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: 'Prometheus gets no metrics from {{ or $labels.instance "any node" }}.'
          description: The node is down, or refuses the password or certificate. The page Targets of Prometheus has the reason.

      - alert: QuoliteNoLeader
        expr: max by (job) (quolite_raft_leader_known) == 0 or max by (job) (up{job="quolite"}) == 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: No node reports a leader, so writes fail.
          description: A majority of the nodes is down or cut off. See docs/troubleshooting.md#no-leader.

      - alert: QuoliteLeaderChangesOften
        expr: max by (job) (increase(quolite_raft_leader_changes_total[15m])) > 6
        labels: { severity: warning }
        annotations:
          summary: The leader has changed more than six times in 15 minutes.
          description: Look for a slow disk, an overloaded machine or a bad network.

      - alert: QuoliteFollowerBehind
        expr: quolite_replication_lag_entries > 1000 or quolite_replication_contact_seconds > 30
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node }} does not keep up with the leader."
          description: The node is down, cut off or too slow. The next failure may cost the majority.

      - alert: QuoliteRequestsFail
        expr: increase(quolite_http_requests_total{outcome="error"}[1m]) > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "Requests to {{ $labels.instance }} keep failing."
          description: Mistakes of clients don't count. With -http-log the node logs each request and its status.

      - alert: QuoliteWriterStalled
        expr: quolite_writer_busy_seconds > 30
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The writer of {{ $labels.instance }} has finished nothing for {{ $value | humanizeDuration }}."
          description: All writes wait for a statement without a time limit, or for a disk that hangs.

      - alert: QuoliteSlowDisk
        expr: histogram_quantile(0.99, rate(quolite_log_sync_duration_seconds_bucket[5m])) > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Syncs of {{ $labels.instance }} take up to {{ $value | humanizeDuration }}."
          description: Each write waits for the disks of a majority.

      - alert: QuoliteDiskNearlyFull
        expr: quolite_disk_free_bytes < quolite_disk_size_bytes / 10 or quolite_disk_free_bytes < 128 * 1024 * 1024
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The disk of {{ $labels.instance }} has only {{ $value | humanize1024 }}B left."
          description: The database stops growing before the disk is full. See docs/troubleshooting.md#a-full-disk.

      - alert: QuoliteCertificateExpires
        expr: quolite_certificate_expiry_seconds < time() + 14 * 24 * 3600
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The certificate of -{{ $labels.flag }} on {{ $labels.instance }} is valid only until {{ $value | humanizeTimestamp }}."
          description: Replace the file. A node reloads its own certificate, but a new CA certificate requires a restart.

      - alert: QuoliteClockWrong
        expr: abs(quolite_clock_seconds - timestamp(quolite_clock_seconds)) > 10
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The clocks of {{ $labels.instance }} and Prometheus differ by {{ $value | humanizeDuration }}."
          description: Tokens and restore points depend on the nodes' clocks. Synchronize them with NTP.

      - alert: QuoliteRestorePointsInDoubt
        expr: quolite_shipping_clock_doubt_seconds > 10
        labels: { severity: warning }
        annotations:
          summary: "The restore points of {{ $labels.instance }} may be off by {{ $value | humanizeDuration }}."
          description: Beyond a minute, restores by time are refused. See "A wrong clock" in docs/reference/troubleshooting.md.

      - alert: QuoliteCheckpointsFail
        expr: increase(quolite_checkpoints_total{outcome="error"}[1h]) > 0
        labels: { severity: critical }
        annotations:
          summary: "A checkpoint of {{ $labels.instance }} has failed."
          description: The disk is full, or nearly so. See docs/troubleshooting.md#a-full-disk.

      - alert: QuoliteReplicaBehind
        expr: quolite_shipping_lag_seconds > 60
        labels: { severity: warning }
        annotations:
          summary: "The replica of -replicate lacks the changes of {{ $value | humanizeDuration }}."
          description: "The log of {{ $labels.instance }} has the reason. See docs/troubleshooting.md#a-stopped-backup."

      - alert: QuoliteReplicaUnconfirmed
        expr: quolite_shipping_success_age_seconds > 300
        labels: { severity: critical }
        annotations:
          summary: "The replica of -replicate was last complete and restorable {{ $value | humanizeDuration }} ago."
          description: "The log of {{ $labels.instance }} has the reason. See docs/troubleshooting.md#a-stopped-backup."

      - alert: QuoliteReplicaFails
        expr: increase(quolite_shipping_failures_total[15m]) > 0
        labels: { severity: warning }
        annotations:
          summary: An upload of -replicate has failed, or files of the replica were missing.
          description: "The log of {{ $labels.instance }} has the reason. See docs/troubleshooting.md#a-stopped-backup."

      - alert: QuoliteAutoBackupOverdue
        expr: quolite_auto_backup_success_age_seconds > 2 * quolite_auto_backup_interval_seconds + 300
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "-auto-backup has not succeeded for {{ $value | humanizeDuration }}."
          description: "The log of {{ $labels.instance }} has the reason. See docs/troubleshooting.md#a-stopped-backup."

      - alert: QuoliteAutoBackupFails
        expr: increase(quolite_auto_backup_failures_total[1h]) > 0
        labels: { severity: warning }
        annotations:
          summary: An upload of -auto-backup has failed.
          description: "The log of {{ $labels.instance }} has the reason. See docs/troubleshooting.md#a-stopped-backup."

      - alert: QuoliteWebhookBehind
        expr: quolite_webhook_lag_entries > 0 and delta(quolite_webhook_lag_entries[5m]) >= 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: The receiver of -cdc-config is away or too slow.
          description: "/status?key=cdc of {{ $labels.instance }} has the reason."

      # The records of absent guests and of tokens come from the leader, so these alerts outlast an election with keep_firing_for.
      - alert: QuoliteOutboxRejected
        expr: max by (job, token) (quolite_guest_outbox_rejected) > 0
        keep_firing_for: 2m
        labels: { severity: warning }
        annotations:
          summary: "The guest {{ $labels.token }} keeps {{ $value }} writes that the hub has rejected."
          description: "GET /rejections on the hub has their errors. See docs/reference/outbox.md."

      - alert: QuoliteOutboxStuck
        expr: >-
          max by (job, token) (quolite_guest_outbox_pending)
          unless max by (job, token) (quolite_guest_outbox_pending) < max by (job, token) (quolite_guest_outbox_pending offset 5m)
        for: 30m
        keep_firing_for: 2m
        labels: { severity: warning }
        annotations:
          summary: "The outbox of the guest {{ $labels.token }} doesn't drain, and has {{ $value }} writes."
          description: GET /tokens says whether the device is connected, and GET /outbox on the device why its writes wait.

      - alert: QuoliteGuestSilent
        expr: time() - max by (job, token) (quolite_guest_last_seen_seconds) > 24 * 3600
        for: 5m
        keep_firing_for: 2m
        labels: { severity: warning }
        annotations:
          summary: "The guest {{ $labels.token }} was last seen {{ $value | humanizeDuration }} ago."
          description: The device is switched off, cut off or refused. If it is retired, withdraw its token.

      - alert: QuoliteTokenExpires
        expr: max by (job, token) (quolite_token_expiry_seconds) < time() + 7 * 24 * 3600
        for: 1h
        keep_firing_for: 2m
        labels: { severity: warning }
        annotations:
          summary: "The token {{ $labels.token }} is valid only until {{ $value | humanizeTimestamp }}."
          description: Prolong or withdraw it. See docs/security.md#changing-a-token.

      - alert: QuoliteQuotaReached
        expr: time() - max by (job, db) (quolite_quota_reached_seconds) < 3600
        labels: { severity: warning }
        annotations:
          summary: "A write to the database {{ $labels.db }} has failed because of its quota."
          description: Delete rows, or raise its bytes_max. See docs/databases.md.
