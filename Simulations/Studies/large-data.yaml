title: Does it pay to wait minutes for the data?
question: >
  Every task needs one of eight data sets of 16 GiB, which take almost three minutes to fetch. Each is
  on two of six nodes at first. Does a wait that follows a forecast move fewer bytes than one of three
  seconds, and do tasks end as soon?
parameters:
  nodes: 6
  tasks: 120
  data_sets: 8
  data_size: 16G
sweeps: {load: [0.3, 0.6, 0.9]}
policies: [proportional, proportional(dataDelay=3s), centralData, centralData(wait=160s)]
baseline: proportional(dataDelay=3s)
seeds: 3
measures: [fetched_per_task, response_mean, response_p95, wait_mean, starved]
plots:
  - {plot: lines, title: Bytes fetched for each task, x: load, y: fetched_per_task}
  - {plot: lines, title: Time until a task has ended, x: load, y: response_mean, y-scale: log}
