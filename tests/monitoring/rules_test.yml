# For `promtool test rules`. Each test lists all alerts that fire, so it also shows that the others do not.
# "1x9" is ten samples, one a minute. After "stale" a series is gone, as it is when a scrape fails.
rule_files: [../../packaging/prometheus/keel.rules.yml]
evaluation_interval: 30s
tests:
  - name: a healthy cluster, beside a dead target that is not Keel's
    interval: 1m
    input_series:
      - {series: 'up{job="keelkv",instance="a"}', values: 1x30}
      - {series: 'up{job="web",instance="w"}', values: 0x30}
      - {series: 'keel_ready{job="keelkv",instance="a"}', values: 1x30}
      - {series: 'keel_peer_connected{job="keelkv",instance="a",peer="2"}', values: 1x30}
      - {series: 'keel_failures_tolerated{job="keelkv",instance="a"}', values: 1x30}
      - {series: 'keel_states_differ{job="keelkv",instance="a"}', values: 0x30}
      - {series: 'keel_leader_changes_total{job="keelkv",instance="a"}', values: 40x30}
      - {series: 'keel_peer_lag_entries{job="keelkv",instance="a",peer="2"}', values: 100000x30}
      - {series: 'keel_log_free_bytes{job="keelkv",instance="a"}', values: 268435456x30}
      - {series: 'keel_log_sync_seconds_bucket{job="keelkv",instance="a",le="0.08192"}', values: 7x30}  # idle
      - {series: 'keel_log_sync_seconds_bucket{job="keelkv",instance="a",le="+Inf"}', values: 7x30}
    promql_expr_test:
      - {expr: 'max_over_time(ALERTS[30m])', eval_time: 30m, exp_samples: []}

  - name: a restart of one node and a short burst
    interval: 1m
    input_series:
      - {series: 'up{job="keelkv",instance="a"}', values: 1x30}
      - {series: 'up{job="keelkv",instance="b"}', values: 1x9 0 1x19}
      - {series: 'keel_ready{job="keelkv",instance="a"}', values: 1x30}
      - {series: 'keel_ready{job="keelkv",instance="b"}', values: 1x9 stale 0 1x18}
      - {series: 'keel_peer_connected{job="keelkv",instance="a",peer="2"}', values: 1x9 0 1x19}
      - {series: 'keel_failures_tolerated{job="keelkv",instance="a"}', values: 1x9 0 0 1x18}
      - {series: 'keel_leader_changes_total{job="keelkv",instance="b"}', values: 40x9 stale 1x19}
      - {series: 'keel_peer_lag_entries{job="keelkv",instance="a",peer="2"}', values: 0x9 900000 900000 0x18}
    promql_expr_test:
      - {expr: 'max_over_time(ALERTS{alertstate="firing"}[30m])', eval_time: 30m, exp_samples: []}

  - name: one node dies
    interval: 1m
    input_series:
      - {series: 'up{job="keelkv",instance="a"}', values: 1x20}
      - {series: 'up{job="keelkv",instance="b"}', values: 1x9 0x10}
      - {series: 'keel_ready{job="keelkv",instance="a"}', values: 1x20}
      - {series: 'keel_ready{job="keelkv",instance="b"}', values: 1x9 stale}
      - {series: 'keel_failures_tolerated{job="keelkv",instance="b"}', values: 1x9 stale}  # it led
      - {series: 'keel_failures_tolerated{job="keelkv",instance="a"}', values: _x10 0x10}
      - {series: 'keel_peer_connected{job="keelkv",instance="a",peer="2"}', values: 1x9 0x10}
    promql_expr_test:
      - expr: &firing 'count by (alertname, job, instance, peer) (ALERTS{alertstate="firing"})'
        eval_time: 12m
        exp_samples:
          - {labels: '{alertname="KeelNodeDown",job="keelkv",instance="b"}', value: 1}
      - expr: *firing
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="KeelNodeDown",job="keelkv",instance="b"}', value: 1}
          - {labels: '{alertname="KeelNoRedundancy",job="keelkv"}', value: 1}
          - {labels: '{alertname="KeelPeerUnreachable",job="keelkv",peer="2"}', value: 1}
    alert_rule_test:
      - alertname: KeelPeerUnreachable
        eval_time: 15m
        exp_alerts:
          - exp_labels: {job: keelkv, peer: "2", severity: warning}
            exp_annotations: {summary: No node of keelkv can reach member 2.}

  - name: the majority dies, while another cluster is healthy
    interval: 1m
    input_series:
      - {series: 'up{job="keelkv",instance="a"}', values: 1x20}
      - {series: 'up{job="keel-other",instance="o"}', values: 1x20}
      - {series: 'keel_ready{job="keelkv",instance="a"}', values: 1x9 0x10}
      - {series: 'keel_ready{job="keel-other",instance="o"}', values: 1x20}
    promql_expr_test:
      - {expr: *firing, eval_time: 10m, exp_samples: []}
      - expr: *firing
        eval_time: 10m30s
        exp_samples:
          - {labels: '{alertname="KeelClusterUnavailable",job="keelkv"}', value: 1}
      - expr: *firing
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="KeelClusterUnavailable",job="keelkv"}', value: 1}
          - {labels: '{alertname="KeelNodeNotReady",job="keelkv",instance="a"}', value: 1}

  - name: all nodes die and report nothing, in a job with any name
    interval: 1m
    input_series:
      - {series: 'up{job="shop",instance="a"}', values: 1x9 0x120}
      - {series: 'up{job="shop",instance="b"}', values: 1x9 0x120}
      - {series: 'keel_ready{job="shop",instance="a"}', values: 1x9 stale}
      - {series: 'keel_ready{job="shop",instance="b"}', values: 1x9}  # its last value lingers
    promql_expr_test:
      - expr: *firing
        eval_time: 10m30s
        exp_samples:
          - {labels: '{alertname="KeelClusterUnavailable",job="shop"}', value: 1}
      - expr: *firing
        eval_time: 2h
        exp_samples:
          - {labels: '{alertname="KeelClusterUnavailable",job="shop"}', value: 1}
          - {labels: '{alertname="KeelNodeDown",job="shop",instance="a"}', value: 1}
          - {labels: '{alertname="KeelNodeDown",job="shop",instance="b"}', value: 1}

  - name: no node has ever answered
    interval: 1m
    input_series:
      - {series: 'up{job="keelkv",instance="a"}', values: 0x10}
    promql_expr_test:
      - expr: *firing
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="KeelClusterUnavailable",job="keelkv"}', value: 1}
          - {labels: '{alertname="KeelNodeDown",job="keelkv",instance="a"}', value: 1}

  - name: service discovery removes all nodes
    interval: 1m
    input_series:
      - {series: 'up{job="keelkv",instance="a"}', values: 1x9 stale}
      - {series: 'keel_ready{job="keelkv",instance="a"}', values: 1x9 stale}
    promql_expr_test:
      - expr: *firing
        eval_time: 11m
        exp_samples:
          - {labels: '{alertname="KeelClusterUnavailable",job="keelkv"}', value: 1}
      - expr: *firing
        eval_time: 80m
        exp_samples:
          - {labels: '{alertname="KeelNotScraped"}', value: 1}

  - name: a cluster that serves, with every other problem
    interval: 1m
    input_series:
      - {series: 'up{job="keelkv",instance="a"}', values: 1x30}
      - {series: 'keel_ready{job="keelkv",instance="a"}', values: 1x30}
      - {series: 'keel_states_differ{job="keelkv",instance="a"}', values: 0x19 1x10}
      - {series: 'keel_states_differ{job="keelkv",instance="b"}', values: 0x19 1x10}
      - {series: 'keel_release_differs{job="keelkv",instance="a"}', values: 0x19 1x10}
      - {series: 'keel_release_differs{job="keelkv",instance="b"}', values: 0x30}
      - {series: 'keel_leader_changes_total{job="keelkv",instance="a"}', values: 1x20 2+1x9}
      - {series: 'keel_peer_lag_entries{job="keelkv",instance="a",peer="3"}', values: 0x19 200000x2 stale}
      - {series: 'keel_peer_lag_entries{job="keelkv",instance="b",peer="3"}', values: _x23 200000x7}  # the next leader
      - {series: 'keel_log_free_bytes{job="keelkv",instance="a"}', values: 900000000x19 268435455x10}
      - {series: 'keel_log_free_bytes{job="keelkv",instance="b"}', values: 900000000x30}
      - {series: 'keel_log_sync_seconds_bucket{job="keelkv",instance="a",le="0.08192"}', values: 0+100x14 1490+90x15}
      - {series: 'keel_log_sync_seconds_bucket{job="keelkv",instance="a",le="0.16384"}', values: 0+100x30}
      - {series: 'keel_log_sync_seconds_bucket{job="keelkv",instance="a",le="+Inf"}', values: 0+100x30}
      - {series: 'keel_tls_expiry_timestamp_seconds{job="keelkv",instance="a",certificate="node"}', values: 1210800x30}
      - {series: 'keel_credentials_stale{job="keelkv",instance="a"}', values: 0x19 1x10}
    promql_expr_test:
      - {expr: *firing, eval_time: 19m, exp_samples: []}
      - expr: *firing
        eval_time: 27m
        exp_samples:
          - {labels: '{alertname="KeelStatesDiffer",job="keelkv"}', value: 1}
          - {labels: '{alertname="KeelReleaseDiffers",job="keelkv",instance="a"}', value: 1}
          - {labels: '{alertname="KeelElectionsRepeat",job="keelkv"}', value: 1}
          - {labels: '{alertname="KeelFollowerLags",job="keelkv",peer="3"}', value: 1}
          - {labels: '{alertname="KeelLogAlmostFull",job="keelkv",instance="a"}', value: 1}
          - {labels: '{alertname="KeelDiskSlow",job="keelkv",instance="a"}', value: 1}
          - {labels: '{alertname="KeelCertificateExpires",job="keelkv",instance="a"}', value: 1}
          - {labels: '{alertname="KeelCredentialsStale",job="keelkv",instance="a"}', value: 1}
