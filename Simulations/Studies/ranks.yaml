title: What does it cost to wait for several nodes without a scheduler?
question: >
  Jobs take minutes to hours, and a tenth of them need 2 to 16 whole nodes. Timeouts are up to five times
  the run time. How long does each kind wait, and how busy is the cluster, beside a central queue with
  EASY backfill? Both order tasks by age.
parameters:
  users:
    - small(share=90)
    - two(share=4,nodes=2,cpus=4)
    - four(share=3,nodes=4,cpus=4)
    - eight(share=2,nodes=8,cpus=4)
    - sixteen(share=1,nodes=16,cpus=4)
  fair_share: no
  cpus: [1, 1, 2, 4]
  mean: 30min
  service: lognormal(sigma=1)
  timeouts: 5
  nodes: 64
  tasks: 1200
  warmup: 0.2
  probe_scale: 30
sweeps:
  load: [0.7, 0.9]
policies: [proportional, centralEASY]
baseline: centralEASY
seeds: 2
measures:
  [multi_node_wait_mean, multi_node_wait_p95, small_wait_p95, utilisation, gathering_idle, gatherings_abandoned]
plots:
  - {plot: lines, title: The p95 wait of tasks on several nodes, x: load, y: multi_node_wait_p95}
  - {plot: lines, title: The p95 wait of small tasks, x: load, y: small_wait_p95}
  - {plot: lines, title: Core time held while gathering, x: load, y: gathering_idle}
