#!/bin/sh
# Counts the primes in one part.
set -eu
mkdir -p counts
factor <"parts/$MAGPIE_ARRAY_INDEX" | awk 'NF == 2' | wc -l >"counts/$MAGPIE_ARRAY_INDEX"
