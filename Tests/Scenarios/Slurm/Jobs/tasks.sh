#!/bin/bash
#SBATCH --nodes=1
#SBATCH --ntasks-per-node=2
#SBATCH --mem=200M
#SBATCH --output=tasks.out
# shellcheck disable=SC2016 # Each task expands its own variables.

srun --label hostname | sort
srun --output=rank-%s-%t.out sh -c 'echo "$SLURM_PROCID of $SLURM_NTASKS, local $SLURM_LOCALID"'
echo piped | srun -n 1 cat
srun -n 3 true 2>/dev/null || echo "three tasks: $?"
srun sh -c 'exit $((SLURM_PROCID * 4))'
