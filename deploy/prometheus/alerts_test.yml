# Tests for `promtool test rules`. Each series is in order for an hour, and then has a fault for an hour.
rule_files: [alerts.yml]
tests:
  - interval: 1m
    input_series:
      - { series: 'up{job="holdfast"}', values: 1x59 0x60 }
      - { series: 'holdfast_cluster_healthy', values: 1x59 0x60 }
      - { series: 'holdfast_protocol_requests_total{op="get"}', values: 0+100x120 }
      - { series: 'holdfast_protocol_errors_total{op="get",kind="not_found"}', values: 0+50x120 }
      - { series: 'holdfast_protocol_errors_total{op="get",kind="timeout"}', values: 0x59 0+2x60 }
      - { series: 'holdfast_protocol_request_duration_seconds_bucket{le="1"}', values: 0+100x59 6000+95x60 }
      - { series: 'holdfast_protocol_request_duration_seconds_bucket{le="2.5"}', values: 0+100x120 }
      - { series: 'holdfast_protocol_request_duration_seconds_bucket{le="+Inf"}', values: 0+100x120 }
      - { series: 'holdfast_replication_lag_entries{node="3"}', values: 50x59 20000x60 }
      - { series: 'holdfast_disk_full', values: 0x59 1x60 }
      - { series: 'holdfast_damaged_files', values: 0x59 1x60 }
      - { series: 'holdfast_disk_free_bytes', values: 20x59 10x60 }
      - { series: 'holdfast_disk_size_bytes', values: 100x120 }
      - { series: 'process_open_fds{job="holdfast"}', values: 70x59 90x60 }
      - { series: 'process_max_fds{job="holdfast"}', values: 100x120 }
      - { series: 'holdfast_backup_failing', values: 0x59 1x60 }
      - { series: 'holdfast_backup_age_seconds', values: 86400+60x120 }
      - { series: 'holdfast_standby_lag_seconds', values: 8x59 8+60x60 }
      - { series: 'holdfast_certificate_expiry_timestamp_seconds', values: 1213200x120 }
    promql_expr_test:
      - { expr: ALERTS, eval_time: 59m, exp_samples: [] }
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 90m
        exp_samples:
          - { labels: '{alertname="HoldfastNodeDown"}', value: 1 }
          - { labels: '{alertname="HoldfastClusterUnhealthy"}', value: 1 }
          - { labels: '{alertname="HoldfastRequestsFail"}', value: 1 }
          - { labels: '{alertname="HoldfastRequestsSlow"}', value: 1 }
          - { labels: '{alertname="HoldfastReplicationLags"}', value: 1 }
          - { labels: '{alertname="HoldfastDiskFull"}', value: 1 }
          - { labels: '{alertname="HoldfastFileDamaged"}', value: 1 }
          - { labels: '{alertname="HoldfastDiskAlmostFull"}', value: 1 }
          - { labels: '{alertname="HoldfastFileDescriptorsScarce"}', value: 1 }
          - { labels: '{alertname="HoldfastBackupsFail"}', value: 1 }
          - { labels: '{alertname="HoldfastBackupOld"}', value: 1 }
          - { labels: '{alertname="HoldfastStandbyLags"}', value: 1 }
          - { labels: '{alertname="HoldfastCertificateExpires"}', value: 1 }
