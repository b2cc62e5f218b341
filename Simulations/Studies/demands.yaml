title: Do users with unequal demands get equal dominant shares?
question: >
  Nodes and tasks are those of Ghodsi et al. 2011: one backlogged user needs mostly memory, the other
  mostly cores. The first submits far more, and a third user little. How close are their shares to
  Dominant Resource Fairness?
parameters:
  fidelity: stealing
  cores: 9
  node_memory: 18G
  users: memory(share=14,cpus=1,memory=4G), cpu(share=5,cpus=3,memory=1G), light(cpus=1,memory=1G)
  load: 2
  mean: 4s
  tasks: 6000
  tasks_per_node: 45
  warmup: 0.5
sweeps: {nodes: [5, 50, 300, 1000]}
policies: [proportional, centralDRF, central]
baseline: centralDRF
seeds: 3
measures: [share_deviation, share_deviation_from_central, light_wait_p95, lock_requests_per_start, utilisation]
plots:
  - {plot: lines, title: Wait of the light user among unequal demands, x: nodes, y: light_wait_p95, x-scale: log, y-scale: log}
  - {plot: lines, title: Deviation from the ideal fair share, x: nodes, y: share_deviation, x-scale: log}
  - {plot: lines, title: Lock requests per started task, x: nodes, y: lock_requests_per_start, x-scale: log, at: {policy: proportional}}
