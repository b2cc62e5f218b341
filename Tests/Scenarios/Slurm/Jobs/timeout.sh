#!/bin/sh
#SBATCH --time=0:30
#SBATCH --mem=64M
#SBATCH --output=timeout.out

echo started
exec sleep 600
