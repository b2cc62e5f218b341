# Prometheus alert rules for Magpie. They take each job whose name begins with "magpie" as one cluster.
groups:
  - name: magpie-cluster
    rules:
      - alert: MagpieQuorumLost
        expr: max by (job) (magpie_quorum_margin) < 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: No node reaches a majority of the voters, so no task starts.
          remedy: Start the voters that are down. If they are permanently lost, run 'daemon recover-lock' on one node.

      - alert: MagpieQuorumAtRisk
        expr: max by (job) (magpie_quorum_margin) == 0 and max by (job) (magpie_voters) >= 3
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The cluster stops if one more voter fails.
          remedy: Start the voter that is down, or add a node to replace it.

      - alert: MagpieWorkCannotStart
        expr: max by (job) (magpie_work_can_start) == 0 unless max by (job) (magpie_quorum_margin) < 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: No node can start tasks.
          remedy: Run 'client health'. Resume a drained node, or start one that runs tasks.

      - alert: MagpieMemberDead
        expr: min by (job) (magpie_health_finding{code="node_dead"}) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A member that was not drained is dead.
          remedy: Run 'client health' for its name. Start it, or remove it with 'client nodes evict NAME'.

      - alert: MagpieTasksHeld
        expr: min by (job) (magpie_health_finding{code="tasks_held"}) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Tasks wait for a dead node, because they must not run twice.
          remedy: Start that node, or switch it off and run 'client nodes forget NAME'.

      - alert: MagpieTasksLost
        expr: min by (job) (magpie_tasks{state="lost"} - magpie_tasks{state="lost"} offset 15m) > 0
        labels: {severity: warning}
        annotations:
          summary: Tasks were lost with their node, and will not run again.
          remedy: Find them with 'client list --state lost', and use 'client retry ID' where that is safe.

      - alert: MagpieQueueStalled
        expr: >-
          min by (job) (magpie_tasks{state="queued"}) > 0
          and sum by (job) (magpie_tasks_held) == 0
          and sum by (job) (increase(magpie_task_start_seconds_count[10m])) == 0
        for: 30m
        labels: {severity: info}
        annotations:
          summary: Tasks are queued while all nodes are idle.
          remedy: Run 'client why ID'. This is expected only of tasks that wait for their start time.

  - name: magpie-nodes
    rules:
      - alert: MagpieNodeDown
        expr: >-
          up{job=~"magpie.*"} == 0
          unless on (job, instance) last_over_time(magpie_drain_state{state="drained"}[1d]) == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: Prometheus cannot scrape {{ $labels.instance }}.
          remedy: Check 'systemctl status magpie' there, and that the API token has not expired.

      - alert: MagpieNodeUnhealthy
        expr: >-
          magpie_health_finding{code=~"no_lease|lock_stalled|disk_failing|runtime_failing|memory_low|blob_store_full|vote_lost|clock_skew|not_member|node_too_old|address_lost|port_closed|udp_closed|rank_ports_closed|mount_missing|gpu_lost|gpu_driver_failing|gpu_spec_outdated"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} reports the problem {{ $labels.code }}."
          remedy: Run 'client health' on that node, which names the remedy.

      - alert: MagpieLeaseLapsed
        expr: increase(magpie_leases_lapsed_total[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} lost its lease, which stops its tasks."
          remedy: Check its network and its disk, and that nothing limits the daemon's CPU.

      - alert: MagpieDiskSlow
        expr: histogram_quantile(0.9, rate(magpie_disk_sync_seconds_bucket[10m])) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Disk syncs on {{ $labels.instance }} take more than half a second, which delays claims.
          remedy: Move the data directory to a disk that is faster, or that tasks do not use.

      - alert: MagpieDiskSpaceLow
        expr: magpie_disk_free_bytes < 1024 * 1024 * 1024
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has less than 1 GiB free, and takes no tasks below 64 MiB."
          remedy: Free space, for example with 'client image prune', or lower --files-max.

      - alert: MagpieBlobStoreFilling
        expr: >-
          (magpie_blob_store_bytes - magpie_blob_store_unfetched_bytes or magpie_blob_store_bytes)
          / (magpie_blob_store_budget_bytes > 0) > 0.8
        for: 15m
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.instance }} is about to remove old inputs, fetched outputs and logs, or does so already."
          remedy: Raise --files-max if you need them for longer.

      - alert: MagpieResultsAtRisk
        expr: magpie_health_finding{code="results_at_risk"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has little room left for results that nobody has fetched."
          remedy: Fetch or discard what 'client list --unfetched --all' shows, or add disk space.

      - alert: MagpieDrainSlow
        expr: magpie_drain_state{state="draining"} == 1
        for: 6h
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.instance }} has been draining for 6 hours."
          remedy: Set a deadline with 'client nodes drain NAME --deadline 10m', or run 'client nodes resume NAME'.
