title: Are small tasks spread evenly?
question: >
  A task of 0.1 core adds little to a node's wait. Does load still outweigh ring position, and at what
  cost?
parameters: {nodes: 12, tasks: 600, cpus: 0.1}
sweeps:
  load: [0.05, 0.2, 0.5]
  tuning: ["slope=40ms,rankDelay=30ms", "slope=80ms,rankDelay=20ms", "slope=160ms,rankDelay=20ms", "slope=80ms,rankDelay=5ms"]
policies:
  - proportional: "proportional($tuning)"
  - central
seeds: 3
measures: [jain, imbalance, wait_p50, claim_delay_p50, lock_requests_per_task, claims_wasted]
plots:
  - {plot: dots, title: Fairness with small tasks, measure: jain, rows: tuning, series: load, at: {policy: proportional}}
  - {plot: dots, title: Requests to the lock with small tasks, measure: lock_requests_per_task, rows: tuning, series: load, at: {policy: proportional}}
