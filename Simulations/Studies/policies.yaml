title: Which policy at which load?
question: >
  Every steal policy with its default settings, beside the simulator's reference schedulers. All get
  the same tasks.
parameters: {nodes: 10, tasks: 500}
sweeps: {load: [0.5, 0.8, 0.9]}
policies: [proportional, quadratic, capped, dChoices, none, random, memoryless, binPacking, spread, central, lateBinding, randomPlacement]
baseline: central
seeds: 3
measures: [jain, wait_p50, wait_mean, wait_p99, response_p95, slowdown_p99, lock_requests_per_task, claims_wasted, messages_per_task]
plots:
  - plot: lines
    title: p99 of the wait against load
    x: load
    y: wait_p99
    y-scale: log
  - {plot: dots, title: Fairness at load 0.8, measure: jain, at: {load: 0.8}}
  - {plot: dots, title: Price in requests to the lock at load 0.8, measure: lock_requests_per_task, at: {load: 0.8}}
  - plot: distribution
    title: Distribution of the slowdown at load 0.8
    of: slowdown
    at: {load: 0.8, policy: [proportional, none, random, binPacking, central, randomPlacement]}
  - plot: imbalance
    title: Imbalance over time at load 0.8
    at: {load: 0.8, policy: [proportional, none, binPacking, central]}
  - plot: timeline
    title: A minute of one run at load 0.8
    at: {load: 0.8, policy: [proportional, binPacking]}
