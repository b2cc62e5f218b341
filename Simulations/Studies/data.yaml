title: Do tasks go to their data?
question: >
  Every task needs one of eight data sets of 1 GiB, each of which is on two of six nodes at first. How
  much less do nodes fetch if those without the data wait a little? What does that do to waits and to
  fairness, and how near does it come to a central queue that knows where the data is?
parameters:
  nodes: 6
  tasks: 120
  data_sets: 8
  data_size: 1G
sweeps: {load: [0.3, 0.6, 0.9]}
policies: [proportional, proportional(dataDelay=0s), centralData, centralData(wait=3s), central]
baseline: proportional(dataDelay=0s)
seeds: 3
measures: [fetched_per_task, wait_mean, wait_p95, jain, starved, utilisation]
plots:
  - {plot: lines, title: Bytes fetched for each task, x: load, y: fetched_per_task}
  - {plot: lines, title: Wait including the fetch, x: load, y: wait_mean, y-scale: log}
