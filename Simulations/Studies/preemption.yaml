title: What does preemption buy, and do users stop each other in turn?
question: >
  Three users of equal priority submit hour-long tasks, four at a time. A fourth has a higher priority, and
  needs whole nodes for ten minutes. What changes when the first three let their tasks be preempted?
parameters:
  users:
    - ana(share=2,cpus=2,mean=1h,preemptible=$preemptible)
    - ben(share=2,cpus=2,mean=1h,preemptible=$preemptible)
    - cy(share=2,cpus=1,mean=1h,preemptible=$preemptible)
    - dee(share=1,cpus=4,mean=10min,priority=10)
  job_tasks: 4
  service: lognormal(sigma=0.3)
  timeouts: 3
  load: 0.8
  tasks: 300
  probe_scale: 30
sweeps:
  nodes: [5, 20]
  preemptible: [no, yes]
policies: [proportional, centralEASY]
baseline: centralEASY
seeds: 3
measures: [large_wait_p95, small_wait_p95, utilisation, utilisation_lost, preemptions, preemption_reversals]
plots:
  - {plot: dots, title: The p95 wait of urgent whole-node tasks, measure: large_wait_p95, rows: preemptible}
