title: Does priority come before fair share?
question: >
  An urgent user needs 40% of the cluster, more than an equal share. Two backlogged users with the
  default priority should split the rest, although one submits twice as much as the other. A fourth,
  with a low priority, should get nothing until they are done.
parameters:
  fidelity: stealing
  users: urgent(share=8,priority=10), anna(share=20), ben(share=10), spare(share=2,priority=-10)
  load: 2
  mean: 4s
  tasks: 6000
  tasks_per_node: 40
  warmup: 0.4
sweeps: {nodes: [5, 50, 300, 1000]}
policies: [proportional, centralDRF, central]
baseline: centralDRF
seeds: 3
measures: [share_deviation, share_deviation_from_central, light_wait_p95, lock_requests_per_start, utilisation]
plots:
  - {plot: lines, title: Wait of the urgent user, x: nodes, y: light_wait_p95, x-scale: log, y-scale: log}
  - {plot: lines, title: Deviation from the ideal fair share, x: nodes, y: share_deviation, x-scale: log}
  - {plot: lines, title: Lock requests per started task, x: nodes, y: lock_requests_per_start, x-scale: log, at: {policy: proportional}}
