# Cases for `promtool test rules`. Each alert fires for one cluster or node, and not for its near miss.
rule_files: [../../../Packaging/Monitoring/alerts.yml]
evaluation_interval: 1m
tests:
  - name: quorum and work
    interval: 1m
    input_series:
      - {series: 'magpie_quorum_margin{job="lost", instance="a"}', values: -1+0x20}
      - {series: 'magpie_work_can_start{job="lost", instance="a"}', values: 0x20}
      # Only one node is cut off.
      - {series: 'magpie_quorum_margin{job="risk", instance="a"}', values: -1+0x20}
      - {series: 'magpie_quorum_margin{job="risk", instance="b"}', values: 0x20}
      - {series: 'magpie_voters{job="risk", instance="b"}', values: 3x20}
      - {series: 'magpie_work_can_start{job="risk", instance="a"}', values: 0x20}
      - {series: 'magpie_work_can_start{job="risk", instance="b"}', values: 1x20}
      # A single node never has a margin.
      - {series: 'magpie_quorum_margin{job="single", instance="a"}', values: 0x20}
      - {series: 'magpie_voters{job="single", instance="a"}', values: 1x20}
      - {series: 'magpie_work_can_start{job="single", instance="a"}', values: 0x20}
    promql_expr_test:
      - expr: &firing count by (alertname, job, instance) (ALERTS{alertstate="firing"})
        eval_time: 0m
      - expr: *firing
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="MagpieQuorumLost", job="lost"}', value: 1}
          - {labels: '{alertname="MagpieQuorumAtRisk", job="risk"}', value: 1}
          - {labels: '{alertname="MagpieWorkCannotStart", job="single"}', value: 1}

  - name: members and tasks
    interval: 1m
    input_series:
      - {series: 'magpie_health_finding{job="bad", instance="a", code="node_dead"}', values: 1x50}
      - {series: 'magpie_health_finding{job="bad", instance="a", code="tasks_held"}', values: 1x50}
      - {series: 'magpie_tasks{job="bad", instance="a", state="lost"}', values: 2x40 3x9}
      - {series: 'magpie_tasks{job="bad", instance="a", state="queued"}', values: 5x50}
      - {series: 'magpie_tasks_held{job="bad", instance="a"}', values: 0x50}
      - {series: 'magpie_task_start_seconds_count{job="bad", instance="a"}', values: 7x50}
      # The members disagree, old tasks expire, and short ones start between scrapes.
      - {series: 'magpie_health_finding{job="good", instance="a", code="node_dead"}', values: 1x50}
      - {series: 'magpie_health_finding{job="good", instance="b", code="node_dead"}', values: 0x50}
      - {series: 'magpie_health_finding{job="good", instance="a", code="tasks_held"}', values: 0x50}
      - {series: 'magpie_tasks{job="good", instance="a", state="lost"}', values: 2x40 1x9}
      - {series: 'magpie_tasks{job="good", instance="a", state="queued"}', values: 5x50}
      - {series: 'magpie_tasks_held{job="good", instance="a"}', values: 0x50}
      - {series: 'magpie_task_start_seconds_count{job="good", instance="a"}', values: 0+1x50}
    promql_expr_test:
      - expr: *firing
        eval_time: 45m
        exp_samples:
          - {labels: '{alertname="MagpieMemberDead", job="bad"}', value: 1}
          - {labels: '{alertname="MagpieTasksHeld", job="bad"}', value: 1}
          - {labels: '{alertname="MagpieTasksLost", job="bad"}', value: 1}
          - {labels: '{alertname="MagpieQueueStalled", job="bad"}', value: 1}

  - name: a node that is down
    interval: 1m
    input_series:
      - {series: 'up{job="magpie", instance="crashed"}', values: 1 0x30}
      - {series: 'magpie_drain_state{job="magpie", instance="crashed", state="drained"}', values: 0 stale}
      - {series: 'up{job="magpie", instance="serviced"}', values: 1 0x30}
      - {series: 'magpie_drain_state{job="magpie", instance="serviced", state="drained"}', values: 1 stale}
      - {series: 'up{job="other", instance="web"}', values: 0x30}
    alert_rule_test:
      - alertname: MagpieNodeDown
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: magpie, instance: crashed}
            exp_annotations:
              summary: Prometheus cannot scrape crashed.
              remedy: Check 'systemctl status magpie' there, and that the API token has not expired.

  - name: a node's own problems
    interval: 5m
    input_series:
      - {series: 'magpie_health_finding{instance="bad", code="no_lease"}', values: 1x80}
      - {series: 'magpie_leases_lapsed_total{instance="bad"}', values: 0x72 1x7}
      - {series: 'magpie_disk_sync_seconds_bucket{instance="bad", le="0.5"}', values: 0+5x80}
      - {series: 'magpie_disk_sync_seconds_bucket{instance="bad", le="1"}', values: 0+10x80}
      - {series: 'magpie_disk_sync_seconds_bucket{instance="bad", le="+Inf"}', values: 0+10x80}
      - {series: 'magpie_disk_free_bytes{instance="bad"}', values: 1000000000x80}
      - {series: 'magpie_health_finding{instance="bad", code="results_at_risk"}', values: 1x80}
      - {series: 'magpie_blob_store_bytes{instance="kept"}', values: 150x80}
      - {series: 'magpie_blob_store_unfetched_bytes{instance="kept"}', values: 100x80}
      - {series: 'magpie_blob_store_budget_bytes{instance="kept"}', values: 100x80}
      - {series: 'magpie_blob_store_bytes{instance="bad"}', values: 81x80}
      - {series: 'magpie_blob_store_budget_bytes{instance="bad"}', values: 100x80}
      - {series: 'magpie_drain_state{instance="bad", state="draining"}', values: 1x80}
      - {series: 'magpie_health_finding{instance="good", code="drained"}', values: 1x80}
      - {series: 'magpie_leases_lapsed_total{instance="good"}', values: 0x10 1x69}
      - {series: 'magpie_disk_sync_seconds_bucket{instance="good", le="0.5"}', values: 0+19x80}
      - {series: 'magpie_disk_sync_seconds_bucket{instance="good", le="1"}', values: 0+20x80}
      - {series: 'magpie_disk_sync_seconds_bucket{instance="good", le="+Inf"}', values: 0+20x80}
      - {series: 'magpie_disk_free_bytes{instance="good"}', values: 2000000000x80}
      - {series: 'magpie_blob_store_bytes{instance="good"}', values: 81x80}
      - {series: 'magpie_blob_store_budget_bytes{instance="good"}', values: 0x80}
      - {series: 'magpie_drain_state{instance="good", state="draining"}', values: 0x10 1x69}
    promql_expr_test:
      - expr: *firing
        eval_time: 370m
        exp_samples:
          - {labels: '{alertname="MagpieNodeUnhealthy", instance="bad"}', value: 1}
          - {labels: '{alertname="MagpieLeaseLapsed", instance="bad"}', value: 1}
          - {labels: '{alertname="MagpieDiskSlow", instance="bad"}', value: 1}
          - {labels: '{alertname="MagpieDiskSpaceLow", instance="bad"}', value: 1}
          - {labels: '{alertname="MagpieBlobStoreFilling", instance="bad"}', value: 1}
          - {labels: '{alertname="MagpieResultsAtRisk", instance="bad"}', value: 1}
          - {labels: '{alertname="MagpieDrainSlow", instance="bad"}', value: 1}
