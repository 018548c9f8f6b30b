# Alerts for Prometheus: `rule_files: [alerts.yml]`. All metrics: docs/reference/metrics.md.
# Scrape each cluster as one job, with "quorate" in its name. Under another name, a cluster that is
# down counts for one day after it was last scraped, and not at all if it never was.
groups:
  - name: quorate
    rules:
      - alert: QuorateClusterDown
        expr: >-
          (count by (job) (up{job=~".*quorate.*"}) or count by (job) (last_over_time(quorate_info[1d])))
          unless count by (job) (up{job=~".*quorate.*"} == 1 or quorate_info)
        for: 1m
        annotations:
          summary: "No node of {{ $labels.job }} can be scraped: all are down, or Prometheus' password or CA is wrong."
      - alert: QuorateTargetDown
        expr: up == 0 and on (job, instance) (up{job=~".*quorate.*"} or last_over_time(quorate_info[1d]))
        for: 5m
        annotations:
          summary: "{{ $labels.instance }} cannot be scraped, so no other alert can fire for it."
      - alert: QuorateNodeDown
        expr: min by (job, node) (quorate_peer_alive) == 0
        for: 1m
        annotations:
          summary: "Node {{ $labels.node }} is down, or another node cannot reach it. `quorate status` says what it costs."
      - alert: QuorateFaultToleranceLost
        # The median keeps the alert up for a replica that is current only now and then.
        expr: max by (job) (quantile_over_time(0.5, quorate_shards_degraded[2m])) > 0
        for: 3m
        annotations:
          summary: "Shards of {{ $labels.job }} have replicas that are down, behind or missing. `quorate status` names them; ask `quorate member may-stop` before you stop a node."
      - alert: QuorateSnapshotFailing
        # A large snapshot is repeated up to ten minutes after it has failed.
        expr: max by (job, node) (changes(quorate_refill_snapshot_attempts[1h]) > 2 and quorate_refill_snapshot_attempts > 2)
        for: 1m
        annotations:
          summary: "Snapshots for node {{ $labels.node }} keep failing: `quorate doctor` says why."
      - alert: QuorateTransferStalled
        expr: quorate_transfer_stalled_seconds > 10
        for: 1m
        annotations:
          summary: "The state transfer of a leaderless shard to {{ $labels.instance }} makes no progress: the log event transfer_begins names its source."
      - alert: QuorateShardWithoutLeader
        expr: max by (job, shard) (quorate_shard_leader) == 0
        for: 15s
        annotations:
          summary: "Shard {{ $labels.shard }} has no leader: a majority of its replicas is away."
      - alert: QuorateKeyspaceUnavailable
        expr: min by (job, keyspace) (quorate_keyspace_unavailable_shards) > 0
        for: 15s
        annotations:
          summary: "Keyspace {{ $labels.keyspace }} has shards with too few running replicas, and requests for their keys fail."
      - alert: QuorateZonesNotSpanned
        expr: min by (job, keyspace) (quorate_keyspace_spans_zones) == 0
        for: 5m
        annotations:
          summary: "Keyspace {{ $labels.keyspace }} has --span-zones, but the rule is not in force, so the loss of one zone can lose writes. `quorate status` says what it waits for."
      - alert: QuorateDiskFull
        expr: quorate_disk_low == 1 or quorate_disk_needed_bytes > 0
        annotations:
          summary: "{{ $labels.instance }} lacks disk space, and `quorate doctor` says how much. Shards without a majority that has room refuse writes: delete keys or enlarge the disk."
      - alert: QuorateDiskFilling
        expr: predict_linear(quorate_disk_free_bytes[1h], 6 * 3600) < quorate_disk_reserve_bytes
        for: 30m
        annotations:
          summary: "{{ $labels.instance }} will reach its disk reserve within six hours."
      - alert: QuorateQuotaNearlyReached
        expr: max by (job, keyspace) (quorate_keyspace_size_bytes / quorate_keyspace_quota_bytes unless quorate_keyspace_live_bytes) > 0.9
        annotations:
          summary: "Keyspace {{ $labels.keyspace }} has used 90 % of its quota."
      - alert: QuorateNothingToEvict
        expr: max by (job, keyspace) (quorate_keyspace_out_of_memory) == 1
        for: 1m
        annotations:
          summary: "Keyspace {{ $labels.keyspace }} is over its quota and may evict no key, so writes get OOM."
      - alert: QuorateMaxmemoryTooLow
        expr: quorate_maxmemory_refusing == 1
        for: 1m
        annotations:
          summary: "{{ $labels.instance }} refuses writes with OOM, because a client has set its maxmemory too low."
      - alert: QuorateDiskSlow
        expr: histogram_quantile(0.99, rate(quorate_log_write_seconds_bucket[5m])) > 0.05
        for: 5m
        annotations:
          summary: "{{ $labels.instance }}: one write to the log in a hundred takes over 50 ms."
      - alert: QuorateLeaderLinksLossy
        expr: avg by (job, instance) (quorate_peer_recent_retransmitted_ratio > bool 0.05) > 0.5 and on (job, instance) quorate_shards_led > 0
        for: 2m
        annotations:
          summary: "{{ $labels.instance }} leads over links that lose packets: check its network, and see quorate leader evict."
      - alert: QuorateReplicaBehind
        expr: max by (job, node) (quorate_peer_lag_entries) > 10000
        for: 5m
        annotations:
          summary: "Node {{ $labels.node }} does not catch up with its leaders."
      - alert: QuorateBacklog
        expr: max by (job, node) (quorate_backlog_seconds) > 600
        annotations:
          summary: "Node {{ $labels.node }} lacks writes to leaderless keyspaces that are ten minutes old."
      - alert: QuorateSplitBrain
        expr: quorate_foreign_clusters > 0
        annotations:
          summary: "{{ $labels.instance }} has met another cluster with the same nodes: run quorate split-brain status."
      - alert: QuorateClusterListIgnored
        expr: quorate_cluster_list_ignored == 1
        for: 5m
        annotations:
          summary: "A --cluster list is meant to found a cluster, but the data directory of {{ $labels.instance }} already has one: run quorate doctor."
      - alert: QuorateRestoreUnfinished
        expr: min by (job) (quorate_restore_unfinished) == 1
        for: 15m
        annotations:
          summary: "Clients get LOADING, because a restore is unfinished. If it is not running, repeat it: see quorate doctor."
      - alert: QuorateKeysDiffer
        expr: quorate_copy_differing > 0
        for: 5m
        annotations:
          summary: "{{ $labels.instance }} has leaderless keys on which no majority of replicas agrees: see quorate inspect key, and write them again."
      - alert: QuorateReplicasDiffer
        expr: increase(quorate_fences_total[1h]) + increase(quorate_copy_repairs_total[1h]) > 0
        annotations:
          summary: "{{ $labels.instance }} held something wrong, and has mended it: test its memory and disk."
      - alert: QuorateKeyCountWrong
        expr: increase(quorate_key_count_mismatches_total[1h]) > increase(quorate_fences_total[1h])
        annotations:
          summary: "{{ $labels.instance }} has a shard with missing or surplus keys, which no peer has repaired: run quorate doctor."
      - alert: QuorateFilesRunOut
        expr: process_open_fds / process_max_fds > 0.8 and on (job, instance) quorate_info
        annotations:
          summary: "{{ $labels.instance }} may soon refuse clients: raise LimitNOFILE."
      - alert: QuorateClientsRefused
        expr: increase(quorate_clients_closed_total{reason="limit"}[5m]) > 0
        annotations:
          summary: "{{ $labels.instance }} has as many clients as it may have: quorate doctor names the user with the most."
      - alert: QuorateUserRefused
        expr: quorate_user_refusing > 0
        for: 1m
        annotations:
          summary: "{{ $labels.instance }} refuses connections of {{ $labels.user }}: find its leak or flood, or raise its limits."
      - alert: QuorateClockOff
        expr: abs(quorate_wall_clock_seconds - timestamp(quorate_wall_clock_seconds)) > 0.5
        for: 1m
        annotations:
          summary: "{{ $labels.instance }}: its clock is off. Keys expire at the wrong time, and leaderless keyspaces refuse its writes."
      - alert: QuorateTimeWrong
        expr: >-
          count by (job) (
          (quorate_cluster_time_confirmed == 0 and quorate_cluster_time_clocks > 0)
          or abs(quorate_leaderless_time_ahead_seconds) > 2
          or quorate_shard_time_ahead_seconds
          or quorate_shard_ids_refused_from_seconds < time())
        for: 5m
        annotations:
          summary: "In {{ $labels.job }} no majority of clocks agrees, or shards are off cluster time or refuse request ids: run quorate doctor."
      - alert: QuorateExpiryHeld
        # No metric tells whether the importer still runs, so this allows for a long import.
        expr: max by (job, keyspace) (quorate_keyspace_expiry_held) == 1
        for: 1d
        annotations:
          summary: "An import has kept keys of {{ $labels.keyspace }} from expiring for a day: `quorate doctor` says whether it still runs."
      - alert: QuorateCertificateExpiresSoon
        expr: quorate_tls_expiry_timestamp_seconds - time() < 14 * 86400
        for: 10m
        annotations:
          summary: "The {{ $labels.certificate }} certificate of {{ $labels.instance }} expires within 14 days, or has expired: renew it."
      - alert: QuorateCertificateReloadFailing
        expr: quorate_tls_reload_failing == 1
        for: 10m
        annotations:
          summary: "{{ $labels.instance }} cannot use its changed TLS files; the log event tls_reload_failed says why."
      - alert: QuorateArchiveLags
        # A node that is cut off hears no reports, so the least lag counts.
        expr: min by (job, archive) (quorate_archive_lag_seconds) > 60
        for: 5m
        annotations:
          summary: "Archive {{ $labels.archive }} of {{ $labels.job }} cannot restore the last {{ $value | humanizeDuration }}: see the log of quorate backup --follow."
      - alert: QuorateBackupTooOld
        # A node forgets the time when it restarts, so Prometheus' history counts too.
        expr: time() - max by (job) (max_over_time(quorate_backup_timestamp_seconds[26h])) > 26 * 3600
        for: 15m
        annotations:
          summary: "{{ $labels.job }} has had no complete backup for 26 hours: see the log of quorate-backup.service, or of the CronJob."
  # From `quorate restore ARCHIVE --verify-only --metrics-file FILE`, through the node exporter, and
  # for the Helm chart's CronJob from kube-state-metrics.
  - name: quorate-rehearsal
    rules:
      - alert: QuorateRehearsalFailed
        # A Job has failed if it has ended, and no success has followed its start.
        expr: >-
          quorate_rehearsal_success == 0
          or (kube_cronjob_status_last_schedule_time{cronjob=~".*quorate.*-rehearsal"}
          unless kube_cronjob_status_last_successful_time >= kube_cronjob_status_last_schedule_time
          unless kube_cronjob_status_active > 0)
        for: 5m
        annotations:
          summary: "The last rehearsal of a restore by {{ or $labels.cronjob $labels.instance }} failed: see the log of quorate-rehearsal.service, or of the CronJob."
      - alert: QuorateRehearsalOverdue
        # Prometheus' history counts too, so that it also fires when the file or its machine is gone.
        expr: >-
          time() - (max_over_time(quorate_rehearsal_timestamp_seconds[7d])
          or kube_cronjob_status_last_successful_time{cronjob=~".*quorate.*-rehearsal"}
          or kube_cronjob_created{cronjob=~".*quorate.*-rehearsal"}) > 50 * 3600
        for: 15m
        annotations:
          summary: "{{ or $labels.cronjob $labels.instance }} has not rehearsed a restore for two days: check quorate-rehearsal.timer, or the CronJob."
