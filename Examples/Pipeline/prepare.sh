#!/bin/sh
# Splits the numbers from 1 to 10,000 into parts/0 to parts/3.
set -eu
mkdir parts
seq 10000 | split --lines 2500 --numeric-suffixes --suffix-length 1 - parts/
