title: Which policy suits how many nodes?
question: >
  Fairness, latency and lock traffic of every policy at load 0.9 on 5, 50 and 1,000 four-core nodes.
parameters: {fidelity: stealing, tasks: 3000, load: 0.9, mean: 4s}
sweeps: {nodes: [5, 50, 1000]}
policies: [proportional, quadratic, capped, dChoices, spread, random, memoryless, none, binPacking, central]
baseline: central
seeds: 3
measures: [jain, wait_p50, response_p95, lock_requests_per_task, claim_delay_p50]
plots:
  - {plot: lines, title: Requests to the lock of each policy against the number of nodes, x: nodes, y: lock_requests_per_task, x-scale: log}
