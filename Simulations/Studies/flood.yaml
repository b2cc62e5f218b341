title: Can one user's flood delay the others?
question: >
  One user submits almost twice as much as the cluster can run. Three others each need 5% of it. Do
  their tasks start as soon as under a central queue with Dominant Resource Fairness?
parameters:
  fidelity: stealing
  users: flood(share=37), anna, ben, cleo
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
  - {plot: lines, title: Wait of the light users during a flood, x: nodes, y: light_wait_p95, x-scale: log, y-scale: log}
  - {plot: lines, title: Deviation from the ideal fair share, x: nodes, y: share_deviation, x-scale: log}
  - {plot: lines, title: Lock requests per started task, x: nodes, y: lock_requests_per_start, x-scale: log, at: {policy: proportional}}
