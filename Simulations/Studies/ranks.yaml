title: What does it cost to gather several nodes without a scheduler?
question: >
  One user runs one-core tasks of five minutes. Another needs half of two nodes, and a third four whole
  nodes, for ten minutes. How long does each kind wait, and how much core time do claimed ranks hold
  before they start, beside a central queue with EASY backfill that takes all nodes at once?
parameters:
  users:
    - small(share=20,cpus=1,mean=5min)
    - pair(share=2,nodes=2,cpus=2,mean=10min)
    - wide(share=1,nodes=4,cpus=4,mean=10min)
  service: lognormal(sigma=0.3)
  timeouts: 3
  nodes: 12
  tasks: 800
  warmup: 0.2
  probe_scale: 30
sweeps:
  load: [0.5, 0.7, 0.9]
policies: [proportional, centralEASY, centralEASY(shares=yes), centralEASY(pack=yes)]
baseline: centralEASY
seeds: 5
measures:
  [multi_node_wait_mean, multi_node_wait_p95, small_wait_p95, utilisation, gathering_idle, gatherings_abandoned]
plots:
  - {plot: lines, title: The p95 wait of tasks on several nodes, x: load, y: multi_node_wait_p95}
  - {plot: lines, title: The p95 wait of small tasks, x: load, y: small_wait_p95}
  - {plot: lines, title: Core time held while gathering, x: load, y: gathering_idle}
