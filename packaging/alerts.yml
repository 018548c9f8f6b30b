# Alarms for Prometheus: `rule_files: [alerts.yml]`. All metrics: docs/reference/metrics.md.
groups:
  - name: quorate
    rules:
      - alert: QuorateNodeDown
        expr: min by (node) (quorate_peer_alive) == 0
        for: 1m
        annotations:
          summary: "Node {{ $labels.node }} is down, or another node cannot reach it. `quorate status` says what it costs."
      - alert: QuorateShardWithoutLeader
        expr: max by (shard) (quorate_shard_leader) == 0
        for: 15s
        annotations:
          summary: "Shard {{ $labels.shard }} has no leader: a majority of its replicas is away."
      - alert: QuorateDiskFull
        expr: quorate_disk_low == 1
        annotations:
          summary: "{{ $labels.instance }} is below its disk reserve. Shards without a majority that has room refuse writes: delete keys or enlarge the disk."
      - alert: QuorateDiskFilling
        expr: predict_linear(quorate_disk_free_bytes[1h], 6 * 3600) < quorate_disk_reserve_bytes
        for: 30m
        annotations:
          summary: "{{ $labels.instance }} will reach its disk reserve within six hours."
      - alert: QuorateQuotaNearlyReached
        expr: max by (keyspace) (quorate_keyspace_size_bytes / quorate_keyspace_quota_bytes) > 0.9
        annotations:
          summary: "Keyspace {{ $labels.keyspace }} has used 90 % of its quota."
      - alert: QuorateDiskSlow
        expr: histogram_quantile(0.99, rate(quorate_log_write_seconds_bucket[5m])) > 0.05
        for: 5m
        annotations:
          summary: "{{ $labels.instance }}: one write to the log in a hundred takes over 50 ms."
      - alert: QuorateReplicaBehind
        expr: max by (node) (quorate_peer_lag_entries) > 10000
        for: 5m
        annotations:
          summary: "Node {{ $labels.node }} does not catch up with its leaders."
      - alert: QuorateBacklog
        expr: max by (node) (quorate_backlog_seconds) > 600
        annotations:
          summary: "Node {{ $labels.node }} lacks writes to leaderless keyspaces that are ten minutes old."
      - alert: QuorateReplicasDiffer
        expr: increase(quorate_fences_total[1h]) + increase(quorate_copy_repairs_total[1h]) > 0
        annotations:
          summary: "{{ $labels.instance }} held something wrong, and has mended it: test its memory and disk."
      - alert: QuorateFilesRunOut
        expr: process_open_fds / process_max_fds > 0.8
        annotations:
          summary: "{{ $labels.instance }} may soon refuse clients: raise LimitNOFILE."
      - alert: QuorateClientsRefused
        expr: increase(quorate_clients_closed_total{reason="limit"}[5m]) > 0
        annotations:
          summary: "{{ $labels.instance }} has as many clients as it may have: raise clients-max, or find who leaves connections open."
      - alert: QuorateClockOff
        expr: abs(quorate_wall_clock_seconds - timestamp(quorate_wall_clock_seconds)) > 0.5
        for: 1m
        annotations:
          summary: "{{ $labels.instance }}: its clock is off. Keys expire at the wrong time, and leaderless keyspaces refuse its writes."
