title: How steep should the delay be?
question: >
  A node waits before it claims a task, in proportion to its load. The slope is the wait of a full node.
  How does it affect fairness, latency and wasted claims?
parameters: {nodes: 20, tasks: 800, load: 0.8}
sweeps:
  slope: [2ms, 10ms, 40ms, 80ms, 160ms, 320ms]
policies:
  - proportional: proportional(slope=$slope)
seeds: 3
measures: [jain, wait_p50, wait_mean, response_p95, claim_delay_p50, lock_requests_per_task, claims_wasted]
plots:
  - plot: lines
    title: Fairness against the slope
    x: slope
    y: jain
    x-scale: log
  - plot: lines
    title: Claims that come too late
    x: slope
    y: claims_wasted
    x-scale: log
  - plot: lines
    title: Requests to the lock
    x: slope
    y: lock_requests_per_task
    x-scale: log
  - plot: lines
    title: What a task waits for
    x: slope
    y: wait_p50
    x-scale: log
