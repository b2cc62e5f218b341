#!/bin/bash -l
#SBATCH -J openmp
#SBATCH -N 1
#SBATCH -c 2
#SBATCH --mem-per-cpu=64M
#SBATCH -t 1-00:00:00
#SBATCH -o %x.out
#SBATCH -e %x.err
##SBATCH --gres=gpu:4

export OMP_NUM_THREADS=$SLURM_CPUS_PER_TASK
echo "$SLURM_CPUS_ON_NODE CPUs with $SLURM_MEM_PER_CPU MiB each"
printenv OMP_NUM_THREADS
echo converged >&2
