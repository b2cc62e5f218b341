#!/bin/bash
#SBATCH --job-name=serial_job_test    # Job name
#SBATCH --mail-type=END,FAIL          # Mail events
#SBATCH --mail-user=me@example.org    # Where to send mail
#SBATCH --ntasks=1                    # Run on a single CPU
#SBATCH --mem=100mb                   # Job memory request
#SBATCH --time=00:05:00               # Time limit hrs:min:sec
#SBATCH --output=serial_%j.log        # Standard output and error log

pwd
hostname
module load gcc
echo "Job $SLURM_JOB_ID ($SLURM_JOB_NAME) of $SLURM_JOB_USER in $SLURM_JOB_PARTITION, from $SLURM_SUBMIT_DIR"
echo "$SLURM_JOB_NUM_NODES node: $(scontrol show hostnames "$SLURM_JOB_NODELIST"), $SLURM_MEM_PER_NODE MiB" >&2
umask
