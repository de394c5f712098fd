# Alerts for Drax. Each cluster is a job whose name begins with drax.
groups:
  - name: drax
    rules:
      - alert: DraxNodeDown
        expr: up{job=~"drax.*"} == 0
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer. Run drax-cli doctor."
      - alert: DraxNoMajority
        expr: 2 * sum by (job) (up{job=~"drax.*"}) <= count by (job) (up{job=~"drax.*"})
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "Half of {{ $labels.job }} or more is down. Run drax-cli doctor."
      - alert: DraxNoLeader
        expr: drax_server_has_leader == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} knows no leader. Run drax-cli doctor."
      - alert: DraxProblem
        expr: drax_server_has_problem == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} names a problem. Run drax-cli doctor."
      - alert: DraxLeaderChanges
        expr: max by (job) (increase(drax_server_leader_changes_seen_total[15m])) > 6
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} changes its leader often. Look for a slow disk or network."
      - alert: DraxNodeBehind
        expr: >-
          drax_server_proposals_applied_total
          < on (job) group_left max by (job) (drax_server_proposals_committed_total offset 2m)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is minutes behind. Look at its disk and network."
      - alert: DraxWritesFail
        expr: rate(drax_server_proposals_failed_total[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Writes at {{ $labels.instance }} keep failing. Run drax-cli doctor."
      - alert: DraxSlowDisk
        expr: histogram_quantile(0.9, rate(drax_disk_wal_fsync_duration_seconds_bucket[5m])) > 0.064
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Syncs at {{ $labels.instance }} are slow. Give it an SSD of its own."
      - alert: DraxDiskFull
        expr: drax_disk_free_bytes < drax_disk_size_bytes / 10 and drax_disk_free_bytes < 2e9
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The disk of {{ $labels.instance }} is nearly full. Make space."
      - alert: DraxQuotaHigh
        expr: drax_server_quota_used_bytes > 0.8 * (drax_server_quota_backend_bytes > 0)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is near its size quota. Delete keys, or raise --quota."
      - alert: DraxNoSpace
        expr: drax_server_no_space == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has no space for more data. Run drax-cli doctor."
      - alert: DraxMemoryHigh
        expr: drax_actor_memory_bytes > 0.85 * drax_actor_memory_limit_bytes
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.actor }} at {{ $labels.instance }} is near its memory limit."
      - alert: DraxActorRestarts
        expr: increase(drax_actor_restarts_total[15m]) > 2
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.actor }} at {{ $labels.instance }} keeps ending. Read its log."
