title: What if nodes are lost, or cut off?
question: >
  At 240 s, a third of the nodes fails or is partitioned from the lock's majority for one minute. Leases
  last 20 s. How long do tasks wait, and how soon is the load balanced again?
parameters: {nodes: 15, tasks: 1800, load: 0.6}
sweeps:
  incidents: ["", "loss(at=240s,share=0.34,for=60s)", "partition(at=240s,share=0.34,for=60s)"]
policies: [proportional, none]
seeds: 3
measures: [wait_p50, wait_p99, wait_max, slowdown_p99, reruns, rerun_delay_mean, rerun_delay_max, convergence, jain]
plots:
  - {plot: imbalance, title: Imbalance over time}
  - {plot: distribution, title: Distribution of the wait, of: wait, series: incidents, at: {policy: proportional}}
  - plot: timeline
    title: A third of the nodes is lost at 240 s
    from: 220
    to: 340
    at: {policy: proportional, incidents: ["loss(at=240s,share=0.34,for=60s)"]}
