# `promtool test rules`: two hosts are seen from both; one is lost and a guest waits for a decision.
rule_files: [../../deploy/examples/monitoring/violin.rules.yml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - {series: 'violin_up{instance="a"}', values: "1x60"}
      - {series: 'violin_up{instance="b"}', values: "0x60"}
      - {series: 'violin_host_up{instance="a", host="a", peer="1"}', values: "1x60"}
      - {series: 'violin_host_up{instance="a", host="b", peer="2"}', values: "0x60"}
      - {series: 'violin_host_memory_bytes{instance="a", host="a", peer="1"}', values: "100x60"}
      - {series: 'violin_host_memory_bytes{instance="a", host="b", peer="2"}', values: "900x60"}
      - {series: 'violin_host_memory_free_bytes{instance="a", host="a", peer="1"}', values: "5x60"}
      - {series: 'violin_host_memory_free_bytes{instance="a", host="b", peer="2"}', values: "900x60"}
      - {series: 'violin_host_migrations_undecided{instance="a", host="a", peer="1"}', values: "1x60"}
      - {series: 'violin_host_migrations_undecided{instance="c", host="a", peer="1"}', values: "1x60"}
      - {series: 'violin_host_migrations_total{instance="a", host="a", peer="1", result="failed"}', values: "0+1x60"}
      - {series: 'violin_guest_short{instance="a", guest="web", environment="shop", uuid="3"}', values: "0x60"}
      - {series: 'violin_replica_age_seconds{instance="a", guest="web", environment="shop"}', values: "2400x60"}
      - {series: 'violin_replica_late{instance="a", guest="web", environment="shop"}', values: "1x60"}
      - {series: 'violin_replica_age_seconds{instance="a", guest="db", environment="shop"}', values: "60x60"}
      - {series: 'violin_replica_late{instance="a", guest="db", environment="shop"}', values: "0x60"}
      - {series: 'violin_replica_recoverable{instance="a", guest="db", environment="shop"}', values: "0x60"}
      - {series: 'violin_replica_recoverable{instance="a", guest="web", environment="shop"}', values: "1x60"}
    alert_rule_test:
      - alertname: ViolinReplicaUnrecoverable
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, guest: db, environment: shop}
            exp_annotations:
              summary: A recovery of db would fail.
              description: "`violin env recover shop --check` on a says why."
      - alertname: ViolinDown
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: critical, instance: b}
            exp_annotations:
              summary: Violin doesn't run on b.
              description: Its guests run on, but nothing balances them. See `systemctl status violin` there.
      - alertname: ViolinHostUnreachable
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: critical, host: b, peer: "2"}
            exp_annotations:
              summary: Host b can't be reached.
              description: Its guests may still run there. `violin members --why b` says what is known.
      - alertname: ViolinMigrationUndecided
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: critical, host: a, peer: "1"}
            exp_annotations:
              summary: A guest is suspended on a and waits for a decision.
              description: "`violin handover list` on that host shows it, and `violin handover resolve` decides."
      - alertname: ViolinMemoryRunsOut
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations:
              summary: The hosts of the domain have 5% of their memory free.
              description: Soon no host can take the guests of another one, as when one is drained.
      - alertname: ViolinMigrationsFail
        eval_time: 50m
        exp_alerts:
          - exp_labels: {severity: warning, host: a, peer: "1"}
            exp_annotations:
              summary: Guests fail to leave a.
              description: "`violin history --kind move` on that host has the reasons."
      - alertname: ViolinReplicaLate
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, guest: web, environment: shop}
            exp_annotations:
              summary: The replica of web has missed a round, and is 40m 0s old.
              description: "`violin env replicas shop` on a says why."
      - {alertname: ViolinGuestShort, eval_time: 50m, exp_alerts: []}
      - {alertname: ViolinWarning, eval_time: 50m, exp_alerts: []}
  # The host that is asked dies, a partner is lost with a guest, and every other alert has its cause.
  - interval: 1m
    input_series:
      - {series: 'up{job="violin", instance="a"}', values: "0x60"}
      - {series: 'up{job="xen", instance="b"}', values: "1 1 0x58"}
      - {series: 'violin_up{job="xen", instance="b"}', values: "1 1 stale"}
      - {series: 'up{job="printer", instance="c"}', values: "0x60"}
      - {series: 'violin_partner_up{domain="far"}', values: "0x60"}
      - {series: 'violin_partner_up{domain="near"}', values: "1x60"}
      - {series: 'violin_guest_absent{guest="web", host="h.far"}', values: "1x60"}
      - {series: 'violin_guest_absent{guest="off", host="h.far"}', values: "0x60"}
      - {series: 'violin_host_warnings{host="a"}', values: "1x60"}
      - {series: 'violin_pool_metadata_used_bytes{host="a"}', values: "95x60"}
      - {series: 'violin_pool_metadata_bytes{host="a"}', values: "100x60"}
      - {series: 'violin_guest_short{guest="web"}', values: "1x60"}
      - {series: 'violin_environment_protected{environment="shop"}', values: "0x60"}
      - {series: 'violin_replicas_unsent', values: "1x60"}
      - {series: 'violin_replica_full_copy{guest="web"}', values: "1x60"}
      - {series: 'violin_recoveries_undecided', values: "1x60"}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 40m
        exp_samples:
          - {labels: '{alertname="ViolinNotScraped"}', value: 2}
          - {labels: '{alertname="ViolinPartnerLost"}', value: 1}
          - {labels: '{alertname="ViolinGuestAbsent"}', value: 1}
          - {labels: '{alertname="ViolinWarning"}', value: 1}
          - {labels: '{alertname="ViolinPoolFillsUp"}', value: 1}
          - {labels: '{alertname="ViolinGuestShort"}', value: 1}
          - {labels: '{alertname="ViolinProtectionFails"}', value: 1}
          - {labels: '{alertname="ViolinReplicasUnsent"}', value: 1}
          - {labels: '{alertname="ViolinReplicaFullCopy"}', value: 1}
          - {labels: '{alertname="ViolinRecoveryUndecided"}', value: 1}
