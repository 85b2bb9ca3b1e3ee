# Alerts for Prometheus about Violin: name this file in `rule_files` of prometheus.yml.
groups:
  - name: violin
    rules:
      - alert: ViolinDown
        expr: violin_up == 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "Violin doesn't run on {{ $labels.instance }}."
          description: "Its guests run on, but nothing balances them. See `systemctl status violin` there."

      # Then there is no other metric. The second line is for a job of another name.
      - alert: ViolinNotScraped
        expr: >
          up{job="violin"} == 0
          or (up == 0 and on (job, instance) last_over_time(violin_up[1d]))
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} doesn't answer Prometheus."
          description: "The host may be down, and its guests with it. See `systemctl status violin-web` there."

      - alert: ViolinGuestAbsent
        expr: max by (guest, environment, uuid, host) (violin_guest_absent) == 1
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "Guest {{ $labels.guest }} may be down with {{ $labels.host }}."
          description: "It ran there when that host last answered. `violin guests --all` lists all such guests."

      - alert: ViolinPartnerLost
        expr: max by (domain) (violin_partner_up) == 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "The domain {{ $labels.domain }} isn't heard of."
          description: "`violin domains` says since when, and `violin guests --all` which of our guests were there."

      - alert: ViolinHostUnreachable
        expr: max by (host, peer) (violin_host_up) == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "Host {{ $labels.host }} can't be reached."
          description: "Its guests may still run there. `violin members --why {{ $labels.host }}` says what is known."

      - alert: ViolinMigrationUndecided
        expr: max by (host, peer) (violin_host_migrations_undecided) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "A guest is suspended on {{ $labels.host }} and waits for a decision."
          description: "`violin handover list` on that host shows it, and `violin handover resolve` decides."

      - alert: ViolinWarning
        expr: max by (host, peer) (violin_host_warnings) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Violin warns on {{ $labels.host }}."
          description: "`violin status` on that host says what is wrong and what to do."

      - alert: ViolinPoolFillsUp
        expr: >
          violin_pool_metadata_used_bytes / violin_pool_metadata_bytes > 0.9
          or (violin_pool_data_used_bytes / violin_pool_data_bytes > 0.9 and violin_pool_reserved_bytes > violin_pool_data_bytes)
        labels:
          severity: critical
        annotations:
          summary: "The pool of {{ $labels.host }} is almost full."
          description: "Guests' writes fail in a full pool. `violin status` on that host names the command that extends it."

      - alert: ViolinGuestShort
        expr: max by (guest, environment, uuid) (violin_guest_short) == 1
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "Guest {{ $labels.guest }} has lacked memory or CPU for half an hour."
          description: "`violin explain {{ $labels.guest }}` on its host says why nothing is done."

      - alert: ViolinProtectionFails
        expr: min by (environment, id) (violin_environment_protected) == 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Guests of {{ $labels.environment }} would not outlive their host."
          description: "`violin env protection {{ $labels.environment }}` says what is missing."

      - alert: ViolinReplicaLate
        expr: violin_replica_age_seconds and violin_replica_late == 1
        labels:
          severity: warning
        annotations:
          summary: "The replica of {{ $labels.guest }} has missed a round, and is {{ $value | humanizeDuration }} old."
          description: "`violin env replicas {{ $labels.environment }}` on {{ $labels.instance }} says why."

      - alert: ViolinReplicaUnrecoverable
        expr: violin_replica_recoverable == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A recovery of {{ $labels.guest }} would fail."
          description: "`violin env recover {{ $labels.environment }} --check` on {{ $labels.instance }} says why."

      - alert: ViolinReplicasUnsent
        expr: violin_replicas_unsent > 0
        labels:
          severity: warning
        annotations:
          summary: "Guests of {{ $labels.instance }} have no fresh restore point."
          description: "`violin status` on that host says why."

      - alert: ViolinReplicaFullCopy
        expr: violin_replica_full_copy == 1
        labels:
          severity: warning
        annotations:
          summary: "A round has read all data of {{ $labels.guest }}."
          description: "`violin env replicas {{ $labels.environment }}` on {{ $labels.instance }} says why."

      - alert: ViolinRecoveryUndecided
        expr: violin_recoveries_undecided > 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "Recovered guests and their originals may both run."
          description: "`violin status` on {{ $labels.instance }} names the command that chooses."

      - alert: ViolinMemoryRunsOut
        expr: >
          sum by (instance) (violin_host_memory_free_bytes and on (host, peer) violin_host_up == 1)
          / sum by (instance) (violin_host_memory_bytes and on (host, peer) violin_host_up == 1) < 0.1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "The hosts of the domain have {{ $value | humanizePercentage }} of their memory free."
          description: "Soon no host can take the guests of another one, as when one is drained."

      - alert: ViolinMigrationsFail
        expr: max by (host, peer) (increase(violin_host_migrations_total{result="failed"}[1h])) > 3
        labels:
          severity: warning
        annotations:
          summary: "Guests fail to leave {{ $labels.host }}."
          description: "`violin history --kind move` on that host has the reasons."
