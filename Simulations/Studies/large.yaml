title: Do large tasks get their turn?
question: >
  Small tasks keep ten 16-core nodes busy, and one task in 200 needs a whole node. No node becomes empty
  by chance. How long do the large tasks wait, and what does that cost the small ones?
parameters: {nodes: 10, tasks: 12000, cores: 16, users: "small(share=199,cpus=1),large(share=1,cpus=16)"}
sweeps:
  load: [0.8, 0.9]
policies: [proportional, central]
baseline: central
seeds: 3
measures: [wait_p50, wait_p99, wait_max, response_mean, utilisation, makespan, lock_requests_per_task]
plots:
  - {plot: dots, title: The longest wait, measure: wait_max, series: load, scale: log}
