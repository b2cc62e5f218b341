#!/bin/bash
#SBATCH --job-name=stage
#SBATCH --mem=64M
#SBATCH --output=stages.out
#SBATCH --open-mode=append

sleep 1
echo "stage $1"
exit "${2:-0}"
