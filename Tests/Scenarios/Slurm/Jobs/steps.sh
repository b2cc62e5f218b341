#!/bin/bash -l
#SBATCH --ntasks=2
#SBATCH --mem=300M
#SBATCH --output=steps.out
# shellcheck disable=SC2016 # Each task expands its own variables.

exec 2>/dev/null
srun perl -e 'print $ENV{SLURM_PROCID} x 70, "\n" for 1..400000' | uniq -c | awk '{ n[$2] += $1 } END { for (row in n) print n[row] }'
seq 1000 | srun wc -l
srun -n 1 --label printf 'no newline'
srun --wait 60 --jobid "$SLURM_JOB_ID" --comment a --tasks-per-node 2 --time 5 sh -c 'echo "step $SLURM_STEP_ID"'
A=1 srun -n 1 --export=B=2 /bin/sh -c 'echo "exported: $A $B"'
srun --wait 1 sh -c '[ $SLURM_PROCID = 0 ] || exec sleep 600'
echo "--wait: $?"
srun -K sh -c '[ $SLURM_PROCID = 0 ] && sleep 1 && exit 3; exec sleep 600' || echo '-K: failed'
echo "stack: $(ulimit -s) $(ulimit -Ss 4096 && srun -n 1 sh -c 'ulimit -s')"
squeue -h -j "$SLURM_JOB_ID" --states=R,S,CG,RS,SI,SO,ST -o '%j %t'
scontrol show job "$SLURM_JOB_ID" | grep -o 'JobState=[A-Z]*'
sbatch -Q --mem 64 -J link -o link.out --wrap 'echo submitted by a job'
trap '' TERM
kill 0
echo 'still here'
