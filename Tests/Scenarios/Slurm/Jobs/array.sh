#!/bin/bash
#SBATCH --job-name=sweep
#SBATCH --array=1-7:2%2
#SBATCH --mem=64M
#SBATCH --output=logs/sweep_%A_%3a.out

sample=$(sed -n "${SLURM_ARRAY_TASK_ID}p" samples.txt)
echo "$sample: $SLURM_ARRAY_TASK_COUNT from $SLURM_ARRAY_TASK_MIN to $SLURM_ARRAY_TASK_MAX by $SLURM_ARRAY_TASK_STEP"
# Each member has a job ID of its own.
mkdir "scratch/$SLURM_JOB_ID" || exit 9
[ "$sample" != e ] || exit 5
