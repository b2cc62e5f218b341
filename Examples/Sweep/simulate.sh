#!/bin/sh
# Grows a population for 50 steps at the rate in $1, and writes the result to results/INDEX.txt.
set -eu
mkdir -p results
awk -v rate="$1" 'BEGIN { x = 0.1; for (i = 0; i < 50; i++) x = rate * x * (1 - x); printf "%.3f\n", x }' |
    tee "results/$MAGPIE_ARRAY_INDEX.txt"
