# Alerts for Prometheus. The job that scrapes the nodes must have the name `holdfast`. See docs/monitoring.md.
groups:
  - name: holdfast
    rules:
      - alert: HoldfastNodeDown
        expr: up{job="holdfast"} == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: Prometheus cannot scrape {{ $labels.instance }}. Check its process and its log output.
      - alert: HoldfastClusterUnhealthy
        expr: min by (job) (holdfast_cluster_healthy) == 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: The cluster may not survive the loss of a node. `holdfast status` says why.
      - alert: HoldfastRequestsFail
        expr: |
          sum without (op, kind) (rate(holdfast_protocol_errors_total{kind=~"overloaded|unavailable|timeout|internal"}[5m]))
            / sum without (op) (rate(holdfast_protocol_requests_total[5m])) > 0.01
        for: 10m
        labels: { severity: critical }
        annotations:
          summary: The cluster fails more than 1 % of the requests of {{ $labels.protocol }} at {{ $labels.instance }}.
      - alert: HoldfastRequestsSlow
        expr: histogram_quantile(0.99, sum without (op) (rate(holdfast_protocol_request_duration_seconds_bucket[5m]))) > 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: More than 1 % of the requests of {{ $labels.protocol }} take over a second. The log of {{ $labels.instance }} names them.
      - alert: HoldfastReplicationLags
        expr: sum by (job, node) (holdfast_replication_lag_entries) > 10000
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: Node {{ $labels.node }} lacks {{ $value }} committed entries. Check its disk and its network.
      - alert: HoldfastDiskFull
        expr: holdfast_disk_full == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: The disk of {{ $labels.instance }} is full, so the node rejects writes. Enlarge the disk.
      - alert: HoldfastFileDamaged
        expr: holdfast_damaged_files > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.instance }} has damaged files that it has not repaired. See `holdfast status`, and check the disk.'
      - alert: HoldfastDiskAlmostFull
        expr: holdfast_disk_free_bytes / holdfast_disk_size_bytes < 0.15
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: Less than 15 % of the disk of {{ $labels.instance }} is free. Enlarge the disk, or add nodes.
      - alert: HoldfastFileDescriptorsScarce
        expr: process_open_fds{job="holdfast"} / process_max_fds > 0.8
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: The node {{ $labels.instance }} uses over 80 % of its file descriptors. Raise its limit.
      - alert: HoldfastBackupsFail
        expr: holdfast_backup_failing == 1 or holdfast_backup_damaged == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: The node {{ $labels.instance }} cannot upload its backups, or they have lost files. `holdfast status` says why.
      - alert: HoldfastBackupOld
        expr: min by (job) (holdfast_backup_age_seconds) > 25 * 3600
        for: 10m
        labels: { severity: critical }
        annotations:
          summary: The last complete restore point is older than 25 hours. `holdfast status` says why.
      - alert: HoldfastStandbyLags
        expr: holdfast_standby_lag_seconds > 120
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: The follower of {{ $labels.instance }} is over two minutes behind, or missing. `holdfast status` says why.
      - alert: HoldfastCertificateExpires
        expr: holdfast_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: The certificate of {{ $labels.instance }} for {{ $labels.peers }} expires within 14 days. Replace its files.
