title: Which rank delay suits a thousand nodes?
question: >
  With many nodes, some candidates for a task request it at nearly the same time. What does a longer
  rank delay save, and what does it cost?
parameters: {fidelity: stealing, tasks: 20000, load: 0.9, mean: 4s}
sweeps:
  nodes: [20, 1000]
  rankDelay: [20ms, 30ms, 40ms]
policies:
  - proportional: "proportional(rankDelay=$rankDelay)"
seeds: 3
measures: [jain, imbalance, wait_p50, response_p95, lock_requests_per_task, claims_wasted, claim_delay_p50]
plots:
  - {plot: lines, title: Requests to the lock against the head start, x: rankDelay, y: lock_requests_per_task, series: nodes}
  - {plot: lines, title: Fairness against the head start, x: rankDelay, y: jain, series: nodes}
