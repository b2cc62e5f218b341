# Runs each job of a Snakemake workflow as a Magpie task. See Examples/README.md.
executor: cluster-generic
cluster-generic-submit-cmd: magpie-submit
cluster-generic-status-cmd: magpie-status
cluster-generic-cancel-cmd: magpie-cancel
jobs: 100
max-jobs-per-timespan: 50/1s
seconds-between-status-checks: 1
latency-wait: 30
