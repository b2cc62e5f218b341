#!/bin/sh
# Adds the counts of all parts.
set -eu
awk '{ sum += $1 } END { print sum, "primes" }' counts/* | tee report.txt
