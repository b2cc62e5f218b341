title: Do the two fidelities agree?
question: >
  The same tasks run on the whole production core, and on the production scheduler and lock with table
  replication modelled as a delay.
parameters: {tasks: 300, load: 0.9, mean: 4s}
sweeps:
  nodes: [5, 20, 50]
  fidelity: [whole, stealing]
policies: [proportional, random, central]
baseline: central
seeds: 10
measures: [jain, response_p95, wait_p50, lock_requests_per_task, claim_delay_p50, claim_latency_mean]
plots:
  - {plot: lines, title: Requests to the lock in both fidelities, x: nodes, y: lock_requests_per_task, series: fidelity, x-scale: log, at: {policy: [proportional, random]}}
  - {plot: lines, title: Fairness in both fidelities, x: nodes, y: jain, series: fidelity, x-scale: log, at: {policy: [proportional, random]}}
