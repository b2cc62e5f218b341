title: Is it fair to unequal nodes?
question: >
  Nodes have one to eight cores, and every second node may run at half speed. Load is relative to a
  node's own capacity. Do large nodes take their share, and do slow nodes take less?
parameters: {nodes: 20, tasks: 800, load: 0.7, cores: 4}
sweeps:
  sizes: ["1", "0.25,0.5,1,2"]
  speeds: ["1", "1,0.5"]
policies: [proportional, none, spread, central]
baseline: central
seeds: 3
measures: [jain, busy_max_over_min, wait_mean, response_p95, slowdown_mean, claims_wasted]
plots:
  - {plot: nodes, title: Busy time per node}
  - {plot: dots, title: Fairness, measure: jain, series: sizes, at: {speeds: "1"}}
