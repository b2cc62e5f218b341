#!/bin/bash
#SBATCH --job-name="scratch copy"
#SBATCH --chdir=results
#SBATCH --export=ALL,STAGE=final
#SBATCH --output=scratch.out --open-mode=append
#SBATCH --mem=64M

set -euo pipefail
results=$PWD
scratch=$(mktemp -d "$TMPDIR/job-$SLURM_JOB_ID-XXXXXX")
trap 'cp "$scratch/sorted" "$results/$1"; rm -r "$scratch"' EXIT
cd "$scratch"
sort -r "$SLURM_SUBMIT_DIR/samples.txt" >sorted
echo "$STAGE: $# arguments, the second is '$2'"
grep -q missing sorted
echo not reached
