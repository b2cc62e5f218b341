title: What does the lock cost on slower networks?
question: >
  A claim takes one round trip to the lock and one among its voters. Until other nodes hear of it, they
  may request the same task. How does a slope that suits one network perform on another?
parameters: {nodes: 20, tasks: 600, load: 0.7}
sweeps:
  delay: [200us-200us, 1ms-1ms, 5ms-5ms]
  slope: [20ms, 80ms, 320ms]
policies:
  - proportional: proportional(slope=$slope)
seeds: 2
measures: [claims_wasted, lock_requests_per_task, claim_delay_p50, claim_latency_mean, wait_p50, jain]
plots:
  - plot: lines
    title: Wasted claims against slope over latency
    x: slope / delay
    y: claims_wasted
    series: delay
    x-scale: log
  - plot: lines
    title: From submission to claim
    x: slope / delay
    y: claim_delay_p50
    series: delay
    x-scale: log
    y-scale: log
  - plot: lines
    title: Requests to the lock
    x: slope / delay
    y: lock_requests_per_task
    series: delay
    x-scale: log
