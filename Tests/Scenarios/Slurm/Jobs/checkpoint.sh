#!/bin/bash
#SBATCH --time=2
#SBATCH --signal=B:USR1@90
#SBATCH --requeue
#SBATCH --mem=64M
#SBATCH --output=checkpoint.out
#SBATCH --open-mode=append

if [ -e state ]; then
    echo "restart $SLURM_RESTART_COUNT resumes from $(cat state)"
    exit
fi
trap 'echo "step 41" >state; scontrol requeue "$SLURM_JOB_ID"' USR1
echo started
while true; do
    sleep 600 &
    wait
done
