# Alerts for clusters of keelkv, or of any program with Keel's admin port. Name this file in `rule_files` of prometheus.yml.
#
# Scrape each cluster in a job of its own. Begin its name with "keel": then a node counts even if it has never answered.
groups:
  - name: keel
    rules:
      # `up` of Keel's nodes. A node that is down reports nothing, so only this shows it.
      - record: keel:up
        expr: up{job=~"keel.*"} or (up and on (job) last_over_time(keel_ready[1d]))

      - alert: KeelNotScraped
        expr: absent(keel:up)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Prometheus knows no node of Keel, so the other alerts cannot fire.

      # Service discovery removes dead nodes, and their `up` with them. So a cluster is remembered for an hour.
      - alert: KeelClusterUnavailable
        expr: |
          group by (job) (keel:up or last_over_time(keel_ready[1h]))
            unless on (job) (keel_ready == 1 unless on (job, instance) up == 0)
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: No node of {{ $labels.job }} is ready. Run keelctl status.

      - alert: KeelNodeDown
        expr: keel:up == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.instance }} is down, or refuses Prometheus' token.

      - alert: KeelNodeNotReady
        expr: keel_ready == 0 unless on (job, instance) up == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.instance }} runs but cannot serve. Its /ready says why.

      # Also shows a dead member that Prometheus does not scrape.
      - alert: KeelPeerUnreachable
        expr: max by (job, peer) (keel_peer_connected unless on (job, instance) up == 0) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: No node of {{ $labels.job }} can reach member {{ $labels.peer }}.

      - alert: KeelNoRedundancy
        expr: max by (job) (keel_failures_tolerated unless on (job, instance) up == 0) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The next failure of a voter stops {{ $labels.job }}.

      - alert: KeelStatesDiffer
        expr: max by (job) (keel_states_differ) == 1
        labels: {severity: critical}
        annotations:
          summary: Members of {{ $labels.job }} have different states. Run keelctl verify.

      - alert: KeelReleaseDiffers
        expr: keel_release_differs == 1
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }} has given other results than its leader. That is expected while a changed release
            rolls out. Run keelctl status.

      - alert: KeelElectionsRepeat
        expr: max by (job) (increase(keel_leader_changes_total[1h])) > 5
        labels: {severity: warning}
        annotations:
          summary: The leader of {{ $labels.job }} keeps changing. Check disks, load and network.

      - alert: KeelFollowerLags
        expr: max by (job, peer) (keel_peer_lag_entries unless on (job, instance) up == 0) > 100000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Member {{ $labels.peer }} of {{ $labels.job }} does not keep up with the leader.

      - alert: KeelLogAlmostFull
        expr: keel_log_free_bytes < 256 * 1024 * 1024
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The log of {{ $labels.instance }} is almost full. Free disk space, or raise its limit.

      - alert: KeelDiskSlow
        expr: histogram_quantile(0.99, rate(keel_log_sync_seconds_bucket[5m])) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: One in a hundred writes of {{ $labels.instance }} takes over 100 ms.

      - alert: KeelCertificateExpires
        expr: keel_tls_expiry_timestamp_seconds - time() < 14 * 24 * 3600
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The {{ $labels.certificate }} certificate of {{ $labels.instance }} expires within 14 days. Replace it.

      - alert: KeelCredentialsStale
        expr: keel_credentials_stale == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The new certificates or tokens of {{ $labels.instance }} are bad or refused. Its log says why.
