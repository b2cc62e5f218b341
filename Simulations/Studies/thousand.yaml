title: A thousand nodes and a million tasks
question: >
  A thousand four-core nodes run at load 0.9. Does the default policy stay close to an ideal central
  queue, and does it stay fair and cheap?
parameters: {fidelity: stealing, nodes: 1000, tasks: 1000000, load: 0.9, mean: 4s, retention: 1min}
policies: [proportional, central]
baseline: central
seeds: 3
measures: [jain, gini, wait_p50, wait_p99, response_p95, slowdown_mean, lock_requests_per_task, claims_wasted, claim_delay_p50]
plots:
  - {plot: distribution, title: Distribution of the wait on 1000 nodes, of: wait}
  - {plot: nodes, title: Busy time of 1000 nodes}
