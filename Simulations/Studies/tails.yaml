title: Do heavy tails hurt?
question: >
  Run times have the same mean, and are constant, exponential or heavy-tailed. With a heavy tail, a few
  tasks make up most of the work.
parameters: {nodes: 20, tasks: 800, load: 0.8}
sweeps: {service: [constant, exponential, "pareto(shape=1.1,spread=1000)"]}
policies: [proportional, none, central, lateBinding, randomPlacement]
baseline: central
seeds: 3
measures: [jain, wait_mean, wait_p99, response_p95, slowdown_mean, slowdown_p99, starved]
plots:
  - {plot: distribution, title: Distribution of the slowdown, of: slowdown}
  - {plot: dots, title: p99 of the slowdown, measure: slowdown_p99, rows: service, scale: log}
