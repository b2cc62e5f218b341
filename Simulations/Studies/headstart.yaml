title: How far apart should candidates be?
question: >
  The first four candidates for a task are spread over one rank delay, and the next four over the next.
  If it is too short, several nodes request the same task. If it is too long, ring position outweighs
  load and tasks wait longer.
parameters: {nodes: 20, tasks: 800, load: 0.8}
sweeps:
  rankDelay: [0ms, 5ms, 10ms, 20ms, 40ms, 80ms]
  slope: [40ms, 80ms]
policies:
  - proportional: "proportional(slope=$slope,rankDelay=$rankDelay)"
seeds: 3
measures: [jain, wait_p50, claim_delay_p50, lock_requests_per_task, claims_wasted, response_p95]
plots:
  - plot: lines
    title: Requests to the lock against the head start
    x: rankDelay
    y: lock_requests_per_task
    series: slope
  - plot: lines
    title: Fairness against the head start
    x: rankDelay
    y: jain
    series: slope
  - plot: lines
    title: From submission to claim
    x: rankDelay
    y: claim_delay_p50
    series: slope
