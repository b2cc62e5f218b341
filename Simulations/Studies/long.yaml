title: Do whole-node tasks get their turn among hour-long ones?
question: >
  Two users run half-node tasks of an hour, one runs one-core tasks of five minutes, and one needs whole
  nodes for an hour. Every task has a timeout of up to three times its run time. How long do the whole-node
  tasks wait, and how busy is the cluster, beside a central queue with EASY backfill?
parameters:
  users:
    - ana(share=2,cpus=2,mean=1h)
    - ben(share=2,cpus=2,mean=1h)
    - cy(share=2,cpus=1,mean=5min)
    - dee(share=1,cpus=4,mean=1h)
  service: lognormal(sigma=0.3)
  timeouts: 3
  load: 0.9
  tasks: 600
  tasks_per_node: 4
  warmup: 0.5
  probe_scale: 30
sweeps:
  nodes: [5, 50, 300]
policies: [proportional, centralEASY, centralEASY(shares=yes), centralEASY(pack=yes), central]
baseline: centralEASY
seeds: 3
measures: [large_wait_p95, large_wait_mean, small_wait_p95, utilisation, lock_requests_per_task]
plots:
  - {plot: dots, title: The p95 wait of whole-node tasks, measure: large_wait_p95}
  - {plot: dots, title: Utilisation, measure: utilisation}
