title: What changes with the number of nodes?
question: >
  The same number of tasks runs at load 0.9 on a growing number of four-core nodes. Does the default
  policy stay close to an ideal central queue, and does it stay fair and cheap?
parameters: {fidelity: stealing, tasks: 10000, load: 0.9, mean: 4s}
sweeps: {nodes: [5, 50, 300, 1000]}
policies: [proportional, central, lateBinding, randomPlacement]
baseline: central
seeds: 3
measures: [jain, wait_p50, wait_p99, response_p95, slowdown_mean, lock_requests_per_task, claims_wasted, claim_delay_p50]
plots:
  - {plot: lines, title: p95 of the response over that of the central queue, x: nodes, y: response_p95, x-scale: log, relative: yes, at: {policy: [proportional, central, lateBinding]}}
  - {plot: lines, title: Fairness against the number of nodes, x: nodes, y: jain, x-scale: log}
  - {plot: lines, title: Requests to the lock against the number of nodes, x: nodes, y: lock_requests_per_task, x-scale: log}
  - {plot: distribution, title: Distribution of the slowdown on 1000 nodes, of: slowdown, at: {nodes: 1000}}
